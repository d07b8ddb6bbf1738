//! A join token: one file with everything that a new node needs to find its cluster and authenticate.
//!
//! ```text
//! cluster=6f1d8a52c0e94b7fa3d5e2b1908c7d64
//! node=4
//! listen=10.0.0.4:6800
//! join=10.0.0.1:6800,10.0.0.2:6800
//! (the node's certificate, its key, then the CA's certificate, in PEM; nothing if the cluster has no TLS)
//! ```

use std::fmt;
use std::str::FromStr;

const KEY_ENDS: &str = "PRIVATE KEY-----\n";
const PEM_BEGINS: &str = "-----BEGIN ";

/// Contents of the files of a node, in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    pub cert: String,
    pub key: String,
    pub ca: String,
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pem").field("cert", &self.cert).finish_non_exhaustive()
    }
}

/// Contents of a join token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub cluster: String,
    pub node: u64,
    /// Address that the node listens at.
    pub listen: String,
    /// Nodes that the new node contacts to join the cluster.
    pub join: Vec<String>,
    pub pem: Option<Pem>,
}

/// Error for a text that is not a complete join token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the join token is invalid or incomplete: create one with `rowctl node join-token`")]
pub struct NoToken;

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, node, listen, join, pem } = self;
        writeln!(f, "cluster={cluster}\nnode={node}\nlisten={listen}\njoin={}", join.join(","))?;
        match pem {
            Some(Pem { cert, key, ca }) => write!(f, "{cert}{key}{ca}"),
            None => Ok(()),
        }
    }
}

impl FromStr for Token {
    type Err = NoToken;

    fn from_str(text: &str) -> Result<Self, NoToken> {
        let text = text.replace("\r\n", "\n");
        let (head, pem) = text.split_at(text.find(PEM_BEGINS).unwrap_or(text.len()));
        let value = |name: &str| {
            let mut values = head.lines().filter_map(|line| line.trim().strip_prefix(name));
            values.find_map(|rest| rest.strip_prefix('=')).ok_or(NoToken)
        };
        let pem = if pem.is_empty() { None } else { Some(split(pem).ok_or(NoToken)?) };
        Ok(Self {
            cluster: value("cluster")?.to_owned(),
            node: value("node")?.parse().map_err(|_| NoToken)?,
            listen: value("listen")?.to_owned(),
            join: value("join")?.split(',').map(str::to_owned).collect(),
            pem,
        })
    }
}

/// Splits the PEM text of a token: the key is between the node's certificates and the CA's.
fn split(pem: &str) -> Option<Pem> {
    let (begins, _) = pem.match_indices(KEY_ENDS).next()?;
    let (ends, end) = pem.match_indices(KEY_ENDS).nth(1)?;
    let (cert, rest) = pem.split_at(pem[..begins].rfind(PEM_BEGINS)?);
    let (key, ca) = rest.split_at(ends + end.len() - cert.len());
    let is_complete = [cert, ca].iter().all(|part| part.contains("-----END "));
    is_complete.then(|| Pem { cert: cert.to_owned(), key: key.to_owned(), ca: ca.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(label: &str) -> String {
        format!("-----BEGIN {label}-----\nMIIB\n-----END {label}-----\n")
    }

    #[test]
    fn token_round_trips_through_text() {
        let pem = Pem {
            cert: block("CERTIFICATE").repeat(2),
            key: block("EC PRIVATE KEY"),
            ca: block("CERTIFICATE") + &block("X509 CRL"),
        };
        let token = Token {
            cluster: "6f1d".to_owned(),
            node: 4,
            listen: "10.0.0.4:6800".to_owned(),
            join: vec!["10.0.0.1:6800".to_owned(), "b:6800".to_owned()],
            pem: Some(pem),
        };
        let text = token.to_string();
        assert_eq!(text.parse(), Ok(token.clone()));
        assert_eq!(text.replace('\n', "\r\n").parse(), Ok(token.clone()));
        let plain = Token { pem: None, ..token };
        assert_eq!(plain.to_string().parse(), Ok(plain));
    }

    #[test]
    fn truncated_token_is_rejected() {
        let head = "cluster=6f1d\nnode=4\nlisten=h:1\njoin=h:2\n";
        let whole = [&block("CERTIFICATE"), &block("PRIVATE KEY"), &block("CERTIFICATE")];
        let whole = whole.map(String::as_str).concat();
        assert!(format!("{head}{whole}").parse::<Token>().is_ok());
        for broken in [&whole[..100], &whole[..60], &whole[whole.len() / 2..]] {
            assert_eq!(format!("{head}{broken}").parse::<Token>(), Err(NoToken), "{broken}");
        }
        assert_eq!("node=4".parse::<Token>(), Err(NoToken));
    }
}
