//! Decides which cluster a command means. The first of these that is present counts:
//!
//! 1. `--context`, `--data` or `--endpoints`
//! 2. `ROWLOCK_ENDPOINTS`
//! 3. `ROWLOCK_CONTEXT`
//! 4. a playground that was started in `data/playground`
//! 5. the current context
//!
//! So a script that knows no contexts never reaches another cluster because somebody has selected one.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::saved::{Contexts, Entry};
use super::{Context, Directory, ENDPOINTS, PLAYGROUND};
use crate::reporter::Reporter;

/// The global flags that name a cluster. Those for TLS may come from their variables.
#[derive(Clone, Debug, Default)]
pub struct Flags {
    pub context: Option<String>,
    pub data: Option<PathBuf>,
    pub endpoints: Vec<String>,
    pub tls_ca: Option<PathBuf>,
    pub tls_cert: Option<PathBuf>,
    pub tls_key: Option<PathBuf>,
}

/// The sources from which a command takes its cluster. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sources {
    Flags,
    Variables,
    CurrentContext,
}

type Variables<'a> = &'a dyn Fn(&str) -> Option<OsString>;

impl Flags {
    fn names_cluster(&self) -> bool {
        self.context.is_some() || self.data.is_some() || !self.endpoints.is_empty()
    }

    pub(super) fn with_endpoints_variable(mut self, variable: Variables<'_>) -> Self {
        if !self.names_cluster() {
            let text = variable(ENDPOINTS).unwrap_or_default();
            let addresses = text.to_str().unwrap_or_default().split(',').map(str::trim);
            self.endpoints = addresses.filter(|it| !it.is_empty()).map(str::to_owned).collect();
        }
        self
    }

    /// Drops the certificate of the session, which may be another cluster's.
    pub(super) fn without_tls_variables(mut self, variable: Variables<'_>) -> Self {
        for (name, path) in [
            ("ROWLOCK_TLS_CA", &mut self.tls_ca),
            ("ROWLOCK_TLS_CERT", &mut self.tls_cert),
            ("ROWLOCK_TLS_KEY", &mut self.tls_key),
        ] {
            path.take_if(|path| variable(name).is_some_and(|it| it == path.as_os_str()));
        }
        self
    }

    pub fn choose(mut self, sources: Sources, reporter: Reporter) -> anyhow::Result<Context> {
        let variable = |name: &str| std::env::var_os(name);
        if self.context.is_some() {
            self = self.without_tls_variables(&variable);
        }
        if sources >= Sources::Variables {
            self = self.with_endpoints_variable(&variable);
            if !self.names_cluster() {
                self.context = std::env::var("ROWLOCK_CONTEXT").ok().filter(|it| !it.is_empty());
            }
        }
        if sources == Sources::CurrentContext && !self.names_cluster() {
            self.context = current(reporter)?;
        }
        let named = self.context.clone();
        let saved = named.as_ref().map(|name| Contexts::read()?.get(name).cloned()).transpose()?;
        let entry = saved.clone().unwrap_or_default().with(self)?;
        let (tls, named) = (entry.tls()?, named.filter(|_| saved.as_ref() == Some(&entry)));
        let Entry { data, endpoints, .. } = entry;
        Ok(Context { reporter, data, endpoints, tls, named })
    }
}

/// Returns the current context, unless the default playground comes first.
fn current(reporter: Reporter) -> anyhow::Result<Option<String>> {
    let current = Contexts::read().map(|it| it.current);
    if !Directory::new(Path::new(PLAYGROUND)).state().exists() {
        return current;
    }
    if let Ok(Some(name)) = current {
        reporter.note(&format!(
            "using the playground in {PLAYGROUND}; for the current context, add --context {name}"
        ));
    }
    Ok(None)
}

/// Returns a warning if a variable of this session overrides the current context.
pub fn overriding_variable() -> Option<String> {
    let is_set = |name: &&str| std::env::var_os(name).is_some_and(|it| !it.is_empty());
    let name = [ENDPOINTS, "ROWLOCK_CONTEXT", "ROWLOCK_TLS_CERT"].into_iter().find(is_set)?;
    Some(format!("{name} is set, and overrides the current context: unset it, or use --context"))
}
