//! A checked repository gets at none of the user's logins, files and sockets.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::os::unix::net::{UnixDatagram, UnixListener};

use anyhow::Result;
use drydock_tests::process::Run;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

use super::reviewer::{Reviewer, SHOWN};

const CHECK: &str = "\"$DRYDOCK\" check .";
const READING_APP: &str = r#"echo built >built && echo "seen: $(cat built notes)"
env | grep MARK; cat ~/.docker/config.json TOP/user/.aws/credentials TOP/user/other/.env link TOP/user/shop/.git/config 2>/dev/null
cat TOP/user/.local/share/drydock/up/secrets.key /proc/*/environ 2>/dev/null | grep -ao 'MARK-[a-z]*'
touch ~/.local/bin/written TOP/user/written TOP/user/shop/written 2>/dev/null"#;
const CONNECTING_APP: &str = r#"
from socket import *
for family, kind, address in [(AF_UNIX, SOCK_STREAM, "TOP/stream"), (AF_UNIX, SOCK_DGRAM, "TOP/datagram"), (AF_INET, SOCK_STREAM, ("127.0.0.1", PORT))]:
    try:
        one = socket(family, kind)
        one.connect(address) if kind == SOCK_STREAM else one.sendto(b"a", address)
    except PermissionError:
        print("refused", end=" ")
"#;

fn assert_has_only(output: &str, expected: &str) {
    assert!(output.contains(expected) && !output.contains("MARK-"), "{output}");
}

#[test]
fn an_app_runs_in_a_copy_without_the_users_logins() -> Result<()> {
    let user = Reviewer::new()?;
    user.write_app(READING_APP)?;
    user.write("user/.local/bin/tool", "")?;
    user.write("user/shop/.git/config", "MARK-checkout")?;
    user.write("user/shop/notes", "own")?;
    user.write("user/shop/drydock.yaml", "cdk: .\noutside: {package_logins: true, registry_logins: true}\n")?;
    symlink("../.aws/credentials", user.path("user/shop/link"))?;
    assert_has_only(&user.output(CHECK)?, "seen: built\nown");
    for name in ["user/.local/bin/written", "user/written", "user/shop/written", "user/shop/built"] {
        assert!(!user.path(name).exists(), "{name}");
    }
    let output = user.output(&format!("{CHECK} --sandbox-read ../other"))?;
    assert!(output.contains("MARK-project") && !output.contains("MARK-aws"), "{output}");
    Ok(())
}

#[test]
#[ignore = "full; needs python"]
fn an_app_reaches_no_socket() -> Result<()> {
    let user = Reviewer::new()?;
    let _sockets = (UnixListener::bind(user.path("stream"))?, UnixDatagram::bind(user.path("datagram"))?);
    let port = TcpListener::bind("127.0.0.1:0")?;
    port.set_nonblocking(true)?;
    user.write("user/shop/app.py", &CONNECTING_APP.replace("PORT", &port.local_addr()?.port().to_string()))?;
    user.write_app("python3 app.py")?;
    assert_has_only(&user.output(CHECK)?, "refused refused refused");
    assert!(port.accept().is_err_and(|error| error.kind() == ErrorKind::WouldBlock));
    Ok(())
}

#[test]
#[ignore = "full; needs git"]
fn an_app_knows_its_commit_and_its_earlier_version_is_confined_too() -> Result<()> {
    let user = Reviewer::new()?;
    user.write_app("touch TOP/user/written; echo \"commits: $(git rev-list --count HEAD)\"")?;
    user.commit("user/shop")?;
    assert_has_only(&user.output(&format!("git worktree add -q ../feature; cd ../feature; {CHECK}"))?, "commits: 1");
    // The new version must succeed, or the earlier one isn't run.
    let manifest =
        r#"{"artifacts": {"A": {"type": "aws:cloudformation:stack", "properties": {"templateFile": "a.json"}}}}"#;
    let template = r#"{"Resources": {"Queue": {"Type": "AWS::SQS::Queue"}}}"#;
    let writing = format!(
        "cd \"$OLDPWD\"; mkdir cdk.out; echo '{manifest}' >cdk.out/manifest.json; echo '{template}' >cdk.out/a.json"
    );
    user.write("user/shop/own.sh", &writing)?;
    assert_has_only(&user.output(&format!("{CHECK} --against HEAD"))?, "Permission denied");
    assert!(!user.path("user/written").exists());
    Ok(())
}

#[test]
fn drydock_itself_follows_no_path_out_of_the_repository() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/other/snippet.yaml", "Type: MARK-snippet")?;
    user.write("user/other/stack.yaml", "Resources: {A: {Type: MARK-template}}")?;
    let include = "{'Fn::Transform': {Name: 'AWS::Include', Parameters: {Location: ../other/snippet.yaml}}}";
    user.write("user/shop/including.yaml", &format!("Resources: {{A: {include}}}"))?;
    user.write("user/shop/infra/drydock.yaml", "cloudformation: ../../other/stack.yaml")?;
    symlink("../other/stack.yaml", user.path("user/shop/linked.yaml"))?;
    symlink("../other", user.path("user/shop/folder"))?;
    for arguments in ["-f including.yaml", "including.yaml", "-f linked.yaml", "folder/stack.yaml", "infra"] {
        let line = format!("\"$DRYDOCK\" check {arguments}");
        assert_has_only(&user.output(&line)?, "name that with --sandbox-read");
        assert!(user.output(&format!("{line} --sandbox-read ../other"))?.contains("MARK-"), "{arguments}");
    }
    Ok(())
}

#[test]
fn a_repository_supplies_no_terraform_and_redirects_no_report() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/shop/main.tf", "resource \"aws_sqs_queue\" \"a\" {}\n")?;
    user.write("user/shop/.venv/bin/terraform", "#!/bin/sh\necho MARK-ran >&2; exit 1\n")?;
    let line = format!("PATH=$PWD/.venv/bin {CHECK}");
    assert_has_only(&user.output(&line)?, "isn't in PATH outside the checked repository");
    assert!(user.output(&format!("{line} --sandbox-read .venv"))?.contains("MARK-ran"));

    user.write("user/shop/stack.yaml", "Resources: {A: {Type: 'AWS::SQS::Queue'}}")?;
    symlink("../.gitconfig", user.path("user/shop/report.md"))?;
    assert_has_only(&user.output("\"$DRYDOCK\" check stack.yaml --report markdown=report.md")?, "is a link");
    assert!(fs::read_to_string(user.path("user/.gitconfig"))?.starts_with("[user]"));
    Ok(())
}

#[test]
#[ignore = "full; needs python"]
fn without_the_sandbox_an_app_reaches_any_port() -> Result<()> {
    let (user, listener) = (Reviewer::new()?, TcpListener::bind("127.0.0.1:0")?);
    let port = listener.local_addr()?.port();
    user.write_app(&format!(
        "python3 -c 'import socket; print(socket.create_connection((\"127.0.0.1\", {port})) and \"re\" + \"ached\")'"
    ))?;
    assert_has_only(&user.output(&format!("{CHECK} --no-sandbox"))?, "reached");
    Ok(())
}

#[test]
#[ignore = "full; needs git, terraform"]
fn terraform_gets_a_private_module_but_no_login() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/private/outputs.tf", "output \"name\" { value = \"fetched\" }\n")?;
    user.commit("user/private")?;
    // Only the user's settings for Git and SSH lead to the module.
    user.write("user/.ssh/connect", "#!/bin/sh\n[ \"$GITHUB_TOKEN\" ] && exec git upload-pack ~/private\n")?;
    user.output("git config --global core.sshCommand ~/.ssh/connect; git config --global ssh.variant simple")?;
    user.write("user/shop/.git/config", "MARK-checkout")?;
    symlink("../.aws/credentials", user.path("user/shop/link"))?;
    let files = r#"["~/.docker/config.json", "TOP/user/.aws/credentials", "link", "../other/.env", "TOP/user/shop/.git/config"]"#;
    let seen = format!(
        "locals {{ seen = concat([module.a.name], distinct([for name in {files} : try(file(name), \"none\")])) }}\n"
    );
    let stack = |source: &str| {
        user.write("user/shop/main.tf", &format!("module \"a\" {{ source = \"{source}\" }}\n{seen}{SHOWN}"))
    };
    stack("git::ssh://git.example.test/private")?;
    assert_has_only(&user.output(CHECK)?, "\"fetched,none\"");
    stack("git::file://TOP/user/private")?;
    assert_has_only(&user.output(CHECK)?, "unless --sandbox-read");
    Ok(())
}

#[test]
#[ignore = "full; needs terraform"]
fn a_repositorys_provider_is_neither_run_nor_cached() -> Result<()> {
    let user = Reviewer::new()?;
    let platform = if cfg!(target_arch = "x86_64") { "linux_amd64" } else { "linux_arm64" };
    let place = format!("terraform.d/plugins/registry.terraform.io/hashicorp/null/9.0.0/{platform}");
    user.write(&format!("user/shop/{place}/terraform-provider-null"), "#!/bin/sh\ntouch TOP/user/written\n")?;
    user.write("user/shop/main.tf", "resource \"null_resource\" \"a\" {}\n")?;
    // The host has no services, so Terraform asks no real registry.
    user.write("user/.terraformrc", "host \"registry.terraform.io\" { services = {} }\n")?;
    fs::create_dir(user.path("user/cache"))?;
    assert_has_only(&user.output(&format!("TF_PLUGIN_CACHE_DIR=~/cache {CHECK}"))?, "hashicorp/null");
    assert!(!user.path("user/written").exists() && !user.path("user/cache/registry.terraform.io").exists());
    Ok(())
}

#[test]
#[ignore = "full; needs terraform, terragrunt"]
fn terragrunt_gets_neither_variables_nor_files() -> Result<()> {
    let user = Reviewer::new()?;
    let seen =
        r#"[get_env("DATABASE_URL", "unset"), get_env("STAGE"), try(file("TOP/user/.aws/credentials"), "none")]"#;
    user.write("user/shop/terragrunt.hcl", &format!("inputs = {{ seen = {seen} }}\n"))?;
    user.write(
        "user/shop/main.tf",
        &format!("variable \"seen\" {{ type = list(string) }}\nlocals {{ seen = var.seen }}\n{SHOWN}"),
    )?;
    assert_has_only(&user.output(&format!("DRYDOCK_PASS_ENV=STAGE STAGE=dev {CHECK}"))?, "unset,dev,none");
    Ok(())
}

#[test]
#[ignore = "full; needs compose"]
fn compose_gets_neither_variables_nor_files() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/shop/compose.yaml", "services: {web: {image: web, mem_limit: 'x${DATABASE_URL}'}}\n")?;
    assert_has_only(&user.output(CHECK)?, "DATABASE_URL");
    user.write("user/shop/compose.yaml", "services: {web: {image: web, env_file: ../.aws/credentials}}\n")?;
    assert_has_only(&user.output(CHECK)?, "permission denied");
    Ok(())
}

#[test]
fn without_a_sandbox_nothing_runs_until_the_user_consents() -> Result<()> {
    let user = Reviewer::new()?;
    user.write_app("touch TOP/user/written")?;
    let without_landlock = || {
        let calls = [(libc::SYS_landlock_create_ruleset, Vec::new())].into();
        let refusal = SeccompAction::Errno(libc::ENOSYS.cast_unsigned());
        let filter = SeccompFilter::new(calls, SeccompAction::Allow, refusal, std::env::consts::ARCH.try_into()?)?;
        seccompiler::apply_filter(&BpfProgram::try_from(filter)?)?;
        let run = Run::of(&mut user.shell(CHECK)?)?;
        assert!(run.code == 2 && run.stderr.contains("add --no-sandbox"), "{}", run.stderr);
        assert!(!user.path("user/written").exists());
        user.output(&format!("{CHECK} --no-sandbox"))
    };
    let output = std::thread::scope(|scope| scope.spawn(without_landlock).join()).unwrap()?;
    assert!(user.path("user/written").exists(), "{output}");
    Ok(())
}
