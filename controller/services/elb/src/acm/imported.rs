//! ImportCertificate. The leader checks the certificate, and seals its key before the request enters the log.

use drydock_kit::Origin::Aws;
use drydock_kit::keyring::CertificateFlaw;
use drydock_kit::{Apply, AwsError, Keyring, Leader, Scope};
use drydock_state::row::Sealed;

use super::refusals::{constraint, invalid};
use super::rows::{named, new_arn};
use super::tags::tagged;
use crate::proto::acm::{ImportCertificateRequest, ImportCertificateResponse};
use crate::proto::state::CertificateRow;

/// A key is sealed for its certificate, because the certificate has no ARN yet.
fn place(scope: &Scope, certificate: &[u8]) -> String {
    format!("acm {} {} {}", scope.region, scope.account, String::from_utf8_lossy(certificate))
}

pub(crate) fn seal_import(leader: &Leader<'_>, request: &mut ImportCertificateRequest) -> Result<(), AwsError> {
    let (Some(certificate), Some(key)) = (&request.certificate, &request.private_key) else { return Ok(()) };
    if let Some(flaw) = leader.keyring.flaw_of(certificate, request.certificate_chain(), key) {
        return Err(AwsError::validation(Aws, message_for(flaw)));
    }
    let sealed = leader.keyring.seal(&place(leader.scope, certificate), leader.seed, key)?;
    request.private_key = Some(sealed.as_bytes().to_vec());
    Ok(())
}

const fn message_for(flaw: CertificateFlaw) -> &'static str {
    match flaw {
        CertificateFlaw::NoCertificate => "The certificate field contains no PEM certificate.",
        CertificateFlaw::SeveralCertificates => {
            "The certificate field contains more than one certificate. You can specify only one certificate in this field."
        }
        CertificateFlaw::MalformedChain => "The certificate chain contains no PEM certificate.",
        CertificateFlaw::UnusableKey => "The private key is not supported, or is no PEM.",
        CertificateFlaw::WrongKey => "The private key does not match the certificate.",
    }
}

/// The chain and the key of a certificate in PEM, or `None` if the certificate wasn't imported.
///
/// # Errors
/// Another keyring has sealed the key.
pub fn open_imported(
    keyring: &dyn Keyring,
    scope: &Scope,
    row: &CertificateRow,
) -> Result<Option<(String, String)>, AwsError> {
    let Some(imported) = &row.imported else { return Ok(None) };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let sealed = Sealed::new(imported.private_key().to_vec());
    let key = keyring.open(&place(scope, imported.certificate()), &sealed)?;
    let chain = format!("{}\n{}", text(imported.certificate()).trim_end(), text(imported.certificate_chain()));
    Ok(Some((chain, text(&key))))
}

pub(super) fn import_certificate(
    apply: &mut Apply<'_>,
    request: &ImportCertificateRequest,
) -> Result<ImportCertificateResponse, AwsError> {
    for (member, value) in [("certificate", &request.certificate), ("privateKey", &request.private_key)] {
        if value.is_none() {
            return Err(constraint(Aws, None, member, "not be null"));
        }
    }
    let (scope, now) = (apply.scope, apply.now);
    let imported = ImportCertificateRequest { certificate_arn: None, tags: Vec::new(), ..request.clone() };
    let row = match &request.certificate_arn {
        Some(arn) => {
            let known = named(apply.state, scope, Some(arn))?;
            if known.imported.is_none() {
                return Err(invalid(Aws, format!("Certificate {arn} was not imported, and can't be replaced.")));
            }
            if !request.tags.is_empty() {
                return Err(invalid(Aws, "Tags can't be given when a certificate is imported again."));
            }
            CertificateRow { imported: Some(imported), imported_at: now, ..known }
        }
        None => CertificateRow {
            arn: new_arn(apply),
            created_at: now,
            imported: Some(imported),
            imported_at: now,
            tags: tagged(Vec::new(), &request.tags)?,
            requested: None,
        },
    };
    apply.put_document(scope, &row.arn, &row);
    Ok(ImportCertificateResponse { certificate_arn: Some(row.arn) })
}
