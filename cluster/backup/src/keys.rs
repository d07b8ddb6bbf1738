//! Encryption of backups and archives in the format of `age`. Writing needs public keys only.

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, mem};

use age::secrecy::ExposeSecret as _;
use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor, IdentityFile, pq};
use anyhow::{Context as _, anyhow, ensure};
use rowlock_registry::recipients::{self, Recipient, is_secret, shortened};

/// Ending of the names of encrypted files.
pub const SUFFIX: &str = ".age";

#[derive(Clone, Debug, Default, clap::Args)]
pub struct RecipientArgs {
    /// Encrypt for this age public key, or for those in this file, as `rowctl backup keygen` makes it. May be
    /// repeated: any one of the secret keys can decrypt.
    #[arg(long, env = "ROWLOCK_BACKUP_RECIPIENT", value_name = "KEY|FILE")]
    pub recipient: Vec<String>,
}

/// The public keys to encrypt for, each with its short form. Without any, files are written as they are.
#[derive(Clone, Default)]
pub struct Recipients(Vec<(String, Recipient)>);

impl fmt::Debug for Recipients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.names().fmt(f)
    }
}

impl Recipients {
    pub fn read(args: &RecipientArgs) -> anyhow::Result<Self> {
        let recipients = Self(recipients::read("--recipient", &args.recipient)?);
        // Some kinds of keys can't be combined.
        recipients.encoder()?;
        Ok(recipients)
    }

    /// Checks public keys, and files of them relative to `base`. Returns the text of one file with all of them.
    pub fn file_of(given: &[String], base: &Path) -> anyhow::Result<String> {
        let mut keys = Vec::new();
        for given in given {
            let path = base.join(given);
            let text = match (given.starts_with("age1") || is_secret(given)) && !path.is_file() {
                true => given.clone(),
                false => {
                    fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?
                }
            };
            let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
            let own: Vec<_> = lines.filter(|it| !it.is_empty() && !it.starts_with('#')).collect();
            let is_public = !own.is_empty() && own.iter().all(|it| it.starts_with("age1"));
            ensure!(is_public, "give only public keys (age1…), or their .pub files");
            keys.extend(own.into_iter().map(str::to_owned));
        }
        let text = keys.join("\n") + "\n";
        Self::read(&RecipientArgs { recipient: keys }).map(|_| text)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn names(&self) -> Vec<String> {
        self.0.iter().map(|(name, _)| name.clone()).collect()
    }

    /// Begins a file.
    pub fn encoder(&self) -> anyhow::Result<Encoder> {
        let output = Output::default();
        if self.is_empty() {
            return Ok(Encoder { age: None, output });
        }
        let recipients = self.0.iter().map(|(_, key)| -> &dyn age::Recipient { &**key });
        let encryptor =
            Encryptor::with_recipients(recipients).context("encrypt for the --recipient keys")?;
        Ok(Encoder { age: Some(encryptor.wrap_output(output.clone())?), output })
    }

    /// Encodes a small file at once.
    pub fn encode(&self, plain: &[u8]) -> anyhow::Result<Vec<u8>> {
        let mut encoder = self.encoder()?;
        Ok([encoder.push(plain)?, encoder.finish()?].concat())
    }
}

/// Collects what `age` writes. It owns its writer until the end, so the buffer is shared.
#[derive(Clone, Debug, Default)]
pub struct Output(Arc<Mutex<Vec<u8>>>);

impl Output {
    fn take(&self) -> Vec<u8> {
        mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Turns the pieces of a file into those that are stored.
pub struct Encoder {
    pub age: Option<StreamWriter<Output>>,
    output: Output,
}

impl fmt::Debug for Encoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encoder").finish_non_exhaustive()
    }
}

impl Encoder {
    pub fn push(&mut self, plain: &[u8]) -> io::Result<Vec<u8>> {
        let Some(age) = &mut self.age else { return Ok(plain.to_vec()) };
        age.write_all(plain)?;
        Ok(self.output.take())
    }

    /// Returns the last piece.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        self.age.map(StreamWriter::finish).transpose()?;
        Ok(self.output.take())
    }
}

/// The secret keys to decrypt with. Clones are cheap.
#[derive(Clone, Default)]
pub struct Identities {
    file: Option<PathBuf>,
    keys: Arc<[Box<dyn age::Identity + Send + Sync>]>,
}

impl fmt::Debug for Identities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identities").field("file", &self.file).finish_non_exhaustive()
    }
}

impl Identities {
    pub fn read(file: Option<&Path>) -> anyhow::Result<Self> {
        let Some(file) = file else { return Ok(Self::default()) };
        ensure!(
            !file.to_str().is_some_and(is_secret),
            "--identity takes the name of a file, not the key itself"
        );
        let keys = identity_file(file)?.into_identities()?;
        ensure!(!keys.is_empty(), "{} has no secret key", file.display());
        Ok(Self { file: Some(file.to_owned()), keys: keys.into() })
    }

    /// Fails unless there is a key for the encrypted file `name`.
    pub fn require(&self, name: &str) -> anyhow::Result<&Path> {
        let none = || format!("{name} is encrypted: give the secret key with --identity FILE");
        self.file.as_deref().with_context(none)
    }

    /// Decrypts a file. Check its hash first: a damaged header looks like a wrong key.
    pub fn decrypt(&self, name: &str, from: impl Read, to: &mut impl Write) -> anyhow::Result<()> {
        let file = self.require(name)?.display();
        let keys = self.keys.iter().map(|key| -> &dyn age::Identity { &**key });
        let plain = Decryptor::new_buffered(BufReader::new(from)).and_then(|it| it.decrypt(keys));
        let mut plain = plain.map_err(|error| match error {
            DecryptError::NoMatchingKeys => anyhow!(
                "wrong key: {file} does not decrypt {name}. If the keys were changed, put the old and the new secret \
                 key into that file"
            ),
            error => anyhow!("decrypt {name}: {error}"),
        })?;
        io::copy(&mut plain, to).with_context(|| format!("decrypt {name}"))?;
        Ok(())
    }
}

/// Reads secret keys, also if an editor or a password manager has added a byte order mark or spaces.
fn identity_file(file: &Path) -> anyhow::Result<IdentityFile<age::NoCallbacks>> {
    let what = || format!("read the secret key in {}", file.display());
    let text = fs::read_to_string(file).with_context(what)?;
    let lines: Vec<_> = text.trim_start_matches('\u{feff}').lines().map(str::trim).collect();
    ensure!(
        !lines.iter().any(|it| it.starts_with("age1")),
        "{} has a public key: --identity takes the secret one, which begins with AGE-SECRET-KEY-",
        file.display()
    );
    IdentityFile::from_buffer(lines.join("\n").as_bytes()).with_context(what)
}

/// Returns the public keys of the secret ones in `file` that decrypt a backup with these `recipients`, one on each line.
/// Fails if there is none. The others are left out, since a file may keep a stolen key for the sake of old backups.
pub fn public_keys(file: &Path, recipients: &[String]) -> anyhow::Result<String> {
    let text = all_public_keys(file)?;
    let keys =
        text.lines().filter(|key| recipients.is_empty() || recipients.contains(&shortened(key)));
    let keys: Vec<&str> = keys.collect();
    ensure!(
        recipients.is_empty() || !keys.is_empty(),
        "wrong key: {} does not decrypt the backup, which is encrypted for {}",
        file.display(),
        recipients.join(", ")
    );
    // Post-quantum keys can't be combined with others.
    let is_pq = |key: &str| key.parse::<pq::Recipient>().is_ok();
    let has_pq = keys.iter().copied().any(is_pq);
    Ok(keys.into_iter().filter(|key| is_pq(key) == has_pq).map(|key| format!("{key}\n")).collect())
}

fn all_public_keys(file: &Path) -> anyhow::Result<String> {
    let mut text = Vec::new();
    identity_file(file)?.write_recipients_file(&mut text)?;
    Ok(String::from_utf8(text)?)
}

/// The public keys for which a restored cluster encrypts its own backups.
#[derive(Debug)]
pub struct Inherited {
    /// One key on each line.
    pub text: String,
    pub warnings: Vec<String>,
}

impl Inherited {
    /// Chooses among the secret keys in `file`, which must decrypt a backup with the recipients `of_backup`. The `newest`
    /// recipients come first, since the backup's own may have been replaced after a theft.
    pub fn choose(file: &Path, of_backup: &[String], newest: &[String]) -> anyhow::Result<Self> {
        let decrypting = public_keys(file, of_backup)?;
        let own: Vec<String> = all_public_keys(file)?.lines().map(shortened).collect();
        let has_newest = own.iter().any(|key| newest.contains(key));
        let text = if has_newest { public_keys(file, newest)? } else { decrypting };

        let chosen: Vec<String> = text.lines().map(shortened).collect();
        let is_left_out = |key: &&str| !chosen.iter().any(|it| it == key);
        let unused: Vec<&str> = own.iter().map(String::as_str).filter(is_left_out).collect();
        let later = newest.iter().filter(|key| !of_backup.contains(key));
        let lacking: Vec<&str> = later.map(String::as_str).filter(is_left_out).collect();

        let (chosen, file) = (chosen.join(", "), file.display());
        let mut warnings = Vec::new();
        if !lacking.is_empty() {
            warnings.push(format!(
                "the backup keys were changed after this backup, and {file} lacks the newer {}. New backups are \
                 encrypted for {chosen}, which may have been given up or stolen",
                lacking.join(", ")
            ));
        }
        if !unused.is_empty() {
            warnings.push(format!(
                "new backups are encrypted for {chosen}, and not for {}, which {file} has too",
                unused.join(", ")
            ));
        }
        Ok(Self { text, warnings })
    }
}

/// Writes a new secret key to `file`, and its public key beside it. Returns the name of the latter, and the public key.
pub fn generate(file: &Path) -> anyhow::Result<(PathBuf, String)> {
    let mut public_file = file.as_os_str().to_owned();
    public_file.push(".pub");
    let public_file = PathBuf::from(public_file);
    for path in [file, &public_file] {
        ensure!(
            !path.exists(),
            "{} already exists, and a key is never overwritten: choose another file name",
            path.display()
        );
    }
    let identity = pq::Identity::generate();
    let public = identity.to_public().to_string();
    let secret = format!("# public key: {public}\n{}\n", identity.to_string().expose_secret());
    for (path, mode, text) in [(file, 0o600, secret), (&public_file, 0o644, format!("{public}\n"))]
    {
        let created = File::options().write(true).create_new(true).mode(mode).open(path);
        created
            .and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
            .with_context(|| format!("write {}", path.display()))?;
    }
    Ok((public_file, public))
}
