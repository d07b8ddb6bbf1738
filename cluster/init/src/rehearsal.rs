//! Turns the file of a real cluster into that of a rehearsal: a restored copy that can't touch its original.
//!
//! Every run on a rehearsal's folder does this again, so the file needs no mark, and no edit of it ends the isolation.
//!
//! | the copy could | guard |
//! |---|---|
//! | call a provider, a mail server or another service, or get its credentials | Only settings that are known to be harmless are kept |
//! | call the organisers' webhooks | Its servers write them to files |
//! | write to the backups or the pictures | It has no backup service and no credentials, and its pictures are in a directory |
//! | make the original seal itself | Its restore records nothing, and its script refuses `--take-over` |
//! | sign tokens, tickets or webhooks that the original accepts | It signs with keys of its own |
//! | be installed on the original's machines | Their addresses are refused here, and `install` refuses a host with a real cluster |
//! | take the original's context or folder | It has its own name |
//! | give its machines to the original | The original's folder refuses a file of a known rehearsal (`contexts`) |

use std::collections::BTreeSet;
use std::net::IpAddr;

use anyhow::bail;
use rowlock_cluster_admin::diagnosis::printable;

use super::file::{Api, File, Isolation, Service, Variables};
use super::plan::{ClusterPlan, Machine};

/// These settings name no service, no shared place and no secret.
const HARMLESS_API_SETTINGS: &str = "booking-addresses-per-day booking-emails-per-day event-messages-per-day \
    guest-places-max keep-buyers-days mail-from organiser-emails-per-day organiser-messages-per-day other-hosts \
    payment-quota proof-of-work-from quota rate-limit sandbox-delay-ms seller stop-delay trusted-proxies \
    verified-buyers";
const HARMLESS_NODE_SETTINGS: &str = "archive-pinned-mib check-interval-seconds check-mib-per-second client-threads \
    clock-bound-ms disk-free-min-mib disk-reserve-mib disk-slow-ms event-cache-mib feed-changes feed-pinned-mib \
    memory rebuild-after-seconds user-cache-mib";
const HARMLESS_VARIABLE: &str = "ROWLOCK_LOG";
const ID_DIGITS: usize = 8;

/// Returns the name of a cluster's rehearsal, for its folder, its context and its metrics.
pub(super) fn name_of(original: &str) -> String {
    format!("{original}-rehearsal")
}

/// Returns the file of the rehearsal whose cluster has this id.
pub(super) fn isolate(original: File, cluster: &str) -> File {
    // A new field of the file does not compile until it is handled here.
    let File { name, mut machines, shards, replicas, backup, mut node, api, install, isolation: _ } =
        original;
    let Api { pictures, env, mut settings } = api;

    let mut ignored = keep_harmless(&mut node, "node", HARMLESS_NODE_SETTINGS);
    ignored.extend(keep_harmless(&mut settings, "api", HARMLESS_API_SETTINGS));
    ignored.extend(pictures.map(|_| "api.pictures".to_owned()));

    let mut env = env.unwrap_or_default();
    if env.keys().any(|it| it != HARMLESS_VARIABLE) {
        ignored.push("[api.env]".to_owned());
    }
    env.retain(|variable, _| variable == HARMLESS_VARIABLE);

    // A machine that only makes backups is left out.
    machines.retain_mut(|machine| {
        let Some(runs) = machine.runs.as_mut().filter(|it| !it.is_empty()) else { return true };
        runs.retain(|it| *it != Service::Backup);
        !runs.is_empty()
    });

    // The test payments of an earlier rehearsal on these machines would count as lost sales.
    let id: String = cluster.chars().take(ID_DIGITS).collect();
    let dir = format!("{}/rehearsal-{id}", install.data_dir.trim_end_matches('/'));
    let has_api =
        machines.iter().flat_map(|it| it.runs.iter().flatten()).any(|it| *it == Service::Api);
    let api = if has_api { isolated_api(settings, env, &dir) } else { Api::default() };

    // `backup` stays for the script `restore`. No machine gets its location or its variables.
    let isolation = Some(Isolation { ignored, dir });
    File { name: name_of(&name), machines, shards, replicas, backup, node, api, install, isolation }
}

/// Removes all settings but the `harmless` ones, and returns the full names of those that it has removed.
fn keep_harmless(settings: &mut toml::Table, table: &str, harmless: &str) -> Vec<String> {
    let mut removed = Vec::new();
    for (name, value) in std::mem::take(settings) {
        if harmless.split(' ').any(|it| it == name) {
            settings.insert(name, value);
        } else {
            removed.push(printable(&format!("{table}.{name}")));
        }
    }
    removed
}

fn isolated_api(mut settings: toml::Table, env: Variables, dir: &str) -> Api {
    for (name, value) in [
        ("payment", "sandbox".to_owned()),
        ("sandbox-ledger", format!("{dir}/payments/ledger.jsonl")),
        ("mail-dir", format!("{dir}/mail")),
        ("webhook-dir", format!("{dir}/webhooks")),
    ] {
        settings.insert(name.to_owned(), value.into());
    }
    Api { pictures: Some(format!("{dir}/pictures")), env: Some(env), settings }
}

/// Returns the text by which a machine is recognised, given the address of its node. Several clusters may share
/// the loopback addresses, so there the port counts too.
pub(super) fn place_of_node(endpoint: &str) -> String {
    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host);
    place_of_host(host).unwrap_or_else(|| endpoint.to_ascii_lowercase())
}

/// Like [`place_of_node`], given an address or a destination for `ssh`. Returns `None` for this computer.
pub(super) fn place_of_host(text: &str) -> Option<String> {
    let host = text.rsplit_once('@').map_or(text, |(_, host)| host);
    let host = host.trim_matches(['[', ']']).to_ascii_lowercase();

    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    (!is_local).then_some(host)
}

fn places_of(machine: &Machine) -> impl Iterator<Item = String> {
    let node = machine.runs.contains(&Service::Node).then(|| place_of_node(&machine.endpoint()));
    let hosts = machine.ssh.iter().chain([&machine.address]).filter_map(|it| place_of_host(it));
    hosts.chain(node)
}

/// Refuses a plan with one of the `original` machines.
pub(super) fn check_machines(
    plan: &ClusterPlan,
    original: &BTreeSet<String>,
) -> anyhow::Result<()> {
    for machine in &plan.machines {
        if let Some(place) = places_of(machine).find(|it| original.contains(it)) {
            bail!(
                "machine {} is at {place}, which belongs to the real cluster. Nothing was written. A rehearsal needs \
                 machines of its own: change `address` and any `ssh` in a copy of the cluster file",
                machine.name
            );
        }
    }
    Ok(())
}
