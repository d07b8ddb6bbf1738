//! The files of a debug bundle.
//!
//! A bundle is meant to be sent to others. No file of this machine or of a node is copied into it, and no command,
//! event or user is asked for. Free text could still carry secrets or personal data; each kind has an allow-list:
//!
//! | text | allow-list |
//! |---|---|
//! | log lines and settings | in the node |
//! | labels of metrics | [`Metrics::redact`](super::metrics::Metrics::redact) |
//! | a node's status: the message of a failed assertion may quote a command | `redact_status` |
//! | the operator's name and paths, in the commands of findings | [`redact`] |

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::{Inventory, Machine};
use rowlock_cluster_base::error::usage;
use rowlock_proto::v1;
use serde::Serialize;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::facts::{self, Facts, Silence};
use super::findings::{Report, Summary};
use super::load::Load;
use super::printable;
use super::target::Target;
use crate::status::{self, Status};

/// Deadline for a node's log lines, which may be megabytes.
const COLLECT_WAIT: Duration = Duration::from_secs(10);
/// Alarms whose details consist of measurements.
const SAFE_ALARMS: &[&str] = &["disk-low", "memory-low", "disk-slow", "starved"];
const REDACTED: &str = "<redacted>";

/// Contents of a bundle.
#[derive(Debug, Default)]
pub struct Bundle {
    /// Contents by path.
    pub files: BTreeMap<String, String>,
    /// Parts that could not be collected, each with the reason.
    pub missing: Vec<String>,
}

impl Bundle {
    /// Asks the nodes that have answered for their settings and logs, and renders all files.
    pub async fn collect(mut facts: Facts) -> anyhow::Result<Self> {
        redact(&mut facts);
        let asked = facts.map.nodes.iter().map(|node| async {
            if let Some(Err(silence)) = facts.later.0.get(&node.node) {
                return (node.node, Err(silence.clone()));
            }
            let collect = async {
                let mut client = crate::diagnosis(&node.addr).await?;
                Ok(client.collect(v1::CollectRequest {}).await?.into_inner())
            };
            (node.node, facts::within(COLLECT_WAIT, collect).await)
        });
        Self::of(&facts, join_all(asked).await)
    }

    pub fn of(
        facts: &Facts,
        collected: Vec<(u64, Result<v1::CollectReply, Silence>)>,
    ) -> anyhow::Result<Self> {
        let mut bundle = Self::default();
        let report = Report::of(facts);
        bundle.json("doctor.json", &report)?;
        bundle.text("doctor.txt", report.text() + "\n");
        bundle.missing.extend(facts.silent.iter().map(|(addr, why)| format!("{addr}: {why}")));
        if facts.silent.is_empty() {
            let status = Status { summary: Some(Summary::of(facts)), ..facts.status() };
            bundle.json("status.json", &status)?;
            bundle.text("status.txt", status::text(&status) + "\n");
            let load = Load::between(&facts.map, &facts.earlier, &facts.later, facts.now);
            bundle.json("load.json", &load)?;
            bundle.json("members.json", &members(facts))?;
        }
        for (node, reading) in facts.later.readings() {
            bundle.text(&format!("nodes/{node}/metrics.txt"), reading.metrics.text());
        }
        for (node, reply) in collected {
            match reply {
                Ok(v1::CollectReply { settings, log_lines }) => {
                    let settings = settings.into_iter().map(|it| (it.name, it.value));
                    let settings: BTreeMap<_, _> = settings.collect();
                    bundle.json(&format!("nodes/{node}/settings.json"), &settings)?;
                    let log = log_lines.iter().map(|line| printable(line) + "\n").collect();
                    bundle.text(&format!("nodes/{node}/log.txt"), log);
                }
                Err(why) => bundle.missing.push(format!("log and settings of node {node}: {why}")),
            }
        }
        bundle.json("versions.json", &versions(facts))?;
        let about =
            json!({"created": facts.now, "cluster": facts.view.cluster, "missing": bundle.missing});
        bundle.json("bundle.json", &about)?;
        Ok(bundle)
    }

    fn text(&mut self, path: &str, text: String) {
        if !text.is_empty() {
            self.files.insert(path.to_owned(), text);
        }
    }

    fn json(&mut self, path: &str, value: &impl Serialize) -> anyhow::Result<()> {
        self.text(path, serde_json::to_string_pretty(value)? + "\n");
        Ok(())
    }
}

fn versions(facts: &Facts) -> Value {
    let nodes = facts.later.readings().map(|(id, reading)| {
        let status = &reading.status;
        let shards = status.replicas.iter().map(|it| (it.shard, it.cluster_version.max(1)));
        json!({
            "id": id, "version": status.version, "commit": status.commit,
            "cluster_version_max": status.cluster_version_max.max(1),
            "cluster_version_by_shard": shards.collect::<BTreeMap<_, _>>(),
        })
    });
    json!({"rowctl": rowlock_proto::build::text(), "nodes": nodes.collect::<Vec<_>>()})
}

fn members(facts: &Facts) -> Value {
    let view = &facts.view;
    let nodes = view.record.nodes.iter();
    let nodes = nodes.map(|it| json!({"id": it.node, "addr": it.addr, "draining": it.draining}));
    let shards = view.all().map(|shard| {
        let led = view.shards.get(&shard);
        let members = led.iter().flat_map(|(_, led)| &led.members).map(|it| {
            json!({"node": it.node, "replica": it.replica, "votes": it.votes, "missing": it.missing})
        });
        json!({
            "id": shard, "wanted": view.wanted(shard), "leader": led.map(|(leader, _)| leader),
            "members": members.collect::<Vec<_>>(),
        })
    });
    json!({"epoch": view.record.epoch, "nodes": nodes.collect::<Vec<_>>(), "shards": shards.collect::<Vec<_>>()})
}

/// Removes free text from the facts, before anything is made of them.
pub fn redact(facts: &mut Facts) {
    let Target { playground, processes, certificate, cluster, inventory, unreadable, .. } =
        std::mem::take(&mut facts.target);
    facts.target = Target {
        playground: playground.map(|_| "DIR".to_owned()),
        // Findings take only numbers and ports from them.
        processes,
        certificate: certificate.map(|(_, expiry)| ("ROLE NAME".to_owned(), expiry)),
        cluster,
        inventory: inventory.map(redact_inventory),
        unreadable: unreadable.map(|_| REDACTED.to_owned()),
        ..Target::default()
    };

    for reading in facts.earlier.0.values_mut().chain(facts.later.0.values_mut()).flatten() {
        reading.metrics.redact();
        reading.status = redact_status(std::mem::take(&mut reading.status));
    }
}

/// Keeps the machines' names, addresses and services, and leaves out logins, paths and the location of the backups.
fn redact_inventory(inventory: Inventory) -> Inventory {
    let machines = inventory.machines.into_iter().map(|machine| Machine {
        ssh: machine.ssh.as_ref().map(|_| machine.address.clone()),
        config_dir: "DIR".to_owned(),
        data_dir: "DIR".to_owned(),
        ..machine
    });
    Inventory { machines: machines.collect(), ..Inventory::default() }
}

/// Copies the fields that are known to be safe. A field that is added later stays out until it is named here.
fn redact_status(status: v1::StatusReply) -> v1::StatusReply {
    let replicas = status.replicas.into_iter().map(|replica| v1::ReplicaStatus {
        fault: match replica.halted_index {
            Some(index) => format!("group is halted at entry {index}: {REDACTED}"),
            None if replica.fault.is_empty() => String::new(),
            None => REDACTED.to_owned(),
        },
        halted_index: replica.halted_index,
        unapplied_from: replica.unapplied_from,
        shard: replica.shard,
        replica: replica.replica,
        role: replica.role,
        term: replica.term,
        leader_node: replica.leader_node,
        last_log_index: replica.last_log_index,
        applied_index: replica.applied_index,
        persisted_index: replica.persisted_index,
        revision: replica.revision,
        log_time_ms: replica.log_time_ms,
        queue_len: replica.queue_len,
        cluster_version: replica.cluster_version,
    });
    let alarms = status.alarms.into_iter().map(|v1::Alarm { kind, detail, shard }| {
        let detail = if SAFE_ALARMS.contains(&kind.as_str()) { detail } else { REDACTED.into() };
        v1::Alarm { kind, detail, shard }
    });
    v1::StatusReply {
        replicas: replicas.collect(),
        alarms: alarms.collect(),
        suspension: status.suspension.map(|suspension| v1::Suspension {
            obstacle: REDACTED.into(),
            data_dir: REDACTED.into(),
            ..suspension
        }),
        kept_stores: vec![REDACTED.into(); status.kept_stores.len()],
        node: status.node,
        cluster: status.cluster,
        version: status.version,
        take_over: status.take_over.map(|it| v1::TakeOver { location: REDACTED.into(), ..it }),
        successor: status.successor,
        successor_location: REDACTED.into(),
        commit: status.commit,
        is_development_build: status.is_development_build,
        cluster_version_max: status.cluster_version_max,
        cluster_version_required: status.cluster_version_required,
        earlier_api_servers: status.earlier_api_servers,
        uptime_ms: status.uptime_ms,
        clock_offset_us: status.clock_offset_us,
        clock_error_us: status.clock_error_us,
        clock_checked: status.clock_checked,
        clock_jump_us: status.clock_jump_us,
        // The handshake makes its reasons of ids and settings.
        refused_nodes: status.refused_nodes,
        disk_free_bytes: status.disk_free_bytes,
        disk_total_bytes: status.disk_total_bytes,
    }
}

#[derive(Debug, Serialize)]
pub struct Written {
    pub file: PathBuf,
    pub bytes: u64,
    /// Parts that could not be collected.
    pub missing: Vec<String>,
    #[serde(skip)]
    pub has_answers: bool,
}

/// Collects a bundle, and writes it to a new zip file.
pub async fn write(context: &Context, file: Option<PathBuf>) -> anyhow::Result<Written> {
    let time = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
    let file = file.unwrap_or_else(|| format!("rowlock-debug-{time}.zip").into());
    if file.exists() {
        usage!("{} already exists: choose another file name", file.display());
    }
    let failed = || format!("write {}", file.display());
    // Created first, so that a wrong path is refused at once. It gets its name when it is complete.
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut partial = NamedTempFile::new_in(dir).with_context(failed)?;
    let facts = Facts::collect(context).await?;
    let has_answers = facts.later.readings().next().is_some();
    let bundle = Bundle::collect(facts).await?;
    pack(&bundle, &mut partial).with_context(failed)?;
    let bytes = partial.persist_noclobber(&file).with_context(failed)?.metadata()?.len();
    Ok(Written { file, bytes, missing: bundle.missing, has_answers })
}

fn pack(bundle: &Bundle, file: &mut NamedTempFile) -> anyhow::Result<()> {
    let mut zip = ZipWriter::new(file);
    for (path, text) in &bundle.files {
        zip.start_file(path.as_str(), SimpleFileOptions::default())?;
        zip.write_all(text.as_bytes())?;
    }
    zip.finish()?;
    Ok(())
}
