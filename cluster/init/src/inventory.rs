//! Describes a plan for other commands, as `inventory.json`.

use rowlock_cluster_base::context::inventory::{
    self, ApiServer, Backup, BackupService, Inventory, Node,
};

use super::file::{Port, Service};
use super::plan::{ClusterPlan, Machine};
use super::record::Record;
use super::settings::Settings;

pub(super) fn describe(plan: &ClusterPlan, record: &Record) -> Inventory {
    // No command may take the real cluster's location for that of a rehearsal.
    let backup = match record.is_rehearsal {
        true => Backup::default(),
        false => Backup {
            location: plan.file.backup.location.clone(),
            env: plan.file.backup.env.clone(),
        },
    };

    Inventory {
        name: record.name.clone(),
        cluster: record.cluster.clone(),
        machines: plan.machines.iter().map(|it| describe_machine(plan, it)).collect(),
        backup,
        pictures: record.pictures.as_ref().map(|it| it.place.clone()),
        is_rehearsal: record.is_rehearsal,
        backup_locations: record.backup_locations.clone(),
        predecessor_serials: record.predecessor_serials.clone(),
    }
}

fn describe_machine(plan: &ClusterPlan, machine: &Machine) -> inventory::Machine {
    let settings = Settings::new(plan, machine);
    let unit_of =
        |service: Service| machine.runs.contains(&service).then(|| settings.unit_name(service));

    let node = unit_of(Service::Node).map(|unit| Node {
        id: machine.node as u64,
        endpoint: machine.endpoint(),
        metrics: machine.metrics_target(Port::NodeMetrics),
        unit,
    });
    let api = unit_of(Service::Api).map(|unit| ApiServer {
        url: machine.api_url(),
        metrics: machine.metrics_target(Port::ApiMetrics),
        unit,
    });
    let backup = unit_of(Service::Backup).map(|unit| BackupService { unit });

    inventory::Machine {
        name: machine.name.clone(),
        address: machine.bare_address().to_owned(),
        ssh: machine.ssh.clone(),
        config_dir: settings.config,
        data_dir: settings.data,
        node,
        api,
        backup,
    }
}
