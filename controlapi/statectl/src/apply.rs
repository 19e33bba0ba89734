//! `statectl apply`: creates or updates the objects that files describe.
//!
//! A document names a kind and contains a spec in protobuf's JSON mapping: `{kind: service, spec: {annotations: {name: web},
//! ...}}`. The name in the spec identifies the object. If the object does not exist, it is created. If its spec differs,
//! it is updated. So applying the same file again changes nothing.
//!
//! All documents are read, and all names in them are looked up, before the first one is applied. If there is a mistake,
//! nothing is applied. If the server rejects an object, the others are still applied. Services are applied last, because
//! they refer to the other kinds.

mod mistakes;
mod partial;
mod references;

use controlapi_rpc::Complete as _;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use store_objects::Annotated;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Cluster, ClusterSpec, Config, ConfigSpec, Network, NetworkSpec, Secret, SecretSpec, Service,
    ServiceSpec, Version, Volume, VolumeSpec,
};

use self::references::Linker;
use crate::connect::Client;
use crate::documents::{Document, documents};
use crate::edit::{Edited, edit};
use crate::error::{Error, is_conflict};
use crate::exit::Exit;
use crate::files::{Source, Written};
use crate::kind::Kind;
use crate::network::without_default_driver;
use crate::output::{self, Format};
use crate::printable::printable;
use crate::requests::{Create, Update};
use crate::session::Session;

/// What to do with a Compose file.
const COMPOSE: &str = "this is a Compose file, which `apply` cannot read; deploy it with `docker stack deploy`, create its services \
    with `statectl service create --name NAME --publish 8080:80 IMAGE`, or write a document with `kind: service` and `spec:` for each";

/// A version that no object has.
const NO_VERSION: Version = Version { index: u64::MAX };

/// Create or update the objects that files describe
///
/// A file contains YAML documents separated by `---`, or JSON documents one after the other. Each document has a `kind`
/// (service, network, secret, config, volume or cluster) and a `spec`, like the field `spec` of `inspect -o yaml`. The
/// name in the spec identifies the object. Applying the same file again changes nothing. A document replaces the whole spec,
/// except that of the cluster: there it changes only the settings that it names. A field that a service leaves out has
/// the default of the flags. Its registry credentials stay while the registry stays; `pullOptions: {}` removes them.
///
/// Services refer to networks, secrets, configs and volumes by name. Amounts can have units (512M, 1m30s), and file modes
/// are octal (0440). The content of a secret or config is plain text in `text:`, text in base64 in `data:`, or other bytes
/// in `base64:`.
#[derive(Debug, clap::Args)]
pub(crate) struct Apply {
    /// File to apply, with at least one object; - reads standard input; can be repeated
    #[arg(short, long = "file", value_name = "FILE", required = true)]
    files: Vec<Source>,
}

/// The result for one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Created,
    Updated,
    Unchanged,
}

impl<K> From<Edited<K>> for Outcome {
    fn from(edited: Edited<K>) -> Self {
        match edited {
            Edited::Changed(_) => Self::Updated,
            Edited::Unchanged(_) => Self::Unchanged,
        }
    }
}

/// An object that a document describes.
#[derive(Debug)]
struct Planned {
    /// File, document and line, for errors.
    place: String,
    kind: &'static str,
    name: String,
    spec: Spec,
}

#[derive(Debug)]
enum Spec {
    Service(Box<ServiceSpec>),
    Network(NetworkSpec),
    Secret(SecretSpec),
    Config(ConfigSpec),
    Volume(VolumeSpec),
    /// With the fields as they are written.
    Cluster(ClusterSpec, Value),
}

/// A document. `T` is the part of the spec that is read.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body<T> {
    kind: String,
    spec: T,
}

/// The field that every Compose file has, and no document.
#[derive(Deserialize)]
struct Compose {
    #[serde(rename = "services")]
    _services: IgnoredAny,
}

impl Apply {
    pub(crate) async fn run(self, session: &mut Session<'_>) -> Result<(), Error> {
        let mut plan = self.read()?;
        let names = plan
            .iter()
            .map(|planned| (planned.kind, planned.name.clone()));
        let mut linker = Linker::new(session.client.clone(), names.collect());
        check_references(&mut linker, &mut plan).await?;
        linker.planned.clear();
        // The sort is stable: objects of the same rank stay in the order of the files.
        plan.sort_by_key(|planned| planned.spec.rank());
        let total = plan.len();
        let (mut failures, mut reports) = (Vec::new(), Vec::new());
        for Planned {
            place,
            kind,
            name,
            spec,
        } in plan
        {
            if let Spec::Service(service) = &spec {
                for warning in crate::service::warnings(&mut session.client, service).await {
                    session.note(&format!("warning: {place}: {warning}"))?;
                }
            }
            let title = format!("{kind}/{}", printable(&name));
            let mut warning = None;
            let applied = Box::pin(spec.apply(&mut linker, name, &mut warning)).await;
            if let Some(warning) = warning {
                session.note(&format!(
                    "warning: {place}: {warning}. The file needs no `pullOptions`"
                ))?;
            }
            match applied {
                Ok(outcome) => reports.push(session.report(title, outcome)?),
                Err(error) => {
                    let is_server_gone = error.exit() == Exit::Unreachable;
                    failures.push((format!("{place}, {title}"), error));
                    if is_server_gone {
                        break;
                    }
                }
            }
        }
        match session.format {
            Format::Json => session.print_result(&output::json(&reports)?)?,
            Format::Yaml => session.print_result(&output::yaml(&reports)?)?,
            Format::Table | Format::Wide | Format::Name => {}
        }
        if failures.is_empty() {
            return Ok(());
        }
        let applied = reports.len();
        Err(Error::NotApplied {
            failures,
            applied,
            total,
        })
    }

    /// Reads all documents.
    ///
    /// # Errors
    /// With every mistake in every document, and every file without a document.
    fn read(&self) -> Result<Vec<Planned>, Error> {
        let (mut plan, mut mistakes) = (Vec::new(), Vec::new());
        for file in &self.files {
            let documents = documents(file)?;
            if documents.is_empty() {
                mistakes.push(file.has_no_object());
            }
            for document in documents {
                match Planned::read(&document) {
                    Ok(planned) => plan.push(planned),
                    Err(errors) => mistakes.extend(errors),
                }
            }
        }
        none(mistakes).map(|()| plan)
    }
}

/// Checks that everything that services refer to exists, or is in the same files.
async fn check_references(linker: &mut Linker, plan: &mut [Planned]) -> Result<(), Error> {
    let mut mistakes = Vec::new();
    for Planned { place, spec, .. } in plan {
        let Spec::Service(spec) = spec else {
            continue;
        };
        let mistake = |(noun, name)| Error::MissingReference {
            place: place.clone(),
            noun,
            name,
        };
        mistakes.extend(linker.link(spec).await?.into_iter().map(mistake));
    }
    none(mistakes)
}

/// Returns an error if there are mistakes.
fn none(mut mistakes: Vec<Error>) -> Result<(), Error> {
    match mistakes.len() {
        0 => Ok(()),
        1 => Err(mistakes.remove(0)),
        _ => Err(Error::Mistakes(mistakes)),
    }
}

/// The result for one object, as JSON and YAML contain it.
#[derive(serde::Serialize)]
struct Report {
    name: String,
    outcome: &'static str,
}

impl Session<'_> {
    /// Prints a result for people immediately. JSON and YAML follow at the end.
    fn report(&mut self, name: String, outcome: Outcome) -> Result<Report, Error> {
        let outcome = match outcome {
            Outcome::Created => "created",
            Outcome::Updated => "updated",
            Outcome::Unchanged => "unchanged",
        };
        match self.format {
            Format::Table | Format::Wide => self.print_result(&format!("{name} {outcome}\n"))?,
            Format::Name => self.print_result(&format!("{name}\n"))?,
            Format::Json | Format::Yaml => {}
        }
        Ok(Report { name, outcome })
    }
}

impl Planned {
    /// Reads a document.
    ///
    /// # Errors
    /// With every mistake in it.
    fn read(document: &Document) -> Result<Self, Vec<Error>> {
        let head: Body<IgnoredAny> = document.read().map_err(|error| {
            let is_compose = document.read::<Compose>().is_ok();
            vec![if is_compose {
                document.invalid(COMPOSE)
            } else {
                error
            }]
        })?;
        let IgnoredAny = head.spec;
        let written = document.read::<Body<Value>>().map(|body| body.spec);
        let spec = match head.kind.as_str() {
            Service::KIND => {
                let (spec, written) = (spec(document)?, written.map_err(|error| vec![error])?);
                let spec = partial::completed(&spec, &written);
                Spec::Service(Box::new(spec.map_err(|error| vec![error.into()])?))
            }
            Network::KIND => Spec::Network(without_default_driver(spec(document)?)),
            Secret::KIND => Spec::Secret(spec(document)?),
            Config::KIND => Spec::Config(spec(document)?),
            Volume::KIND => Spec::Volume(spec(document)?),
            Cluster::KIND => Spec::Cluster(spec(document)?, written.map_err(|error| vec![error])?),
            other => {
                return Err(vec![document.invalid(format!(
                    "unknown kind {other:?}; expected service, network, secret, config, volume or cluster"
                ))]);
            }
        };
        let (kind, name) = spec.kind_and_name();
        if name.is_empty() {
            return Err(vec![document.invalid("spec.annotations.name is missing")]);
        }
        Ok(Self {
            place: document.place.clone(),
            kind,
            name,
            spec,
        })
    }
}

/// Reads the spec in a document.
///
/// # Errors
/// With every mistake in it.
fn spec<T: DeserializeOwned>(document: &Document) -> Result<T, Vec<Error>> {
    match document.read::<Body<Written<T>>>() {
        Ok(body) => Ok(body.spec.0),
        Err(error) => Err(mistakes::all::<T>(document, error)),
    }
}

impl Spec {
    /// Orders kinds by dependency: volumes refer to secrets, services to all other kinds. The cluster has the default log driver
    /// of new tasks.
    fn rank(&self) -> u8 {
        match self {
            Self::Cluster(..) | Self::Network(_) | Self::Secret(_) | Self::Config(_) => 0,
            Self::Volume(_) => 1,
            Self::Service(_) => 2,
        }
    }

    fn kind_and_name(&self) -> (&'static str, String) {
        let (kind, annotations) = match self {
            Self::Service(spec) => (Service::KIND, &spec.annotations),
            Self::Network(spec) => (Network::KIND, &spec.annotations),
            Self::Secret(spec) => (Secret::KIND, &spec.annotations),
            Self::Config(spec) => (Config::KIND, &spec.annotations),
            Self::Volume(spec) => (Volume::KIND, &spec.annotations),
            Self::Cluster(spec, _) => (Cluster::KIND, &spec.annotations),
        };
        let name = annotations
            .as_ref()
            .map(|annotations| annotations.name.clone());
        (kind, name.unwrap_or_default())
    }

    /// Creates or updates the object with this name. Sets `warning` if a service loses its registry credentials.
    async fn apply(
        self,
        linker: &mut Linker,
        name: String,
        warning: &mut Option<&'static str>,
    ) -> Result<Outcome, Error> {
        let client = &mut linker.client;
        match self {
            Self::Service(mut spec) => {
                // Objects from the same files have IDs by now, unless the server rejected them.
                if let Some((noun, reference)) = linker.link(&mut spec).await?.pop_first() {
                    return Err(Error::NotFound { noun, reference });
                }
                let client = &mut linker.client;
                Box::pin(apply_service(client, &name, *spec, warning)).await
            }
            Self::Config(spec) => create_or_update::<Config>(client, &name, spec).await,
            Self::Volume(spec) => create_or_update::<Volume>(client, &name, spec).await,
            Self::Network(spec) => apply_network(client, name, spec).await,
            Self::Secret(spec) => apply_secret(client, &name, spec).await,
            Self::Cluster(spec, written) => match existing::<Cluster>(client, &name).await? {
                Some(cluster) => {
                    let merge = |stored: &mut ClusterSpec| {
                        *stored = completed(partial::merged(stored, &spec, &written)?);
                        Ok(())
                    };
                    Ok(edit(client, cluster, None, merge).await?.into())
                }
                None => Err(Error::NotFound {
                    noun: Cluster::KIND,
                    reference: name,
                }),
            },
        }
    }
}

/// Returns the spec of a cluster in the form that the server returns: with all parts, even if they are empty.
fn completed(spec: ClusterSpec) -> ClusterSpec {
    let mut cluster = Cluster {
        spec: Some(spec),
        ..Cluster::default()
    };
    cluster.complete();
    cluster.spec.unwrap_or_default()
}

/// Returns the object with exactly this name.
async fn existing<K: Kind>(client: &mut Client, name: &str) -> Result<Option<K>, Error> {
    let found = K::named(client, name).await?;
    // For some kinds, the server ignores the case of names.
    Ok(found
        .into_iter()
        .find(|object| object.display_name() == name))
}

async fn create<K: Create>(client: &mut Client, spec: K::Spec) -> Result<Outcome, Error> {
    K::create(client, spec).await?;
    Ok(Outcome::Created)
}

async fn update<K: Update>(
    client: &mut Client,
    object: K,
    spec: &K::Spec,
) -> Result<Outcome, Error> {
    let replace = |stored: &mut K::Spec| {
        stored.clone_from(spec);
        Ok(())
    };
    Ok(edit(client, object, None, replace).await?.into())
}

async fn create_or_update<K: Create + Update>(
    client: &mut Client,
    name: &str,
    spec: K::Spec,
) -> Result<Outcome, Error> {
    match existing::<K>(client, name).await? {
        Some(object) => update(client, object, &spec).await,
        None => create::<K>(client, spec).await,
    }
}

/// Keeps the registry credentials and the counter of `service update --force`, unless the document sets them. Resetting the counter would
/// replace all tasks.
async fn apply_service(
    client: &mut Client,
    name: &str,
    spec: ServiceSpec,
    warning: &mut Option<&'static str>,
) -> Result<Outcome, Error> {
    let Some(service) = existing::<Service>(client, name).await? else {
        return create::<Service>(client, spec).await;
    };
    let replace = |stored: &mut ServiceSpec| {
        *stored = over(stored, &spec);
        Ok(())
    };
    let sent = service.spec.as_ref().map(|stored| over(stored, &spec));
    let edited = edit(client, service, None, replace).await?;
    *warning =
        sent.and_then(|sent| controlapi_rpc::warnings::of_credentials(&sent, edited.object()));
    Ok(edited.into())
}

fn over(stored: &ServiceSpec, wanted: &ServiceSpec) -> ServiceSpec {
    let mut spec = wanted.clone();
    if let Some((task, stored)) = spec.task.as_mut().zip(stored.task.as_ref()) {
        if task.force_update == 0 {
            task.force_update = stored.force_update;
        }
        // These are a placeholder. The server drops the credentials if the image has another registry.
        if let (Some(Runtime::Container(new)), Some(Runtime::Container(old))) =
            (&mut task.runtime, &stored.runtime)
            && new.pull_options.is_none()
        {
            new.pull_options.clone_from(&old.pull_options);
        }
    }
    spec
}

/// Networks cannot be updated.
async fn apply_network(
    client: &mut Client,
    name: String,
    spec: NetworkSpec,
) -> Result<Outcome, Error> {
    match existing::<Network>(client, &name).await? {
        Some(network) if network.spec.as_ref() == Some(&spec) => Ok(Outcome::Unchanged),
        Some(_) => Err(Error::Immutable {
            noun: Network::KIND,
            reference: name,
        }),
        None => create::<Network>(client, spec).await,
    }
}

/// The server never returns the data of a secret. To compare it, sends an update for a version that does not exist: the
/// server checks the data first, and rejects the version only if the data is the same.
async fn apply_secret(client: &mut Client, name: &str, spec: SecretSpec) -> Result<Outcome, Error> {
    let Some(secret) = existing::<Secret>(client, name).await? else {
        return create::<Secret>(client, spec).await;
    };
    let without_data = SecretSpec {
        data: Vec::new(),
        ..spec.clone()
    };
    if secret.spec.as_ref() != Some(&without_data) {
        return update(client, secret, &spec).await;
    }
    match Secret::replace(client, &secret.id, NO_VERSION, spec).await {
        Ok(_) => Ok(Outcome::Updated),
        Err(status) if is_conflict(&status) => Ok(Outcome::Unchanged),
        Err(status) => Err(status.into()),
    }
}
