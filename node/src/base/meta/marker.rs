//! A small fact that an operator records at one node, and that outlives restarts.
//!
//! It is a file in the data directory rather than replicated state, so it works under every cluster version and is in no
//! backup.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use prost::Message;

use super::{read_checked, write_checked};

/// See the module. Readers never wait for the disk.
#[derive(Debug)]
pub struct Marker<T> {
    file: &'static str,
    value: Mutex<Option<T>>,
    writing: Mutex<()>,
}

impl<T: Message + Default + Clone> Marker<T> {
    pub(crate) const fn new(file: &'static str) -> Self {
        Self { file, value: Mutex::new(None), writing: Mutex::new(()) }
    }

    /// Reads the file. One that can't be read counts as absent, since no data depends on it.
    pub(crate) fn load(&self, data: &Path) {
        match read_checked(data, self.file) {
            Ok(value) => self.publish(value),
            Err(error) => tracing::warn!(file = self.file, %error, "ignoring an unreadable file"),
        }
    }

    pub(crate) fn get(&self) -> Option<T> {
        self.value.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Writes or deletes the file, and waits for the disk.
    pub fn set(&self, data: &Path, value: Option<T>) -> io::Result<()> {
        let _alone = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let path = data.join(self.file);
        if let Some(value) = &value {
            write_checked(data, self.file, value)?;
        } else if path.try_exists()? {
            fs::remove_file(path)?;
            File::open(data)?.sync_all()?;
        }
        self.publish(value);
        Ok(())
    }

    fn publish(&self, value: Option<T>) {
        *self.value.lock().unwrap_or_else(PoisonError::into_inner) = value;
    }
}
