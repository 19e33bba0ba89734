//! Creates the certificates of a cluster, and reads those of a member.

use std::fmt;
use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use proposer::internal::backup::replace_file;
use proposer::internal::files::{create_dir, flush_dir, flush_file, is_refusal};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use tempfile::NamedTempFile;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use crate::transport::identity::Identity;

/// The name in the certificates of all members. It is no host name, so members can move.
const NAME: &str = "member";
/// The files of a member: its key, its certificate, and the certificate of the authority.
const FILES: [&str; 3] = ["member.key", "member.pem", "authority.pem"];

/// Signs the certificates of one cluster. They do not expire, and each gives full access to the cluster.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
}

impl Authority {
    /// Reads the authority's key from a file, or creates that file. Keep it secret; you need it again to add a member.
    ///
    /// # Errors
    /// If the file cannot be created or read, or contains no key.
    pub fn open(key_file: impl AsRef<Path>) -> io::Result<Self> {
        let path = key_file.as_ref();
        let open = || {
            let (dir, is_new) = (path.with_file_name("."), !path.try_exists()?);
            if is_new {
                create_key(&dir, path)?;
            }
            // A killed process may have just created the file. But an existing one may also be on a read-only volume.
            match flush_dir(&dir) {
                Err(error) if !is_new && is_refusal(&error) => {}
                flushed => flushed?,
            }
            let key = KeyPair::from_pem(&fs::read_to_string(path)?).map_err(io::Error::other)?;
            let mut params = CertificateParams::default();
            params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
            params
                .distinguished_name
                .push(DnType::CommonName, "authority");
            Ok(Self {
                certificate: params.self_signed(&key).map_err(io::Error::other)?.pem(),
                issuer: Issuer::new(params, key),
            })
        };
        open().map_err(|error| at(path, &error))
    }

    /// Writes a new key and certificate to the directory of a member, for [`dir`](crate::RaftBuilder::dir). Creates the directory if
    /// necessary. Only the owner can read the files.
    ///
    /// If `authority.pem` is a bundle that contains this authority, it stays. So members can trust two authorities during a rotation.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn certify(&self, dir: impl AsRef<Path>) -> io::Result<()> {
        let key = KeyPair::generate().map_err(io::Error::other)?;
        let mut params = CertificateParams::new([NAME.to_owned()]).map_err(io::Error::other)?;
        params.distinguished_name.push(DnType::CommonName, NAME);
        let certificate = params
            .signed_by(&key, &self.issuer)
            .map_err(io::Error::other)?;
        let texts = [&key.serialize_pem(), &certificate.pem(), &self.certificate];
        let kept = usize::from(self.is_in_bundle(&dir.as_ref().join(FILES[2])));
        for (name, text) in FILES.into_iter().zip(texts).take(FILES.len() - kept) {
            let path = dir.as_ref().join(name);
            let written = create_dir(&path.with_file_name("."))
                .and_then(|()| replace_file(&path, |out| out.write_all(text.as_bytes())));
            written.map_err(|error| at(&path, &error))?;
        }
        Ok(())
    }

    /// Each start signs the authority's certificate anew, so only its public key identifies it.
    fn is_in_bundle(&self, file: &Path) -> bool {
        let (key, text) = (
            self.issuer.key().public_key_raw(),
            fs::read(file).unwrap_or_default(),
        );
        let roots: Vec<_> =
            CertificateDer::pem_slice_iter(&proposer::internal::pem::without_marks(&text))
                .map_while(Result::ok)
                .collect();
        roots.len() > 1
            && roots
                .iter()
                .any(|root| root.windows(key.len()).any(|part| part == key))
    }
}

impl Identity {
    /// Reads what [`Authority::certify`] has written to a directory.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn read(dir: impl AsRef<Path>) -> io::Result<Self> {
        let [key, certificate, authority] = FILES.map(|name| {
            fs::read(dir.as_ref().join(name)).map_err(|error| {
                let what = format!("cannot read {name}: {error}; `Authority::certify` creates it");
                io::Error::new(error.kind(), what)
            })
        });
        Ok(Self {
            key: key?,
            certificate: certificate?,
            authority: authority?,
            name: Some(NAME.to_owned()),
        })
    }
}

/// Shows no key.
impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authority").finish_non_exhaustive()
    }
}

/// Writes a new key, unless another process is faster.
fn create_key(dir: &Path, path: &Path) -> io::Result<()> {
    create_dir(dir)?;
    let (key, mut file) = (
        KeyPair::generate().map_err(io::Error::other)?,
        NamedTempFile::new_in(dir)?,
    );
    file.write_all(key.serialize_pem().as_bytes())?;
    flush_file(file.as_file())?;
    match file.persist_noclobber(path) {
        Err(failed) if failed.error.kind() != ErrorKind::AlreadyExists => Err(failed.error),
        _ => Ok(()),
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
