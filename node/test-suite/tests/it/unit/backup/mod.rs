//! Tests of `src/backup`.

mod last_backup;
mod log_archive;
mod restored_from;
