//! The commands of the real `docker`, against a manager without workers.

use stated_testing::docker::{Server, docker_version};
use stated_testing::{Need, skip};

/// On each line a command, and a part of its output after `=>` if it succeeds, or after `!>` if it fails.
const SESSION: &str = "\
version => Statehouse
info => Is Manager: true
swarm init !> already part of a swarm
swarm join --token x 127.0.0.1:1 !> already part of a swarm
swarm leave !> docker node demote
swarm join-token worker => docker swarm join --token SWMTKN-1-
swarm join-token --rotate manager => Successfully rotated
swarm update --task-history-limit 4 => Swarm updated
info => Task History Retention Limit: 4
swarm update --autolock => SWMKEY-1-
swarm unlock-key --rotate => SWMKEY-1-
swarm update --autolock=false => Swarm updated
swarm update --external-ca protocol=cfssl,url=https://127.0.0.1:1 !> external CAs are not supported
swarm unlock-key !> no unlock key is set
swarm unlock !> swarm is not locked
swarm ca => BEGIN CERTIFICATE
node ls --filter role=manager => Leader
node update --label-add disk=ssd NODE => NODE
node inspect --pretty self => disk=ssd
node ls -q --filter node.label=disk --filter membership=accepted => NODE
node ps => DESIRED STATE
node promote NODE => already a manager
node demote NODE !> last manager
node rm NODE !> must be demoted
secret create key files/password.txt =>
secret create --driver vault other !> secret drivers
secret ls --filter name=k => key
secret inspect --pretty key => key
config create site files/site.conf =>
config ls => site
config inspect --pretty site => listen
network create -d overlay --attachable --subnet 10.99.0.0/24 back =>
network create local !> --engine
network ls --filter name=^ba.k$ --filter dangling=true => back
network inspect back => 10.99.0.0/24
service create -d --name web --secret key --config site --network back -p 8080:80 nginx =>
service create -d --name job --mode replicated-job --network host nginx =>
service ls --filter mode=replicated-job => 0/1 completed
service scale -d web=3 => web scaled to 3
service ls => 0/3
service rollback -d web => web
inspect --format {{.Spec.Mode.Replicated.Replicas}}. web => 1.
service update -d --env-add A=1 web => web
service inspect --pretty web => A=1
service ps web => DESIRED STATE
secret rm key !> in use
service rm web job => job
secret rm key => key
config rm site => site
events --since 1 --until=-1s --filter service=web => replicas.new=3, replicas.old=1
ps => CONTAINER ID
volume ls => VOLUME NAME
exec web true !> No such container: web
create nginx !> --engine
swarm ca --rotate -d =>
info => Force Rotate: 1";

#[tokio::test]
#[ignore = "needs docker: cargo xtask ci ignored"]
async fn docker_manages_the_cluster() {
    if docker_version().is_none() {
        return;
    }
    let server = Server::manager().await;
    let node = server.api.docker("node ls -q");
    for line in SESSION.replace("NODE", node.trim()).lines() {
        let (command, expected) = line.split_once(" =>").or(line.split_once(" !>")).unwrap();
        let (succeeded, output) = server.api.try_docker(command);
        assert!(
            succeeded == line.contains(" =>") && output.contains(expected.trim()),
            "{line}\n{output}"
        );
    }
}

#[test]
#[ignore = "needs docker: cargo xtask ci ignored"]
fn a_server_without_a_remote_port_says_how_nodes_can_join() {
    let Some(version) = docker_version() else {
        return;
    };
    if version < 23 {
        // Older clients replace the server's text with "No such node".
        return skip(Need::DOCKER_23);
    }
    let (_, output) = Server::start(&[]).api.try_docker("swarm join-token worker");
    assert!(output.contains("--listen-remote"), "{output}");
}
