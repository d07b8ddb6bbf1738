//! Object stores for `rowctl cluster init` to look at, so that it asks no server that the tests have not started.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::LazyLock;

/// Returns the URL of a store whose buckets are all empty.
pub(crate) fn empty() -> &'static str {
    static URL: LazyLock<String> = LazyLock::new(|| {
        let body = "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>";
        let head =
            format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}", body.len());
        serve(format!("{head}\r\n\r\n{body}"))
    });
    &URL
}

/// Returns the URL of a store that closes every connection without an answer.
pub(crate) fn broken() -> String {
    serve(String::new())
}

/// Returns the URL of a store that refuses every request with this error code.
pub(crate) fn refusing(code: &str) -> String {
    let body = format!("<Error><Code>{code}</Code></Error>");
    let head =
        format!("HTTP/1.1 403 Forbidden\r\nconnection: close\r\ncontent-length: {}", body.len());
    serve(format!("{head}\r\n\r\n{body}"))
}

fn serve(response: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());

    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            // The client may have left.
            stream.write_all(response.as_bytes()).ok();
        }
    });
    url
}
