//! Time of the cluster's last backup, which `rowctl backup create` reports to each node. It is stored in the data
//! directory, so that the alert on old backups still works after a restart.

use std::io::ErrorKind;
use std::path::Path;

const FILE: &str = "last-backup";

/// Returns the time in milliseconds since 1970; 0 if there was no backup.
pub fn read(data: &Path) -> u64 {
    let text = std::fs::read_to_string(data.join(FILE));
    text.ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}

/// Records a backup. One that is older than the last changes nothing.
pub fn write(data: &Path, began_ms: u64) -> std::io::Result<()> {
    if began_ms == 0 {
        return Err(ErrorKind::InvalidInput.into());
    }
    if began_ms <= read(data) {
        return Ok(());
    }
    let temporary = data.join(FILE).with_extension("new");
    std::fs::write(&temporary, format!("{began_ms}\n"))?;
    std::fs::rename(temporary, data.join(FILE))
}
