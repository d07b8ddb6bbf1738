//! Lets a revocation reach the machines while the revoked one is still in the cluster file.
//!
//! The file can't be rendered then, and a successor may be days away. So the list of revoked certificates goes straight
//! into the machines' folders, whose `install` distributes it.

use std::fs;
use std::path::PathBuf;

use anyhow::Context as _;
use rowlock_cluster_base::context::inventory::Folder;
use rowlock_cluster_base::error::causes;
use rowlock_cluster_base::reporter::Reporter;

use crate::certs::machine::Machine;
use crate::certs::{self, State, ca_cert, write_secret};
use crate::diagnosis::facts::quoted;

/// Copies `ca.crt` to the folders of the machines if one of them has a revoked certificate, and reports the next steps.
/// A failure is only a warning, since the revocation stands.
pub fn share_revocations(folder: &Folder, reporter: Reporter) {
    match copy_ca(folder) {
        Ok(Some(steps)) => reporter.note(&steps),
        Ok(None) => {}
        Err(error) => {
            reporter.note(&format!(
                "warning: the machines' folders lack the new ca.crt: {}",
                causes(&error)
            ));
        }
    }
}

fn copy_ca(folder: &Folder) -> anyhow::Result<Option<String>> {
    let certs_dir = folder.dir.join("certs");
    let mut revoked = certs::list(&certs_dir)?;
    revoked.retain(|it| it.state == State::Revoked);

    let (mut affected, mut working) = (Vec::new(), Vec::new());
    for name in listed_machines(folder) {
        let mut own = certs::list(&tls_dir(folder, &name))?;
        own.retain(|it| it.certificate.identity.is_ok());
        let count = own.len();

        own.retain(|it| {
            revoked.iter().all(|ended| ended.certificate.serial != it.certificate.serial)
        });
        affected.extend((own.len() < count).then(|| name.clone()));
        working.extend((!own.is_empty()).then_some(name));
    }
    if affected.is_empty() {
        return Ok(None);
    }

    let mut text = format!(
        "The cluster file still has a revoked service on: {}. Before `rowctl cluster apply`, take it out of the file, or \
         add --replace MACHINE for a successor. To tell the machines at once, run:",
        affected.join(", ")
    );
    let ca = fs::read_to_string(ca_cert(&certs_dir)).context("read the CA's certificate")?;
    for name in working {
        write_secret(&ca_cert(&tls_dir(folder, &name)), &ca)?;
        text += &format!("\n  {}", install_command(folder, &name));
    }
    Ok(Some(text))
}

/// A folder without an inventory does not tell which of its machines have left the file.
fn listed_machines(folder: &Folder) -> Vec<String> {
    match &folder.inventory {
        Some(inventory) => inventory.machines.iter().map(|it| it.name.clone()).collect(),
        None => Machine::all_in(folder).into_iter().map(|it| it.name).collect(),
    }
}

fn tls_dir(folder: &Folder, machine: &str) -> PathBuf {
    folder.dir.join("machines").join(machine).join("config/tls")
}

fn install_command(folder: &Folder, machine: &str) -> String {
    let mut listed = folder.inventory.iter().flat_map(|it| &it.machines);
    let ssh = match listed.find(|it| it.name == machine) {
        Some(listed) => listed.ssh.as_deref(),
        None => Some("HOST"),
    };
    let flag = ssh.map(|it| format!(" --ssh {}", quoted(it))).unwrap_or_default();

    let script = folder.dir.join("machines").join(machine).join("install");
    format!("{}{flag} --no-start", quoted(&script.to_string_lossy()))
}
