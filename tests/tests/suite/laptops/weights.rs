//! A Fargate task competes for the processors with the weight of its size.

use anyhow::Result;

use super::{Laptop, UP};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs dockerd"]
async fn a_fargate_task_has_the_weight_of_its_size_without_root() -> Result<()> {
    let laptop = Laptop::start().await?;
    // The user may not be able to enter the folder of the build.
    laptop.run(&format!(
        "install -d -o 65534 /srv/home && install '{}' /srv/drydock",
        drydock_tests::binary().display()
    ))?;
    let user = "HOME=/srv/home setpriv --reuid 65534 --regid 65534 --groups $(stat -c %g /run/docker.sock)";
    laptop.run(&format!("cd /srv/home && {{ {user} /srv/drydock {UP} >/run/up.log 2>&1 & }}"))?;
    laptop.until("grep 'Ctrl-C stops' /run/up.log").await?;

    let task = laptop.task("subnet-default", "sg-web", None).await?;
    let format = "{{.HostConfig.CpuShares}} {{.HostConfig.CpuQuota}} [{{.HostConfig.CgroupParent}}]";
    assert_eq!(laptop.run(&format!("docker inspect --format '{format}' {}", task.container))?.trim(), "256 25000 []");
    laptop.finish().await
}
