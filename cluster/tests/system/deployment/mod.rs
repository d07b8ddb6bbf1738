//! The package, and the files of `deploy/`.

mod apply;
mod compose;
mod fleet;
mod haproxy;
mod init;
mod kubernetes;
mod package;
mod prometheus;
mod rehearsal;
