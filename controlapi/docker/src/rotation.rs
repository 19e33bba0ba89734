//! Names the nodes that delay a root rotation, but that `docker node ls` does not show: certificates of operators, and managers beside an
//! engine.

use controlapi_rpc::rotation::uses_next_root;
use store_objects::Annotated as _;
use store_objects::pairing::is_demoted_manager;
use store_objects::wire::Cluster;

use crate::objects::node::is_listed;
use crate::pairs::Machine;

/// Maximum number of warnings.
const WARNINGS_MAX: usize = 20;

/// Returns the warnings for `docker info`.
pub(crate) fn warnings(cluster: Option<&Cluster>, machines: &[Machine]) -> Vec<String> {
    let Some(next) = cluster.and_then(|it| it.root_ca.as_ref()?.root_rotation.as_ref()) else {
        return Vec::new();
    };
    let hidden = machines.iter().filter_map(|Machine { node, manager }| {
        let id = &node.id;
        match manager {
            Some(manager) if !is_demoted_manager(manager) && !uses_next_root(manager, next) => {
                Some(format!("the manager on node {id}; start `stated` there if it is down, or run `docker node demote {id}`"))
            }
            None if !is_listed(node) && !uses_next_root(node, next) => Some(format!(
                "node {id}{}, which is an operator's certificate or has never connected; run `docker node rm {id}`. `statectl cluster \
                 certificate` gives an operator a new certificate",
                match node.name() {
                    "" => String::new(),
                    name => format!(" ({name:?})"),
                }
            )),
            _ => None,
        }
    });
    let warning = |what| format!("WARNING: the rotation of the root certificate waits for {what}");
    hidden.take(WARNINGS_MAX).map(warning).collect()
}
