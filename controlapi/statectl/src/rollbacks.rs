//! Removes objects that the previous specs of services may need.

use store_objects::references;
use store_objects::wire::Service;

use crate::error::Error;
use crate::kind::{Kind as _, name_or_id};
use crate::requests::Remove;
use crate::selection::Selection;
use crate::session::Session;
use crate::verbs::Named;

/// Removes secrets, configs or networks, and says which services can no longer roll back.
pub(crate) async fn remove<K: Remove>(
    named: Named,
    session: &mut Session<'_>,
) -> Result<(), Error> {
    let services = Service::list(&mut session.client, &Selection::default()).await?;
    for object in named.to_change::<K>(session).await? {
        K::remove(&mut session.client, object.id(), false).await?;
        session.print_one(&object)?;
        for service in &services {
            let mut needed = service
                .previous_spec
                .as_deref()
                .into_iter()
                .flat_map(references::all);
            if needed.any(|needed| (needed.kind, needed.id) == (K::KIND, object.id())) {
                let (service, name) = (name_or_id(service), name_or_id(&object));
                session.note(&format!("warning: service {service} can no longer roll back: its previous spec needs {} {name}", K::KIND))?;
            }
        }
    }
    Ok(())
}
