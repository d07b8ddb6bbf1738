//! Recognises a cluster of the Helm chart by its nodes' addresses, and names its objects for `kubectl`.
//!
//! Invariant: every name has only the characters of a DNS label, so none needs quoting.

use super::facts::Facts;

#[derive(Clone, Copy)]
pub(super) struct Chart<'a> {
    /// The start of all its objects' names.
    prefix: &'a str,
    namespace: &'a str,
}

impl<'a> Chart<'a> {
    pub(super) fn of(facts: &'a Facts) -> Option<Self> {
        let known = facts.map.nodes.iter().map(|node| node.addr.as_str());
        known.chain(facts.silent.iter().map(|(addr, _)| addr.as_str())).find_map(Self::of_node)
    }

    /// Takes an address such as `rowlock-node-1.rowlock-node.shop.svc.cluster.local:6800`.
    fn of_node(address: &'a str) -> Option<Self> {
        let labels: Vec<&str> = address.split('.').collect();
        let &[pod, set, namespace, "svc", ..] = labels.as_slice() else { return None };

        let is_of_set = pod.strip_prefix(set).is_some_and(|rest| rest.starts_with('-'));
        let prefix = set.strip_suffix("-node")?;
        (is_of_set && is_label(set) && is_label(namespace)).then_some(Self { prefix, namespace })
    }

    pub(super) fn kubectl(self, arguments: &str) -> String {
        format!("kubectl --namespace {} {arguments}", self.namespace)
    }

    /// Returns the object that owns the pods of `node`, `api` or `backup`.
    pub(super) fn workload(self, component: &str) -> String {
        let kind = if component == "node" { "statefulset" } else { "deployment" };
        format!("{kind}/{}-{component}", self.prefix)
    }

    /// Returns the pod of a component that has this host name.
    pub(super) fn pod(self, component: &str, host: &str) -> Option<String> {
        let name = host.split('.').next().filter(|name| is_label(name))?;
        name.starts_with(&format!("{}-{component}-", self.prefix)).then(|| format!("pod/{name}"))
    }
}

fn is_label(text: &str) -> bool {
    text.starts_with(|it: char| it.is_ascii_alphanumeric())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || it == '-')
}
