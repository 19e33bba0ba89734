//! Rules for restart policies.

use store_objects::wire::RestartPolicy;

use crate::Invalid;
use crate::duration::not_negative;

/// Validates the durations of a restart policy. Unknown conditions are valid.
pub(crate) fn policy(policy: &RestartPolicy) -> Result<(), Invalid> {
    not_negative(
        policy.delay.as_ref(),
        "spec.task.restart.delay",
        "TaskSpec: restart-delay cannot be negative",
    )?;
    not_negative(
        policy.window.as_ref(),
        "spec.task.restart.window",
        "TaskSpec: restart-window cannot be negative",
    )
}

#[cfg(test)]
mod tests {
    use prost_types::Duration;

    use super::*;

    fn seconds(delay: i64, window: i64) -> RestartPolicy {
        let duration = |seconds| Some(Duration { seconds, nanos: 0 });
        RestartPolicy {
            delay: duration(delay),
            window: duration(window),
            ..RestartPolicy::default()
        }
    }

    #[test]
    fn durations_cannot_be_negative() {
        assert_eq!(policy(&RestartPolicy::default()), Ok(()));
        assert_eq!(policy(&seconds(10, 1)), Ok(()));
        assert_eq!(
            policy(&seconds(-1, -1)).unwrap_err().text(),
            "TaskSpec: restart-delay cannot be negative"
        );
        assert_eq!(
            policy(&seconds(20, -4)).unwrap_err().text(),
            "TaskSpec: restart-window cannot be negative"
        );
    }
}
