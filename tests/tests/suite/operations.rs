//! docs/operations/clusters.md as a new operator follows it: every file that it shows is written and every command run as it stands, from the
//! first section to the last, on machines that are network namespaces with folders of their own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::READY_MAX;
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{wait, workspace};
use tempfile::TempDir;

/// What the machines are made of, and what stands there for programs that they lack.
const SCRIPTS: [(&str, &str); 6] = [
    ("begin.sh", include_str!("machines/begin.sh")),
    ("machine.sh", include_str!("machines/machine.sh")),
    ("ssh", include_str!("machines/ssh")),
    ("scp", include_str!("machines/scp")),
    ("systemctl", include_str!("machines/systemctl")),
    ("unit", include_str!("machines/unit")),
];
/// The members that the page starts by hand.
const ROLES: [&str; 2] = ["controller", "agent"];
/// Where most commands of the page are typed.
const FIRST: &str = "10.0.0.1";
/// Machines with a controller and an agent: address, name, zone.
const MACHINES: [(&str, &str, &str); 3] =
    [(FIRST, "one", "us-east-1a"), ("10.0.0.2", "two", "us-east-1b"), ("10.0.0.3", "three", "us-east-1c")];
/// Of the service that runs there all along.
const TASKS: usize = 6;
/// Of a page that is read wrongly nothing would fail.
const COMMANDS_MIN: usize = 60;
/// What was typed into terminals of a machine ends, as by Ctrl-C.
const INTERRUPT: &str = "for id in $(cat /run/typed-*.id); do \
                         kill -INT $id; timeout 90 tail --pid $id --sleep-interval 0.05 --follow /dev/null || exit; done; \
                         rm /run/typed-*.id";

/// What the page has its reader do.
#[derive(Debug, PartialEq)]
enum Step {
    /// A section begins.
    Section(String),
    /// This file is written.
    File { path: String, text: String },
    /// This is typed on a machine.
    Command { machine: String, line: String },
}

fn steps(page: &str) -> Vec<Step> {
    let mut found = Vec::new();
    let mut block: Option<Vec<&str>> = None;
    for line in page.lines() {
        match (block.as_mut(), line.starts_with("```")) {
            (Some(_), true) => found.extend(in_block(&block.take().unwrap_or_default())),
            (Some(lines), false) => lines.push(line),
            (None, true) => block = Some(Vec::new()),
            // Its commands change the key files, which the controllers must have received first.
            (None, false) if line == "### The key for secrets" => found.push(Step::Section(line.to_owned())),
            (None, false) => found.extend(line.strip_prefix("## ").map(|name| Step::Section(name.to_owned()))),
        }
    }
    found
}

fn in_block(lines: &[&str]) -> Vec<Step> {
    if let Some(path) = lines.first().and_then(|line| line.strip_prefix("# ")) {
        let path = path.trim_start_matches(&format!("{FIRST}:")).to_owned();
        return vec![Step::File { path, text: lines[1..].join("\n") + "\n" }];
    }
    let mut found: Vec<Step> = Vec::new();
    for line in lines {
        let typed = line.split_once("$ ").filter(|(machine, _)| machine.starts_with("10.0.0."));
        match (typed, found.last_mut()) {
            (Some((machine, line)), _) => {
                found.push(Step::Command { machine: machine.to_owned(), line: line.to_owned() });
            }
            (None, Some(Step::Command { line: begun, .. })) => *begun += &format!("\n{line}"),
            _ => {}
        }
    }
    found
}

/// A file as one of the machines has it: "the same on the other two, with their own name and addresses".
fn adapted(text: &str, (address, name, zone): (&str, &str, &str)) -> String {
    let (own, shared) = text.split_at(text.find("join:").unwrap_or(text.len()));
    let is_agent = own.contains("availability_zone");
    let own = if is_agent { own.to_owned() } else { own.replace(FIRST, address) };
    own.replace("name: one", &format!("name: {name}")).replace("us-east-1a", zone)
        + &shared.replace("10.0.0.2", if address == FIRST { "10.0.0.2" } else { FIRST })
}

/// The machines, until they are dropped.
pub(crate) struct Machines {
    folder: TempDir,
    all: Process,
    /// The process, as seen here, in whose namespaces they are.
    id: String,
    /// What was set in each one's shell, for the commands after it.
    set: BTreeMap<String, String>,
    /// The latest join token for each role, which the reader would paste.
    tokens: BTreeMap<String, String>,
}

impl Machines {
    pub(crate) async fn start() -> Result<Self> {
        let folder = TempDir::with_prefix_in("machines-", stage::scratch())?;
        for (name, text) in SCRIPTS {
            std::fs::write(folder.path().join(name), text)?;
        }
        let mut command = Command::new("unshare");
        command.args(["--mount", "--net", "--pid", "--fork", "--kill-child", "sh"]).arg(folder.path().join("begin.sh"));
        command.env("MACHINES", folder.path());
        let mut all = Process::start("machines", command, &folder.path().join("log"))?;
        wait::holds("there are machines", READY_MAX, async || {
            ensure!(folder.path().join("ready").exists() || !all.is_running(), "{}", all.output());
            Ok(())
        })
        .await?;
        ensure!(all.is_running(), "machines need the right to make namespaces: {}", all.output());
        let children = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", all.id()))?;
        let id = children.split_whitespace().next().context("a first process of the machines")?.to_owned();
        let machines = Self { folder, all, id, set: BTreeMap::new(), tokens: BTreeMap::new() };
        // What `cargo build --release` leaves in the operator's clone.
        let program = format!("#!/bin/sh\nexec '{}' \"$@\"\n", drydock_tests::binary().display());
        machines.write(FIRST, Path::new("target/release/drydock"), &program)?;
        Ok(machines)
    }

    /// Runs something on a machine. All of it happens in the machine's namespaces, or not at all.
    pub(crate) fn on(&self, machine: &str, line: &str) -> Result<Run> {
        let set = self.set.get(machine).map_or("", String::as_str);
        let mut command = Command::new("nsenter");
        command.args(["--target", &self.id, "--mount", "--net", "--pid", "sh"]).arg(self.folder.path().join("ssh"));
        command.arg(machine).arg(format!("{set}{line}"));
        command.env_clear().env("MACHINES", self.folder.path());
        command.env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        Run::of(&mut command)
    }

    pub(crate) fn write(&self, machine: &str, path: &Path, text: &str) -> Result<()> {
        let passed = self.folder.path().join("passed");
        std::fs::write(&passed, text)?;
        let line = format!("install -D -m 755 '{}' '{}'", passed.display(), path.display());
        self.on(machine, &line)?.ok().map(drop)
    }

    /// The output of a line that must succeed.
    pub(crate) fn run(&self, machine: &str, line: &str) -> Result<String> {
        let output = self.on(machine, line)?.ok().with_context(|| format!("{machine}: {line}"))?;
        Ok(output.trim().to_owned())
    }

    /// Repeats a line until it succeeds.
    pub(crate) async fn until(&self, machine: &str, line: &str) -> Result<()> {
        let held = wait::holds(line, 3 * READY_MAX, async || self.run(machine, line).map(drop)).await;
        held.map(drop).with_context(|| self.run(FIRST, "tail -n 15 /run/*.log").unwrap_or_default())
    }

    /// Puts `drydock` on a machine's `PATH`.
    pub(crate) fn install(&self, machine: &str) -> Result<()> {
        self.run(machine, &format!("ln -sf '{}' /usr/local/bin/drydock", drydock_tests::binary().display())).map(drop)
    }

    /// Starts a line in the background, with its output in `/run/NAME.log`.
    pub(crate) fn spawn(&self, machine: &str, name: &str, line: &str) -> Result<()> {
        self.run(machine, &format!("{{ {line} >>/run/{name}.log 2>&1 & echo $! >/run/{name}.id; }}")).map(drop)
    }

    /// Ends what [`Self::spawn`] has started.
    pub(crate) async fn stop(&self, machine: &str, name: &str) -> Result<()> {
        self.run(machine, &format!("kill $(cat /run/{name}.id)"))?;
        self.until(machine, &format!("! test -e /proc/$(cat /run/{name}.id)/exe")).await
    }

    /// Starts the first controller on a terminal, and keeps the tokens of the lines that it prints.
    async fn found(&mut self, machine: &str, line: &str) -> Result<()> {
        let place = "/run/typed-controller";
        let typed = format!("script -qfc 'echo $$ >{place}.id; exec {line}' {place}.log </dev/null >/dev/null 2>&1 &");
        self.on(machine, &typed)?.ok()?;
        for role in ROLES {
            let command = format!(" drydock {role} --join {machine}:7700");
            let token = wait::until(&command, READY_MAX, async || {
                let shown = self.on(machine, &format!("cat {place}.log"))?.ok()?;
                let token =
                    shown.lines().find_map(|line| line.strip_prefix("DRYDOCK_JOIN_TOKEN=")?.split_once(&command));
                token.map(|(token, _)| token.to_owned()).with_context(|| shown.clone())
            });
            let token = token.await?.0;
            self.tokens.insert(role.to_owned(), token);
        }
        Ok(())
    }

    /// Does what is typed on a machine.
    async fn follow(&mut self, machine: &str, line: &str) -> Result<()> {
        if line.starts_with("drydock controller --init") {
            return self.found(machine, line).await;
        }
        if let Some(kind) = ROLES.into_iter().find(|kind| line.contains(&format!("drydock {kind} --"))) {
            let token = self.tokens.get(kind).map_or("", |token| token.trim());
            let (place, line) = (format!("/run/typed-{kind}"), line.replace("dd1.…", token));
            return self.on(machine, &format!("{line} >{place}.log 2>&1 & echo $! >{place}.id"))?.ok().map(drop);
        }
        if line.starts_with("systemctl enable") {
            self.on(machine, &format!("ls /run/typed-*.id || exit 0; {INTERRUPT}"))?.ok()?;
        }
        // Whoever looks, looks until there is what they wait for.
        if line == "drydock status" || line.ends_with(" list") {
            return wait::holds(line, READY_MAX, async || self.on(machine, line)?.ok().map(drop)).await.map(drop);
        }
        let ran = self.on(machine, line)?;
        if let Some(role) = line.strip_prefix("drydock token create --role ") {
            self.tokens.insert(role.to_owned(), ran.stdout.clone());
        }
        let only_asks = line.contains("controller recover") && !line.ends_with("--force");
        if !(only_asks && ran.stderr.contains("nothing is done yet")) {
            ran.ok()?;
        }
        let is_set = line.split_once('=').is_some_and(|(name, _)| name.chars().all(|sign| sign.is_ascii_uppercase()));
        if is_set || line.starts_with("export ") {
            self.set.entry(machine.to_owned()).or_default().push_str(&format!("{line}\n"));
        }
        Ok(())
    }

    /// Ends everything on them, and removes what they have written.
    pub(crate) async fn end(self) -> Result<()> {
        self.all.kill()?;
        // What ran there goes a moment later.
        wait::holds("their folders can be removed", READY_MAX, async || {
            Ok(std::fs::remove_dir_all(self.folder.path())?)
        })
        .await
        .map(drop)
    }

    /// Waits until so many controllers vote, and all is well.
    async fn well(&self, controllers: usize) -> Result<()> {
        wait::holds("all is well", READY_MAX, async || {
            self.on(FIRST, "drydock status")?.ok()?;
            let list = self.on(FIRST, "drydock controller list")?.ok()?;
            let vote = list.lines().filter(|line| line.contains(" FOLLOWER ") || line.contains(" LEADER ")).count();
            ensure!(vote == controllers, "{list}");
            Ok(())
        })
        .await
        .map(drop)
    }

    /// Waits until the service has the tasks that it should; gives which these are.
    async fn tasks(&self) -> Result<BTreeSet<String>> {
        let run = wait::until("the service's tasks run", READY_MAX, async || {
            let list = self.on(FIRST, "drydock task list")?.ok()?;
            let run = list.lines().filter(|line| line.contains(" RUNNING  RUNNING "));
            let run: BTreeSet<String> = run.filter_map(|line| Some(line.split_once(' ')?.0.to_owned())).collect();
            ensure!(run.len() == TASKS && list.lines().count() == 1 + TASKS, "{list}");
            Ok(run)
        });
        Ok(run.await?.0)
    }

    /// What has happened by the time that a reader comes to a section.
    async fn before(&self, section: &str) -> Result<()> {
        match section {
            "Ports" | "Three machines" => Ok(()),
            "Agents" => {
                let joined = "test $(drydock container-instance list | grep -c ACTIVE) = 3";
                wait::holds(joined, READY_MAX, async || self.on(FIRST, joined)?.ok().map(drop)).await.map(drop)
            }
            "Removing a controller" => self.well(4).await,
            "Taking a machine out of service" => {
                self.well(3).await?;
                self.write(FIRST, Path::new("web.json"), &crate::web("web", "nginx:1").to_string())?;
                self.on(FIRST, "drydock task-definition register --file web.json")?.ok()?;
                self.on(FIRST, &format!("drydock service create web --task-definition web --desired-count {TASKS}"))?
                    .ok()?;
                self.on(FIRST, "drydock parameter put kept --file web.json")?.ok()?;
                self.tasks().await.map(drop)
            }
            // Their units have started them anew: both lack a token.
            "When most disks are lost" => {
                self.well(3).await?;
                for (machine, ..) in &MACHINES[1..] {
                    let lose = "systemctl stop drydock-controller; rm -rf /var/lib/drydock/controller";
                    self.on(machine, lose)?.ok()?;
                }
                for (machine, ..) in &MACHINES[1..] {
                    self.on(machine, "systemctl start drydock-controller")?.ok()?;
                }
                wait::holds("nobody leads", READY_MAX, async || {
                    let status = self.on(FIRST, "drydock status")?;
                    ensure!(status.code == 3, "{status:?}");
                    Ok(())
                })
                .await
                .map(drop)
            }
            _ => self.well(3).await,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs root"]
async fn the_operators_page_works_as_typed() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let mut machines = Machines::start().await?;
    let page = std::fs::read_to_string(workspace::root().join("docs/operations/clusters.md"))?;
    let (mut commands, mut ran) = (0, BTreeSet::new());
    for step in steps(&page) {
        match step {
            Step::Section(name) => {
                machines.before(&name).await.with_context(|| format!("before \"{name}\""))?;
                if name == "Upgrading" {
                    ran = machines.tasks().await?;
                }
            }
            Step::File { path, text } => {
                for machine in MACHINES {
                    machines.write(machine.0, Path::new(&path), &adapted(&text, machine))?;
                }
            }
            Step::Command { machine, line } => {
                println!("{machine}$ {line}");
                machines.follow(&machine, &line).await.with_context(|| format!("{machine}$ {line}"))?;
                commands += 1;
            }
        }
    }
    machines.well(3).await?;
    ensure!(commands >= COMMANDS_MIN, "{commands} commands");
    assert_eq!(machines.tasks().await?, ran, "a task was replaced");
    machines.on(FIRST, "drydock parameter get kept | grep nginx")?.ok()?;
    machines.end().await
}
