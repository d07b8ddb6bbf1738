//! A proxy in front of one broker, for what the mock cluster can't do: it throttles, and loses acknowledgements.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{mem, thread};

use super::mock::MockCluster;

/// The first field of a request is its API key.
const PRODUCE: [u8; 2] = [0, 0];

#[derive(Default)]
pub(super) struct Proxy {
    /// Pause that each response to a Produce request asks for.
    pub(super) throttle: Duration,
    /// Closes the connection once the broker has stored the next Produce request.
    pub(super) loses_next_answer: bool,
    /// Time of arrival and size of each Produce request.
    pub(super) requests: Vec<(Instant, usize)>,
    pub(super) connections: usize,
}

impl Proxy {
    /// Starts a proxy, and makes the cluster advertise it as broker 1.
    pub(super) fn start(cluster: &mut MockCluster) -> Arc<Mutex<Self>> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        cluster.run(&format!("advertise 1 {}", listener.local_addr().unwrap().port()));

        let proxy = Arc::new(Mutex::new(Self::default()));
        let (shared, port) = (Arc::clone(&proxy), cluster.broker(1).port);
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                shared.lock().unwrap().connections += 1;
                let shared = Arc::clone(&shared);
                thread::spawn(move || relay(client, port, &shared));
            }
        });
        proxy
    }
}

fn relay(mut client: TcpStream, port: u16, proxy: &Mutex<Proxy>) -> io::Result<()> {
    let mut broker = TcpStream::connect(("127.0.0.1", port))?;
    loop {
        let request = read_frame(&mut client)?;
        let arrived = Instant::now();
        write_frame(&mut broker, &request)?;
        let mut response = read_frame(&mut broker)?;

        if request.starts_with(&PRODUCE) {
            let mut proxy = proxy.lock().unwrap();
            proxy.requests.push((arrived, request.len()));
            if mem::take(&mut proxy.loses_next_answer) {
                return Ok(());
            }
            // The response's last field is the pause.
            let throttle_ms = i32::try_from(proxy.throttle.as_millis()).unwrap();
            *response.last_chunk_mut::<4>().unwrap() = throttle_ms.to_be_bytes();
        }
        write_frame(&mut client, &response)?;
    }
}

fn read_frame(socket: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    socket.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    socket.read_exact(&mut frame)?;
    Ok(frame)
}

fn write_frame(socket: &mut TcpStream, frame: &[u8]) -> io::Result<()> {
    let length = u32::try_from(frame.len()).unwrap().to_be_bytes();
    socket.write_all(&[length.as_slice(), frame].concat())
}
