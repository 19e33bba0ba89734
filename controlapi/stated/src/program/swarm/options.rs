//! Combines the options of `docker swarm init` or `join` with those of the server.
//!
//! The server's options have priority at every start. So a request that contradicts them is refused, instead of being forgotten later.
//! Clients send Docker's defaults unasked, so a default contradicts nothing.

use std::fmt::Display;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;

use controlapi_docker::{ChangeError, Init, NodeOptions};
use controlapi_rpc::split_host_port;
use stated_manager::engine::JoinOptions;
use stated_net::remote::{Remote, RemoteError};
use store_objects::defaults;

use super::addresses;
use super::enrollment::Enrollment;
use crate::program::settings::{LISTEN_REMOTE, Settings};
use crate::program::{address_pools, data_path};

/// Returns the enrollment of a new manager, and opens its remote port. `other` is the address of the manager that it joins.
pub(super) fn for_manager(
    settings: &Settings,
    node: &NodeOptions,
    other: Option<IpAddr>,
) -> Result<(Enrollment, Remote), ChangeError> {
    let wrong_listen = |problem| {
        ChangeError::invalid(format!(
            "listen address must be an IP address or network interface (with optional port number); {problem}"
        ))
    };
    let listen = node
        .listen
        .as_deref()
        .map(|text| addresses::own(text, addresses::PORT));
    let listen = listen
        .transpose()
        .map_err(wrong_listen)?
        .map(|address| address.to_string());
    let [given, asked] = [settings.listen_remote.clone(), listen]
        .map(|listen| listen.filter(|it| it != LISTEN_REMOTE));
    let listen = agreed("--listen-remote", given, asked)?;
    let port = listen.as_deref().and_then(split_host_port);
    let port = port.map_or(addresses::PORT, |(_, port)| port);

    let asked = node
        .advertise
        .as_deref()
        .map(|text| advertised(text, port))
        .transpose()?;
    let mut advertise = agreed("--advertise", settings.advertise.clone(), asked)?;
    let is_everywhere = listen.as_deref().is_none_or(|listen| {
        listen
            .parse()
            .is_ok_and(|it: SocketAddr| it.ip().is_unspecified())
    });
    let is_detected = advertise.is_none() && is_everywhere && port != 0;
    if is_detected {
        let ip = addresses::detect(other).map_err(|problem| {
            ChangeError::invalid(format!("{problem}; name one with --advertise-addr"))
        })?;
        advertise = Some(SocketAddr::new(ip, port).to_string());
    }
    // For Docker, 0.0.0.0 includes the addresses of IPv6.
    let listen = listen.unwrap_or_else(|| match &advertise {
        Some(address) if address.starts_with('[') => {
            SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)).to_string()
        }
        _ => LISTEN_REMOTE.to_owned(),
    });
    let mut enrollment = Enrollment::new(listen, advertise);
    enrollment.is_detected = Some(is_detected);
    enrollment.engine = for_engine(settings, node)?;
    let remote = Remote::bind(&enrollment.listen, enrollment.advertise.as_deref()).map_err(
        |error| match error {
            RemoteError::Listen { address, source } => ChangeError::failed(format!(
                "cannot listen on {address}: {source}; choose another address with --listen-addr"
            )),
            error => ChangeError::invalid(error),
        },
    )?;
    Ok((enrollment, remote))
}

/// Returns the options with which the engine joins.
pub(super) fn for_engine(
    settings: &Settings,
    node: &NodeOptions,
) -> Result<JoinOptions, ChangeError> {
    let runs_tasks = node
        .availability
        .as_ref()
        .is_some_and(|word| word != "drain");
    if settings.engine.is_none() && (node.data_path.is_some() || runs_tasks) {
        return Err(ChangeError::invalid(
            "this server runs no tasks; leave out --availability and --data-path-addr, or start stated with --engine",
        ));
    }
    Ok(JoinOptions {
        data_path: agreed(
            "--data-path-addr",
            settings.data_path.address.clone(),
            node.data_path.clone(),
        )?,
        availability: node.availability.clone(),
    })
}

/// Returns the server's settings, with the address pools and the data path port of a request.
pub(super) fn for_networks(settings: &Settings, init: &Init) -> Result<Settings, ChangeError> {
    let mut settings = settings.clone();
    let pool = |text: &String| {
        address_pools::pool(text)
            .map_err(|advice| ChangeError::invalid(format!("invalid base pool {text:?}; {advice}")))
    };
    let asked = init
        .address_pools
        .iter()
        .map(pool)
        .collect::<Result<Vec<_>, _>>()?;
    let pools = &mut settings.address_pools;
    if !asked.is_empty() {
        let [given, wanted] = [&pools.default_addr_pool, &asked].map(|all| {
            let texts: Vec<_> = all.iter().map(ToString::to_string).collect();
            Some(texts.join(",")).filter(|text| !text.is_empty())
        });
        agreed("--default-addr-pool", given, wanted)?;
        pools.default_addr_pool = asked;
    }
    let bits = init
        .subnet_bits
        .filter(|bits| *bits != defaults::SUBNET_BITS);
    let option = "--default-addr-pool-mask-length";
    let bits = within(option, bits, &address_pools::SUBNET_BITS)?;
    pools.default_addr_pool_mask_length =
        agreed(option, pools.default_addr_pool_mask_length, bits)?;
    pools.check().map_err(ChangeError::invalid)?;
    let port = within("--data-path-port", init.data_path_port, &data_path::PORTS)?;
    settings.data_path.port = agreed("--data-path-port", settings.data_path.port, port)?;
    Ok(settings)
}

fn advertised(text: &str, default_port: u16) -> Result<String, ChangeError> {
    let problem = match addresses::own(text, default_port) {
        Ok(address) if !address.ip().is_unspecified() && address.port() != 0 => {
            return Ok(address.to_string());
        }
        Ok(address) => format!("no node can connect to {address}"),
        Err(problem) => problem,
    };
    Err(ChangeError::invalid(format!(
        "advertise address must be a non-zero IP address or network interface (with optional port number); {problem}"
    )))
}

/// Returns the value that the server was `given`, or that the client has `asked` for. Fails if they differ.
fn agreed<T: PartialEq + Display>(
    option: &str,
    given: Option<T>,
    asked: Option<T>,
) -> Result<Option<T>, ChangeError> {
    match (given, asked) {
        (Some(given), Some(asked)) if given != asked => Err(ChangeError::invalid(format!(
            "the request asks for {asked}, but stated runs with {option} {given}; leave out one of the two"
        ))),
        (given, asked) => Ok(given.or(asked)),
    }
}

fn within(
    option: &str,
    value: Option<u32>,
    range: &RangeInclusive<i64>,
) -> Result<Option<u32>, ChangeError> {
    match value {
        Some(value) if !range.contains(&value.into()) => Err(ChangeError::invalid(format!(
            "invalid {option} {value}; choose a number from {} to {}",
            range.start(),
            range.end()
        ))),
        value => Ok(value),
    }
}
