//! All listeners are on loopback. The guard under test takes 127.0.0.2 for the only public address.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::*;

const PRIVATE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const PUBLIC: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
const OK: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\nok";

/// A server that is also a proxy: it opens tunnels, and gives every other request the same answer.
struct Peer {
    address: SocketAddr,
    heads: Arc<Mutex<Vec<String>>>,
}

impl Peer {
    async fn start(ip: IpAddr, answer: &str) -> Self {
        let listener = TcpListener::bind((ip, 0)).await.unwrap();
        let peer = Self { address: listener.local_addr().unwrap(), heads: Arc::default() };
        let (heads, answer) = (Arc::clone(&peer.heads), answer.to_owned());
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(Self::serve(socket, Arc::clone(&heads), answer.clone()));
            }
        });
        peer
    }

    async fn serve(
        socket: TcpStream,
        heads: Arc<Mutex<Vec<String>>>,
        answer: String,
    ) -> io::Result<()> {
        let (mut socket, mut head) = (BufReader::new(socket), String::new());
        while !head.ends_with("\r\n\r\n") && socket.read_line(&mut head).await? > 0 {}
        heads.lock().unwrap().push(head.to_ascii_lowercase());
        let Some(target) = head.strip_prefix("CONNECT ") else {
            return socket.write_all(answer.as_bytes()).await;
        };
        let Ok(target) = target.split(' ').next().unwrap().parse::<SocketAddr>() else {
            return Ok(());
        };
        assert!(target.ip().is_loopback(), "{target}");
        let mut target = TcpStream::connect(target).await?;
        socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        tokio::io::copy_bidirectional(&mut socket, &mut target).await.map(|_| ())
    }

    fn heads(&self) -> Vec<String> {
        self.heads.lock().unwrap().clone()
    }
}

async fn get(outbound: &Outbound, url: &str) -> Result<StatusCode, Error> {
    let request = Request::get(url).body(Full::default()).unwrap();
    Ok(outbound.send(request, Duration::from_secs(60)).await?.0)
}

/// Returns a guarded client for which every name is public at its first lookup, and private afterwards.
fn guarded(proxies: Matcher) -> Outbound {
    let lookups = AtomicUsize::new(0);
    let look_up = move |_| {
        let is_first = lookups.fetch_add(1, Ordering::Relaxed) == 0;
        let found = if is_first { vec![PRIVATE, PUBLIC] } else { vec![PRIVATE] };
        futures_util::FutureExt::boxed(async { Ok(found) })
    };
    let guard = Guard { look_up: Arc::new(look_up), allows: |address| address == PUBLIC };
    Outbound::guarded(false, guard, proxies).unwrap()
}

#[tokio::test]
async fn a_name_that_turns_private_is_not_called_with_or_without_a_proxy() {
    for has_proxy in [false, true] {
        let (proxy, public) = (Peer::start(PRIVATE, OK).await, Peer::start(PUBLIC, OK).await);
        let private = Peer::start(PRIVATE, OK).await;
        let through = format!("http://ann:secret@{}", proxy.address);
        let outbound = guarded(
            Matcher::builder().all(if has_proxy { through } else { String::new() }).build_lossy(),
        );
        let host = format!("hall.test:{}", public.address.port());
        assert_eq!(get(&outbound, &format!("http://{host}/hook")).await.unwrap(), 200);
        let heads = public.heads();
        assert!(heads[0].starts_with("get /hook ") && heads[0].contains(&host), "{heads:?}");
        assert!(!heads[0].contains("proxy-authorization"), "{heads:?}");

        // URL parsers read the numbers as other spellings of 127.0.0.1.
        for host in ["hall.test", "127.0.0.1", "127.1", "2130706433", "0x7f.1", "127.0.0.1."] {
            let refused =
                get(&outbound, &format!("http://{host}:{}/", private.address.port())).await;
            assert!(matches!(refused, Err(Error::Unreachable(_))), "{host}: {refused:?}");
        }
        assert_eq!(private.heads(), [""; 0]);
        let tunnels = proxy.heads();
        assert_eq!(tunnels.len(), usize::from(has_proxy), "{tunnels:?}");
        for tunnel in tunnels {
            assert!(tunnel.starts_with(&format!("connect {} ", public.address)), "{tunnel}");
            assert!(tunnel.contains("proxy-authorization: basic "), "{tunnel}");
        }
    }
}

#[tokio::test]
async fn redirects_are_not_followed_and_long_answers_are_refused() {
    let outbound = Outbound::from_parts(client(tls_config(false).unwrap()).no_proxy(), None);
    let outbound = outbound.unwrap();
    let elsewhere = Peer::start(PRIVATE, OK).await;
    let moved = format!("HTTP/1.1 302 Found\r\nlocation: http://{}/\r\n\r\n", elsewhere.address);
    let moved = Peer::start(PRIVATE, &moved).await;
    assert_eq!(get(&outbound, &format!("http://{}/", moved.address)).await.unwrap(), 302);
    assert_eq!(elsewhere.heads(), [""; 0]);

    let long = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(ANSWER_BYTES_MAX + 1));
    let long = Peer::start(PRIVATE, &long).await;
    let refused = get(&outbound, &format!("http://{}/", long.address)).await;
    assert!(matches!(refused, Err(Error::Broken(_))), "{refused:?}");

    // Errors are logged, and a URL may contain a secret.
    let mute = Peer::start(PRIVATE, "").await;
    let broken = get(&outbound, &format!("http://{}/s3cret", mute.address)).await.unwrap_err();
    assert!(matches!(&broken, Error::Broken(text) if !text.contains("s3cret")), "{broken}");
}

/// A process can't safely change its own environment, so the test makes its calls in a copy of itself.
#[tokio::test]
async fn calls_follow_the_proxy_variables_except_to_loopback() {
    const PORT: &str = "ROWLOCK_TEST_PORT";
    if let Ok(port) = std::env::var(PORT) {
        let outbound = Outbound::new(false).unwrap();
        for host in ["127.0.0.1", "localhost"] {
            assert_eq!(get(&outbound, &format!("http://{host}:{port}/")).await.unwrap(), 200);
        }
        // Names lead to this test's listeners, without a DNS lookup.
        let (named, here) = (client(tls_config(false).unwrap()), SocketAddr::new(PRIVATE, 0));
        let client =
            named.resolve("proxied.test", here).resolve("exempt.test", here).build().unwrap();
        let outbound = Outbound { client, ..outbound };
        for host in ["proxied.test", "exempt.test"] {
            assert_eq!(get(&outbound, &format!("http://{host}:{port}/")).await.unwrap(), 200);
        }
        // The proxy opens no tunnel to a name.
        get(&outbound, &format!("https://proxied.test:{port}/")).await.unwrap_err();
        return;
    }
    let (plain, secure) = (Peer::start(PRIVATE, OK).await, Peer::start(PRIVATE, OK).await);
    let exempt = Peer::start(PRIVATE, OK).await;
    let address = format!("proxied.test:{}", exempt.address.port());
    let child = tokio::process::Command::new(std::env::current_exe().unwrap())
        .arg("calls_follow_the_proxy_variables_except_to_loopback")
        .env(PORT, exempt.address.port().to_string())
        .env("HTTP_PROXY", format!("http://{}", plain.address))
        .env("HTTPS_PROXY", format!("http://{}", secure.address))
        .env("NO_PROXY", "exempt.test")
        .output();
    let child = child.await.unwrap();
    assert!(child.status.success(), "{child:?}");
    let lines = |peer: &Peer| -> Vec<String> {
        peer.heads().iter().map(|head| head.lines().next().unwrap().to_owned()).collect()
    };
    assert_eq!(lines(&plain), [format!("get http://{address}/ http/1.1")]);
    assert_eq!(lines(&secure), [format!("connect {address} http/1.1")]);
    assert_eq!(lines(&exempt), ["get / http/1.1"; 3]);
}

#[tokio::test]
async fn requests_name_their_sender_and_an_empty_post_states_its_length() {
    let (peer, outbound) = (Peer::start(PRIVATE, OK).await, Outbound::new(false).unwrap());
    let url = format!("http://{}/", peer.address);
    get(&outbound, &url).await.unwrap();
    let post = Request::post(&url).body(Full::default()).unwrap();
    outbound.send(post, Duration::from_secs(60)).await.unwrap();

    let heads = peer.heads();
    assert!(heads.iter().all(|head| head.contains("\r\nuser-agent: rowlock\r\n")), "{heads:?}");
    assert!(!heads[0].contains("content-length"), "{heads:?}");
    assert!(heads[1].contains("\r\ncontent-length: 0\r\n"), "{heads:?}");
}
