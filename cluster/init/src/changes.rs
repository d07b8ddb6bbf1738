//! Compares a plan with the record of its cluster: refuses changes that would leave stored state behind, and returns
//! the next record. Does no I/O.

use std::path::Path;

use anyhow::{bail, ensure};

use super::file::{File, Service};
use super::plan::{ClusterPlan, Machine};
use super::record::{Founder, KnownMachine, Pictures, Record};

/// Returns the record of a new cluster, which has a shard for each node unless the file says otherwise.
pub(super) fn first_record(plan: &ClusterPlan) -> anyhow::Result<Record> {
    plan.check_node_ids()?;

    let founder = |machine: &Machine| {
        let data = machine.own_dir(&plan.file.install.data_dir);
        (
            machine.node,
            Founder { machine: machine.name.clone(), endpoint: machine.endpoint(), data },
        )
    };
    Ok(Record {
        name: plan.file.name.clone(),
        cluster: new_cluster_id(),
        shards: plan.file.shards.unwrap_or_else(|| plan.running(Service::Node).count()),
        replicas: plan.replicas,
        founders: plan.running(Service::Node).map(founder).collect(),
        is_rehearsal: plan.is_rehearsal(),
        ..Record::default()
    })
}

pub(super) fn new_cluster_id() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}

/// Refuses a file that describes another cluster than the one in `dir`.
pub(super) fn check_same_cluster(record: &Record, file: &File, dir: &Path) -> anyhow::Result<()> {
    let Record { name, shards, replicas, .. } = record;
    ensure!(
        *name == file.name
            && file.shards.is_none_or(|it| it == *shards)
            && file.replicas.is_none_or(|it| it == *replicas),
        "{} has the cluster {name} with {shards} shards of {replicas} replicas, and these can't change. For a new \
         cluster, choose another --dir, and add --restore to keep the data, or --new-cluster to begin empty. For \
         more shards, follow \"More shards\" in the manual",
        dir.display()
    );
    Ok(())
}

/// Returns the record that describes `plan`. With `pictures_moved`, the operator vouches for the pictures' new place.
pub(super) fn next_record(
    old: &Record,
    plan: &ClusterPlan,
    pictures_moved: bool,
    warnings: &mut Vec<String>,
) -> anyhow::Result<Record> {
    plan.check_node_ids()?;
    let mut record = old.clone();

    for machine in &plan.machines {
        let data_dir = machine.own_dir(&plan.file.install.data_dir);
        if machine.runs.contains(&Service::Node) {
            check_node(old, machine, &data_dir, warnings)?;
        }
        if machine.runs.contains(&Service::Api) {
            warnings.extend(moved_api_data(old, machine, &data_dir));
        }
        record_machine(&mut record, machine, data_dir);
    }

    if let Some(pictures) = plan.describe_pictures() {
        if let Some(old_pictures) = &old.pictures {
            check_pictures(old_pictures, &pictures, plan, pictures_moved, warnings)?;
        }
        record.pictures = Some(pictures);
    }

    if plan.running(Service::Backup).next().is_some() {
        record.add_backup_location(&plan.file.backup.location)?;
    }

    if let Some(ledger) = plan.sandbox_ledger() {
        if let Some(old_ledger) = old.sandbox_ledger.as_ref().filter(|it| !is_same(it, &ledger)) {
            warnings.push(format!(
                "earlier test payments are in {old_ledger}: copy it to {ledger}, or they can't be refunded"
            ));
        }
        record.sandbox_ledger = Some(ledger);
    }

    record.user = Some(plan.file.install.user.clone());
    Ok(record)
}

/// Compares two directories or URLs, regardless of repeated and trailing slashes.
fn is_same(one: &str, other: &str) -> bool {
    Path::new(one) == Path::new(other)
}

fn check_node(
    record: &Record,
    machine: &Machine,
    data_dir: &str,
    warnings: &mut Vec<String>,
) -> anyhow::Result<()> {
    let id = machine.node;

    // A machine that was renamed is found by its node.
    let mut candidates =
        record.machines.get(&machine.name).into_iter().chain(record.machines.values());
    let known = candidates.find(|it| it.node == Some(id));
    let founder = record.founders.get(&id);

    let old_dir = known.map(|it| &it.data_dir).or(founder.map(|it| &it.data));
    if let Some(old_dir) = old_dir.filter(|it| !is_same(it, data_dir)) {
        bail!(
            "node {id} has its data in {old_dir}, and this file would start it in {data_dir}: keep the data-dir, and \
             the name of its machine"
        );
    }

    let endpoint = machine.endpoint();
    let old_endpoint = known.and_then(|it| it.endpoint.as_ref()).or(founder.map(|it| &it.endpoint));
    if old_endpoint.is_some_and(|it| *it != endpoint) {
        warnings.push(format!(
            "node {id} has moved: without `rowctl cluster apply`, run `rowctl node set-address {id} {endpoint}`"
        ));
    }
    Ok(())
}

/// An API server rebuilds its search index, but not its queue of emails.
fn moved_api_data(record: &Record, machine: &Machine, data_dir: &str) -> Option<String> {
    let old_dir = &record.machines.get(&machine.name)?.data_dir;
    (!is_same(old_dir, data_dir)).then(|| {
        format!(
            "machine {} may have unsent emails in {old_dir}/api: stop its API server, and move that to {data_dir}/api",
            machine.name
        )
    })
}

fn record_machine(record: &mut Record, machine: &Machine, data_dir: String) {
    let old = record.machines.remove(&machine.name).unwrap_or_default();
    let mut known = KnownMachine {
        node: old.node,
        endpoint: old.endpoint,
        data_dir,
        address: Some(machine.address.clone()),
        ssh: machine.ssh.clone(),
        default_ports: machine.default_ports.clone(),
        is_ipv6_only: machine.is_ipv6_only,
    };

    if machine.runs.contains(&Service::Node) {
        known.node = Some(machine.node);
        known.endpoint = Some(machine.endpoint());

        for former in record.machines.values_mut().filter(|it| it.node == known.node) {
            (former.node, former.endpoint) = (None, None);
        }
        if let Some(founder) = record.founders.get_mut(&machine.node) {
            founder.endpoint = machine.endpoint();
        }
    }
    record.machines.insert(machine.name.clone(), known);
}

/// Refuses a plan in which the shop or the backups would no longer find the pictures. They are not copied here: this
/// computer can't reach a machine's directory, and running servers would go on uploading to the old place.
fn check_pictures(
    old: &Pictures,
    new: &Pictures,
    plan: &ClusterPlan,
    pictures_moved: bool,
    warnings: &mut Vec<String>,
) -> anyhow::Result<()> {
    let has_other_store = old.store.is_some() && old.store != new.store;
    let has_left_host =
        old.host.as_ref().is_some_and(|host| plan.running(Service::Api).all(|it| it.host != *host));
    let is_moved = !is_same(&old.place, &new.place) || has_other_store || has_left_host;
    let (from, to) = (shown(old), shown(new));

    if pictures_moved {
        if is_moved {
            warnings.push(format!(
                "API servers upload to {from} until they restart: copy the pictures once more after that"
            ));
        }
        return Ok(());
    }
    ensure!(
        !is_moved,
        "the pictures are in {from}, and this file would look for them in {to}. Nothing was changed. Copy them there, \
         if there are any, and add --pictures-moved"
    );

    // The backup service has one set of variables for its location and for the pictures.
    let backups_have_left = old.backup_store.is_some() && old.backup_store != new.backup_store;
    ensure!(
        !backups_have_left || new.backup_store == new.store,
        "the pictures are in {from}, and new backups would lack them, because [backup.env] has another endpoint or \
         region. Nothing was changed. Copy them to that store, name it in [api.env] and their place in api.pictures, \
         and add --pictures-moved"
    );
    Ok(())
}

fn shown(pictures: &Pictures) -> String {
    match pictures.store.as_ref().or(pictures.host.as_ref()) {
        Some(server) => format!("{} at {server}", pictures.place),
        None => pictures.place.clone(),
    }
}
