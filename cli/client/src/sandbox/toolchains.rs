//! Finds the installed programs with their libraries, without the settings and logins that lie beside them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::repositories::{Repositories, entries};

const SYSTEM: &str = "/bin /sbin /lib /lib32 /lib64 /usr/bin /usr/sbin /usr/lib /usr/lib32 /usr/lib64 /usr/libexec /usr/share \
    /usr/include /usr/local/bin /usr/local/lib /usr/local/lib64 /usr/local/libexec /usr/local/share /nix/store /gnu/store /snap \
    /etc/maven";
/// A job in a container runs as root, which could read the secrets in the rest of `/etc`.
const SYSTEM_SETTINGS: &str = "/etc/ld.so.cache /etc/ld.so.preload /etc/localtime /etc/timezone /etc/os-release /etc/debian_version \
    /etc/passwd /etc/group /etc/nsswitch.conf /etc/hosts /etc/host.conf /etc/resolv.conf /etc/gai.conf /etc/services /etc/protocols \
    /etc/mime.types /etc/ssl/certs /etc/ssl/cert.pem /etc/ssl/openssl.cnf /etc/ca-certificates /etc/crypto-policies /etc/pki/ca-trust \
    /etc/pki/tls/certs /etc/pki/tls/openssl.cnf /sys/devices/system/cpu /sys/fs/cgroup /sys/kernel/mm /dev/random /dev/urandom";
/// Distributions keep parts of these runtimes in `/etc`, in folders whose names end in a version.
const RUNTIMES_IN_ETC: [&str; 3] = ["java", "python", "dotnet"];
/// The parts of the home folder that have only programs, packages and chosen versions.
const IN_HOME: &str = ".asdf .bun/bin .bun/install .cache/node/corepack .config/tfenv .docker/cli-plugins .gradle/caches .gradle/jdks \
    .gradle/wrapper .local/bin .local/lib .local/pipx/venvs .m2/repository .m2/wrapper .nodenv .nuget/packages .nvm .proto/tools .pyenv \
    .sdkman/candidates .tenv .tfenv .tgenv .tofuenv .volta go/pkg/mod \
    .node-version .nvmrc .opentofu-version .python-version .terraform-version .terragrunt-version .tool-versions";
/// The same below `XDG_DATA_HOME`.
const IN_DATA: &str =
    "aquaproj-aqua fnm mise/installs mise/plugins mise/shims pipx/venvs uv/python uv/tools virtualenvs";
/// The variables that name such folders.
const VARIABLES: &str = "TERRAFORM_CLI_PATH TOFU_CLI_PATH TFENV_ROOT TFENV_CONFIG_DIR TOFUENV_ROOT TOFUENV_CONFIG_DIR TENV_ROOT \
    TGENV_ROOT ASDF_DIR ASDF_DATA_DIR MISE_DATA_DIR MISE_INSTALLS_DIR AQUA_ROOT_DIR NVM_DIR FNM_DIR VOLTA_HOME NODENV_ROOT PNPM_HOME \
    COREPACK_HOME NODE_PATH PYENV_ROOT VIRTUAL_ENV PYTHONPATH PYTHONHOME UV_PYTHON_INSTALL_DIR JAVA_HOME NUGET_PACKAGES GOROOT \
    GOMODCACHE GOENV_ROOT DOTNET_ROOT LD_LIBRARY_PATH SSL_CERT_FILE SSL_CERT_DIR";
/// What belongs to a folder `bin`. Its other neighbours can be anything, as in `~/.cargo` or `~/.local`.
const BESIDE_BIN: [&str; 7] = ["Cellar", "lib", "lib64", "libexec", "pyvenv.cfg", "version", "versions"];
/// A folder with one of these files is a whole installation of Go, Java, Maven, conda or pyenv.
const INSTALLATION_MARKS: [&str; 5] = ["go.env", "lib/jvm.cfg", "bin/m2.conf", "conda-meta", "libexec/pyenv"];
/// The links in further folders of programs aren't followed.
const FOLDERS_MAX: usize = 500;
/// Users wrap these programs in scripts of their own.
const WRAPPED: &str = "terraform tofu terragrunt cdk node python python3 docker docker-compose";
/// A larger file isn't taken for such a script.
const WRAPPER_BYTES_MAX: u64 = 16 << 10;
const MISE_SETTINGS: &str = ".config/mise/config.toml";

/// What the programs in a sandbox can read and run.
#[derive(Debug)]
pub(super) struct Toolchains {
    pub(super) paths: Vec<PathBuf>,
    /// The places in a home folder, with their targets.
    links: Vec<(PathBuf, PathBuf)>,
    mise_settings: Option<String>,
}

fn words(list: &str) -> impl Iterator<Item = &Path> {
    list.split_whitespace().map(Path::new)
}

fn named_by(variable: &str) -> Vec<PathBuf> {
    std::env::var_os(variable).map_or_default(|list| std::env::split_paths(&list).collect())
}

pub(super) fn system_settings() -> Vec<PathBuf> {
    words(SYSTEM_SETTINGS).map(Path::to_owned).collect()
}

/// The variables that lead a program to a home folder.
pub(super) fn variables(home: &Path) -> [(&'static str, OsString); 6] {
    let temporary = home.join("tmp");
    // Java ignores `HOME` and `TMPDIR`.
    let java = format!("-Duser.home=\"{}\" -Djava.io.tmpdir=\"{}\"", home.display(), temporary.display());
    [
        ("JAVA_TOOL_OPTIONS", java.into()),
        ("GRADLE_USER_HOME", home.join(".gradle").into()),
        ("MISE_GLOBAL_CONFIG_FILE", home.join(MISE_SETTINGS).into()),
        // Git fails at settings that it can see but not read.
        ("GIT_CONFIG_NOSYSTEM", "1".into()),
        ("TMPDIR", temporary.into()),
        ("HOME", home.into()),
    ]
}

/// The versions in mise's global settings. Their other tables can have secrets.
fn chosen_versions(settings: &str) -> String {
    let mut is_wanted = false;
    let lines = settings.lines().filter(|line| {
        if let Some(table) = line.trim().strip_prefix('[') {
            is_wanted = ["tools", "alias", "tool_alias", "settings]"].iter().any(|start| table.starts_with(start));
        }
        is_wanted && !line.contains("token")
    });
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn links_into(home: &Path) -> Vec<(PathBuf, PathBuf)> {
    let folder = |variable, usual| named_by(variable).pop().unwrap_or_else(|| home.join(usual));
    let data = folder("XDG_DATA_HOME", ".local/share");
    let mut links = vec![(".docker/cli-plugins".into(), folder("DOCKER_CONFIG", ".docker").join("cli-plugins"))];
    links.extend(words(IN_HOME).map(|name| (name.to_owned(), home.join(name))));
    links.extend(words(IN_DATA).map(|name| (Path::new(".local/share").join(name), data.join(name))));
    // Stacks read public keys for their key pairs.
    let keys = entries(&home.join(".ssh")).filter(|key| key.extension().is_some_and(|ending| ending == "pub"));
    links.extend(keys.filter_map(|key| Some((key.strip_prefix(home).ok()?.to_owned(), key.clone()))));
    links
}

/// The programs that a script names by their absolute paths.
fn named_programs(script: &Path) -> Vec<PathBuf> {
    let is_small = script.metadata().is_ok_and(|file| file.is_file() && file.len() <= WRAPPER_BYTES_MAX);
    let Some(Ok(text)) = is_small.then(|| fs::read_to_string(script)) else { return Vec::new() };
    let is_program =
        |path: &&Path| path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    let paths = text.split([' ', '\t', '\n', '"', '\'', '=']).map(Path::new).filter(|path| path.is_absolute());
    paths.filter(is_program).map(Path::to_owned).collect()
}

/// What a folder of programs needs around it.
fn surroundings(folder: &Path) -> Vec<PathBuf> {
    let packages = folder.ancestors().filter(|above| above.ends_with("node_modules")).last();
    let prefix = folder.parent().filter(|_| ["bin", "shims", "libexec"].iter().any(|name| folder.ends_with(name)));
    let mut paths: Vec<PathBuf> = packages.into_iter().map(Path::to_owned).collect();
    if let Some(prefix) = prefix {
        paths.push(folder.to_owned());
        paths.extend(BESIDE_BIN.map(|name| prefix.join(name)));
        let is_package = prefix.join("package.json").exists() && !prefix.join(".git").exists();
        let is_installation = is_package || INSTALLATION_MARKS.iter().any(|mark| prefix.join(mark).exists());
        paths.extend(is_installation.then(|| prefix.to_owned()));
    }
    paths
}

impl Toolchains {
    pub(super) fn find(repositories: &Repositories) -> Self {
        let mut links = repositories.home().map_or_default(links_into);
        links.retain(|(_, target)| repositories.trusted(target).is_some());
        let is_runtime = |path: &PathBuf| {
            RUNTIMES_IN_ETC.iter().any(|name| path.to_string_lossy().starts_with(&format!("/etc/{name}")))
        };
        let mut paths: BTreeSet<PathBuf> = words(SYSTEM).map(Path::to_owned).collect();
        paths.extend(entries(Path::new("/etc")).filter(is_runtime));
        paths.extend(VARIABLES.split_whitespace().flat_map(named_by));
        paths.extend(links.iter().map(|(_, target)| target.clone()));

        let mut pending = named_by("PATH");
        paths.extend(pending.iter().cloned());
        pending.extend(named_by("VIRTUAL_ENV").iter().map(|environment| environment.join("bin")));
        pending.extend(links.iter().map(|(_, target)| target.clone()).filter(|target| target.ends_with("cli-plugins")));
        let mut seen = BTreeSet::new();
        while let Some(folder) = pending.pop().filter(|_| seen.len() < FOLDERS_MAX) {
            let Some(real) = repositories.trusted(&folder).filter(|real| seen.insert(real.clone())) else { continue };
            paths.extend(surroundings(&real));
            let wrappers = words(WRAPPED).map(|name| real.join(name)).filter(|script| !repositories.controls(script));
            let wrapped = wrappers.flat_map(|script| named_programs(&script));
            for link in entries(&real).filter(|entry| entry.is_symlink() && entry.is_file()).chain(wrapped) {
                let Some(target) = repositories.trusted(&link) else { continue };
                let folder = target.with_file_name("");
                paths.extend(surroundings(&folder));
                // A virtual environment's Python is a link again.
                pending.extend(folder.ends_with("bin").then_some(folder));
                paths.insert(target);
            }
        }
        // A folder precedes its contents, which need no rule of their own.
        let real: BTreeSet<PathBuf> = paths.iter().filter_map(|path| repositories.trusted(path)).collect();
        let mut paths = Vec::from_iter(real);
        paths.dedup_by(|later, earlier| later.starts_with(earlier));

        let in_home = repositories.home().map(|home| home.join(MISE_SETTINGS));
        let in_folder = |variable, name| named_by(variable).pop().map(|folder| folder.join(name));
        let settings =
            named_by("MISE_GLOBAL_CONFIG_FILE").pop().or_else(|| in_folder("MISE_CONFIG_DIR", "config.toml"));
        let settings = settings.or_else(|| in_folder("XDG_CONFIG_HOME", "mise/config.toml")).or(in_home);
        let mise_settings = settings.and_then(|file| fs::read_to_string(repositories.trusted(&file)?).ok());
        Self { paths, links, mise_settings: mise_settings.as_deref().map(chosen_versions) }
    }

    /// Creates a home folder in which programs find the toolchains at their usual places.
    pub(super) fn furnish(&self, home: &Path) -> io::Result<()> {
        fs::create_dir_all(home.join("tmp"))?;
        for (place, target) in self.links.iter().filter(|(place, _)| !home.join(place).is_symlink()) {
            fs::create_dir_all(home.join(place).with_file_name(""))?;
            symlink(target, home.join(place))?;
        }
        let Some(settings) = &self.mise_settings else { return Ok(()) };
        fs::create_dir_all(home.join(MISE_SETTINGS).with_file_name(""))?;
        fs::write(home.join(MISE_SETTINGS), settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_of_programs_brings_its_libraries_but_not_its_other_neighbours() {
        let has =
            |folder: &str, path: &str| surroundings(folder.as_ref()).iter().any(|top| Path::new(path).starts_with(top));
        assert!(has("/u/.local/bin", "/u/.local/lib/python3") && has("/u/env/bin", "/u/env/pyvenv.cfg"));
        assert!(has("/u/yarn/node_modules/aws-cdk/bin", "/u/yarn/node_modules/fsevents"));
        assert!(
            !has("/u/.local/bin", "/u/.local/share/drydock") && !has("/u/.cargo/bin", "/u/.cargo/credentials.toml")
        );
        assert!(!has("/u/project", "/u/project/.env"));
    }

    #[test]
    fn only_the_versions_of_mise_are_kept() {
        let settings =
            "[env]\nKEY = 'a'\n[tools]\nnode = '22'\n[settings]\ngithub_token = 'b'\n[settings.age]\nkey = 'c'\n";
        assert_eq!(chosen_versions(settings), "[tools]\nnode = '22'\n[settings]\n");
    }
}
