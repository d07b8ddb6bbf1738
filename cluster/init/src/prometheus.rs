//! The folder `prometheus`: settings, alert rules, and the targets as files for service discovery. It has no secret.

use std::collections::BTreeMap;

use rowlock_cluster_base::context::inventory::Inventory;
use serde_json::{Value, json};

const SETTINGS: &str = include_str!("prometheus.yml");
const ALERTS: &str = include_str!("../../../deploy/prometheus/alerts.yml");

/// Returns the text of each file by its path in that folder.
pub(super) fn files(inventory: &Inventory) -> BTreeMap<String, String> {
    let name = &inventory.name;
    let group = |machine: &str, target: &str| {
        let labels = json!({"cluster": name, "machine": machine});
        json!({"targets": [target], "labels": labels})
    };

    let (mut nodes, mut api_servers) = (Vec::new(), Vec::new());
    for machine in &inventory.machines {
        nodes.extend(machine.node.as_ref().map(|it| group(&machine.name, &it.metrics)));
        api_servers.extend(machine.api.as_ref().map(|it| group(&machine.name, &it.metrics)));
    }

    BTreeMap::from([
        ("prometheus.yml".to_owned(), SETTINGS.to_owned()),
        ("alerts.yml".to_owned(), ALERTS.to_owned()),
        (format!("targets/{name}-node.json"), format!("{:#}\n", Value::Array(nodes))),
        (format!("targets/{name}-api.json"), format!("{:#}\n", Value::Array(api_servers))),
    ])
}
