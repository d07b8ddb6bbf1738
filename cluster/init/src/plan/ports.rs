//! Chooses the ports that a cluster file leaves open, and refuses ports that collide.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use anyhow::{Context as _, bail, ensure};

use super::Machine;
use crate::file::{self, Port, Service};

/// Services have no right to listen on lower ports.
const PORT_MIN: u16 = 1024;
/// The ports of the first machine on a host. Further machines count on from there.
const FIRST_PORTS: [(Port, u16); 3] =
    [(Port::Node, 6800), (Port::NodeMetrics, 6900), (Port::Api, 8080)];
/// Distance from an API server's port to that of its metrics, so 8080 gives 8900. With one fixed port, two clusters on
/// a host would collide. The usual 9100 belongs to Prometheus's node exporter.
const API_METRICS_OFFSET: u16 = 820;

/// Returns the ports that the file names for a machine.
pub(super) fn given(
    machine: &file::Machine,
    runs: &BTreeSet<Service>,
) -> anyhow::Result<BTreeMap<Port, u16>> {
    let mut ports = BTreeMap::new();
    for port in Port::ALL {
        let Some(number) = machine.port(port) else { continue };
        ensure!(
            runs.contains(&port.service()),
            "it has a port for {:?}, which is not in its `runs`",
            port.service().name()
        );
        ensure!(number >= PORT_MIN, "port {number} needs root: use {PORT_MIN} or higher");
        ports.insert(port, number);
    }
    Ok(ports)
}

/// Gives each machine the ports that neither the file nor the record has for it.
pub(super) fn complete(machines: &mut [Machine]) -> anyhow::Result<()> {
    let mut hosts = BTreeMap::<String, Vec<&mut Machine>>::new();
    for machine in machines {
        hosts.entry(machine.host.clone()).or_default().push(machine);
    }

    for on_host in hosts.values_mut() {
        add_by_position(on_host)?;
        add_api_metrics(on_host)?;
        check_distinct(on_host)?;
    }
    Ok(())
}

fn add_by_position(on_host: &mut [&mut Machine]) -> anyhow::Result<()> {
    let mut taken: BTreeSet<u16> =
        on_host.iter().flat_map(|it| it.default_ports.values().copied()).collect();

    for (port, first) in FIRST_PORTS {
        let running = on_host.iter_mut().filter(|it| it.runs.contains(&port.service()));
        for (wanted, machine) in (first..).zip(running) {
            if machine.ports.contains_key(&port) {
                continue;
            }
            let number = take_free(&mut taken, wanted)?;
            machine.ports.insert(port, number);
            machine.default_ports.insert(port, number);
        }
    }
    Ok(())
}

/// This default yields to all other ports, because a stored cluster file may use its number for another.
fn add_api_metrics(on_host: &mut [&mut Machine]) -> anyhow::Result<()> {
    let mut taken: BTreeSet<u16> =
        on_host.iter().flat_map(|it| it.ports.values().copied()).collect();

    for machine in on_host.iter_mut().filter(|it| !it.ports.contains_key(&Port::ApiMetrics)) {
        let Some(api_port) = machine.ports.get(&Port::Api).copied() else { continue };
        let wanted = api_port
            .checked_add(API_METRICS_OFFSET)
            .unwrap_or_else(|| api_port - API_METRICS_OFFSET);
        machine.ports.insert(Port::ApiMetrics, take_free(&mut taken, wanted)?);
    }
    Ok(())
}

/// Takes the first free port from `wanted` on.
fn take_free(taken: &mut BTreeSet<u16>, wanted: u16) -> anyhow::Result<u16> {
    let mut candidates = (wanted..=u16::MAX).chain(PORT_MIN..wanted);
    let free = candidates.find(|it| !taken.contains(it)).context("a host has no free port")?;
    taken.insert(free);
    Ok(free)
}

fn check_distinct(on_host: &[&mut Machine]) -> anyhow::Result<()> {
    let mut users = BTreeMap::<u16, Vec<(IpAddr, String)>>::new();
    for machine in on_host {
        let ip = machine.listen_ip();
        let collides = |other: IpAddr| other == ip || other.is_unspecified() || ip.is_unspecified();

        for (port, number) in &machine.ports {
            let user = format!("{} of machine {}", port.setting(), machine.name);
            let others = users.entry(*number).or_default();
            if let Some((_, other)) = others.iter().find(|(other, _)| collides(*other)) {
                bail!("{other} and {user} are both {number} on one host: change one of them");
            }
            others.push((ip, user));
        }
    }
    Ok(())
}
