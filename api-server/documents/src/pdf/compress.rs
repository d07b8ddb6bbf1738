//! Compresses the streams of a PDF file.

use std::io::Write as _;
use std::sync::{Mutex, PoisonError};

use flate2::Compression;
use flate2::write::ZlibEncoder;

type Encoder = ZlibEncoder<Vec<u8>>;

/// Unused encoders, as many as were once needed together. Setting one up takes half as long as compressing a page.
static IDLE: Mutex<Vec<Encoder>> = Mutex::new(Vec::new());

/// For pages, of which every purchase makes several.
pub(super) fn fast(bytes: &[u8]) -> Vec<u8> {
    let idle = || IDLE.lock().unwrap_or_else(PoisonError::into_inner);
    let used = idle().pop();
    let mut encoder = used.unwrap_or_else(|| Encoder::new(Vec::new(), Compression::fast()));
    let compressed = encode(&mut encoder, bytes);
    idle().push(encoder);
    compressed
}

/// For fonts, whose result is cached.
pub(super) fn small(bytes: &[u8]) -> Vec<u8> {
    encode(&mut Encoder::new(Vec::new(), Compression::default()), bytes)
}

fn encode(encoder: &mut Encoder, bytes: &[u8]) -> Vec<u8> {
    let written = encoder.write_all(bytes).and_then(|()| encoder.reset(Vec::new()));
    written.expect("writing to memory does not fail")
}
