//! Placement constraints of a service. Their syntax and meaning are in `store_objects::placement`.

use std::collections::HashSet;

use store_objects::placement::Constraint;
use store_objects::wire::ServiceSpec;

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

/// Checks that an update adds no constraint which no node can ever meet. A global service would lose all its tasks.
///
/// # Errors
/// `InvalidArgument` if it does. The flaws of the stored constraints are no error.
pub fn added_constraints(spec: &ServiceSpec, stored: &ServiceSpec) -> Result<(), Invalid> {
    let of = |spec: &ServiceSpec| spec.task.as_deref().map(Constraint::of_task);
    let [mut new, old] = [spec, stored].map(|spec| of(spec).unwrap_or_default());
    if Constraint::flaw(&old).is_some() {
        let old: HashSet<_> = old.iter().collect();
        new.retain(|constraint| !old.contains(constraint));
    }
    Constraint::flaw(&new).map_or(Ok(()), |mut flaw| {
        if let Some(store_objects::wire::service_spec::Mode::Global(_)) = spec.mode {
            flaw += "; to stop a global service for a while, require a label that no node has, as in `node.labels.off==1`";
        }
        Err(Invalid::argument(flaw).at("spec.task.placement.constraints"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_the_invalid_constraint() {
        let refusal = constraints(&["node.id==a".to_owned(), "x".to_owned()]).unwrap_err();
        assert_eq!(refusal.field(), Some("spec.task.placement.constraints[1]"));
    }

    #[test]
    fn an_update_may_keep_an_impossible_constraint_but_not_add_one() {
        let spec = |constraints: &str| {
            let mut spec = ServiceSpec::default();
            let placement = spec
                .task
                .get_or_insert_default()
                .placement
                .get_or_insert_default();
            placement.constraints = constraints.split(',').map(str::to_owned).collect();
            spec
        };
        for (stored, new, is_accepted) in [
            ("node.id==a", "node.id==b,node.labels.disk==ssd", true),
            ("node.id==a", "node.id==a,node.label.disk==ssd", false),
            ("node.id==a", "node.id==a,node.id==b", false),
            ("node.label.x==1", "node.label.x == 1,node.id==a", true),
            ("node.label.x==1", "node.labels.x==1", true),
            ("node.label.x==1", "node.label.x==1,node.role==boss", false),
        ] {
            let checked = added_constraints(&spec(new), &spec(stored));
            assert_eq!(checked.is_ok(), is_accepted, "{stored} to {new}");
        }
    }
}
