//! Named contexts. No cluster runs: the error says which one was asked.

use rowlock_testing::ports;

use crate::support::host::Host;

#[test]
fn contexts_are_set_selected_renamed_and_deleted() {
    let host = Host::new();
    host.run("rowctl context current").exits(1).notes("no current context");
    host.run("rowctl context set a --data one; rowctl context set b --data two").exits(0);
    host.run("rowctl status").exits(1).notes("data/playground");
    host.run("rowctl context use a; cd /; rowctl status").notes(host.path("one").to_str().unwrap());
    let before = host.read("home/contexts.toml");
    for (line, code, expected) in [
        ("context use c", 1, "choose one of a, b"),
        ("status --context c", 1, "no context \"c\""),
        ("context rename a b", 1, "exists already"),
        ("context set 'a b' --data x", 2, "not a valid name"),
        ("context set c", 2, "needs --endpoints"),
        ("context set c --endpoints localhost", 2, "HOST:PORT"),
        ("context set c --endpoints localhost:1 --tls-ca x", 2, "given together"),
        (
            "context set c --endpoints localhost:1 --tls-ca x --tls-cert x --tls-key x",
            1,
            "certificate",
        ),
    ] {
        host.run(&format!("rowctl {line}")).exits(code).notes(expected);
    }
    assert_eq!(host.read("home/contexts.toml"), before);
    assert_eq!(host.run("rowctl context rename a c >&2; rowctl context current").stdout, "c\n");
    let left = host.run("rowctl context delete c --output json").json();
    assert!(left["current"].is_null() && left["contexts"][0]["name"] == "b", "{left}");
    host.run("rowctl context use b; rowctl context unset; rowctl status").notes("data/playground");
}

#[test]
fn flags_variables_and_default_playground_come_before_the_current_context() {
    let (host, unused) = (Host::new(), format!("127.0.0.1:{}", ports::reserve(1)));
    host.run("for it in current other; do rowctl context set $it --data $it; done").exits(0);
    host.run("rowctl context use current").exits(0);
    for (line, expected) in [
        ("rowctl status", "/current"),
        ("rowctl status --data flag", "/flag"),
        ("rowctl status --endpoints $unused", &unused),
        ("ROWLOCK_CONTEXT=other rowctl status", "/other"),
        ("ROWLOCK_CONTEXT=other ROWLOCK_ENDPOINTS=$unused rowctl status", &unused),
        ("ROWLOCK_TLS_CA=x ROWLOCK_ENDPOINTS=$unused rowctl status --context other", "/other"),
        ("ROWLOCK_CONFIG= rowctl status", "data/playground"),
        ("rowctl token --role admin --subject x", "data/playground"),
    ] {
        host.run(&format!("unused={unused}; {line}")).exits(1).notes(expected);
    }
    host.write("data/playground/playground.json", "");
    host.run("rowctl status").notes("add --context current").notes("playground.json");
}

#[test]
fn context_without_its_certificate_stops_only_commands_that_connect() {
    let (host, port) = (Host::new(), ports::reserve(1));
    host.run(&format!(
        "rowctl cert create-ca; rowctl cert issue operator a
        export ROWLOCK_ENDPOINTS=127.0.0.1:{port} ROWLOCK_TLS_CA=certs/ca.crt
        ROWLOCK_TLS_CERT=certs/operator-a.crt ROWLOCK_TLS_KEY=certs/operator-a.key rowctl context set a
        rowctl context use a; rm -r certs"
    ))
    .exits(0)
    .notes("ROWLOCK_ENDPOINTS is set");
    host.run("rowctl backup keygen key").exits(0);
    host.run("rowctl status").exits(1).notes("use context a");
}

#[test]
fn concurrent_changes_are_all_kept_and_a_damaged_file_is_not_replaced() {
    let host = Host::new();
    host.run("for it in 1 2 3 4 5 6; do rowctl context set $it --data x & done; wait").exits(0);
    assert_eq!(host.run("rowctl context list --output json").json()["contexts"][5]["name"], "6");
    host.write("home/contexts.toml", "damaged");
    host.run("rowctl context unset").exits(1).notes("correct or delete");
    host.run("rowctl status --data flag").exits(1).notes("no playground found");
    assert_eq!(host.read("home/contexts.toml"), "damaged");
}
