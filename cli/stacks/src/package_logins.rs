//! The logins that a CDK app's package manager may find in the user's settings, and a home folder without them.

use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::Path;

use drydock_client::failure::Failure;

use super::files::{self, cannot};

pub(super) const NOTE: &str = "note: the CDK app can use the logins in your settings for Maven, Gradle or NuGet. \
                               `outside.package_logins: false` in drydock.yaml turns this off.";
/// The files that may have logins, relative to the home folder. The settings of npm and pip are never linked.
const SETTINGS: [&str; 5] =
    [".m2/settings.xml", ".gradle/gradle.properties", ".gradle/init.gradle", ".gradle/init.d", ".nuget/NuGet"];
const PACKAGE_FOLDERS: [&str; 3] = [".m2", ".gradle", ".nuget"];
/// The parts of those folders that have only downloads.
const CACHES: [&str; 6] =
    [".m2/repository", ".m2/wrapper", ".gradle/caches", ".gradle/jdks", ".gradle/wrapper", ".nuget/packages"];

pub(super) fn may_exist(home: &Path) -> bool {
    SETTINGS.iter().any(|name| home.join(name).exists())
}

/// Creates a folder beside the tools' `home` that lacks the settings, and returns the variables that lead an app there.
pub(super) fn withhold(home: &Path) -> Result<[(&'static str, OsString); 3], Failure> {
    let copy = home.with_file_name("home-without-logins");
    let entries = files::list(home).map_err(cannot("read", home))?;
    let names = entries.iter().map(|entry| files::name(entry).to_string());
    let others = names.filter(|name| !PACKAGE_FOLDERS.contains(&name.as_str()));
    files::create_folder(&copy)?;
    for name in others.chain(CACHES.map(str::to_owned)) {
        let link = copy.join(&name);
        if home.join(&name).exists() && link.symlink_metadata().is_err() {
            files::create_folder(&link.with_file_name(""))?;
            symlink(home.join(&name), &link).map_err(cannot("create", &link))?;
        }
    }
    // Java takes the home folder from the user's account, and ignores `HOME`.
    let mut java_options = std::env::var_os("JAVA_TOOL_OPTIONS").unwrap_or_default();
    java_options.push(format!(" -Duser.home=\"{}\"", copy.to_string_lossy().replace('"', r#""'"'""#)));
    Ok([("JAVA_TOOL_OPTIONS", java_options), ("GRADLE_USER_HOME", copy.join(".gradle").into()), ("HOME", copy.into())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_app_keeps_its_packages_and_toolchains_but_not_the_settings() {
        for name in SETTINGS {
            let settings = format!("home/{name}");
            let (_guard, folder) = files::tree(&[(&settings, ""), ("home/.m2/repository/a", ""), ("home/.nvm/b", "")]);
            let home = folder.join("home");
            withhold(&home).unwrap();
            let [(_, java_options), _, (_, copy)] = withhold(&home).unwrap();
            let copy = Path::new(&copy);
            assert!(may_exist(&home) && !may_exist(copy), "{name}");
            assert!(copy.join(".m2/repository/a").exists() && copy.join(".nvm/b").exists());
            assert!(java_options.to_string_lossy().ends_with(&format!("-Duser.home={copy:?}")));
        }
    }
}
