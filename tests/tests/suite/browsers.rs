//! A page that somebody opens on the machine where a cluster runs, in a real browser: it reaches every port, and gets nothing but the
//! objects that were opened to it.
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

use crate::buckets::expect;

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

/// Embeds and asks for objects, and lists in its title what has worked. The stored page has one frame, and a script that must not run.
const APPLICATION: &str = r#"<!doctype html><title>waits</title><body><script>
const signed = "?AWSAccessKeyId=any&Signature=x&Expires=99999999999";
const embed = (tag, fields) => new Promise((done) => {
    const element = Object.assign(document.createElement(tag), fields);
    element.onload = () => done(element);
    element.onerror = () => done(null);
    document.body.append(element);
});
const image = (path, referrerPolicy = "") =>
    embed("img", { referrerPolicy, src: "http://AWS/" + path }).then((shown) => shown?.naturalWidth == 7);
const script = (path) => embed("script", { src: "http://AWS/" + path });
const style = (path) => embed("link", { rel: "stylesheet", href: "http://AWS/" + path });
const frame = (path) => embed("iframe", { src: "http://AWS/" + path }).then((shown) => shown.contentWindow.length == 1);
const read = (path, options) => fetch("http://AWS/" + path, options).then((response) => response.ok, () => false);
const worked = [];
onmessage = () => worked.push("stored-script");
const attempts = {
    "public-image": () => image("shop/public/a.svg"),
    "public-script": () => script("shop/public/a.js"),
    "public-style": () => style("shop/public/a.css"),
    "public-frame": () => frame("shop/public/a.html"),
    "presigned-image": () => image("shop/private/a.svg" + signed),
    "presigned-script": () => script("shop/private/a.js" + signed),
    "presigned-without-referer": () => image("shop/private/a.svg" + signed + "0", "no-referrer"),
    "private-image": () => image("shop/private/a.svg"),
    "private-style": () => style("shop/private/a.css"),
    "private-frame": () => frame("shop/private/a.html"),
    "private-read": () => read("shop/private/a.js"),
    "private-script": () => script("shop/private/a.js"),
    "listing": () => read("shop" + signed),
    "write": () => read("shop/public/a.js" + signed, { method: "PUT", body: "" }),
    "form": () => read("shop", { method: "POST", mode: "no-cors", body: new FormData() }),
    "queues": () => read("?Action=ListQueues"),
};
(async () => {
    for (const [name, attempt] of Object.entries(attempts)) if (await attempt()) worked.push(name);
    document.title = worked.join(" ");
})();
</script>"#;
/// The name, the type and the content of each object under `public/` and under `private/`.
const OBJECTS: [(&str, &str, &str); 4] = [
    ("a.svg", "image/svg+xml", r#"<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>"#),
    ("a.js", "text/javascript", "0"),
    ("a.css", "text/css", "p {}"),
    (
        "a.html",
        "text/html",
        "<title>stored</title><iframe></iframe><script>document.title = 1; parent.postMessage(1, '*')</script>",
    ),
];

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

/// The page as it is once its scripts have nothing more to do. The browser finds this machine alone, under three names, and asks nobody
/// else for anything.
fn shown(home: &Path, url: &str) -> Result<String> {
    let mut command = Command::new("chromium");
    chromium::confine(&mut command, home, &[EVIL, "localhost"]);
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs chromium"]
async fn a_page_shows_public_objects_and_only_a_local_page_shows_presigned_ones() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let member = &cluster.controllers[0];
    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::shop/public/*" });
    expect(member, ("PUT /shop", &[], ""), 200, "").await?;
    expect(member, ("DELETE /shop?publicAccessBlock", &[], ""), 204, "").await?;
    expect(member, ("PUT /shop?policy", &[], &json!({ "Statement": [statement] }).to_string()), 204, "").await?;
    for folder in ["public", "private"] {
        for (name, kind, content) in OBJECTS {
            let headers = [&format!("Content-Type: {kind}"), "Cache-Control: max-age=600"];
            expect(member, (&format!("PUT /shop/{folder}/{name}"), &headers, content), 200, "").await?;
        }
    }
    let (_, aws_port) = member.aws_address.split_once(':').context("no port")?;
    let public = "public-image public-script public-style public-frame";
    let local = format!("{public} presigned-image presigned-script");
    for (page_host, aws_host, expected) in [
        ("localhost", "127.0.0.1", &*local),
        ("127.0.0.1", "localhost", &local),
        ("127.0.0.1", "127.0.0.1", &format!("{local} presigned-without-referer")),
        (EVIL, "127.0.0.1", public),
        // The page's owner has pointed the name at this machine.
        (EVIL, EVIL, ""),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let port = listener.local_addr()?.port();
        let page = APPLICATION.replace("//AWS", &format!("//{aws_host}:{aws_port}"));
        let serving = tokio::spawn(serve(listener, page));
        let page = shown(tempfile::tempdir_in(cluster.folder())?.path(), &format!("http://{page_host}:{port}/"))?;
        let title = page.split_once("<title>").and_then(|(_, rest)| rest.split_once("</title>")).context("no title")?.0;
        assert_eq!(title, expected, "a page at {page_host} with objects at {aws_host}");
        serving.abort();
    }
    // With the port's origin, the script of a stored page could use the dashboard.
    let stored = shown(cluster.folder(), &format!("http://{}/shop/public/a.html", member.aws_address))?;
    ensure!(stored.contains("<title>stored</title>"), "{stored}");
    cluster.finish().await
}
