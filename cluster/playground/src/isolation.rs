//! Keeps a restored playground from acting as the cluster that it copies, whose webhooks and buyers are real.
//!
//! An API server calls only webhooks, and services that its settings name. Here it writes webhooks to files, and
//! inherits only the settings that are known to name no service. So a new setting is left out by default. It also
//! signs with keys of its own, as [`rowlock_cluster_backup::api_files::rehearsal`] explains.

use rowlock_client::{Client, Config};
use rowlock_cluster_backup::recover::isolated;
use rowlock_cluster_base::context::Directory;
use rowlock_cluster_base::context::state::{self, PlaygroundPlan};
use rowlock_cluster_base::error::causes;
use rowlock_tls::Tls;

use crate::secrets;

const PREFIX: &str = "ROWLOCK_API_";
const HARMLESS: [&str; 10] = [
    "GUEST_PLACES_MAX",
    "KEY",
    "MAIL_FROM",
    "OTHER_HOSTS",
    "PROOF_OF_WORK_FROM",
    "PUBLIC_URL",
    "QUOTA",
    "STOP_DELAY",
    "TRUSTED_PROXIES",
    "VERIFIED_BUYERS",
];

/// Returns the variables that API servers must not inherit. `has_store` is true if a flag names a rate limit store.
pub(super) fn withheld_variables(has_store: bool) -> Vec<String> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    names.filter(|name| is_withheld(name, has_store)).collect()
}

fn is_withheld(name: &str, has_store: bool) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|it| {
        !(HARMLESS.contains(&it)
            || it.ends_with("_PER_DAY")
            || (has_store && it.starts_with("RATE_LIMIT_STORE")))
    })
}

/// Tells the copy's cluster what its API servers lack on purpose. They sell even if this fails.
pub(super) async fn forget_original(directory: &Directory, plan: &PlaygroundPlan) {
    let forget = async {
        let config = Config { endpoints: plan.endpoints(), ..Config::default() };
        let tls = state::operator(directory)?.map(Tls::open).transpose()?;
        let client = Client::connect_with(config, tls).await?;
        isolated::forget_original(&client, &secrets::dirs(directory)).await
    };
    if let Err(error) = Box::pin(forget).await {
        tracing::warn!(
            error = causes(&error),
            "`rowctl doctor` may miss the original's webhook key and providers"
        );
    }
}

pub(super) fn note(directory: &Directory, withheld: &[String]) -> String {
    let mut note = format!(
        "This playground is a restored copy, and sends nothing to the outside unless you start it with \
         --allow-outbound. Webhooks are written to {}, and emails to {}. Its tokens, links and tickets are not \
         valid in the original shop.",
        directory.webhooks().display(),
        directory.mail().display()
    );
    if !withheld.is_empty() {
        note += &format!(" It ignores {}.", withheld.join(", "));
    }
    note
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_may_name_a_service_are_withheld() {
        for name in
            ["CONFIG", "SMTP_URL", "SMS_ACCOUNT", "PAYMENT_FORMER", "RATE_LIMIT_STORE", "UNKNOWN"]
        {
            assert!(is_withheld(&format!("{PREFIX}{name}"), false), "{name}");
        }
        for name in ["PATH", "ROWLOCK_LOG", "ROWLOCK_API_QUOTA", "ROWLOCK_API_RATE_LIMIT_STORE_CA"]
        {
            assert!(!is_withheld(name, true), "{name}");
        }
    }
}
