//! deploy/docker/compose.yaml without Docker: its commands as processes on this machine, with loopback
//! addresses in place of the containers', and a folder for each volume.

use std::path::Path;
use std::process::Command;

use rowlock_testing::{Process, run};

use crate::support::playground::free_ports;
use crate::support::shop::{Shop, buy_two};
use crate::support::{beside, is_ready, require_servers, rowctl};

struct Service<'a> {
    name: &'a str,
    command: String,
    volume: &'a str,
}

/// The services in their order. Blank lines stand between them.
fn services(compose: &str) -> Vec<Service<'_>> {
    let with_command = compose.split("\n\n").filter_map(|text| text.split_once("command: >-\n"));
    with_command
        .map(|(head, rest)| {
            let is_name = |line: &&str| line.starts_with("  ") && !line.starts_with("   ");
            let name = head.lines().rfind(is_name).unwrap().trim().trim_end_matches(':');
            let lines = rest.lines().take_while(|line| line.starts_with("      "));
            let command = lines.map(str::trim).collect::<Vec<_>>().join(" ");
            let volume = rest.split_once("volumes: [\"").unwrap().1.split(':').next().unwrap();
            Service { name, command, volume }
        })
        .collect()
}

/// A shell that runs the service's command with addresses and folders of this machine.
fn here(service: &Service<'_>, dir: &Path, grpc: u16, http: u16) -> Command {
    let volume = dir.join(service.volume);
    std::fs::create_dir_all(&volume).unwrap();
    let number: u16 = service.name.trim_start_matches(char::is_alphabetic).parse().unwrap_or(1);
    let mut command = service.command.replace("$$", "$");
    for node in 1..=3 {
        let address = format!("127.0.0.1:{}", grpc + node - 1);
        command = command.replace(&format!("node{node}:6800"), &address);
    }
    for (from, to) in [
        ("/var/lib/rowlock/certs", dir.join("certs").to_str().unwrap()),
        ("/var/backups/rowlock", dir.join("backups").to_str().unwrap()),
        ("/var/lib/rowlock", volume.to_str().unwrap()),
        ("0.0.0.0:6800", &format!("127.0.0.1:{}", grpc + number - 1)),
        ("0.0.0.0:6900", "127.0.0.1:0"),
        ("0.0.0.0:8080", &format!("127.0.0.1:{}", http + number - 1)),
    ] {
        command = command.replace(from, to);
    }
    assert!(!command.contains("0.0.0.0"), "{command}");
    let programs = beside("").display().to_string();
    let path = format!("{programs}:{}", std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("exec {command}")]).env("PATH", path);
    shell
}

#[tokio::test]
async fn the_services_of_the_compose_file_sell_tickets_together() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (grpc, http) = (free_ports(), free_ports());
    let compose = std::fs::read_to_string("../deploy/docker/compose.yaml").unwrap();
    let services = services(&compose);
    let names: Vec<_> = services.iter().map(|service| service.name).collect();
    assert_eq!(names, ["keys", "node1", "node2", "node3", "api1", "api2", "backup"]);
    let mut running = Vec::new();
    for service in &services {
        let mut command = here(service, dir.path(), grpc, http);
        let variables = compose.lines().filter_map(|it| it.split_once(": /var/lib/rowlock/"));
        command.envs(variables.map(|(name, file)| (name.trim(), dir.path().join(file))));
        if service.name == "keys" {
            run(&mut command).exits(0);
        } else {
            running.push(Process::start(&mut command));
        }
    }

    for (api, port) in running[3..5].iter_mut().zip(http..) {
        api.until(async |_| is_ready(port).await).await;
    }
    let key = dir.path().join("shop/token.key");
    let sign = ["token", "--role", "organiser", "--subject", "o", "--key", key.to_str().unwrap()];
    let organiser = rowctl(&sign).stdout;
    buy_two(&Shop::at([http, http + 1]), organiser.trim()).await;
    running[5].until(async |it| it.stderr.contains("made a backup")).await;
}
