//! Backups in an S3 server that others wrote, behind a proxy that fails, demands checksums and refuses to delete.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use rowlock_client::types::ShardId;
use rowlock_testing::run;

use super::point_in_time::{Operator, quiet_moment};
use crate::support::playground::Playground;

const LOCATION: &str = "s3://backups/shop";
const OUTAGE: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Faults {
    /// Requests with this text get 503 during [`OUTAGE`], from the first on.
    outage: Option<(&'static str, Option<Instant>)>,
    /// Requests with this text get 403.
    denied: Option<String>,
    /// Counts those of shard 0.
    segments_written: usize,
}

impl Faults {
    fn status(&mut self, head: &str) -> Option<u16> {
        if let Some((text, since)) = &mut self.outage
            && head.contains(*text)
            && since.get_or_insert_with(Instant::now).elapsed() < OUTAGE
        {
            return Some(503);
        }
        let is_put = head.starts_with("PUT");
        self.segments_written += usize::from(is_put && head.contains("/0000/"));
        let denied = self.denied.as_ref().filter(|text| head.contains(*text)).map(|_| 403);
        denied.or((is_put && !head.contains("\ncontent-md5:")).then_some(400))
    }
}

/// Puts a proxy between the operator and the server.
fn proxy(operator: &mut Operator) -> Arc<Mutex<Faults>> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = operator.0.insert("AWS_ENDPOINT_URL".to_owned(), url).unwrap();
    let faults = Arc::<Mutex<Faults>>::default();
    let shared = Arc::clone(&faults);
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            // A client may be killed at any time.
            relay(&client, server.trim_start_matches("http://"), &shared).ok();
        }
    });
    faults
}

fn relay(mut client: &TcpStream, server: &str, faults: &Mutex<Faults>) -> io::Result<()> {
    let (mut request, mut head) = (BufReader::new(client), String::new());
    while request.read_line(&mut head)? > 2 {}
    let length = head.lines().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    request.read_exact(&mut body)?;
    if let Some(status) = faults.lock().unwrap().status(&head) {
        return write!(
            client,
            "HTTP/1.1 {status} \r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
        );
    }
    let mut server = TcpStream::connect(server)?;
    server.write_all(
        &[head.trim_end().as_bytes(), b"\r\nconnection: close\r\n\r\n", &body].concat(),
    )?;
    io::copy(&mut server, &mut client)?;
    client.shutdown(Shutdown::Both)
}

#[tokio::test]
async fn same_state_is_restored_despite_outages_waiting_leases_and_merges() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 2");
    let (mut operator, _server) = Operator::with_s3_server(&cluster.dir.join("s3"));
    let faults = proxy(&mut operator);
    let key = cluster.dir.join("key").display().to_string();
    operator.json(&["backup", "keygen", &key]);
    let flags =
        [LOCATION, "--data", cluster.data.to_str().unwrap(), "--recipient", &format!("{key}.pub")];
    let backup = |args: &[&'static str]| [&["backup"], args, &flags[..]].concat();
    faults.lock().unwrap().outage = Some((".snapshot", None));
    run(&mut operator.command(&backup(&["create"]))).exits(0).notes("waiting for 127.0.0.1");
    operator.refused(&["backup", "list", "s3://mistyped"], &["check the bucket's name"]);

    let (client, archiver) = (cluster.client().await, operator.spawn(&backup(&["archive"])));
    let written = || faults.lock().unwrap().segments_written;
    // Two of three segments are of the same hour.
    for name in ["a", "b", "c"] {
        client.register_consumer(ShardId(0), name, None).await.unwrap();
        operator.await_covered(LOCATION, Timestamp::now());
    }
    let before = written();
    client.lease_consumer(ShardId(0), "a", "holder", Duration::from_secs(60)).await.unwrap();
    let at = quiet_moment().await;
    client.register_consumer(ShardId(1), "busy", None).await.unwrap();
    operator.await_covered(LOCATION, at);
    assert_eq!(written(), before, "a lease begins no segment");

    // The archiver is killed with the lease in its memory.
    drop(archiver);
    let verify = ["backup", "verify", LOCATION, "--identity", &key, "--at"];
    let verified = || operator.json(&[&verify[..], &[&at.to_string()]].concat())["shards"].take();
    faults.lock().unwrap().outage = Some((".log.age", None));
    let expected = verified();
    operator.refused(
        &[&verify[..], &[&Timestamp::now().to_string()]].concat(),
        &["or the cluster was idle"],
    );
    assert_eq!(operator.json(&backup(&["archive", "--once"]))["shards"][0]["entries"], 1);
    assert_eq!(verified(), expected);

    let (merge, before) = (["backup", "merge", LOCATION, "--older-than-minutes", "0"], written());
    faults.lock().unwrap().denied = Some("?delete".to_owned());
    for _ in 0..2 {
        operator.refused(&merge, &["nothing is lost", "403"]);
        assert_eq!(written(), before + 1);
    }
    faults.lock().unwrap().denied = None;
    assert!(operator.json(&merge)["segments_deleted"].as_u64().unwrap() >= 2);
    assert_eq!(verified(), expected);
}
