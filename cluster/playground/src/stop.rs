//! Ending a playground. Safe to repeat, and safe on one that died by itself.

use std::path::PathBuf;

use rowlock_cluster_base::context::Directory;
use rowlock_cluster_base::context::state::{self, ApiProcess, NodeProcess, Running};
use rowlock_cluster_base::process::{self, Target};

pub fn node_target(directory: &Directory, node: &NodeProcess) -> Target {
    let data = directory.node(node.id).display().to_string();
    Target { pid: node.pid, marks: vec!["rowlock-node".to_owned(), data] }
}

pub fn api_target(api: &ApiProcess) -> Target {
    Target { pid: api.pid, marks: vec!["rowlock-api".to_owned(), api.http.clone()] }
}

/// Ends the API servers first, so that they never run without a cluster.
pub async fn stop(directory: &Directory) -> anyhow::Result<Option<Running>> {
    let Some(running) = state::read(directory)? else { return Ok(None) };
    let apis: Vec<_> = running.apis.iter().map(api_target).collect();
    process::end(&apis).await?;
    let nodes: Vec<_> = running.nodes.iter().map(|node| node_target(directory, node)).collect();
    process::end(&nodes).await?;
    std::fs::remove_file(directory.state())?;
    Ok(Some(running))
}

/// A process that has ended.
#[derive(Debug)]
pub struct Ended {
    pub pid: u32,
    name: String,
    log: PathBuf,
}

impl Ended {
    /// Returns a sentence about it, with the lines of its log that say why.
    pub fn report(&self) -> String {
        format!("{} has exited; {}", self.name, process::last_lines(&self.log))
    }
}

pub fn ended(directory: &Directory, running: &Running) -> Vec<Ended> {
    let nodes = running.nodes.iter().map(|node| {
        (node_target(directory, node), format!("node {}", node.id), directory.node_log(node.id))
    });
    let apis = (1..).zip(&running.apis).map(|(number, api)| {
        (api_target(api), format!("the API server on {}", api.http), directory.api_log(number))
    });
    let all = nodes.chain(apis).filter(|(target, ..)| target.has_ended());
    all.map(|(target, name, log)| Ended { pid: target.pid, name, log }).collect()
}

/// Returns true if any process of the playground runs.
pub fn any_running(directory: &Directory, running: &Running) -> bool {
    running.apis.iter().any(|api| api_target(api).is_running())
        || running.nodes.iter().any(|node| node_target(directory, node).is_running())
}
