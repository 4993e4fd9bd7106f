//! VPCs whose ranges overlap the laptop's own routes.

use std::path::Path;

use anyhow::Result;
use serde_json::json;

use super::{LAPTOP, Laptop, UP};

/// The home network's router, which is also the other end of the VPN. It has the usual VPC's first address.
const ROUTER: &str = "10.0.0.1";
/// The router, a server of the company, and a server on the internet. The router's namespace has all three addresses.
const SERVERS: [&str; 3] = [ROUTER, "10.20.7.7", "192.0.2.7"];

fn fetch(address: &str, seconds: u32) -> String {
    format!("busybox timeout {seconds} busybox wget -qO /dev/null http://{address}/etc/hosts")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs dockerd"]
async fn tasks_start_in_a_home_network_with_a_vpn_and_the_machine_keeps_its_routes() -> Result<()> {
    let laptop = Laptop::start().await?;
    for server in &SERVERS[1..] {
        laptop.machines.on(ROUTER, &format!("ip address add {server}/32 dev eth0"))?.ok()?;
    }
    laptop.machines.on(ROUTER, "mkdir etc && touch etc/hosts && busybox httpd >/dev/null 2>&1")?.ok()?;
    for range in ["0.0.0.0/1", "128.0.0.0/1", "10.16.0.0/12"] {
        laptop.run(&format!("ip route add {range} via {ROUTER}"))?;
    }
    let subnet = |id: &str, cidr: &str| json!({ "id": id, "availabilityZone": "us-east-1a", "cidr": cidr });
    let rule = |group: &str, source: &str| json!({ "groupId": group, "ipProtocol": "tcp", "fromPort": 80, "cidrIpv4": source });
    let names = json!({
        "subnets": [subnet("subnet-home", "10.0.101.0/24"), subnet("subnet-lan", "10.0.0.0/24"), subnet("subnet-work", "10.20.1.0/24")],
        // Load balancers are admitted by the VPC's first address.
        "securityGroupRules": [
            rule("sg-web", "172.31.0.1/32"), rule("sg-web", "10.0.0.1/32"), rule("sg-web", "10.20.0.1/32"), rule("sg-back", "10.0.101.0/24"),
        ],
    });
    laptop.machines.write(LAPTOP, Path::new("names.json"), &names.to_string())?;
    let up = format!("'{}' {UP} --data-dir /srv/up --names names.json", drydock_tests::binary().display());
    laptop.run(&format!("{{ {up} >/run/up.log 2>&1 & echo $! >/run/up.id; }}"))?;
    laptop.until("grep 'Ctrl-C stops' /run/up.log").await?;

    let default = laptop.task("subnet-default", "sg-web", None).await?;
    let home = laptop.task("subnet-home", "sg-web", None).await?;
    let work = laptop.task("subnet-work", "sg-web", None).await?;
    assert!(default.address.starts_with("172.31."), "{default:?}");
    for task in [&default, &home, &work] {
        laptop.until(&fetch(&task.address, 5)).await?;
    }
    for server in SERVERS {
        laptop.run(&fetch(server, 30))?;
        laptop.inside(&home, &fetch(server, 30))?;
    }
    laptop.stop(&work).await?;
    laptop.until(&format!("ip route get {} | grep 'via {ROUTER}'", work.address)).await?;

    let back = laptop.task("subnet-home", "sg-back", None).await?;
    laptop.until(&format!("docker exec {} {}", home.container, fetch(&back.address, 5))).await?;
    assert!(laptop.run(&fetch(&back.address, 1)).is_err(), "the group has no rule for the machine");
    laptop.stop(&back).await?;

    let refusal = laptop.task("subnet-lan", "sg-web", None).await.unwrap_err().to_string();
    assert!(refusal.contains("the network 10.0.0.0/24 on eth0: run the task in another subnet"), "{refusal}");
    laptop.run("kill $(cat /run/up.id)")?;
    laptop.until("! ip route | grep br-").await?;
    laptop.finish().await
}
