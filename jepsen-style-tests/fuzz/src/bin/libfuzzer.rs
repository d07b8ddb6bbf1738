//! The program that `scripts/system/libfuzzer` builds and runs. libFuzzer has its `main` and its command line.

#![no_main]

use std::sync::LazyLock;

use rowlock_jepsen_fuzz::guided::Session;

static SESSION: LazyLock<Session> =
    LazyLock::new(|| Session::from_env().expect("scripts/system/libfuzzer sets the variables"));

libfuzzer_sys::fuzz_target!(init: SESSION.write_seeds().expect("the seeds are valid"), |input: &[u8]| {
    SESSION.check(input).expect("the decoder is correct");
});
