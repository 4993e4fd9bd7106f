//! Credentials of task roles: from a file in the form of AWS's shared credentials, or else credentials that only Drydock accepts.

use std::collections::BTreeSet;
use std::path::Path;

use drydock_engine::limits::Millis;
use drydock_model::text_file;
use drydock_tls::{PROCESS, TASK_TOKEN_PREFIX};
use serde_json::{Value, json};

use crate::config::CredentialsConfig;
use crate::identity::random_hex;

/// For how long a client may use keys that don't end by themselves. Those of a file are read again with each request, so that a
/// client comes to know of new ones within this.
const LIFETIME_MS: Millis = 6 * 3_600 * 1_000;
/// The same for temporary ones whose end the file doesn't tell. Clients come again some 15 minutes before the end that they are
/// told: often enough for keys that last an hour and were renewed in time.
const TEMPORARY_MS: Millis = 20 * 60 * 1_000;
/// Members by which programs that write such files tell the end of temporary credentials, as a time in ISO 8601.
const ENDS: [&str; 4] = ["aws_expiration", "aws_session_expiration", "x_security_token_expires", "expiration"];
/// Bytes of a credentials file; a longer one is refused.
const FILE_BYTES_MAX: u64 = 256 * 1_024;

/// A set of credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Keys {
    access_key_id: String,
    secret_access_key: String,
    /// Empty where there is none.
    token: String,
    /// When they end, where the file says it.
    end: Option<Millis>,
}

impl Keys {
    /// When a client is to come again, at the latest.
    fn expiration(&self, now: Millis) -> Millis {
        match (self.end, self.token.is_empty()) {
            (Some(end), _) => end,
            (None, true) => now + LIFETIME_MS,
            (None, false) => now + TEMPORARY_MS,
        }
    }
}

/// Credentials for a role, as the endpoint answers them.
///
/// # Errors
/// The configured file can't be read, or has no such profile: why.
pub(crate) fn of_role(
    config: &CredentialsConfig,
    task_arn: &str,
    role_arn: &str,
    now: Millis,
) -> Result<Value, String> {
    let keys = match &config.file {
        Some(file) => from_file(file, config.profiles.get(role_arn).unwrap_or(&config.profile))?,
        None => made_up(task_arn, now)?,
    };
    Ok(json!({
        "RoleArn": role_arn,
        "AccessKeyId": keys.access_key_id,
        "SecretAccessKey": keys.secret_access_key,
        "Token": keys.token,
        "Expiration": super::render::seconds(keys.expiration(now)),
    }))
}

/// Tells the log which profiles lack a session token: an empty one in its place is what some SDKs sign with, and AWS refuses.
pub(crate) fn check(config: &CredentialsConfig) {
    let Some(file) = &config.file else { return };
    for profile in BTreeSet::from_iter(config.profiles.values().chain([&config.profile])) {
        if from_file(file, profile).is_ok_and(|keys| keys.token.is_empty()) {
            tracing::warn!(profile, file = %file.display(), "the profile has no aws_session_token: containers whose SDK insists on one can't use its credentials");
        }
    }
}

/// The token names the task. Only a closed cluster verifies the secret.
fn made_up(task_arn: &str, now: Millis) -> Result<Keys, String> {
    let random = || random_hex().map_err(|error| error.to_string());
    let (id, secret) = (random()?.to_uppercase(), random()?);
    Ok(Keys {
        access_key_id: format!("ASIADRYDOCK{}", id.get(..9).unwrap_or_default()),
        secret_access_key: PROCESS.task_secret(task_arn).unwrap_or_else(|| format!("drydock-{secret}")),
        token: format!("{TASK_TOKEN_PREFIX}{task_arn}"),
        end: Some(now + LIFETIME_MS),
    })
}

fn from_file(path: &Path, profile: &str) -> Result<Keys, String> {
    let told = |error: std::io::Error| format!("{}: {error}", path.display());
    if std::fs::metadata(path).map_err(told)?.len() > FILE_BYTES_MAX {
        return Err(format!("{}: more than {FILE_BYTES_MAX} bytes", path.display()));
    }
    let bytes = std::fs::read(path).map_err(told)?;
    let keys = text_file::decode(&bytes).map_err(|error| error.to_string()).and_then(|text| in_profile(&text, profile));
    keys.map_err(|why| format!("{}: {why}", path.display()))
}

/// The keys of one `[profile]` of a file like `~/.aws/credentials`.
fn in_profile(text: &str, profile: &str) -> Result<Keys, String> {
    let mut current = "";
    let mut found = false;
    let (mut id, mut secret, mut token, mut end) = (None, None, None, None);
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            current = name.trim();
            current = current.strip_prefix("profile ").map_or(current, str::trim);
            found |= current == profile;
            continue;
        }
        let Some((key, value)) = line.split_once('=').filter(|_| current == profile) else { continue };
        let place = match key.trim() {
            "aws_access_key_id" => &mut id,
            "aws_secret_access_key" => &mut secret,
            "aws_session_token" => &mut token,
            key if ENDS.contains(&key) => &mut end,
            _ => continue,
        };
        *place = Some(value.trim().to_owned());
    }
    match (id, secret) {
        (Some(access_key_id), Some(secret_access_key)) => {
            let end = end.and_then(|end| end.parse().ok()).and_then(|end| drydock_engine::millis(Some(&end)));
            Ok(Keys { access_key_id, secret_access_key, token: token.unwrap_or_default(), end })
        }
        _ if found => Err(format!("the profile {profile:?} lacks aws_access_key_id or aws_secret_access_key")),
        _ => Err(format!("there's no profile {profile:?}")),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeMap;

    use super::{CredentialsConfig, in_profile, of_role};

    const FILE: &str = "# mine\n[default]\naws_access_key_id = AKIA1\naws_secret_access_key=s1\n\n[profile web]\n\
                        aws_access_key_id=ASIA2\naws_secret_access_key = s=2\naws_session_token = t2\n[half]\n\
                        aws_access_key_id=ASIA3\n";

    #[test]
    fn profiles() {
        for (profile, expected) in [
            ("default", Ok("AKIA1 s1 ")),
            ("web", Ok("ASIA2 s=2 t2")),
            ("half", Err("the profile \"half\" lacks aws_access_key_id or aws_secret_access_key")),
            ("none", Err("there's no profile \"none\"")),
        ] {
            let keys = in_profile(FILE, profile);
            let keys = keys.map(|keys| format!("{} {} {}", keys.access_key_id, keys.secret_access_key, keys.token));
            assert_eq!(keys.as_deref().map_err(String::as_str), expected, "{profile}");
        }
    }

    // rule: 2.5/credentials
    #[test]
    fn by_role_and_read_again_each_time() {
        let temp = tempfile::tempdir().unwrap();
        let file = temp.path().join("credentials");
        std::fs::write(&file, FILE).unwrap();
        let profiles = BTreeMap::from([("arn:aws:iam::1:role/web".to_owned(), "web".to_owned())]);
        let config = CredentialsConfig { file: Some(file.clone()), profiles, ..Default::default() };
        let web = of_role(&config, "t", "arn:aws:iam::1:role/web", 1_769_191_078_500).unwrap();
        assert_eq!(
            web,
            serde_json::json!({
                "RoleArn": "arn:aws:iam::1:role/web", "AccessKeyId": "ASIA2", "SecretAccessKey": "s=2", "Token": "t2",
                "Expiration": "2026-01-23T18:17:58Z"
            })
        );
        assert_eq!(of_role(&config, "t", "other", 0).unwrap()["AccessKeyId"], "AKIA1");
        std::fs::write(&file, FILE.replace("AKIA1", "AKIA9")).unwrap();
        assert_eq!(of_role(&config, "t", "other", 0).unwrap()["AccessKeyId"], "AKIA9");
        std::fs::remove_file(&file).unwrap();
        assert!(of_role(&config, "t", "other", 0).unwrap_err().contains("No such file"));
    }

    #[test]
    fn temporary_keys_are_asked_for_again_before_they_end() {
        let temp = tempfile::tempdir().unwrap();
        let file = temp.path().join("credentials");
        // Six hours, 20 minutes, and what the file says, from 12:00 on.
        for (more, expected) in [
            ("", "18:00:00Z"),
            ("aws_session_token=t", "12:20:00Z"),
            ("aws_session_token=t\nx_security_token_expires = 2026-01-23T15:30:00+02:00", "13:30:00Z"),
            ("aws_session_token=t\naws_expiration=2026-01-23T13:00:00.500Z", "13:00:00Z"),
            ("aws_session_token=t\nexpiration=2026-01-23 12:45:00", "12:45:00Z"),
            ("aws_session_token=t\nexpiration=soon", "12:20:00Z"),
        ] {
            std::fs::write(&file, format!("[default]\naws_access_key_id=A\naws_secret_access_key=s\n{more}\n"))
                .unwrap();
            let config = CredentialsConfig { file: Some(file.clone()), ..Default::default() };
            let told = of_role(&config, "t", "r", 1_769_169_600_000).unwrap();
            assert_eq!(told["Expiration"], format!("2026-01-23T{expected}"), "{more}");
        }
    }

    #[test]
    fn made_up_ones_say_so_and_change() {
        let one = of_role(&CredentialsConfig::default(), "t", "r", 0).unwrap();
        let two = of_role(&CredentialsConfig::default(), "t", "r", 0).unwrap();
        assert!(one["AccessKeyId"].as_str().unwrap().starts_with("ASIADRYDOCK"));
        assert_eq!(one["AccessKeyId"].as_str().unwrap().len(), 20);
        assert_eq!(one["Token"], "drydock-made-up-t");
        assert_ne!(one["SecretAccessKey"], two["SecretAccessKey"]);
    }
}
