//! Empty crate: the manifest says why.
