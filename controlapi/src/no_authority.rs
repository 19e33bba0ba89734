//! Takes the place of `authority.rs` in a build that cannot read certificates.

use controlapi_rules::{Code, Invalid};
use prost_types::Timestamp;
use store_objects::wire::{CaConfig, Cluster, KeyRotation, Node};

use crate::refusal::Refusal;

/// Leaves the root of a cluster as it is. Fails if the update asks for another root, or for new join tokens.
pub(crate) fn update_root(
    cluster: &mut Cluster,
    config: &CaConfig,
    rotation: KeyRotation,
    _now: Timestamp,
) -> Result<(), Refusal> {
    let forced = cluster
        .root_ca
        .as_ref()
        .map(|root| root.last_forced_rotation);
    if config.signing_ca_cert.is_empty()
        && config.signing_ca_key.is_empty()
        && config.force_rotate == forced.unwrap_or(0)
        && !rotation.worker_join_token
        && !rotation.manager_join_token
    {
        return Ok(());
    }
    let text = "this program cannot change the root certificate or the join tokens";
    let advice = "build it with the feature `authority` of controlapi";
    Err(Invalid::new(Code::Unimplemented, text)
        .advise(advice)
        .into())
}

/// The expiry is unknown, so a revocation is kept for ever.
pub(crate) const fn expiry(_certificate: &[u8]) -> Option<Timestamp> {
    None
}

/// This build never replaces a root.
pub(crate) const fn has_missed_rotation(_manager: &Node, _cluster: &Cluster) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_of_certificates_and_tokens_are_refused() {
        let update = |config: CaConfig, rotation| {
            let mut cluster = Cluster::default();
            let result = update_root(&mut cluster, &config, rotation, Timestamp::default());
            assert_eq!(cluster, Cluster::default());
            result.map_err(|refusal| refusal.code())
        };
        let changes: [fn(&mut CaConfig, &mut KeyRotation); 5] = [
            |config, _| config.signing_ca_cert.push(1),
            |config, _| config.signing_ca_key.push(1),
            |config, _| config.force_rotate = 1,
            |_, rotation| rotation.worker_join_token = true,
            |_, rotation| rotation.manager_join_token = true,
        ];
        for change in changes {
            let (mut config, mut rotation) = Default::default();
            change(&mut config, &mut rotation);
            assert_eq!(update(config, rotation), Err(crate::Code::Unimplemented));
        }
        assert_eq!(update(CaConfig::default(), KeyRotation::default()), Ok(()));
        assert_eq!(expiry(b"any"), None);
        assert!(!has_missed_rotation(&Node::default(), &Cluster::default()));
    }
}
