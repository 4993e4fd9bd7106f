//! The lists of the user's variables that programs get. In a name, `*` stands for any text.

/// Every program gets these.
pub(super) const BASICS: &str = "PATH HOME USER LOGNAME SHELL TMPDIR TERM TZ LANG LANGUAGE LC_* NO_COLOR CI \
    LD_LIBRARY_PATH NIX_LD NIX_LD_LIBRARY_PATH LOCALE_ARCHIVE DEVELOPER_DIR";
/// Where interpreters, shims and version managers find their installations, and which version they choose. The managers' other
/// variables include tokens, so no list of prefixes would do.
pub(super) const TOOLCHAINS: &str = "TERRAFORM_CLI_PATH TOFU_CLI_PATH \
    TFENV_ROOT TFENV_CONFIG_DIR TFENV_ARCH TFENV_*_VERSION TOFUENV_ROOT TOFUENV_CONFIG_DIR TOFUENV_ARCH TOFUENV_*_VERSION \
    TENV_ROOT TENV_ARCH TG_VERSION TG_DEFAULT_VERSION TGENV_ROOT \
    ASDF_DIR ASDF_DATA_DIR ASDF_CONFIG_FILE ASDF_*_FILENAME ASDF_*_VERSION \
    MISE_DATA_DIR MISE_INSTALLS_DIR MISE_CONFIG_DIR MISE_*_CONFIG_FILE MISE_*_FILENAME MISE_*_FILENAMES MISE_ENV \
    MISE_TRUSTED_CONFIG_PATHS MISE_IDIOMATIC_* MISE_*_VERSION AQUA_ROOT_DIR AQUA_GLOBAL_CONFIG PROTO_HOME \
    NVM_DIR NVM_BIN FNM_DIR VOLTA_HOME NODENV_ROOT NODENV_VERSION PNPM_HOME COREPACK_HOME BUN_INSTALL NODE_PATH NODE_OPTIONS NODE_ENV \
    PYENV_ROOT PYENV_VERSION VIRTUAL_ENV CONDA_PREFIX PYTHONPATH PYTHONHOME PYTHONUSERBASE UV_PYTHON UV_PYTHON_INSTALL_DIR \
    JAVA_HOME MAVEN_HOME M2_HOME SDKMAN_DIR GOROOT GOPATH GOMODCACHE GOFLAGS GOTOOLCHAIN GOENV_ROOT DOTNET_ROOT";
/// What version managers need to install a version that is missing.
pub(super) const INSTALLERS: &str = "TFENV_* TOFUENV_* TENV_* TGENV_* ASDF_* MISE_* AQUA_* PROTO_*";
/// The way through the user's network.
pub(super) const NETWORK: &str = "HTTP_PROXY HTTPS_PROXY ALL_PROXY NO_PROXY FTP_PROXY http_proxy https_proxy all_proxy no_proxy \
    ftp_proxy SSL_CERT_* *_CA_BUNDLE NODE_EXTRA_CA_CERTS NIX_SSL_CERT_FILE";
/// The desktop, in which browsers and keyrings run.
pub(super) const DESKTOP: &str =
    "XDG_* DISPLAY WAYLAND_DISPLAY XAUTHORITY DBUS_* BROWSER DESKTOP_SESSION GNOME_* KDE_* WSL* VSCODE_*";
/// What the user's credential helpers read.
pub(super) const LOGINS: &str = "SSH_* GPG_* GNUPGHOME PASSWORD_STORE_* KRB5* NETRC GH_* GITHUB_ACTOR GLAB_* GCM_* OP_* BW_* VAULT_* \
    SAML2AWS_* GRANTED_* OKTA_* ACTIONS_ID_TOKEN_* GOOGLE_* CLOUDSDK_* AZURE_* \
    *_TOKEN *_PAT *_PASSWORD *_USER *_USERNAME";
/// Git's settings. Its other variables describe the repository of a command that is running.
pub(super) const GIT: &str = "GIT_CONFIG_GLOBAL GIT_CONFIG_SYSTEM GIT_CONFIG_NOSYSTEM GIT_CONFIG_COUNT GIT_CONFIG_KEY_* \
    GIT_CONFIG_VALUE_* GIT_EXEC_PATH GIT_ASKPASS GIT_TERMINAL_PROMPT GIT_SSH* GIT_SSL_* GIT_PROXY_* GIT_HTTP_* GIT_LFS_* \
    GIT_ALLOW_PROTOCOL SUDO_UID";
pub(super) const DOCKER: &str = "DOCKER_* BUILDX_* BUILDKIT_* CONTAINER_* CONTAINERS_* PODMAN_* REGISTRY_AUTH_FILE SOURCE_DATE_EPOCH XDG_RUNTIME_DIR";
pub(super) const AWS: &str = "AWS_* BOTO_*";
pub(super) const COMPOSE: &str = "COMPOSE_* DOCKER_CONFIG DOCKER_DEFAULT_PLATFORM";
pub(super) const TERRAFORM: &str = "TF_VAR_*";
pub(super) const REGISTRIES: &str = "TF_CLI_CONFIG_FILE TF_TOKEN_* TF_REGISTRY_*";
pub(super) const APP: &str = "JSII_* JAVA_TOOL_OPTIONS MAVEN_OPTS GRADLE_USER_HOME NUGET_PACKAGES";

/// No program gets these, whoever asks for them. Git sets them for its hooks, and with them the `git clone` of a module would write
/// into the user's repository. They are those of `git rev-parse --local-env-vars`, and two that Git sets during a push.
pub(super) const OF_A_REPOSITORY: &str = "GIT_DIR GIT_COMMON_DIR GIT_WORK_TREE GIT_IMPLICIT_WORK_TREE GIT_INDEX_FILE GIT_PREFIX \
    GIT_INTERNAL_SUPER_PREFIX GIT_OBJECT_DIRECTORY GIT_ALTERNATE_OBJECT_DIRECTORIES GIT_GRAFT_FILE GIT_SHALLOW_FILE \
    GIT_NO_REPLACE_OBJECTS GIT_REPLACE_REF_BASE GIT_CONFIG GIT_CONFIG_PARAMETERS GIT_NAMESPACE GIT_QUARANTINE_PATH";
/// A stack's tools never get these, because they lead to a real account or state, or to a job's outputs.
pub(super) const OF_A_DEPLOYMENT: &str = "AWS_* CDK_DEFAULT_* TF_CLI_ARGS* TF_DATA_DIR TF_WORKSPACE TF_ENCRYPTION TF_CLOUD_* \
    TF_REATTACH_PROVIDERS TG_IAM_* TERRAGRUNT_IAM_* GITHUB_OUTPUT GITHUB_ENV GITHUB_PATH";
