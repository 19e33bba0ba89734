//! Placement constraints of a service. Their syntax and meaning are in `store_objects::placement`.

use store_objects::placement::Constraint;

use crate::Invalid;

/// Checks that each constraint can be parsed. The error names the first that cannot.
pub(crate) fn constraints(texts: &[String]) -> Result<(), Invalid> {
    for (index, text) in texts.iter().enumerate() {
        if let Err(error) = Constraint::parse(text) {
            let field = format!("spec.task.placement.constraints[{index}]");
            let invalid = Invalid::argument(error.to_string()).at(field);
            return Err(match error.advice() {
                Some(advice) => invalid.advise(advice),
                None => invalid,
            });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_the_invalid_constraint() {
        let refusal = constraints(&["node.id==a".to_owned(), "x".to_owned()]).unwrap_err();
        assert_eq!(refusal.field(), Some("spec.task.placement.constraints[1]"));
    }
}
