//! Copies files to an object store that speaks S3: that of AWS, MinIO, Cloudflare R2, Google Cloud Storage and others.
//!
//! Credentials come from the environment, under AWS's names. Requests are signed with Signature Version 4.

use std::collections::BTreeMap;
use std::env;
use std::fmt::{self, Write as _};
use std::time::Duration;

use anyhow::{Context as _, bail};
use hmac::{Hmac, KeyInit as _, Mac as _};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::{Request, Uri};
use hyper_util::rt::TokioIo;
use jiff::Timestamp;
use sha2::{Digest as _, Sha256};
use tokio::time::timeout;

use crate::socket::{Duplex, Server};

const TIME_MAX: Duration = Duration::from_secs(300);
/// Largest number of characters of an answer that an error shows.
const WORDS_MAX: usize = 300;

/// Object store bucket for the files, and our credentials there.
#[derive(Clone)]
pub struct Bucket {
    server: Server,
    tls: bool,
    /// Value of the `Host` header.
    host: String,
    /// The bucket, and the prefix of all names in it.
    path: String,
    region: String,
    key: String,
    secret: String,
    token: Option<String>,
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket")
            .field("host", &self.host)
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

impl Bucket {
    /// Reads `s3://bucket/prefix`.
    pub fn open(url: &str) -> anyhow::Result<Self> {
        let path = url.strip_prefix("s3://").context("write s3://bucket or s3://bucket/prefix")?;
        let path = path.trim_end_matches('/').to_owned();
        if path.is_empty() || path.starts_with('/') {
            bail!("{url} names no bucket");
        }
        let named = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
        let needed = |name| named(name).with_context(|| format!("the environment lacks {name}"));
        let region = named("AWS_REGION").or_else(|| named("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let endpoint = named("AWS_ENDPOINT_URL_S3").or_else(|| named("AWS_ENDPOINT_URL"));
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let uri: Uri = endpoint.parse().context("read AWS_ENDPOINT_URL")?;
        let host = uri.authority().context("AWS_ENDPOINT_URL names no server")?.to_string();
        let tls = uri.scheme_str() != Some("http");
        let server = Server::parse(&host, if tls { 443 } else { 80 });
        let server = server.context("AWS_ENDPOINT_URL names no server")?;
        let (key, secret) = (needed("AWS_ACCESS_KEY_ID")?, needed("AWS_SECRET_ACCESS_KEY")?);
        let token = named("AWS_SESSION_TOKEN");
        Ok(Self { server, tls, host, path, region, key, secret, token })
    }

    /// Writes a file whole, or leaves the old one.
    pub async fn put(&self, name: &str, body: Vec<u8>) -> anyhow::Result<()> {
        let done = timeout(TIME_MAX, self.send(name, body)).await;
        done.context("it took too long")
            .flatten()
            .with_context(|| format!("copy {name} to {}", self.host))
    }

    async fn send(&self, name: &str, body: Vec<u8>) -> anyhow::Result<()> {
        let plain = self.server.connect().await?;
        let stream: Box<dyn Duplex> =
            if self.tls { self.server.secure(plain).await? } else { Box::new(plain) };
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);

        let path = escaped(&format!("/{}/{name}", self.path));
        let mut headers = BTreeMap::from([
            ("host", self.host.clone()),
            ("x-amz-content-sha256", hex::encode(Sha256::digest(&body))),
            ("x-amz-date", Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string()),
        ]);
        headers.extend(self.token.clone().map(|token| ("x-amz-security-token", token)));
        let signature = self.sign("PUT", &path, &headers)?;
        let mut request = Request::put(&path).header("authorization", signature);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let answer = sender.send_request(request.body(Full::new(Bytes::from(body)))?).await?;
        let status = answer.status();
        if !status.is_success() {
            let text = answer.into_body().collect().await?.to_bytes();
            let text = String::from_utf8_lossy(&text).chars().take(WORDS_MAX).collect::<String>();
            bail!("{status}: {text}");
        }
        Ok(())
    }

    /// The value of `Authorization` for a request with all of these headers.
    fn sign(
        &self,
        method: &str,
        path: &str,
        headers: &BTreeMap<&str, String>,
    ) -> anyhow::Result<String> {
        let (date, hash) = (&headers["x-amz-date"], &headers["x-amz-content-sha256"]);
        let names = headers.keys().copied().collect::<Vec<_>>().join(";");
        let mut request = format!("{method}\n{path}\n\n");
        for (name, value) in headers {
            writeln!(request, "{name}:{value}")?;
        }
        write!(request, "\n{names}\n{hash}")?;
        let day = date.get(..8).context("a date without a day")?;
        let scope = format!("{day}/{}/s3/aws4_request", self.region);
        let request = hex::encode(Sha256::digest(request));
        let text = format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{request}");
        let mut key = format!("AWS4{}", self.secret).into_bytes();
        for part in [day, &self.region, "s3", "aws4_request", &text] {
            let mac = Hmac::<Sha256>::new_from_slice(&key)?;
            key = mac.chain_update(part).finalize().into_bytes().to_vec();
        }
        let (id, signature) = (&self.key, hex::encode(key));
        Ok(format!(
            "AWS4-HMAC-SHA256 Credential={id}/{scope},SignedHeaders={names},Signature={signature}"
        ))
    }
}

/// A path with everything escaped but letters, digits and `-._~/`.
fn escaped(path: &str) -> String {
    path.bytes().fold(String::new(), |mut escaped, byte| {
        if byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte) {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
        escaped
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first example in AWS's description of the signature.
    #[test]
    fn signature_matches_the_aws_example() {
        let host = "examplebucket.s3.amazonaws.com".to_owned();
        let bucket = Bucket {
            server: Server { host: host.clone(), port: 443 },
            tls: true,
            host: host.clone(),
            path: String::new(),
            region: "us-east-1".to_owned(),
            key: "AKIAIOSFODNN7EXAMPLE".to_owned(),
            secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned(),
            token: None,
        };
        let headers = BTreeMap::from([
            ("host", host),
            ("range", "bytes=0-9".to_owned()),
            ("x-amz-content-sha256", hex::encode(Sha256::digest(""))),
            ("x-amz-date", "20130524T000000Z".to_owned()),
        ]);
        let signed = bucket.sign("GET", "/test.txt", &headers).unwrap();
        let expected = "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41";
        assert!(signed.ends_with(expected), "{signed}");
        assert_eq!(escaped("/b/day=1/ä.x"), "/b/day%3D1/%C3%A4.x");
    }
}
