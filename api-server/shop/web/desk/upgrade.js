// Defaults of the desk that a cluster has only once its upgrade is finalised.

/** Calls `wanted`. If the cluster can't do that yet, calls `plain` instead. */
export async function orBeforeUpgrade(wanted, plain) {
  try {
    return await wanted();
  } catch (problem) {
    // Nodes of the last release answer a new command with `malformed`.
    if (!["upgrade-not-finalized", "malformed"].includes(problem.code)) throw problem;
    return plain();
  }
}
