//! Storage of a node's data: a folder, or a file system of its own on an image.
//!
//! Owns: images, their mounts, and what may be done to them: power cuts, and filling them up. Must
//! not: know which node uses it, or why.
//!
//! Invariants:
//! - After a power cut only what was synced is there: ext4 stops at once, without writing back its
//!   journal, and the image is mounted again as after a crash.
//! - An image that is mounted is unmounted when it is dropped.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::namespaces::command;

/// Sparse: what is not written takes no space.
const IMAGE_BYTES: u64 = 2 << 30;
/// The file that fills a disk up.
const BALLAST: &str = "ballast";
/// Pieces of ballast, from coarse to fine.
const BALLAST_BYTES: [u64; 5] = [1 << 30, 64 << 20, 4 << 20, 256 << 10, 4 << 10];
/// Most pieces of one size. A node releases its reserve bit by bit, so the finest might not end, on a disk that is full.
const PIECES_MAX: usize = 100;
/// `EXT4_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH`: nothing more reaches the image. It goes
/// through perl, which every Debian has, since this workspace writes no unsafe code.
const SHUTDOWN: &str = "open(my $d, '<', $ARGV[0]) or die $!; \
    my $how = pack('L', 2); ioctl($d, 0x8004587d, $how) or die $!;";

/// Errors of a disk.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Tool(String),
    #[error("access a node's disk")]
    Io(#[from] io::Error),
}

/// One disk.
#[derive(Debug)]
pub struct Disk {
    folder: PathBuf,
    /// `None` for a plain folder.
    image: Option<PathBuf>,
    mounted: bool,
}

impl Disk {
    /// A folder on the machine's own file system.
    pub fn folder(folder: PathBuf) -> Self {
        Self { folder, image: None, mounted: false }
    }

    /// A fresh file system in a file beside `folder`, mounted there.
    pub fn image(folder: PathBuf) -> Result<Self, Error> {
        let image = folder.with_extension("img");
        fs::create_dir_all(&folder)?;
        fs::File::create(&image)?.set_len(IMAGE_BYTES)?;
        let path = text(&image);
        // No reserved blocks and no lazy initialisation: full is full, and no kernel thread writes later.
        let init = "lazy_itable_init=0,lazy_journal_init=0";
        command("mkfs.ext4", &["-q", "-F", "-m", "0", "-J", "size=16", "-E", init, &path])
            .map_err(Error::Tool)?;
        let mut disk = Self { folder, image: Some(image), mounted: false };
        disk.mount()?;
        Ok(disk)
    }

    /// Returns the folder for the node's data.
    pub fn data(&self) -> PathBuf {
        match self.image {
            // Separate from the files that the file system itself has there.
            Some(_) => self.folder.join("data"),
            None => self.folder.clone(),
        }
    }

    pub fn is_image(&self) -> bool {
        self.image.is_some()
    }

    /// Refuses a folder: its faults would hit the machine's own file system.
    pub fn check_image(&self) -> Result<(), Error> {
        let own = || Error::Tool(format!("{} is not a disk image", self.folder.display()));
        self.image.as_ref().map(drop).ok_or_else(own)
    }

    /// Everything that was not synced is lost from here on: reads and writes fail until
    /// [`Disk::power_on`].
    pub fn power_off(&self) -> Result<(), Error> {
        self.check_image()?;
        command("perl", &["-e", SHUTDOWN, &text(&self.folder)]).map_err(Error::Tool)
    }

    /// Mounts what is left, as after a crash. Nobody may have files open.
    pub fn power_on(&mut self) -> Result<(), Error> {
        self.check_image()?;
        command("umount", &[&text(&self.folder)]).map_err(Error::Tool)?;
        self.mounted = false;
        self.mount()
    }

    /// Writes everything back that the kernel still has.
    pub fn sync(&self) -> Result<(), Error> {
        command("sync", &["-f", &text(&self.folder)]).map_err(Error::Tool)
    }

    /// Takes all space that is left, also what was freed since the last call.
    pub fn fill(&self) -> Result<(), Error> {
        self.check_image()?;
        let paths = (1_u32..).map(|piece| self.folder.join(format!("{BALLAST}-{piece}")));
        let mut unused = paths.filter(|path| !path.exists());
        for bytes in BALLAST_BYTES {
            // Each size fills the space that was too small for the one before.
            for path in unused.by_ref().take(PIECES_MAX) {
                let taken = command("fallocate", &["-l", &bytes.to_string(), &text(&path)]);
                if taken.is_err() {
                    fs::remove_file(path).ok();
                    break;
                }
            }
        }
        Ok(())
    }

    /// Gives the space back.
    pub fn free(&self) -> Result<(), Error> {
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(BALLAST) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// Destroys the disk for good, with all that was on it. Nobody may have files open.
    pub fn destroy(mut self) -> Result<(), Error> {
        if std::mem::take(&mut self.mounted) {
            command("umount", &[&text(&self.folder)]).map_err(Error::Tool)?;
        }
        fs::remove_dir_all(&self.folder)?;
        if let Some(image) = &self.image {
            fs::remove_file(image)?;
        }
        Ok(())
    }

    fn mount(&mut self) -> Result<(), Error> {
        let Some(image) = &self.image else { return Ok(()) };
        let args = ["-t", "ext4", "-o", "loop,noatime", &text(image), &text(&self.folder)];
        command("mount", &args).map_err(Error::Tool)?;
        self.mounted = true;
        Ok(())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if self.mounted
            && let Err(error) = command("umount", &["-l", &text(&self.folder)])
        {
            tracing::warn!(error, "a disk stays mounted until this program ends");
        }
    }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}
