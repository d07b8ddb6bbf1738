//! Tests of `src/workload/purchase/browser.rs`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use rowlock_cluster_load::workload::purchase::browser::{REPEATS_MAX, answer_to, preset_fields};

/// Returns the status that a request ends with, if the server gives these answers in turn.
async fn status_after(answers: Vec<&'static str>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for answer in answers {
            let (mut stream, _) = listener.accept().unwrap();
            BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
            write!(stream, "HTTP/1.1 {answer}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
                .unwrap();
        }
    });
    let http = rowlock_cluster_base::socket::http().build().unwrap();
    answer_to(http.get(format!("http://{address}/"))).await.unwrap().status().as_u16()
}

#[tokio::test]
async fn request_is_repeated_while_an_overloaded_server_asks_for_it() {
    const OVERLOADED: &str = "503 Busy\r\nRetry-After: 0";
    assert_eq!(status_after(vec![OVERLOADED, OVERLOADED, "200 OK"]).await, 200);
    assert_eq!(status_after(vec!["503 Broken", "200 OK"]).await, 503);
    let for_ever = [vec![OVERLOADED; REPEATS_MAX + 1], vec!["200 OK"]].concat();
    assert_eq!(status_after(for_ever).await, 503);
}

#[test]
fn preset_fields_are_the_hidden_and_checked_ones_of_one_form() {
    let html = r#"<form action="/a"><input type="hidden" name="other" value="1"></form>
            <form action="/pay"><input type="hidden" name="token" value="a&amp;lt;&quot;"><input name="email">
            <input type="radio" name="method" value="visa" checked><input type="radio" name="method" value="x"></form>"#;
    let expected = [("token", "a&lt;\""), ("method", "visa")];
    let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(preset_fields(html, "/pay").unwrap(), expected);
    assert_eq!(preset_fields(html, "/hold"), None);
}
