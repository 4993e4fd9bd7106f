//! A page that somebody opens on the machine where a cluster runs, in a real browser: it reaches every port, and is heard at none.
//! The table of headers is the model's.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::{aws_port, chromium};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// A name that its owner has pointed at this machine.
const EVIL: &str = "evil.test";

/// Asks all that a page may ask without being asked for permission, and the rest, too. A WebSocket that opens says so.
const PAGE: &str = r#"<!doctype html><title>waits</title><iframe name="hidden"></iframe>
<form id="form" method="post" target="hidden" action="http://AWS/moto-api/reset"></form>
<script>
const target = { "X-Amz-Target": "AmazonEC2ContainerServiceV20141113.DeleteCluster" };
const ask = (url, options) => fetch(url, options).then((answer) => answer.type + answer.status, () => "failed");
const socket = new Promise((done) => {
    const socket = new WebSocket("ws://AWS/v1/data-channel/x");
    socket.onopen = () => done("open");
    socket.onerror = () => done("failed");
});
document.getElementById("form").submit();
Promise.all([
    ask("http://AWS/_drydock/reset", { method: "POST", mode: "no-cors" }),
    ask("http://AWS/", { method: "POST", headers: target, body: '{"cluster":"kept"}' }),
    ask("http://AWS/metrics"),
    ask("http://API/drydock.ecs.v1.Ecs/ListClusters", { method: "POST", mode: "no-cors" }),
    socket,
]).then((all) => { document.title = "asked " + all.join(" "); });
</script>"#;

/// Serves one page to whoever comes.
async fn serve(listener: TcpListener, page: String) -> Result<()> {
    loop {
        let (mut connection, _) = listener.accept().await?;
        let length = page.len();
        // Whatever is asked: one read has it.
        let _ = connection.read(&mut [0; 4_096]).await?;
        let head = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nConnection: close";
        connection.write_all(format!("{head}\r\nContent-Length: {length}\r\n\r\n{page}").as_bytes()).await?;
    }
}

/// The page as it is once its scripts have nothing more to do. The browser finds this machine alone, under two names, and asks nobody
/// else for anything.
fn shown(home: &Path, url: &str) -> Result<String> {
    let mut command = Command::new("chromium");
    chromium::confine(&mut command, home, &[EVIL]);
    command.args(["--virtual-time-budget=10000", "--dump-dom", url]);
    Run::of(&mut command)?.ok()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs chromium"]
async fn a_page_that_somebody_opens_commands_no_cluster() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let (aws, api) = (&cluster.controllers[0].aws_address, &cluster.controllers[0].api_address);
    aws_port::done(aws, "CreateCluster", &json!({ "clusterName": "kept" }))?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let serving = tokio::spawn(serve(listener, PAGE.replace("AWS", aws).replace("API", api)));
    let page = shown(cluster.folder(), &format!("http://{EVIL}:{port}/"))?;
    ensure!(page.contains("<title>asked opaque0 failed failed ") && page.contains(" failed</title>"), "{page}");
    let clusters = aws_port::done(aws, "ListClusters", &json!({}))?;
    assert_eq!(clusters["clusterArns"].as_array().map(Vec::len), Some(2), "{clusters}");
    // A page of the port itself under a name that was pointed here: the browser takes it for one of the same origin.
    let (_, port) = aws.split_once(':').context("no port")?;
    let page = shown(cluster.folder(), &format!("http://{EVIL}:{port}/_drydock/health"))?;
    ensure!(page.contains("--public-name evil.test") && !page.contains("available"), "{page}");
    serving.abort();
    cluster.finish().await
}
