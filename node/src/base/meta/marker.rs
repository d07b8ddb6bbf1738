//! A small fact that an operator records at one node, and that outlives restarts.
//!
//! It is a file in the data directory rather than replicated state, so it works under every cluster version, is in no
//! backup, and is ignored by earlier programs.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use prost::Message;

use super::write_synced;

/// See the module. Readers never wait for the disk.
#[derive(Debug)]
pub(crate) struct Marker<T> {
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
        let bytes = fs::read(data.join(self.file));
        match bytes.and_then(|bytes| T::decode(&bytes[..]).map_err(io::Error::other)) {
            Ok(value) => self.publish(Some(value)),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(file = self.file, %error, "ignoring an unreadable file"),
        }
    }

    pub(crate) fn get(&self) -> Option<T> {
        self.value.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Writes or deletes the file, and waits for the disk.
    pub(crate) fn set(&self, data: &Path, value: Option<T>) -> io::Result<()> {
        let _alone = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let path = data.join(self.file);
        if let Some(value) = &value {
            write_synced(data, &path, &value.encode_to_vec())?;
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
