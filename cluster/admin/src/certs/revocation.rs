//! Revokes certificates, and writes their serial numbers and names into the CA's file.
//!
//! A certificate first moves to `revoked/`, and `ca.crt` is then derived from that folder. If a revocation is
//! interrupted in between, the next one finishes it, whichever name it is for.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use rcgen::{CertificateRevocationListParams, KeyIdMethod, RevokedCertParams, SerialNumber};
use rowlock_tls::{Identity, RevokedName};

use super::{
    Authority, BACKDATED_S, DAY_S, ISSUED_DIR, Listed, REVOKED_DIR, State, ca_cert, file_of_copy,
    files, list, moment, now_s,
};

/// In `ca.crt`, the list of revoked certificates begins with this line.
const REVOKED: &str = "-----BEGIN X509 CRL-----";

impl Authority {
    /// Revokes every certificate that was ever issued for `identity`. Its processes are refused once nodes and API
    /// servers have the new `ca.crt`.
    pub fn revoke(&self, identity: &Identity) -> anyhow::Result<PathBuf> {
        let own = self.certificates_of(identity)?;
        ensure!(!own.is_empty(), "{identity} has no certificate in {}", self.dir.display());

        self.withdraw_name(identity, &own)?;
        self.publish(std::slice::from_ref(identity))?;
        Ok(ca_cert(&self.dir))
    }

    /// Revokes all certificates of several names, and returns the names that ever had one. A repetition leaves `ca.crt`
    /// as it is, but would also revoke certificates that were issued for these names in between.
    pub fn revoke_all(&self, identities: &[Identity]) -> anyhow::Result<Vec<Identity>> {
        let (mut revoked, mut ended_now) = (Vec::new(), Vec::new());
        for identity in identities {
            let own = self.certificates_of(identity)?;
            if own.is_empty() {
                continue;
            }

            self.withdraw_name(identity, &own)?;
            revoked.push(identity.clone());
            if own.iter().any(|it| it.state != State::Revoked) {
                ended_now.push(identity.clone());
            }
        }

        self.publish(&ended_now)?;
        Ok(revoked)
    }

    /// Revokes all certificates of a name but the current one, and returns their number. `installed` is the serial
    /// number of the certificate that the holder uses. Unless that is the current one, nothing is revoked.
    ///
    /// Connections that were opened with a replaced certificate end when their other side gets the new `ca.crt`. The
    /// holder then connects again with the current one.
    pub fn revoke_replaced(&self, identity: &Identity, installed: &[u8]) -> anyhow::Result<usize> {
        let current = self.require_current(identity)?;
        ensure!(
            current.certificate.serial == installed,
            "{identity} does not use its newest certificate yet: install {} first",
            current.cert.display()
        );

        let mut replaced = self.certificates_of(identity)?;
        replaced.retain(|it| it.state == State::Replaced);
        self.move_to_revoked(identity, &replaced)?;
        self.publish(&[])?;
        Ok(replaced.len())
    }

    /// Finishes an interrupted revocation. Call it before `ca.crt` is distributed.
    pub fn finish_revocations(&self) -> anyhow::Result<()> {
        self.publish(&[])
    }

    pub fn revoked_names(&self) -> anyhow::Result<Vec<RevokedName>> {
        RevokedName::all_in(&self.ca_text()?).context("read the CA's certificate")
    }

    fn ca_text(&self) -> anyhow::Result<String> {
        std::fs::read_to_string(ca_cert(&self.dir)).context("read the CA's certificate")
    }

    fn withdraw_name(&self, identity: &Identity, own: &[Listed]) -> anyhow::Result<()> {
        self.move_to_revoked(identity, own)?;
        files::remove(&self.paths(identity).1)
    }

    fn move_to_revoked(&self, identity: &Identity, listed: &[Listed]) -> anyhow::Result<()> {
        let (issued, revoked) = (self.dir.join(ISSUED_DIR), self.dir.join(REVOKED_DIR));
        for Listed { certificate, path, .. } in listed {
            files::make_dir(&revoked)?;
            let file = file_of_copy(identity, certificate);
            std::fs::rename(path, revoked.join(&file)).context("move the revoked certificate")?;
            files::remove(&issued.join(file))?;
        }
        Ok(())
    }

    /// Writes `ca.crt` if it lacks a revocation. The names in `ended_now` lose every certificate issued until now.
    fn publish(&self, ended_now: &[Identity]) -> anyhow::Result<()> {
        let published_names = self.revoked_names()?;
        let mut names = published_names.clone();
        for identity in ended_now {
            self.add_name(&mut names, identity, u64::try_from(now_s() - BACKDATED_S)?);
        }
        self.add_listed_names(&mut names)?;

        let revoked = files::certificates(&self.dir.join(REVOKED_DIR))?;
        let serials: Vec<_> = revoked.into_iter().map(|(_, it)| it.serial).collect();
        let published_serials = files::revoked_serials(&self.ca_text()?);

        // Each new list has another signature, and would have to be copied to all machines again.
        if names == published_names && serials.iter().all(|it| published_serials.contains(it)) {
            return Ok(());
        }
        self.write_revoked(&serials, &names)
    }

    fn add_name(&self, names: &mut Vec<RevokedName>, identity: &Identity, begun_by_unix_s: u64) {
        match names.iter_mut().find(|name| name.identity == *identity) {
            Some(name) => name.begun_by_unix_s = name.begun_by_unix_s.max(begun_by_unix_s),
            None => {
                let (identity, issuer) = (identity.clone(), self.subject.clone());
                names.push(RevokedName { identity, begun_by_unix_s, issuer });
            }
        }
    }

    /// Revokes the predecessors of each revoked certificate, which a stored list may have left valid.
    fn add_listed_names(&self, names: &mut Vec<RevokedName>) -> anyhow::Result<()> {
        let (revoked, valid): (Vec<_>, Vec<_>) =
            list(&self.dir)?.into_iter().partition(|it| it.state == State::Revoked);
        for Listed { certificate, .. } in revoked {
            let Ok(identity) = &certificate.identity else { continue };
            // A successor may have been issued within the same second.
            let successors =
                valid.iter().filter(|it| it.certificate.identity == certificate.identity);
            let before = successors.map(|it| it.certificate.begins_unix_s.saturating_sub(1));
            self.add_name(names, identity, before.fold(certificate.begins_unix_s, u64::min));
        }
        Ok(())
    }

    fn write_revoked(&self, serials: &[Vec<u8>], names: &[RevokedName]) -> anyhow::Result<()> {
        let now = moment(now_s())?;
        let revoked = serials.iter().map(|serial| RevokedCertParams {
            serial_number: SerialNumber::from_slice(serial),
            revocation_time: now,
            reason_code: None,
            invalidity_date: None,
        });
        let list = CertificateRevocationListParams {
            this_update: now,
            // No regular update is due: processes read the list from a file, which says by itself whether it is the
            // newest.
            next_update: moment(self.expires_unix_s.max(now_s() + DAY_S))?,
            crl_number: SerialNumber::from(u64::try_from(now_s())?),
            issuing_distribution_point: None,
            revoked_certs: revoked.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&self.issuer)?;

        let before = self.ca_text()?;
        let authorities = before.split(REVOKED).next().unwrap_or_default().lines();
        let authorities = authorities.filter(|line| !RevokedName::is_line(line)).map(str::to_owned);
        // The names come before the list, in the part that stays when the list is replaced.
        let lines: Vec<_> = authorities.chain(names.iter().map(RevokedName::to_string)).collect();
        let text = format!("{}\n{}", lines.join("\n"), files::pem("X509 CRL", list.der()));
        files::write(&ca_cert(&self.dir), &text)
    }
}
