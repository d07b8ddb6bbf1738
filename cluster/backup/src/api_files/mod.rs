//! The files that API servers keep outside the cluster: their keys, and uploaded pictures.
//!
//! ```text
//!   BACKUP/api-files/                    a set with all of them
//!   LOCATION/api-files/HISTORY/TIME-ID/  an addition: a set with the changes since the newest backup
//! ```
//!
//! Owns: the format of a set (`set`), finding the files (`collect`), additions ([`Follower`]), getting the files back
//! and checking them ([`Saved`]), the keys of a restored copy ([`rehearsal`]), and retention ([`Pruning`]). The code
//! handles these failures:
//! - Keys or pictures are out of reach: the backup is made, and its manifest says what it lacks.
//! - This machine has another directory under the name of the picture store: the latest upload is not in it.
//! - The backup is not encrypted: it gets no secret.
//! - The newest keys were not saved: older ones are not restored in their place, since they may have been stolen.
//! - The last servers lacked a key that the cluster expects: a mistake looks like the answer to a theft, so a restore
//!   names the key, and only `--with-key` brings it back.
//! - The API servers get a new recipient after the backup service: their keys are saved again for it.
//! - A writer dies: the index is written last, and a folder without one is no set.
//! - A picture is damaged: the others are restored, and another set's copy is used.
//! - Only an expired backup has an intact copy of a picture or of any keys: it moves to an addition first.
//! - A key file exists where one is to be restored: it is never overwritten.

mod additions;
pub mod collect;
pub mod follow;
mod pruning;
pub mod rehearsal;
mod saved;
pub mod set;

use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

pub use self::additions::with_additions;
pub use self::collect::Source;
pub use self::follow::Follower;
pub use self::pruning::Pruning;
pub use self::saved::{
    MissingKeys, Saved, Targets, Unpacked, damaged_by_name, damaged_files, restore, unpack,
};

pub const FOLDER: &str = "api-files";

#[derive(Clone, Debug, Default, clap::Args)]
#[group(id = "api_files")]
pub struct Args {
    /// Directory or s3://bucket/prefix with the uploaded pictures, if this machine has them under another name
    /// [default: the API servers' --pictures].
    #[arg(long, env = "ROWLOCK_BACKUP_PICTURES", value_name = "PLACE")]
    pub pictures: Option<PathBuf>,
}

/// A backup's set, as its manifest describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Number of files. An upload has two sizes.
    pub pictures: usize,
    pub has_keys: bool,
    pub bytes: u64,
    /// Keys are missing only from an encrypted backup: no other is meant to have them.
    pub missing: Vec<Missing>,
}

/// Something that belongs in a set, and was out of reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missing {
    pub what: Part,
    pub why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    Keys,
    Pictures,
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.what {
            Part::Keys => "the API servers' keys",
            Part::Pictures => "pictures",
        };
        write!(f, "{what} are missing: {}", self.why)
    }
}

/// Says which keys and pictures a backup has.
pub fn describe(manifest: &super::Manifest) -> String {
    let Some(Summary { pictures, has_keys, missing, .. }) = &manifest.api_files else {
        return "The backup has no keys and no pictures, because it knew of no API server."
            .to_owned();
    };
    let keys = match (has_keys, manifest.is_encrypted()) {
        (true, _) => "the API servers' keys",
        (false, true) => "no keys",
        (false, false) => "no keys: only encrypted backups (--recipient) have those",
    };
    let mut text = format!("The backup has {pictures} picture files, and {keys}.");
    text.extend(missing.iter().map(|it| format!("\nwarning: {it}")));
    text
}
