//! Playgrounds for tests: their ports, clients and clean-up.

use std::path::Path;
use std::time::Duration;

use rowlock_client::tls::{Files, Tls};
use rowlock_client::{Client, Config};
use serde_json::Value;

use crate::{ports, rowctl};

/// Longest wait for anything that works, even on a slow and busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// Ends the playground however its test ends.
pub(crate) struct Running<'a>(pub(crate) &'a Path);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        rowctl(&["playground", "stop", "--data", self.0.to_str().unwrap()]);
    }
}

/// Returns the first of three free ports in a row.
pub(crate) fn free_ports() -> u16 {
    ports::reserve(3)
}

/// Returns a client of the playground in `data`, made from `playground.json` as other programs do.
pub(crate) async fn client(data: &Path) -> Client {
    let state = std::fs::read(data.join("playground.json")).unwrap();
    let state: Value = serde_json::from_slice(&state).unwrap();
    let endpoints = vec![state["nodes"][0]["grpc"].as_str().unwrap().to_owned()];
    let file = |name: &str| state["tls"][name].as_str().unwrap().into();
    let tls = Tls::open(Files { ca: file("ca"), cert: file("cert"), key: file("key") }).unwrap();
    let config = Config { endpoints, call_timeout: PATIENCE, connect_timeout: PATIENCE };
    Client::connect_with(config, Some(tls)).await.unwrap()
}

pub(crate) fn json(args: &[&str], data: &Path) -> Value {
    let data = data.to_str().unwrap();
    let output = rowctl(&[args, &["--data", data, "--output", "json"]].concat());
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{args:?}: {error}");
    let text = String::from_utf8(output.stdout).unwrap();
    serde_json::from_str(text.lines().last().unwrap()).unwrap()
}
