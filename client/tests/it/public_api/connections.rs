//! TLS, transports and traces.

use super::*;

structs! {
    tls::Expiry: [Data, Copy] { own_unix_s: u64, ca_unix_s: u64 }
    tls::Files: [Data] { ca: PathBuf, cert: PathBuf, key: PathBuf }
    rowlock_tls::Refused: [Data, Display, Hash, std::error::Error] {
        who: Option<String>, why: String,
    }
}

enums! {
    tls::Error: [Debug, Display, Send, Sync, Unpin, std::error::Error] {
        Environment,
        Read { path: PathBuf, source: std::io::Error },
        Form { path: PathBuf, why: String },
        Lacks { path: PathBuf, what: &'static str },
        Certificate { path: PathBuf, why: rowlock_tls::certificate::Error },
        Key { cert: PathBuf, key: PathBuf, why: String },
        Ca { ca: PathBuf, why: String },
        Expired { cert: PathBuf, on: String },
        Stranger { ca: PathBuf, cert: PathBuf, why: String },
        Wrong { cert: PathBuf, is: String, wanted: String },
    }
    tls::Role: [Data, Copy, Display, FromStr<Err = rowlock_tls::certificate::Error>, Ord] {
        Node, Api, Operator, ReadOnly,
    }
    transport::Broken: [Data, Copy] { Unsent, Sent }
    rowlock_tls::certificate::Error: [Data, Display, std::error::Error] {
        Role(String),
        Cluster,
        Name,
        Missing,
        Several,
        Unreadable,
    }
}

implements! {
    tls::Identity: [Data, Display];
    tls::Tls: [Plain, Clone];
    trace::Followed: [Clone, Debug, Send, Sync, Unpin];
    trace::Called: [Plain, Clone];
    transport::Feed: [Debug, Send, Unpin];
    rowlock_tls::Connection: [
        Debug, Send, Sync, Unpin, tokio::io::AsyncRead, tokio::io::AsyncWrite,
        tonic::transport::server::Connected<ConnectInfo = rowlock_tls::Caller>,
    ];
    rowlock_tls::Caller: [Plain, Clone, Display];
}

public_fields! {
    trace::Called {
        what: String, shard: u32, attempts: u32, took: Duration, queued: Duration,
        applied: Duration, error: Option<Error>,
    }
}

constants! {
    tls::Role::ALL: [tls::Role; 4];
}

aliases! {
    transport::Carried<'static, String> = Pin<Box<dyn Future<Output = String> + Send + 'static>>;
}

reexports! {
    transport::Status = tonic::Status;
}

functions! { tls::Files:
    fn from_env(read: impl Fn(&str) -> Option<OsString>) -> Result<Option<tls::Files>, tls::Error>;
}

functions! { tls::Identity:
    fn new(
        cluster: &str, role: tls::Role, name: &str,
    ) -> Result<tls::Identity, rowlock_tls::certificate::Error>;
    fn cluster(it: &tls::Identity) -> &str;
    fn role(it: &tls::Identity) -> tls::Role;
    fn name(it: &tls::Identity) -> &str;
    fn uri(it: &tls::Identity) -> String;
}

functions! { tls::Role:
    const as_str(it: tls::Role) -> &'static str;
}

functions! { tls::Tls:
    fn open(files: tls::Files) -> Result<tls::Tls, tls::Error>;
    fn optional(it: tls::Tls) -> tls::Tls;
    fn identity(it: &tls::Tls) -> tls::Identity;
    fn check(it: &tls::Tls, cluster: &str, role: tls::Role) -> Result<(), tls::Error>;
    fn expiry(it: &tls::Tls) -> tls::Expiry;
    async accept(
        it: &tls::Tls, tcp: tokio::net::TcpStream,
    ) -> Result<rowlock_tls::Connection, rowlock_tls::Refused>;
}

functions! { trace::Followed:
    fn new(
        traceparent: String, request: String, follower: Arc<dyn trace::Follower>,
    ) -> trace::Followed;
    async scope[T](it: trace::Followed, work: impl Future<Output = T> + Send) -> T;
}

functions! { transport::Feed:
    fn new(
        batches: impl Stream<Item = Result<v1::WatchBatch, transport::Status>> + Send + 'static,
    ) -> transport::Feed;
}

functions! { rowlock_tls::Connection:
    fn plain(tcp: tokio::net::TcpStream) -> rowlock_tls::Connection;
    fn counted(it: rowlock_tls::Connection, plain: &Arc<()>) -> rowlock_tls::Connection;
}

functions! { rowlock_tls::Caller:
    fn identity(it: &rowlock_tls::Caller) -> Option<&tls::Identity>;
    fn address(it: &rowlock_tls::Caller) -> Option<SocketAddr>;
}
