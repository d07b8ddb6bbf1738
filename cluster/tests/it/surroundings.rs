//! Servers and services with a log that nobody reads, a low limit of open files, SIGHUP, and a deleted folder.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process::Command;

use nix::fcntl::OFlag;
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use rowlock_testing::{Deadline, PATIENCE, Process, Signal, eventually, ports, run};

use crate::support::playground::Playground;
use crate::support::{Rowctl, SELL_OUT, beside, is_ready, require_servers, scrape};

/// A program whose standard error is a full pipe, and whose soft limit is 256 files.
struct Neglected {
    process: Process,
    log: File,
}

impl Neglected {
    fn start(dir: &Path, program: &str, flags: &str) -> Self {
        let pipe = dir.join(program);
        mkfifo(&pipe, Mode::S_IRWXU).unwrap();
        let mut options = File::options();
        options.read(true).write(true).custom_flags(OFlag::O_NONBLOCK.bits());
        let mut log = options.open(pipe).unwrap();
        while log.write(&[b'\n'; 1024]).is_ok() {}

        let script = format!("ulimit -Sn 256 && exec \"$0\" {flags} 2>{program}");
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(script).arg(beside(program)).current_dir(dir);
        Self { process: Process::start(&mut shell), log }
    }

    /// Reads the log until it contains `part`.
    fn read_log(&mut self, part: &str) {
        let mut bytes = Vec::new();
        let read = || {
            // This ends with an error once the pipe is empty.
            self.log.read_to_end(&mut bytes).ok();
            String::from_utf8_lossy(&bytes).trim().to_owned()
        };
        eventually(read, |text| text.contains(part));
    }

    /// The exit code shows that no earlier signal has ended the program.
    async fn stop(self) {
        self.process.signal(Signal::SIGTERM);
        self.process.finish_by(Deadline::default()).await.exits(0);
    }
}

#[tokio::test]
async fn services_work_despite_a_blocked_log_a_low_file_limit_and_sighup() {
    require_servers();
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let port = ports::reserve(3);
    let [http, grpc, metrics] = [0, 1, 2].map(|offset| format!("127.0.0.1:{}", port + offset));
    fs::write(dir.join("token.key"), "1a".repeat(32)).unwrap();
    fs::write(dir.join("ticket.key"), "2b".repeat(32)).unwrap();

    let flags = format!(
        "--data node --node 1 --cluster {:032} --listen {grpc} --metrics-listen {metrics} --peers 1={grpc} \
         --shards 1 --replicas 1 --bootstrap",
        1
    );
    let node = Neglected::start(dir, "rowlock-node", &flags);
    let flags = format!(
        "--listen {http} --cluster-endpoints {grpc} --payment none --token-key token.key --ticket-key ticket.key \
         --stop-delay 0"
    );
    let mut api = Neglected::start(dir, "rowlock-api", &flags);
    let ready = api.process.until(async |_| is_ready(port).await);
    tokio::time::timeout(PATIENCE, ready).await.unwrap();
    let mut backups =
        Neglected::start(dir, "rowctl", &format!("backup run backups --endpoints {grpc}"));
    let rowctl = Rowctl::at(dir, &grpc);
    rowctl.retry("backup verify backups --files-only");

    for service in [&node, &api, &backups] {
        service.process.signal(Signal::SIGHUP);
    }
    let (_, hard_limit) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    for address in [&metrics, &http] {
        assert!(scrape(address).await.contains(&format!("process_max_fds {hard_limit}\n")));
    }

    // A reader that comes back gets the lines that waited. The node's never does, and the node still exits.
    backups.read_log("backing up cluster");
    api.read_log("serves");
    backups.stop().await;
    api.stop().await;
    node.stop().await;
}

#[test]
fn services_that_fail_at_once_still_say_why() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let api_flags =
        "--cluster-endpoints 127.0.0.1:0 --payment none --token-key missing --ticket-key missing";
    let node_flags = format!(
        "--data node --node 2 --cluster {:032} --listen 127.0.0.1:0 --peers 1=127.0.0.1:0",
        1
    );

    for (program, flags, reason) in [
        ("rowlock-api", api_flags, "No such file"),
        ("rowlock-node", node_flags.as_str(), "bad arguments"),
        ("rowctl", "feed publish", "exactly one of --nats and --kafka"),
    ] {
        let mut command = Command::new(beside(program));
        let output = run(command.args(flags.split(' ')).current_dir(dir.path()));
        assert!(!output.notes(reason).is_success());
    }
}

#[tokio::test]
async fn api_server_whose_folder_is_deleted_rebuilds_its_index_and_is_ready() {
    let cluster = Playground::start("--nodes 1 --shards 1 --apis 0 --without-tls");
    fs::write(cluster.dir.join("token.key"), "1a".repeat(32)).unwrap();
    fs::write(cluster.dir.join("ticket.key"), "2b".repeat(32)).unwrap();
    let port = ports::reserve(1);
    let flags = format!(
        "--listen 127.0.0.1:{port} --cluster-endpoints {} --payment none --token-key token.key --ticket-key ticket.key \
         --stop-delay 0 --data api",
        cluster.addr(1)
    );
    let mut api = Process::start(
        Command::new(beside("rowlock-api")).args(flags.split(' ')).current_dir(&cluster.dir),
    );
    tokio::time::timeout(PATIENCE, api.until(async |_| is_ready(port).await)).await.unwrap();

    fs::rename(cluster.dir.join("api"), cluster.dir.join("deleted")).unwrap();
    cluster.json(SELL_OUT);

    let index = cluster.dir.join("api/search/meta.json");
    api.until(async |_| index.exists() && is_ready(port).await).await;
}
