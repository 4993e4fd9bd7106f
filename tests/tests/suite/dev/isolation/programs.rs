//! The variables that a stack's tools get, and the shims through which they are found.

use anyhow::Result;

use super::reviewer::{Reviewer, SHOWN};

/// As mise does, it refuses to be a shim in a folder that the user hasn't trusted.
const MISE: &str = "#!/bin/sh\n[ \"$1\" = which ] && echo \"TOP/user/.local/share/mise/installs/$(cat version)/$2\"\n";

#[test]
#[ignore = "needs git, terraform"]
fn a_check_in_a_hook_leaves_the_commit_alone() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("module/outputs.tf", "output \"name\" { value = \"fetched\" }\n")?;
    user.commit("module")?;
    let call = "module \"names\" { source = \"git::file://TOP/module\" }\nlocals { seen = [module.names.name] }\n";
    user.write("user/shop/main.tf", &format!("{call}{SHOWN}"))?;
    user.commit("user/shop")?;
    user.write("user/shop/.git/hooks/pre-commit", "#!/bin/sh\n\"$DRYDOCK\" check . || true\n")?;
    let commit = "git worktree add -q ../feature; cd ../feature; echo >>main.tf; git commit -qam second";
    let output = user.output(&format!("{commit}; echo files: $(git ls-tree --name-only HEAD) $(git ls-files)"))?;
    assert!(output.contains("\"fetched\"") && output.contains("files: main.tf main.tf\n"), "{output}");
    Ok(())
}

#[test]
#[ignore = "full; needs terraform"]
fn terraform_is_found_behind_a_wrapper_and_behind_a_shim() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/shop/main.tf", &format!("locals {{ seen = [\"evaluated\"] }}\n{SHOWN}"))?;
    user.write("user/shop/version", "1.5")?;
    user.write("wrapper/terraform", "#!/bin/sh\necho exitcode=1 >>\"$GITHUB_OUTPUT\"; exit 1\n")?;
    user.write("bin/mise", MISE)?;
    let wrapper = r#"export TERRAFORM_CLI_PATH=${HOME%/*}/wrapper GITHUB_OUTPUT=$HOME/outputs
        ln -s "$(command -v terraform)" "$TERRAFORM_CLI_PATH/terraform-bin"; PATH=$TERRAFORM_CLI_PATH:$PATH"#;
    let shim = r#"cd ~/.local/share; mkdir -p mise/shims mise/installs/1.5; ln -s "$(command -v mise)" mise/shims/terraform
        printf '#!/bin/sh\nTF_VAR_by=mise exec "%s" "$@"\n' "$(command -v terraform)" >mise/installs/1.5/terraform
        chmod +x mise/installs/1.5/terraform; PATH=$PWD/mise/shims:$PATH; cd ~/shop
        echo 'variable "by" { default = "nobody" }' >by.tf; sed -i 's/"evaluated"/"evaluated", var.by/' main.tf"#;
    for (setup, expected) in [(wrapper, "\"evaluated\""), (shim, "\"evaluated,mise\"")] {
        let output = user.output(&format!("{setup}\n\"$DRYDOCK\" check ."))?;
        assert!(output.contains(expected) && !user.path("user/outputs").exists(), "{output}");
    }
    Ok(())
}

#[test]
#[ignore = "full"]
fn a_wrapper_of_the_user_reaches_the_program_that_it_names() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/shop/cdk.json", r#"{"app": "true"}"#)?;
    user.write("bin/cdk", "#!/bin/sh\nexec \"TOP/user/tools/cdk-2\" \"$@\"\n")?;
    user.write("user/tools/cdk-2", "#!/bin/sh\necho \"reached with $1\"; exit 1\n")?;
    let output = user.output("\"$DRYDOCK\" check .")?;
    assert!(output.contains("reached with synth"), "{output}");
    Ok(())
}

#[test]
#[ignore = "full"]
fn an_app_gets_only_the_variables_that_the_user_passes_on() -> Result<()> {
    let user = Reviewer::new()?;
    user.write_app("echo \"seen: $STAGE,$DATABASE_URL,$GIT_DIR,$AWS_PROFILE.\"")?;
    let passing = "DRYDOCK_PASS_ENV='STAGE,GIT_*,AWS_*' STAGE=dev GIT_DIR=.git AWS_PROFILE=production";
    let output = user.output(&format!("{passing} \"$DRYDOCK\" check ."))?;
    assert!(output.contains("seen: dev,,,."), "{output}");
    Ok(())
}

#[test]
#[ignore = "full; needs compose"]
fn compose_gets_the_variables_that_the_users_own_files_name() -> Result<()> {
    let user = Reviewer::new()?;
    user.write("user/shop/compose.yaml", "include: [web.yaml]\n")?;
    user.write("user/shop/web.yaml", "services: {web: {image: 'web:${TAG}', environment: [STAGE]}}\n")?;
    let output = user.output("TAG=seven STAGE=staging \"$DRYDOCK\" compose convert")?;
    assert!(output.contains("web:seven") && output.contains("staging"), "{output}");
    Ok(())
}
