//! Headless Chromium with one page, driven by its DevTools protocol over a pipe: no port is opened, and it ends with the pipe.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use base64::Engine as _;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout};

use crate::wait;

/// Wait for an answer, and for a page to show something.
const ANSWER_MAX: Duration = Duration::from_secs(90);
/// Chromium reads commands from descriptor 3 and answers on 4.
const OVER_A_PIPE: &str = r#"exec chromium --remote-debugging-pipe "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#;

/// Whether there is one.
#[must_use]
pub fn is_installed() -> bool {
    Command::new("chromium").arg("--version").output().is_ok_and(|output| output.status.success())
}

/// Makes a browser keep to a folder, find this machine alone, also under `names`, and ask nobody else for anything.
pub fn confine(command: &mut Command, home: &Path, names: &[&str]) {
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).env("HOME", home);
    command.args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run"]);
    command.args([
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
        "--no-proxy-server",
    ]);
    command.arg("--disable-features=MediaRouter,DialMediaRouteProvider,OptimizationHints");
    command.arg(format!("--user-data-dir={}", home.join("chromium").display()));
    let names: String = names.iter().map(|name| format!("MAP {name} 127.0.0.1, ")).collect();
    // Each load balancer has its own loopback address.
    command.arg(format!("--host-resolver-rules={names}MAP * ~NOTFOUND, EXCLUDE 127.*.*.*"));
}

/// A browser with its one page.
#[derive(Debug)]
pub struct Browser {
    child: Child,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
    /// What has come of a message; a call that is given up leaves it for the next.
    message: Vec<u8>,
    session: Option<Value>,
    calls: u64,
    errors: Vec<String>,
}

impl Browser {
    /// Starts one.
    ///
    /// # Errors
    /// It can't be started, or doesn't answer.
    pub async fn start(home: &Path) -> Result<Self> {
        let mut command = Command::new("sh");
        command.args(["-c", OVER_A_PIPE, "chromium"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        confine(&mut command, home, &["*.localhost"]);
        let mut child = tokio::process::Command::from(command).kill_on_drop(true).spawn()?;
        let (commands, answers) = child.stdin.take().zip(child.stdout.take().map(BufReader::new)).context("pipes")?;
        let mut browser =
            Self { child, commands, answers, message: Vec::new(), session: None, calls: 0, errors: Vec::new() };
        let page = browser.call("Target.createTarget", json!({ "url": "about:blank" })).await?;
        let attached =
            browser.call("Target.attachToTarget", json!({ "targetId": page["targetId"], "flatten": true })).await?;
        browser.session = Some(attached["sessionId"].clone());
        for method in ["Runtime.enable", "Log.enable", "Page.bringToFront"] {
            browser.call(method, json!({})).await?;
        }
        Ok(browser)
    }

    /// Calls a method of the protocol.
    ///
    /// # Errors
    /// It is refused, or not answered.
    pub async fn call(&mut self, method: &str, params: Value) -> Result<Value> {
        self.calls += 1;
        let mut call = json!({ "id": self.calls, "method": method, "params": params });
        if let Some(session) = &self.session {
            call["sessionId"] = session.clone();
        }
        self.commands.write_all(format!("{call}\0").as_bytes()).await?;
        loop {
            let read = tokio::time::timeout(ANSWER_MAX, self.answers.read_until(0, &mut self.message)).await;
            ensure!(read.with_context(|| format!("no answer to {method}"))?? > 0, "Chromium has ended");
            let message = std::mem::take(&mut self.message);
            let mut message: Value = serde_json::from_slice(message.strip_suffix(&[0]).unwrap_or(&message))?;
            if message["id"] == self.calls {
                ensure!(message["error"].is_null(), "{method}: {}", message["error"]);
                return Ok(message["result"].take());
            }
            let (told, entry) = (&message["params"], &message["params"]["entry"]);
            match message["method"].as_str() {
                Some("Runtime.exceptionThrown" | "Runtime.consoleAPICalled") => self.errors.push(told.to_string()),
                Some("Log.entryAdded") if entry["level"] == "error" => {
                    self.errors.push(format!("{} {}", entry["text"], entry["url"]))
                }
                _ => {}
            }
        }
    }

    /// The value of an expression in the page.
    ///
    /// # Errors
    /// It throws.
    pub async fn value(&mut self, expression: &str) -> Result<Value> {
        let asked = json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let mut answer = self.call("Runtime.evaluate", asked).await?;
        if let Some(thrown) = answer.get("exceptionDetails") {
            bail!("{expression}: {}", thrown["exception"]["description"]);
        }
        Ok(answer["result"]["value"].take())
    }

    /// Goes to a page, and waits until it is loaded.
    ///
    /// # Errors
    /// It doesn't come.
    pub async fn open(&mut self, url: &str) -> Result<()> {
        self.leave(async |browser| browser.call("Page.navigate", json!({ "url": url })).await.map(drop)).await
    }

    /// Presses keys of which the last one leads to another page, and waits until that is loaded.
    ///
    /// # Errors
    /// It doesn't come.
    pub async fn go_by(&mut self, keys: &[&str]) -> Result<()> {
        self.leave(async |browser| browser.press(keys).await).await
    }

    async fn leave(&mut self, how: impl AsyncFnOnce(&mut Self) -> Result<()>) -> Result<()> {
        self.value("window.isLeft = true").await?;
        how(self).await?;
        let is_there = async || {
            ensure!(self.value("!window.isLeft && document.readyState == 'complete'").await? == true, "not yet");
            Ok(())
        };
        wait::holds("the next page is loaded", ANSWER_MAX, is_there).await.map(drop)
    }

    /// Presses keys, each a character or `Enter`.
    ///
    /// # Errors
    /// No answer.
    pub async fn press(&mut self, keys: &[&str]) -> Result<()> {
        for key in keys {
            let (text, code) = if *key == "Enter" { ("\r", 13) } else { (*key, 0) };
            let down = json!({ "type": "keyDown", "key": key, "text": text, "windowsVirtualKeyCode": code });
            self.call("Input.dispatchKeyEvent", down).await?;
        }
        Ok(())
    }

    /// Waits until an element has all of these texts, without loading the page again.
    ///
    /// # Errors
    /// It doesn't in time.
    pub async fn shows(&mut self, selector: &str, parts: &[&str]) -> Result<()> {
        let expression = format!("document.querySelector({})?.textContent ?? null", json!(selector));
        let has_all = async || {
            let text = self.value(&expression).await?;
            let text = text.as_str().context("it isn't there")?;
            ensure!(parts.iter().all(|part| text.contains(part)), "not all of {parts:?} in: {text}");
            Ok(())
        };
        wait::holds(selector, ANSWER_MAX, has_all).await.map(drop)
    }

    /// Gives the window a width in pixels, and a colour scheme: `light` or `dark`.
    ///
    /// # Errors
    /// No answer.
    pub async fn resize(&mut self, width: u32, scheme: &str) -> Result<()> {
        let screen = json!({ "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        self.call("Emulation.setDeviceMetricsOverride", screen).await?;
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.call("Emulation.setEmulatedMedia", media).await.map(drop)
    }

    /// The whole page as a PNG.
    ///
    /// # Errors
    /// No answer.
    pub async fn picture(&mut self) -> Result<Vec<u8>> {
        let clip =
            self.value("({ x: 0, y: 0, width: innerWidth, height: document.body.scrollHeight, scale: 1 })").await?;
        let taken = self.call("Page.captureScreenshot", json!({ "clip": clip, "captureBeyondViewport": true })).await?;
        Ok(base64::engine::general_purpose::STANDARD.decode(taken["data"].as_str().context("no picture")?)?)
    }

    /// What its console has shown since it was last asked: errors of its own, and all that scripts threw or printed.
    ///
    /// # Errors
    /// No answer.
    pub async fn errors(&mut self) -> Result<Vec<String>> {
        self.value("0").await?;
        Ok(std::mem::take(&mut self.errors))
    }

    /// Ends it.
    ///
    /// # Errors
    /// It doesn't end.
    pub async fn close(self) -> Result<()> {
        let Self { mut child, commands, .. } = self;
        drop(commands);
        tokio::time::timeout(ANSWER_MAX, child.wait()).await??;
        Ok(())
    }
}
