//! Measures the parts of a workbook's zip archive. Its parsers have no limits of their own.

use std::fs::File;
use std::io::{BufReader, Read as _};
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};
use zip::ZipArchive;

const ALL_BYTES_MAX: u64 = 256 << 20;
/// Limit of a part that is streamed, such as a sheet.
const PART_BYTES_MAX: u64 = 128 << 20;
/// Limit of the shared strings and of the styles, which are kept in memory whole.
const KEPT_BYTES_MAX: u64 = 32 << 20;
/// Parts are read in chunks of this size, and each must have a tag. A cell has at most 32,767 characters.
const CHUNK_BYTES: u64 = 1 << 20;
/// Approximate size of a style in memory, without its texts.
const STYLE_BYTES: usize = 512;

/// Fails if the archive unpacks to more than can be read in bounded memory.
pub(super) fn check(file: &Path) -> anyhow::Result<()> {
    let mut archive = ZipArchive::new(BufReader::new(File::open(file)?))
        .context("it is damaged, encrypted or in an older format; save it as xlsx or CSV")?;
    let (mut all_bytes, mut chunk) = (0_u64, Vec::new());
    for index in 0..archive.len() {
        let mut part = archive.by_index(index)?;
        let (name, declared) = (part.name()?.into_owned(), part.size());
        let is = |ending: &str| name.to_lowercase().ends_with(ending);
        let too_large = |what: &str| {
            anyhow!("{name} {what}; copy the table alone into a new workbook, or save it as CSV")
        };
        let is_kept = is("sharedstrings.xml") || is("styles.xml");
        let bytes_max = if is_kept { KEPT_BYTES_MAX } else { PART_BYTES_MAX };
        let bytes_max = bytes_max.min(ALL_BYTES_MAX - all_bytes);
        if declared > bytes_max {
            return Err(too_large(&format!("unpacks to more than {} MiB", bytes_max >> 20)));
        }
        all_bytes += declared;
        let (mut bytes, mut styles, mut tag_bytes_max) = (0, 0_usize, 0_usize);
        loop {
            chunk.clear();
            let length = part.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)? as u64;
            bytes += length;
            if bytes > declared {
                bail!("{name} is longer than the archive says; save the workbook again");
            }
            if length == CHUNK_BYTES && is(".xml") && !chunk.contains(&b'<') {
                return Err(too_large("has a text of more than 1 MiB"));
            }
            if is("styles.xml") {
                for tag in chunk.split(|&byte| byte == b'<') {
                    styles += usize::from(tag.windows(2).take(8).any(|two| two == b"xf"));
                    tag_bytes_max = tag.len().max(tag_bytes_max);
                }
            }
            if length < CHUNK_BYTES {
                break;
            }
        }
        // Each style gets its own copy of its number format and its font.
        if styles.saturating_mul(STYLE_BYTES + tag_bytes_max) as u64 > PART_BYTES_MAX {
            return Err(too_large("has too many styles"));
        }
    }
    Ok(())
}
