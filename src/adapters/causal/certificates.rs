//! Generates TLS certificates for a group: one root, and one certificate per node.

use std::fs::{DirBuilder, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, SanType,
};
use thiserror::Error;

use crate::database::file::{create_folder, sync_name};
use crate::private;

/// Why certificates could not be generated.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum CertificateError {
    /// A certificate or key file could not be written. Files written before it remain.
    #[error("{file}: could not be written: {source}; files written before it were kept")]
    Write { file: PathBuf, source: io::Error },
    /// A node name is not a valid file name.
    #[error(
        "{name:?} is not a valid file name, expected no '/', '\\\\' or leading '.'; nothing was written"
    )]
    Name { name: String },
    /// A certificate could not be generated.
    #[error("{name}: could not generate a certificate: {source}; nothing was written for it")]
    Make { name: String, source: rcgen::Error },
}

/// A certificate and its key, in PEM.
#[derive(Clone, Debug)]
pub struct Certified {
    pub certificate: String,
    /// The private key, which must be kept secret.
    pub key: String,
}

/// A root certificate authority. Its private key exists only in this value.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// Generates a root with a P-256 key.
    ///
    /// # Errors
    /// If the system's random number generator fails.
    pub fn new() -> Result<Self, CertificateError> {
        let name = "root";
        let made = || {
            let mut params = CertificateParams::default();
            params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
            params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
            params
                .distinguished_name
                .push(DnType::CommonName, "concord causal root");
            CertifiedIssuer::self_signed(params, KeyPair::generate()?)
        };
        made().map(Self).map_err(failed(name))
    }

    /// Returns the root certificate in PEM.
    pub fn certificate(&self) -> String {
        self.0.pem()
    }

    /// Issues a server and client certificate for the node `name`. It is valid for `localhost`, `127.0.0.1`, and `name`
    /// if that is a valid host name.
    ///
    /// # Errors
    /// If the system's random number generator fails.
    pub fn certify(&self, name: &str) -> Result<Certified, CertificateError> {
        let made = || {
            let here = ["localhost".to_owned(), "127.0.0.1".to_owned()];
            let mut params = CertificateParams::new(here)?;
            if let Some(host) = as_host(name) {
                params
                    .subject_alt_names
                    .push(SanType::DnsName(host.try_into()?));
            }
            params.distinguished_name.push(DnType::CommonName, name);
            // Strict verifiers require the issuer's key identifier. `ExplicitNoCa` adds the subject's.
            params.use_authority_key_identifier_extension = true;
            params.is_ca = IsCa::ExplicitNoCa;
            params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
            params.extended_key_usages = vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ];
            let key = KeyPair::generate()?;
            let certificate = params.signed_by(&key, &self.0)?;
            Ok(Certified {
                certificate: certificate.pem(),
                key: key.serialize_pem(),
            })
        };
        made().map_err(failed(name))
    }
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").finish_non_exhaustive()
    }
}

/// Writes a new root as `root.pem`, and `NAME.pem` and `NAME.key` for each name, to `folder`. None of these files may
/// exist. The root's key is discarded.
///
/// # Errors
/// If a file exists or cannot be written.
pub fn write_certificates(folder: &Path, names: &[String]) -> Result<(), CertificateError> {
    let is_path = |name: &&String| name.contains(['/', '\\']) || name.starts_with('.');
    if let Some(name) = names.iter().find(is_path) {
        let name = name.clone();
        return Err(CertificateError::Name { name });
    }
    let authority = Authority::new()?;
    // Clients that run as other users need the root, so only the keys are private.
    create_folder(folder, &mut DirBuilder::new()).map_err(unwritten(folder))?;
    let root = folder.join("root.pem");
    write(&root, &authority.certificate(), false)?;
    for name in names {
        let certified = authority.certify(name)?;
        write(
            &folder.join(format!("{name}.pem")),
            &certified.certificate,
            false,
        )?;
        write(&folder.join(format!("{name}.key")), &certified.key, true)?;
    }
    // One sync of the directory covers the names of all files.
    sync_name(&root).map_err(unwritten(folder))
}

fn failed(name: &str) -> impl FnOnce(rcgen::Error) -> CertificateError {
    let name = name.to_owned();
    move |source| CertificateError::Make { name, source }
}

fn unwritten(file: &Path) -> impl FnOnce(io::Error) -> CertificateError {
    let file = file.to_owned();
    move |source| CertificateError::Write { file, source }
}

/// Returns a node's name if it is a valid host name, as certificates require.
fn as_host(name: &str) -> Option<String> {
    let is_label = |label: &str| {
        (1..64).contains(&label.len())
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    (name.len() < 254 && name.split('.').all(is_label)).then(|| name.to_owned())
}

fn write(path: &Path, text: &str, is_secret: bool) -> Result<(), CertificateError> {
    let created = if is_secret {
        private::file().create_new(true).open(path)
    } else {
        File::create_new(path)
    };
    let written = created.and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        file.sync_all()
    });
    written.map_err(unwritten(path))
}
