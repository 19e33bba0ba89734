//! Gives services their endpoints: published ports and virtual IPs.
//!
//! Each task has a copy of the endpoint from the time of its creation. A service also keeps the ports and addresses that its
//! older tasks still use. So no other service gets them while an outdated task serves them, and a rollback finds the same numbers.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::take;
use std::ops::Range;

use store_core::Read as _;
use store_objects::phrases::TAKEN;
use store_objects::service::{self, PublishedPort};
use store_objects::wire::endpoint::VirtualIp;
use store_objects::wire::endpoint_spec::ResolutionMode;
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{
    Endpoint, EndpointSpec, Network, NetworkAttachmentConfig, PortConfig, Service, ServiceSpec,
    Shared,
};
use store_objects::{Annotated as _, Id, network, references};

use super::pools::{Holder, Lease, Pools};
use super::waiting::{Lack, Wait, Waiting};
use crate::control_loop::View;
use crate::counts::Counts;
use crate::plan::{Change, Plan, ServiceChange};

/// The ports to choose from: Docker's.
const DYNAMIC_PORTS: Range<u32> = 30_000..32_768;

#[derive(Debug, Default)]
pub(super) struct Endpoints {
    pub(super) touched: BTreeSet<String>,
    /// Services that may need another endpoint.
    waiting: Waiting<String>,
    /// By service: the stored endpoint, and the planned one.
    own: HashMap<String, Vec<Shared<Endpoint>>>,
    /// By service: its different endpoints, and those of its tasks.
    held: HashMap<String, Vec<Held>>,
    /// Ingress ports, as protocol and number, each with its service.
    ports: Counts<((i32, u32), String)>,
    /// Where the next search begins, by protocol.
    next_port: BTreeMap<i32, u32>,
}

#[derive(Debug)]
struct Held {
    endpoint: Shared<Endpoint>,
    holders: usize,
    leases: Vec<Lease>,
}

impl Endpoints {
    pub(super) fn refresh(&mut self, view: &View, pools: &mut Pools) {
        for id in take(&mut self.touched) {
            // Its previous spec may have named such a port.
            pools.released.insert(Lack::DynamicPort);
            let before = self.own.remove(&id).unwrap_or_default();
            if let Some(service) = view.get::<Service>(Id::new(&id)) {
                self.hold_own(pools, &id, service.endpoint.as_ref());
            }
            for endpoint in before {
                self.release(pools, &id, &endpoint);
            }
            self.waiting.touch(id);
        }
    }

    /// Returns the endpoint for the new tasks of a service.
    pub(super) fn of(&self, service: &Service) -> Result<Option<Shared<Endpoint>>, Wait> {
        if let Some(mut wait) = self.waiting.wait_of(&service.id) {
            if let Wait::Because(obstacle) = &mut wait {
                obstacle.lack = Lack::Endpoint(service.id.clone());
            }
            return Err(wait);
        }
        Ok(self
            .own
            .get(&service.id)
            .and_then(|own| own.first())
            .cloned())
    }

    /// Holds the ports and addresses of an endpoint. Returns the copy that all holders share.
    pub(super) fn hold(
        &mut self,
        pools: &mut Pools,
        service: &str,
        endpoint: &Shared<Endpoint>,
    ) -> Shared<Endpoint> {
        if let Some(held) = self
            .held
            .get_mut(service)
            .into_iter()
            .flatten()
            .find(|held| held.endpoint == *endpoint)
        {
            held.holders += 1;
            return held.endpoint.clone();
        }
        for port in ingress_ports(&endpoint.ports) {
            self.ports.add((number(port), service.to_owned()));
        }
        let leases = endpoint
            .virtual_ips
            .iter()
            .filter_map(|ip| pools.hold(&ip.network_id, &ip.addr, Holder::Other))
            .collect();
        self.held.entry(service.to_owned()).or_default().push(Held {
            endpoint: endpoint.clone(),
            holders: 1,
            leases,
        });
        endpoint.clone()
    }

    /// Undoes [`hold`](Self::hold).
    pub(super) fn release(
        &mut self,
        pools: &mut Pools,
        service: &str,
        endpoint: &Shared<Endpoint>,
    ) {
        let Some(all) = self.held.get_mut(service) else {
            return;
        };
        let is_last = |held: &mut Held| {
            held.holders -= usize::from(held.endpoint == *endpoint);
            held.holders == 0
        };
        for held in all.extract_if(.., is_last) {
            for port in ingress_ports(&endpoint.ports).map(number) {
                if self.ports.remove((port, service.to_owned())) {
                    pools.released.extend([Lack::Port(port), Lack::DynamicPort]);
                }
            }
            pools.release(held.leases);
        }
        if all.is_empty() {
            self.held.remove(service);
        }
    }

    fn hold_own(&mut self, pools: &mut Pools, service: &str, endpoint: Option<&Endpoint>) {
        if let Some(endpoint) = endpoint {
            let shared = self.hold(pools, service, &Shared::new(endpoint.clone()));
            self.own.entry(service.to_owned()).or_default().push(shared);
        }
    }

    pub(super) fn allocate(&mut self, view: &View, pools: &mut Pools, plan: &mut Plan) {
        let mut waiting = take(&mut self.waiting);
        waiting.wake(&pools.released);
        waiting.retry(|id| {
            pools.released.insert(Lack::Endpoint(id.clone()));
            let Some(service) = view.get::<Service>(Id::new(id)) else {
                return Ok(());
            };
            let spec = service.spec.as_ref();
            let endpoint = spec.map_or(Ok(None), |spec| self.choose(view, pools, service, spec))?;
            if endpoint == service.endpoint {
                return Ok(());
            }
            self.hold_own(pools, id, endpoint.as_ref());
            self.touched.insert(id.clone());
            plan.push(vec![Change::Service {
                service: id.clone(),
                spec_version: service.spec_version,
                change: ServiceChange::Endpoint(endpoint),
            }]);
            Err(Wait::NextPlan)
        });
        self.waiting = waiting;
    }

    /// Returns the endpoint that a service should have. It keeps the numbers and addresses that the service holds.
    fn choose(
        &mut self,
        view: &View,
        pools: &mut Pools,
        service: &Service,
        spec: &ServiceSpec,
    ) -> Result<Option<Endpoint>, Wait> {
        let held: Vec<_> = self
            .held
            .get(&service.id)
            .into_iter()
            .flatten()
            .map(|held| held.endpoint.clone())
            .collect();
        let held: Vec<&Endpoint> = service
            .endpoint
            .iter()
            .chain(held.iter().map(|held| &**held))
            .collect();
        let asked = spec.endpoint.as_ref();
        let networks = networks(view, asked, references::networks(spec))?;
        let mut virtual_ips = Vec::new();
        if asked.is_none_or(|asked| asked.mode() == ResolutionMode::Vip) {
            for (id, _) in networks {
                virtual_ips.push(
                    match held
                        .iter()
                        .flat_map(|held| &held.virtual_ips)
                        .find(|ip| ip.network_id == id)
                    {
                        Some(kept) => kept.clone(),
                        None => VirtualIp {
                            network_id: id.to_owned(),
                            addr: pools.choose(id, Holder::Other)?.unwrap_or_default(),
                        },
                    },
                );
            }
        }
        let ports = self.choose_ports(view, asked.map_or(&[], |asked| &asked.ports), &held)?;
        Ok(
            (!ports.is_empty() || !virtual_ips.is_empty()).then(|| Endpoint {
                spec: asked.cloned(),
                ports,
                virtual_ips,
            }),
        )
    }

    fn choose_ports(
        &mut self,
        view: &View,
        asked: &[PortConfig],
        held: &[&Endpoint],
    ) -> Result<Vec<PortConfig>, Wait> {
        let held = || held.iter().flat_map(|held| ingress_ports(&held.ports));
        let own: BTreeSet<_> = held().map(number).collect();
        let mut chosen = BTreeSet::new();
        for port in ingress_ports(asked).filter(|port| port.published_port != 0) {
            let (lack, problem) = if u16::try_from(port.published_port).is_err() {
                (Lack::ValidSpec, "is above 65535".to_owned())
            } else if !chosen.insert(number(port)) {
                (Lack::ValidSpec, "is published twice".to_owned())
            } else if let Some(owner) = self.owner(number(port))
                && !own.contains(&number(port))
            {
                let service = view.get::<Service>(Id::new(owner));
                let name = service.map_or(owner, |service| service.name());
                let problem = format!("is {TAKEN} by service {name}");
                (Lack::Port(number(port)), problem)
            } else {
                continue;
            };
            let port = port.published_port;
            let reason = format!("port {port} {problem}; publish another one");
            return Err(Wait::because(lack, reason));
        }
        // The protocols of the ports that are chosen now.
        let mut new = Vec::new();
        let mut ports = asked.to_vec();
        for port in ports
            .iter_mut()
            .filter(|port| is_ingress(port) && port.published_port == 0)
        {
            let is_same = |held: &&PortConfig| {
                (held.target_port, held.protocol, &held.name)
                    == (port.target_port, port.protocol, &port.name)
            };
            let kept = held().filter(is_same).find(|held| {
                DYNAMIC_PORTS.contains(&held.published_port) && !chosen.contains(&number(held))
            });
            port.published_port = if let Some(kept) = kept {
                kept.published_port
            } else {
                let found = new.iter().filter(|protocol| **protocol == port.protocol);
                let free = self.next_free_port(view, port.protocol, &chosen);
                let free = free.ok_or_else(|| too_few_ports(port, found.count()))?;
                new.push(port.protocol);
                free
            };
            chosen.insert(number(port));
        }
        Ok(ports)
    }

    /// Returns a port that no service holds or asks for.
    fn next_free_port(
        &mut self,
        view: &View,
        protocol: i32,
        chosen: &BTreeSet<(i32, u32)>,
    ) -> Option<u32> {
        let Range { start, end } = DYNAMIC_PORTS;
        let is_asked = |port, mode: PublishMode| {
            view.count(service::BY_PUBLISHED_PORT.eq(&PublishedPort {
                mode: mode.into(),
                protocol,
                port,
            })) > 0
        };
        let is_free = |&port: &u32| {
            self.owner((protocol, port)).is_none()
                && !chosen.contains(&(protocol, port))
                && !is_asked(port, PublishMode::Ingress)
                && !is_asked(port, PublishMode::Host)
        };
        let next = self.next_port.get(&protocol).copied().unwrap_or(start);
        let port = (next..end).chain(start..next).find(is_free)?;
        self.next_port.insert(protocol, port + 1);
        Some(port)
    }

    /// Returns the id of the service that holds a port.
    fn owner(&self, port: (i32, u32)) -> Option<&str> {
        let (held, service) = self.ports.first_from(&(port, String::new()))?;
        (*held == port).then_some(service)
    }
}

/// Returns why a service waits that has found only `free` of the dynamic ports that it needs.
fn too_few_ports(port: &PortConfig, free: usize) -> Wait {
    let Range { start, end } = DYNAMIC_PORTS;
    let (protocol, last) = (port.protocol().as_str_name(), end - 1);
    Wait::because(
        Lack::DynamicPort,
        format!(
            "{} of the {} {protocol} ports from {start} to {last} are {TAKEN}, and the service needs more than are left; name the port to \
             publish",
            DYNAMIC_PORTS.len() - free,
            DYNAMIC_PORTS.len()
        ),
    )
}

/// Returns the ids of the networks of a service or task, each once and with its options. The ingress network comes first.
///
/// Like SwarmKit, skips networks that do not exist.
pub(super) fn networks<'a>(
    view: &'a View,
    endpoint: Option<&EndpointSpec>,
    asked: &'a [NetworkAttachmentConfig],
) -> Result<Vec<(&'a str, Option<&'a NetworkAttachmentConfig>)>, Wait> {
    let mut networks = Vec::new();
    if let Some(port) = endpoint.and_then(|endpoint| ingress_ports(&endpoint.ports).next()) {
        let ingress = network::ingress(view).ok_or_else(|| {
            Wait::because(Lack::IngressNetwork, format!(
                "port {} is published through the ingress network, which is missing; create one, or publish the port in host mode",
                port.target_port
            ))
        })?;
        networks.push((&*ingress.id, None));
    }
    for asked in asked {
        if view.get::<Network>(Id::new(&asked.target)).is_some()
            && !networks.iter().any(|(id, _)| *id == asked.target)
        {
            networks.push((&asked.target, Some(asked)));
        }
    }
    Ok(networks)
}

fn is_ingress(port: &PortConfig) -> bool {
    port.publish_mode == i32::from(PublishMode::Ingress)
}

fn ingress_ports(ports: &[PortConfig]) -> impl Iterator<Item = &PortConfig> {
    ports.iter().filter(|port| is_ingress(port))
}

const fn number(port: &PortConfig) -> (i32, u32) {
    (port.protocol, port.published_port)
}
