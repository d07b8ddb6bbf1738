//! The package, and the files of `deploy/`.

mod compose;
mod fleet;
mod init;
mod kubernetes;
mod package;
mod prometheus;
mod rehearsal;
