//! `service create`: a new service, from flags.

use store_objects::defaults;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Service, ServiceSpec};

use super::converge::after_change;
use super::outlook::Goal;
use super::registry_auth::RegistryAuth;
use super::spec::{References, SpecFlags, container};
use super::{generated_name, mode};
use crate::detach::Detach;
use crate::error::Error;
use crate::requests::Create as _;
use crate::session::Session;

/// Arguments of `create`.
#[derive(Debug, clap::Args)]
#[command(override_usage = "statectl service create [OPTIONS] <IMAGE> [COMMAND]...")]
pub(crate) struct Create {
    /// Image, followed by a command and its arguments; options must come before the image
    #[arg(
        value_name = "IMAGE [COMMAND]",
        required_unless_present = "image",
        conflicts_with_all = ["image", "command"],
        trailing_var_arg = true
    )]
    line: Vec<String>,
    /// Name of the service: letters, digits and hyphens. Default: the name of the image
    #[arg(long)]
    name: Option<String>,
    /// Number of tasks, and whether they end
    #[arg(long, default_value = "replicated", value_parser = mode::parser())]
    mode: Mode,
    #[command(flatten)]
    detach: Detach,
    #[command(flatten)]
    registry_auth: RegistryAuth,
    #[command(flatten)]
    flags: SpecFlags,
}

impl Create {
    pub(super) async fn run(mut self, session: &mut Session<'_>) -> Result<(), Error> {
        let references = self.flags.references(session).await?;
        let mut spec = self.spec(&references)?;
        self.registry_auth.read(session, &spec)?;
        self.registry_auth.apply(&mut spec)?;
        let service = match self.name {
            Some(_) => Service::create(&mut session.client, spec).await?,
            None => generated_name::create(session, spec).await?,
        };
        session.print_one(&service)?;
        after_change(session, &service, Goal::Spec, self.detach).await
    }

    fn spec(&self, references: &References) -> Result<ServiceSpec, Error> {
        let mut spec = ServiceSpec {
            mode: Some(self.mode),
            ..Default::default()
        };
        spec.annotations.get_or_insert_default().name = self.name.clone().unwrap_or_default();
        let task = spec.task.get_or_insert_default();
        task.restart = Some(defaults::restart());
        if let [image, command @ ..] = self.line.as_slice() {
            let container = container(task)?;
            container.image.clone_from(image);
            container.args = command.to_vec();
        }
        self.flags.apply(&mut spec, references)?;
        Ok(spec)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use store_objects::wire::task_spec::Runtime;
    use store_objects::wire::{GlobalJob, GlobalService, ReplicatedJob, ReplicatedService};

    use super::*;
    use crate::sample::assert_json;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        create: Create,
    }

    fn spec(flags: &str) -> Result<ServiceSpec, String> {
        let line = Line::try_parse_from(std::iter::once("create").chain(flags.split_whitespace()));
        let create = line.map_err(|error| error.to_string())?.create;
        create
            .spec(&References::default())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn name_and_image_are_a_whole_service() {
        assert_json(
            &spec("--name web --image nginx").unwrap(),
            r#"{
                "annotations": {"name": "web"},
                "task": {"container": {"image": "nginx"}, "restart": {"condition": "ANY"}},
                "replicated": {"replicas": "1"}
            }"#,
        );
    }

    /// As in Docker, what follows the image belongs to the command, flags included.
    #[test]
    fn the_image_may_be_followed_by_a_command() {
        let container = |line: &str| {
            let spec = spec(&format!("--name web {line}"))?;
            let Some(Runtime::Container(container)) = spec.task.unwrap().runtime.clone() else {
                panic!("no container")
            };
            Ok::<_, String>((container.image, container.args.join(" ")))
        };
        let expected = |image: &str, command: &str| Ok((image.to_owned(), command.to_owned()));
        assert_eq!(container("nginx"), expected("nginx", ""));
        assert_eq!(
            container("--replicas 2 alpine ping -c 3 db"),
            expected("alpine", "ping -c 3 db")
        );
        assert_eq!(
            container("mysql --user=root"),
            expected("mysql", "--user=root")
        );
        assert_eq!(
            container("--image alpine --command top"),
            expected("alpine", "top")
        );
        assert!(container("--image alpine top").is_err());
        assert!(container("").is_err());
    }

    #[test]
    fn modes_have_their_counts() {
        let mode = |flags: &str| {
            spec(&format!("--name web --image nginx {flags}")).map(|spec| spec.mode.unwrap())
        };
        assert_eq!(
            mode("--replicas 3"),
            Ok(Mode::Replicated(ReplicatedService { replicas: 3 }))
        );
        assert_eq!(mode("--mode global"), Ok(Mode::Global(GlobalService {})));
        assert_eq!(mode("--mode global-job"), Ok(Mode::GlobalJob(GlobalJob {})));
        let job = |max_concurrent, total_completions| {
            Mode::ReplicatedJob(ReplicatedJob {
                max_concurrent,
                total_completions,
            })
        };
        assert_eq!(mode("--mode replicated-job"), Ok(job(1, 1)));
        assert_eq!(mode("--mode replicated-job --replicas 9"), Ok(job(9, 9)));
        let error = mode("--mode global --replicas 3").unwrap_err();
        assert!(
            error.starts_with("a global service runs one task on every node"),
            "{error}"
        );
    }

    #[test]
    fn placement_and_logs_are_part_of_the_task() {
        let spec = Line::parse_from([
            "create",
            "--name=web",
            "--image=nginx",
            "--constraint=node.role == worker",
            "--replicas-max-per-node=2",
            "--log-driver=json-file",
            "--log-opt=max-size=10m",
            "--publish=8080:80",
        ])
        .create
        .spec(&References::default());
        assert_json(
            &spec.unwrap(),
            r#"{
                "annotations": {"name": "web"},
                "task": {
                    "container": {"image": "nginx"},
                    "restart": {"condition": "ANY"},
                    "placement": {"constraints": ["node.role == worker"], "maxReplicas": "2"},
                    "logDriver": {"name": "json-file", "options": {"max-size": "10m"}}
                },
                "replicated": {"replicas": "1"},
                "endpoint": {"ports": [
                    {"targetPort": 80, "publishedPort": 8080}
                ]}
            }"#,
        );
    }

    #[test]
    fn an_unknown_mode_is_an_error() {
        assert!(
            spec("--name web --image nginx --mode all")
                .unwrap_err()
                .contains("replicated-job")
        );
    }
}
