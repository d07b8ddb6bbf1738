//! The package, and the files of `deploy/`.

mod compose;
mod init;
mod kubernetes;
mod package;
