//! SHA-256 for the hashes that every request needs.

use ring::digest::{Context, SHA256};

/// Returns the hash of all `parts` in a row. On processors without SHA instructions, `ring` has vector code, and `sha2`
/// has none.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(part);
    }
    context.finish().as_ref().try_into().expect("SHA-256 has 32 bytes")
}
