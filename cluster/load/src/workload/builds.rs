//! Warns when a workload measures programs that are not optimised.

use rowlock_cluster_admin as admin;
use rowlock_cluster_base::context::Context;
use rowlock_proto::build;

/// Names the nodes that are development builds, and `rowctl` if it is one: a slow load generator lowers the figures too.
pub(super) async fn warn_of_development_builds(context: &Context) -> anyhow::Result<()> {
    let mut programs = Vec::new();

    // A workload may run during faults, so nodes that don't answer are no reason to stop it.
    if let Ok(map) = admin::map(&context.endpoints()?).await {
        for (node, status) in admin::statuses(&map).await {
            if status.is_some_and(|status| status.is_development_build) {
                programs.push(format!("node {node}"));
            }
        }
    }
    if build::IS_DEVELOPMENT {
        programs.push("rowctl".to_owned());
    }

    if !programs.is_empty() {
        context.reporter.note(&format!(
            "warning: this measures a development build ({}), which is several times slower than a release. For real \
             figures, use a package or `cargo build --release --workspace --bins`",
            programs.join(", ")
        ));
    }
    Ok(())
}
