//! Databases and caches on real processes. The gate's test has simulated tasks; the others run the real engines on Docker, and ask them
//! from a task with their own clients.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::{Stack, Tool};
use drydock_tests::aws_port::{call_in, call_query};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::engines::{self, listed};
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::{releases, wait, workspace};
use serde_json::{Value, json};

use crate::stacks::{Up, copy};

const WAIT: Duration = Duration::from_secs(180);
/// It has every character that SQL or a shell treats specially.
const PASSWORD: &str = r"it's\$(a) `secret`;%s";

/// Calls an operation of RDS or ElastiCache. `PASSWORD` in the form stands for the password.
fn call(cluster: &Cluster, form: &str) -> Result<String> {
    let (service, version) = if form.contains("DB") { ("rds", "2014-10-31") } else { ("elasticache", "2015-02-02") };
    let escaped: String = PASSWORD.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let form = format!("Version={version}&Action={}", form.replace(' ', "&").replace("PASSWORD", &escaped));
    let response = call_query(&cluster.controllers[0].aws_address, service, &form)?;
    ensure!(response.status == 200, "{form}: {}", response.body);
    Ok(response.body)
}

fn create(cluster: &Cluster, engine: &str) -> Result<String> {
    let fields = "DBInstanceClass=db.t4g.micro DBName=shop MasterUsername=app MasterUserPassword=PASSWORD";
    // A test that runs at five in the morning would otherwise meet a daily snapshot.
    let backups = "BackupRetentionPeriod=0";
    call(cluster, &format!("CreateDBInstance DBInstanceIdentifier=shop Engine={engine} {fields} {backups}"))
}

async fn becomes(cluster: &Cluster, name: &str, status: &str) -> Result<Value> {
    let found = wait::until(status, WAIT, async || {
        let found = listed(cluster, name).unwrap_or(json!({ "status": "gone" }));
        ensure!(found["status"] == status, "{found}");
        Ok(found)
    });
    Ok(found.await?.0)
}

/// Waits until a database or a cache is available, and returns its host name.
async fn host(cluster: &Cluster, name: &str) -> Result<String> {
    let found = becomes(cluster, name, "available").await?;
    Ok(found["endpoint"].as_str().unwrap().split(':').next().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_gets_a_task_and_a_name_and_its_password_stays_sealed() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    assert!(create(&cluster, "postgres")?.contains("<DBInstanceStatus>creating<"));
    let records = cluster.command(&["discover", &host(&cluster, "shop").await?])?.ok()?;
    assert!(records.contains(listed(&cluster, "shop")?["address"].as_str().unwrap()), "{records}");
    crate::says(&cluster, &["status", "--wide"], &["because its task is simulated"]).await?;
    let found = Run::of(Command::new("grep").args(["-rlF", "`secret`"]).arg(cluster.folder()))?;
    assert_eq!(found.stdout, "");
    call(&cluster, "DeleteDBInstance DBInstanceIdentifier=shop SkipFinalSnapshot=true")?;
    becomes(&cluster, "shop", "gone").await?;
    cluster.finish().await
}

async fn snapshot_is_available(cluster: &Cluster, name: &str) -> Result<()> {
    let is_available = async || {
        let response = call(cluster, &format!("DescribeDBSnapshots DBSnapshotIdentifier={name}"))?;
        ensure!(response.contains("<Status>available<"), "{:?}", cluster.command(&["database", "list"])?);
        Ok(())
    };
    wait::holds("the snapshot is available", WAIT, is_available).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn retiring_a_machine_names_its_database_and_leaves_the_snapshot_usable() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let instance = cluster.run("container-instance list --quiet")?.trim().to_owned();
    create(&cluster, "postgres")?;
    becomes(&cluster, "shop", "available").await?;
    call(&cluster, "StopDBInstance DBInstanceIdentifier=shop DBSnapshotIdentifier=last")?;
    snapshot_is_available(&cluster, "last").await?;
    becomes(&cluster, "shop", "stopped").await?;
    let backup = cluster.folder().join("backup").display().to_string();
    for (arguments, succeeds) in [
        (vec!["container-instance", "deregister", &instance], false),
        (vec!["container-instance", "drain", &instance], true),
        (vec!["container-instance", "list"], true),
        (vec!["controller", "backup", &backup], true),
        (vec!["container-instance", "deregister", &instance, "--force"], true),
    ] {
        let run = cluster.command(&arguments)?;
        assert_eq!(run.code == 0, succeeds, "{run:?}");
        assert!(run.stderr.contains("database instance shop (us-east-1)"), "{arguments:?}: {run:?}");
    }
    cluster.agents[0].take_process()?.ended(WAIT).await?;
    cluster.add_agent()?.start()?;
    call(&cluster, "RestoreDBInstanceFromDBSnapshot DBInstanceIdentifier=copy DBSnapshotIdentifier=last")?;
    assert_eq!(becomes(&cluster, "copy", "available").await?["host"], "agent-2");
    cluster.run("database adopt shop --instance agent-2")?;
    becomes(&cluster, "shop", "available").await?;
    cluster.finish().await
}

#[test]
fn cleaning_up_keeps_the_databases_of_a_replaced_agent() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let database = folder.path().join("agent-1.lost-1/volumes/rds-db-shop-1");
    let functions = folder.path().join("agent-2.lost-1/volumes/functions-1");
    std::fs::create_dir_all(&database)?;
    std::fs::create_dir_all(&functions)?;
    let mut command = Command::new(drydock_tests::binary());
    command.env_clear().env("DOCKER_HOST", "unix:///nonexistent").args(["up", "--clean", "--data-dir"]);
    let output = Run::of(command.arg(folder.path()))?.ok()?;
    assert!(output.contains("rds-db-shop-1") && database.exists() && !functions.exists(), "{output}");
    Ok(())
}

/// A task with the engines' clients, by the id of its container.
struct Client(String);

impl Client {
    async fn start() -> Result<(Cluster, Self)> {
        let image = engines::image()?;
        let cluster = engines::cluster(&image, Options { controllers: 1, ..Options::default() }).await?;
        let ecs = Ecs { apis: cluster.apis()? };
        let container = json!({ "name": "main", "image": image, "command": ["sleep", "infinity"], "memory": 256, "stopTimeout": 2 });
        ecs.register(&json!({ "family": "client", "networkMode": "awsvpc", "containerDefinitions": [container] }))
            .await?;
        let network = json!({ "awsvpcConfiguration": { "subnets": ["subnet-a"] } });
        let request = json!({ "taskDefinition": "client", "networkConfiguration": network });
        let arns = [ecs.run_as(serde_json::from_value(request)?).await?[0].task_arn().to_owned()];
        let running =
            async || ecs.tasks(&arns).await?.pop().filter(|task| task.last_status() == "RUNNING").context("not yet");
        let task = wait::until("the client runs", WAIT, running).await?.0;
        Ok((cluster, Self(task.containers[0].runtime_id().to_owned())))
    }

    fn run(&self, script: &str, arguments: &[&str]) -> Result<String> {
        let output =
            Run::of(Command::new("docker").args(["exec", &self.0, "bash", "-c", script, "-"]).args(arguments))?;
        Ok(output.ok()?.trim().to_owned())
    }

    /// Stores the cluster's root certificate as /ca.pem.
    fn trust(&self, cluster: &Cluster) -> Result<()> {
        self.run(r#"echo "$1" >/ca.pem"#, &[&cluster.command(&["edge", "root-certificate"])?.ok()?]).map(drop)
    }
}

/// Creates the database `shop` with a parameter group.
fn create_with_parameters(cluster: &Cluster, engine: &str, parameters: &[(&str, &str)]) -> Result<String> {
    let group = "DBParameterGroupName=tuned";
    call(cluster, &format!("CreateDBParameterGroup {group} DBParameterGroupFamily={engine} Description=tuned"))?;
    for (name, value) in parameters {
        let field = "Parameters.Parameter.1.Parameter";
        call(cluster, &format!("ModifyDBParameterGroup {group} {field}Name={name} {field}Value={value}"))?;
    }
    create(cluster, &format!("{engine} {group}"))
}

/// Parameters that RDS accepts, and that the images' servers refuse as they are.
const MYSQL_PARAMETERS: &[(&str, &str)] =
    &[("binlog_format", "OFF"), ("time_zone", "Asia/Tokyo"), ("tmpdir", "/rdsdbdata/tmp")];

/// `script` runs a client with a host, a password and a statement.
async fn keeps_its_data(engine: &str, script: &str, parameters: &[(&str, &str)]) -> Result<()> {
    let (mut cluster, client) = Client::start().await?;
    create_with_parameters(&cluster, engine, parameters)?;
    client.trust(&cluster)?;
    let shop = host(&cluster, "shop").await?;
    client.run(script, &[&shop, PASSWORD, "CREATE TABLE orders (item text); INSERT INTO orders VALUES ('book')"])?;
    let read = |host: &str, password: &str| client.run(script, &[host, password, "SELECT item FROM orders"]);
    if engine == "postgres" {
        // A plain restore of the dump wouldn't find the inner function.
        let constraint = "CREATE FUNCTION inner_check(text) RETURNS bool LANGUAGE sql AS 'SELECT true'; \
                          CREATE FUNCTION outer_check(text) RETURNS bool LANGUAGE sql AS 'SELECT inner_check($1)'; \
                          ALTER TABLE orders ADD CHECK (outer_check(item))";
        client.run(script, &[&shop, PASSWORD, constraint])?;
    } else {
        let statement = "SELECT @@log_bin + 0, TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW())";
        assert_eq!(client.run(script, &[&shop, PASSWORD, statement])?, "0\t9");
    }
    assert!(cluster.command(&["database", "dump", "shop"])?.ok()?.contains("book"));

    call(&cluster, "CreateDBSnapshot DBInstanceIdentifier=shop DBSnapshotIdentifier=before")?;
    call(&cluster, "ModifyDBInstance DBInstanceIdentifier=shop MasterUserPassword=another-password")?;
    let before = becomes(&cluster, "shop", "available").await?;
    assert!(read(&shop, PASSWORD).is_err());
    snapshot_is_available(&cluster, "before").await?;
    call(&cluster, "RestoreDBInstanceFromDBSnapshot DBInstanceIdentifier=copy DBSnapshotIdentifier=before")?;
    assert_eq!(read(&host(&cluster, "copy").await?, PASSWORD)?, "book");

    cluster.agents[0].kill()?;
    cluster.controllers[0].kill()?;
    let filter = format!("name={engine}-{}", before["task"].as_str().unwrap());
    Run::of(Command::new("sh").args(["-c", r#"docker kill "$(docker ps -qf "$0")""#, &filter]))?.ok()?;
    cluster.begin().await?;
    assert_eq!(wait::until("it is back", WAIT, async || read(&shop, "another-password")).await?.0, "book");
    assert_eq!(becomes(&cluster, "shop", "available").await?["address"], before["address"]);

    call(&cluster, "StopDBInstance DBInstanceIdentifier=shop")?;
    becomes(&cluster, "shop", "stopped").await?;
    let volumes = cluster.agents[0].data_dir.join("volumes");
    let (data, aside) = (volumes.join(before["volume"].as_str().unwrap()).join("data"), cluster.folder().join("aside"));
    std::fs::rename(&data, &aside)?;
    call(&cluster, "StartDBInstance DBInstanceIdentifier=shop")?;
    becomes(&cluster, "shop", "failed").await?;
    assert!(!data.exists());
    crate::says(&cluster, &["status"], &["Its data is missing"]).await?;
    let page = crate::guests::first_page(&cluster.controllers[0].aws_address).await?;
    assert!(page.contains("Database shop has the status failed") && page.contains("Its data is missing"), "{page}");
    std::fs::rename(&aside, &data)?;
    assert_eq!(read(&host(&cluster, "shop").await?, "another-password")?, "book");

    call(&cluster, "DeleteDBSnapshot DBSnapshotIdentifier=before")?;
    for name in ["shop", "copy"] {
        call(&cluster, &format!("DeleteDBInstance DBInstanceIdentifier={name} SkipFinalSnapshot=true"))?;
    }
    let is_empty = async || std::fs::read_dir(&volumes)?.next().is_none().then_some(()).context("not yet");
    wait::holds("the volumes are removed", WAIT, is_empty).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn postgres_keeps_its_data() -> Result<()> {
    let options = "user=app dbname=shop sslmode=verify-full sslrootcert=/ca.pem connect_timeout=20";
    keeps_its_data("postgres", &format!(r#"PGPASSWORD=$2 psql -At "host=$1 {options}" -c "$3""#), &[]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn mariadb_keeps_its_data() -> Result<()> {
    let options = "-uapp --ssl-ca=/ca.pem --ssl-verify-server-cert --connect-timeout=20";
    keeps_its_data("mariadb", &format!(r#"mariadb -N -h "$1" -p"$2" {options} -e "$3" shop"#), MYSQL_PARAMETERS).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn mysql_keeps_its_data() -> Result<()> {
    let client =
        "/opt/conda/bin/mysql --no-defaults -uapp --ssl-ca=/ca.pem --ssl-mode=VERIFY_IDENTITY --connect-timeout=20";
    keeps_its_data("mysql", &format!(r#"{client} -N -h "$1" -p"$2" -e "$3" shop"#), MYSQL_PARAMETERS).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn postgres_starts_with_the_parameters_of_rds_and_obeys_them() -> Result<()> {
    let (cluster, client) = Client::start().await?;
    let parameters = [
        ("shared_preload_libraries", "pg_cron,pg_stat_statements,%20pgaudit"),
        ("session_preload_libraries", "pg_hint_plan"),
        ("rds.force_ssl", "1"),
        ("rds.logical_replication", "1"),
        ("huge_pages", "on"),
        ("lc_monetary", "de_DE.UTF-8"),
        ("timezone", "asia/tokyo"),
        ("default_transaction_read_only", "1"),
    ];
    create_with_parameters(&cluster, "postgres", &parameters)?;
    let shop = host(&cluster, "shop").await?;
    let script = r#"PGPASSWORD=$2 psql -qAt -v ON_ERROR_STOP=1 "host=$1 user=app dbname=shop sslmode=$3" <<<"$4""#;
    let statements = "BEGIN READ WRITE; CREATE EXTENSION pg_stat_statements; GRANT rds_replication TO app; \
                      SELECT count(*) > 0 FROM pg_stat_statements; SHOW wal_level; SHOW timezone";
    assert_eq!(client.run(script, &[&shop, PASSWORD, "require", statements])?, "t\nlogical\nAsia/Tokyo");
    let refusal = client.run(script, &[&shop, PASSWORD, "disable", "SELECT 1"]).unwrap_err();
    assert!(format!("{refusal:#}").contains("no encryption"), "{refusal:#}");
    crate::says(&cluster, &["database", "list"], &["without pg_hint_plan and pg_cron and pgaudit"]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines, releases"]
async fn the_files_that_a_release_stranded_are_adopted_and_replicated_in_a_closed_cluster() -> Result<()> {
    let release = releases::named("dccfcb3")?;
    let image = engines::image()?;
    let folder = tempfile::tempdir()?;
    let options = Options { controllers: 1, program: release.unpack(folder.path())?, ..Options::default() };
    let mut cluster = engines::cluster(&image, options).await?;
    let sql = |cluster: &Cluster, name, text| cluster.command(&["database", "connect", name, "--", "-Atc", text])?.ok();
    create(&cluster, "postgres")?;
    becomes(&cluster, "shop", "available").await?;
    sql(&cluster, "shop", "CREATE TABLE orders AS SELECT 'book' AS item")?;
    call(&cluster, "StopDBInstance DBInstanceIdentifier=shop DBSnapshotIdentifier=last")?;
    becomes(&cluster, "shop", "stopped").await?;
    let instance = cluster.run("container-instance list --quiet")?;
    cluster.run(&format!("container-instance deregister {} --force", instance.trim()))?;
    cluster.agents[0].take_process()?.ended(WAIT).await?;

    cluster.controllers[0].stop().await?;
    cluster.controllers[0].program = drydock_tests::binary();
    cluster.controllers[0].start()?;
    let stranded = cluster.agents[0].data_dir.join("volumes");
    let successor = cluster.add_agent()?;
    std::fs::create_dir(&successor.data_dir)?;
    std::fs::rename(stranded, successor.data_dir.join("volumes"))?;
    successor.program = drydock_tests::binary();
    successor.start()?;
    cluster.ready().await?;
    cluster.close().await?;
    for name in ["shop", "snapshot/last"] {
        cluster.run(&format!("database adopt {name} --instance agent-2"))?;
    }
    crate::says(&cluster, &["database", "list", "--output", "json"], &[r#""unreplicatedSnapshots": []"#]).await?;
    let request = json!({ "DBInstanceIdentifier": "copy", "DBSnapshotIdentifier": "last" });
    cluster.call_table("rds:RestoreDBInstanceFromDBSnapshot", request).await?;
    for name in ["shop", "copy"] {
        becomes(&cluster, name, "available").await?;
        assert_eq!(sql(&cluster, name, "SELECT item FROM orders")?.trim(), "book");
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn caches_answer_with_tokens_in_cluster_mode_and_as_memcached() -> Result<()> {
    let (cluster, client) = Client::start().await?;
    let fields =
        "ReplicationGroupDescription=x NumNodeGroups=2 TransitEncryptionEnabled=true AuthToken=0123456789abcdef";
    call(&cluster, &format!("CreateReplicationGroup ReplicationGroupId=pages {fields}"))?;
    call(&cluster, "CreateCacheCluster CacheClusterId=parts Engine=memcached NumCacheNodes=1")?;
    client.trust(&cluster)?;
    let pages = host(&cluster, "pages").await?;
    let redis = |words: &str| client.run(&format!("redis-cli --tls --cacert /ca.pem -h {pages} {words}"), &[]);
    assert!(redis("set a 1")?.starts_with("NOAUTH"));
    assert_eq!(redis("-a 0123456789abcdef set a 1")?, "OK");
    assert!(redis("-a 0123456789abcdef mget a b")?.starts_with("CROSSSLOT"));
    assert_eq!(cluster.command(&["database", "connect", "pages", "--", "get", "a"])?.ok()?.trim(), "1");
    call(&cluster, "CreateReplicationGroup ReplicationGroupId=carts ReplicationGroupDescription=x Engine=valkey")?;
    assert_eq!(client.run(r#"valkey-cli -h "$1" set a 1"#, &[&host(&cluster, "carts").await?])?, "OK");
    let store = r#"exec 3<>"/dev/tcp/$1/11211"; printf 'set a 0 0 1\r\n1\r\n' >&3; head -1 <&3"#;
    assert_eq!(client.run(store, &[&host(&cluster, "parts").await?])?, "STORED");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs aws, curl, docker, engines, terraform"]
async fn an_order_of_the_shop_reaches_the_database_and_survives_a_restart() -> Result<()> {
    let image = engines::image()?;
    let tool = Tool::terraform()?;
    let _stage = Stage::share(true).await?;
    let folder = tempfile::TempDir::with_prefix_in("shop-", stage::scratch())?;
    let images = ["postgres", "redis"].map(|engine| format!("--engine-image={engine}={image}"));
    let flags = [
        "--runtime=docker",
        "--controllers=1",
        "--instance-cpu=2048",
        "--instance-memory=4096",
        &images[0],
        &images[1],
    ];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let home = folder.path().join("stack");
    copy(&workspace::root().join("examples/shop/terraform"), &home, ("shop-orders:1", &image))?;
    let stack = Stack::init_with(tool, home, &up.aws)?;
    stack.run(&["apply", "-auto-approve"])?;
    stack.run(&["plan", "-detailed-exitcode"])?;
    let migration = serde_json::from_str(&stack.run(&["output", "-raw", "migration"])?)?;
    call_in(&up.aws, "eu-west-1/ecs", "AmazonEC2ContainerServiceV20141113.RunTask", &migration)?;
    let url = stack.run(&["output", "-raw", "url"])?;
    let curl = |more: &[&str]| {
        Run::of(Command::new("curl").args(["-fsS", "--noproxy", "*", "-m", "30", &url]).args(more))?.ok()
    };
    let lists = async |orders: &str| {
        let is_listed = async || (curl(&[])? == orders).then_some(()).context("the list differs");
        wait::holds("the shop lists its orders", WAIT, is_listed).await
    };
    lists("").await?;
    curl(&["--data", "one book"])?;
    lists("one book\n").await?;
    crate::false_alarms::ensure_none(&mut up.command())?;

    running.terminate(WAIT).await?;
    std::fs::remove_file(up.folder.with_extension("log"))?;
    let (up, running) = Up::start(folder.path(), &flags).await?;
    lists("one book\n").await?;
    let show = async || up.drydock(&["database", "connect", "orders", "--", "-Atc", "SHOW log_min_duration_statement"]);
    assert_eq!(wait::until("the database is available", WAIT, show).await?.0, "250ms\n");
    the_dashboard_names_faults(&up, &stack.home).await?;
    running.terminate(WAIT).await.map(drop)
}

async fn the_dashboard_names_faults(up: &Up, home: &std::path::Path) -> Result<()> {
    let aws = |words: &str| {
        let mut command = drydock_tests::aws_clients::client("aws", home);
        Run::of(command.args(
            format!("--endpoint-url=http://{} --region=eu-west-1 --output=text {words}", up.aws).split_whitespace(),
        ))?
        .ok()
    };
    let shows = async |text: &str| {
        let is_shown = async || crate::guests::first_page(&up.aws).await?.find(text).map(drop).context("not yet");
        wait::holds(text, WAIT, is_shown).await
    };
    let group = aws("rds describe-db-instances --query DBInstances[0].VpcSecurityGroups[0].VpcSecurityGroupId")?;
    let rules = aws(&format!(
        "ec2 describe-security-group-rules --filters Name=group-id,Values={group} --query SecurityGroupRules[].SecurityGroupRuleId"
    ))?;
    ensure!(!crate::guests::first_page(&up.aws).await?.contains("missing-ingress-rule"));
    aws(&format!("ec2 revoke-security-group-ingress --group-id {group} --security-group-rule-ids {rules}"))?;
    shows("missing-ingress-rule").await?;
    aws("rds stop-db-instance --db-instance-identifier orders")?;
    shows("is stopped, but services need it").await.map(drop)
}

/// Runs psql with a host, a password, an `sslmode` and a statement, and prints errors too.
const PSQL_WITH_MODE: &str = r#"PGPASSWORD=$2 psql "host=$1 user=app dbname=shop sslmode=$3" -Atc "$4" 2>&1 || true"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn a_check_names_what_rds_would_have_refused() -> Result<()> {
    let (cluster, client) = Client::start().await?;
    create(&cluster, "postgres")?;
    let shop = host(&cluster, "shop").await?;
    let run = |mode, statement| client.run(PSQL_WITH_MODE, &[&shop, PASSWORD, mode, statement]);
    run("require", "CREATE ROLE tenant; CREATE SCHEMA tenant AUTHORIZATION tenant")?;
    let report = crate::says(&cluster, &["check"], &["must be member of role"]).await?;
    assert!(!report.contains("database-without-tls"), "{report}");
    assert_eq!(run("disable", "GRANT tenant TO app")?, "GRANT ROLE");
    let report = crate::says(&cluster, &["check"], &["database-without-tls", "no encryption"]).await?;
    assert!(!report.contains("must be member of role"), "{report}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines"]
async fn like_aws_gives_databases_and_their_copies_the_restrictions_of_rds() -> Result<()> {
    let (mut cluster, client) = Client::start().await?;
    cluster.controllers[0].stop().await?;
    // `configure` replaces the whole section, which also names the engines' images.
    let mut config: Value = serde_json::from_slice(&std::fs::read(&cluster.controllers[0].config)?)?;
    config["settings"]["like_aws"] = json!(true);
    cluster.controllers[0].configure(&config)?;
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    create(&cluster, "postgres")?;
    becomes(&cluster, "shop", "available").await?;
    call(&cluster, "CreateDBSnapshot DBInstanceIdentifier=shop DBSnapshotIdentifier=first")?;
    snapshot_is_available(&cluster, "first").await?;
    call(&cluster, "RestoreDBInstanceFromDBSnapshot DBInstanceIdentifier=copy DBSnapshotIdentifier=first")?;
    for name in ["shop", "copy"] {
        let host = host(&cluster, name).await?;
        for (mode, statement, expected) in [
            ("disable", "SELECT 1", "no encryption"),
            ("require", "CREATE ROLE tenant; GRANT rds_replication TO tenant", "GRANT ROLE"),
            ("require", "CREATE DATABASE tenant OWNER tenant", "must be able to SET ROLE"),
            ("require", "CREATE EXTENSION pg_stat_statements", "CREATE EXTENSION"),
        ] {
            let output = client.run(PSQL_WITH_MODE, &[&host, PASSWORD, mode, statement])?;
            assert!(output.contains(expected), "{name}: {statement}: {output}");
        }
        assert_eq!(cluster.command(&["database", "connect", name, "--", "-Atc", "SHOW is_superuser"])?.ok()?, "off\n");
    }
    let fields = "DBInstanceClass=db.t4g.micro MasterUsername=app MasterUserPassword=PASSWORD";
    call(&cluster, &format!("CreateDBInstance DBInstanceIdentifier=maria Engine=mariadb {fields}"))?;
    let grants = client.run(
        r#"mariadb --skip-ssl -h "$1" -uapp -p"$2" -e 'SHOW GRANTS'"#,
        &[&host(&cluster, "maria").await?, PASSWORD],
    )?;
    assert!(grants.contains("CREATE USER") && !grants.contains("SUPER"), "{grants}");
    cluster.finish().await
}
