//! Tries new buckets and credentials from this computer, before any machine gets them.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::bail;
use futures_util::StreamExt as _;
use rowlock_cluster_base::error::causes;
use rowlock_cluster_init::read_variables;
use rowlock_location::Location;
use tokio::time::timeout;

use crate::difference::Difference;
use crate::workspace::Workspace;

const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

type Variables = BTreeMap<String, String>;

/// Fails if a store refuses. Returns warnings about those that give no answer.
pub(crate) async fn check(workspace: &Workspace) -> anyhow::Result<Vec<String>> {
    let rendered = workspace.rendered()?;
    if !workspace.differences.iter().any(concerns_store)
        && workspace.facts.pending.old_locations.is_empty()
    {
        return Ok(Vec::new());
    }

    let (backup, pictures) = (&rendered.inventory.backup, rendered.inventory.pictures.as_deref());
    let api_env = rendered.machines.values().find_map(|it| it.config.get("api.env"));
    let api_env = api_env.map(|it| read_variables(it)).unwrap_or_default();

    let mut warnings = Vec::new();
    for (place, env, user) in [
        (Some(backup.location.as_str()), &backup.env, "the backup service"),
        (pictures, &backup.env, "the backup service"),
        (pictures, &api_env, "the API servers"),
    ] {
        let Some(url) = place.and_then(|it| rowlock_location::url(Path::new(it))) else { continue };
        // Machines without a key have a role, which this computer can't take.
        if !env.contains_key("AWS_ACCESS_KEY_ID") {
            continue;
        }

        match timeout(ANSWER_TIME_MAX, Box::pin(list(url, env))).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) if rowlock_location::is_refusal(&error) => bail!(
                "{user} could not use {url}: {}. If the store refuses only this computer, add --no-store-check",
                causes(&error)
            ),
            Ok(Err(_)) | Err(_) => {
                warnings.push(format!(
                    "{url} does not answer this computer, so it is untried for {user}"
                ));
            }
        }
    }
    Ok(warnings)
}

fn concerns_store(difference: &Difference) -> bool {
    let is_of_store = |name: &str| {
        name.starts_with("AWS_") || ["pictures", "ROWLOCK_BACKUP_LOCATION"].contains(&name)
    };
    difference.setting.as_deref().is_some_and(is_of_store)
}

async fn list(url: &str, env: &Variables) -> anyhow::Result<()> {
    let variable = |name: &str| match name {
        "ROWLOCK_STORE_RETRY_SECONDS" => Some("0".to_owned()),
        _ => env.get(name).filter(|it| !it.is_empty()).cloned(),
    };
    Location::bucket_from(url, variable)?.files().next().await.transpose().map(drop)
}
