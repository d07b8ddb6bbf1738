//! A mail server on loopback whose replies a test chooses.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Instead of a reply: the server stays silent on this connection.
pub const HANG: &str = "hang";
/// Instead of a reply: the server closes this connection.
pub const CLOSE: &str = "close";
/// The line that ends the content of an email.
pub const END: &str = ".";

/// A step of a dialogue that needs a reply.
#[derive(Debug)]
pub struct Step<'a> {
    /// The command, or [`END`]. It is empty for the greeting.
    pub verb: &'a str,
    /// The latest sender or recipient.
    pub address: &'a str,
    /// The whole email at [`END`], and otherwise empty.
    pub content: &'a str,
}

impl Step<'_> {
    /// Returns the reply of a server that accepts everything.
    pub fn accept(&self) -> &'static str {
        match self.verb {
            "" => "220 ready",
            "DATA" => "354 go on",
            "QUIT" => "221 bye",
            _ => "250 ok",
        }
    }
}

/// Binds a free port. Returns its URL, and the future that serves it.
pub async fn bind(
    reply: impl Fn(&Step<'_>) -> &'static str + Send + Sync + 'static,
) -> std::io::Result<(String, impl Future<Output = ()>)> {
    bind_slow(move |step| std::future::ready(reply(step)).boxed()).await
}

/// Like [`bind`], for a server whose replies take time.
pub async fn bind_slow(
    reply: impl Fn(&Step<'_>) -> BoxFuture<'static, &'static str> + Send + Sync + 'static,
) -> std::io::Result<(String, impl Future<Output = ()>)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let reply = Arc::new(reply);
    Ok((format!("smtp://{}", listener.local_addr()?), async move {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn(talk(stream, Arc::clone(&reply)));
            while connections.try_join_next().is_some() {}
        }
    }))
}

async fn talk(
    mut stream: TcpStream,
    reply: Arc<impl Fn(&Step<'_>) -> BoxFuture<'static, &'static str>>,
) -> std::io::Result<()> {
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read).lines();
    let (mut address, mut content) = (String::new(), String::new());
    let mut next = Some(String::new());
    while let Some(line) = next {
        if let Some(named) = line.split(['<', '>']).nth(1) {
            named.clone_into(&mut address);
        }
        let verb = line.split(' ').next().unwrap_or_default();
        let reply = reply(&Step { verb, address: &address, content: &content }).await;
        match reply {
            HANG => return std::future::pending().await,
            CLOSE => return Ok(()),
            _ => write.write_all(format!("{reply}\r\n").as_bytes()).await?,
        }
        content.clear();
        next = lines.next_line().await?;
        while let Some(line) = next.take_if(|line| reply.starts_with("354") && line != END) {
            // The sender doubles a dot at the start of a line.
            content.extend([line.strip_prefix('.').unwrap_or(&line), "\r\n"]);
            next = lines.next_line().await?;
        }
    }
    Ok(())
}
