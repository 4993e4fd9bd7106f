//! The words for values that are no resources. Phrases are in the singular, without separators, and separated by spaces.

use Plain::{Address, Empty, Name, Number, Priority, Range, SubnetRange, Text, VpcRange, Zone};

/// A plausible value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Plain {
    /// A template.
    Text(&'static str),
    Number(u32),
    Flag(bool),
    /// A short name, which leaves room in the names that are built from it.
    Name,
    /// An availability zone.
    Zone,
    VpcRange,
    SubnetRange,
    /// A range outside the VPC.
    Range,
    Address,
    /// The priority of a listener's rule.
    Priority,
    /// A map without entries.
    Empty,
}

pub(super) struct Row {
    pub(super) phrases: &'static str,
    /// One of these words must occur in the names, unless there are none.
    pub(super) context: &'static str,
    pub(super) plain: Plain,
    /// A less reliable name may know better.
    pub(super) is_vague: bool,
}

const fn row(phrases: &'static str, plain: Plain) -> Row {
    Row { phrases, context: "", plain, is_vague: false }
}

const fn vague(phrases: &'static str, plain: Plain) -> Row {
    Row { is_vague: true, ..row(phrases, plain) }
}

const fn near(context: &'static str, phrases: &'static str, plain: Plain) -> Row {
    Row { context, ..row(phrases, plain) }
}

const CACHE: &str = "redis valkey cache elasticache";
const MYSQL: &str = "mysql mariadb";
const DATABASE: &str = "db database rds postgres postgresql pg aurora mysql mariadb";
const SEARCH: &str = "opensearch elasticsearch es";

/// A well-formed key whose bytes are all zero, so that nobody has its private key.
const SSH_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA {mark}";
const POLICY: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Sid":"{mark}","Effect":"Allow","Action":"*","Resource":"*"}]}"#;
const TRUST: &str = r#"{"Version":"2012-10-17","Statement":[{"Sid":"{mark}","Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"ecs-tasks.amazonaws.com"}}]}"#;

/// The longest phrase wins, and among equals the first row.
#[rustfmt::skip]
pub(super) const ROWS: &[Row] = &[
    // The account.
    row("region regionname awslogsregion", Text("{region}")),
    row("account accountid accountnumber accountno ownerid registryid", Text("{account}")),
    row("partition", Text("{partition}")),
    row("organizationid orgid", Text("o-{digits}")),
    row("env environment envname environmentname environmenttype envtype stage stagename workspace workspacename tier", Text("dev")),
    row("availabilityzone availabilityzonename az azname zone", Zone),
    row("azid availabilityzoneid", Text("use1-az{position}")),
    row("timezone tz", Text("UTC")),
    // Networks and hosts.
    near("subnet subnets", "cidr cidrblock cidrrange range iprange", SubnetRange),
    near("vpc network", "cidr cidrblock cidrrange range iprange", VpcRange),
    row("publiccidr privatecidr publiccidrblock privatecidrblock", SubnetRange),
    row("ipv6cidr ipv6cidrblock cidripv6 ipv6range ipv6 ipv6address", Text("2001:db8:{hex}::/56")),
    vague("cidr cidrblock cidrrange cidrip cidripv4 iprange", Range),
    row("allowlist whitelist allowedip allowlistip whitelistip whitelistedip trustedip sourceip blocklist denylist", Range),
    row("ip ipaddress ipv4 ipv4address", Address),
    near(CACHE, "url uri connectionstring dsn", Text("redis://{domain}:6379")),
    near(MYSQL, "url uri connectionstring dsn", Text("mysql://app:{password}@{domain}:3306/app")),
    near(DATABASE, "url uri connectionstring dsn", Text("postgres://app:{password}@{domain}:5432/app")),
    near("mongo mongodb", "url uri connectionstring", Text("mongodb://{domain}:27017/app")),
    row("dsn dsnpublic", Text("https://{digits}@{domain}/1")),
    row("s3uri s3url s3path", Text("s3://{mark}/app")),
    near(DATABASE, "endpoint address server", Text("{domain}")),
    near(CACHE, "endpoint address server", Text("{domain}")),
    row("domain domainname dns dnsname fqdn host hostname hostheader cname alternativename san additionalname", Text("{domain}")),
    row("rootdomain rootdomainname basedomain apexdomain parentdomain domainsuffix dnszone dnssuffix", Text("stand-in.test")),
    row("email emailaddress mail emailfrom fromaddress sender recipient contact", Text("{mark}@stand-in.test")),
    row("phone phonenumber", Text("+12025550100")),
    row("url uri webhook issuer origin", Text("https://{domain}")),
    vague("endpoint link", Text("https://{domain}")),
    vague("alias nameserver address server", Text("{domain}")),
    row("healthcheckpath healthpath healthcheckendpoint healthendpoint healthcheckurl healthcheckuri healthcheck iampath rolepath", Text("/")),
    row("pathpattern", Text("/*")),
    vague("path pathprefix dir directory folder mountpoint", Text("/{short}")),
    row("protocol", Text("HTTP")),
    row("sslpolicy tlspolicy securitypolicy", Text("ELBSecurityPolicy-TLS13-1-2-2021-06")),
    row("matcher httpcode statuscode successcode", Text("200")),
    row("scheme", Text("internet-facing")),
    row("loadbalancertype lbtype", Text("application")),
    row("ipaddresstype", Text("ipv4")),
    row("comparisonoperator", Text("GreaterThanThreshold")),
    row("statistic", Text("Average")),
    row("treatmissingdata", Text("missing")),
    row("tenancy", Text("default")),
    row("validationmethod", Text("DNS")),
    row("ssealgorithm", Text("AES256")),
    row("packagetype", Text("Zip")),
    row("httpmethod", Text("GET")),
    row("cannedacl bucketacl", Text("private")),
    row("targettype", Text("ip")),
    row("priceclass", Text("PriceClass_100")),
    near(CACHE, "port", Number(6379)),
    near(MYSQL, "port", Number(3306)),
    near(DATABASE, "port", Number(5432)),
    near("https ssl tls", "port", Number(443)),
    near("http listener alb lb", "port", Number(80)),
    near("smtp mail", "port", Number(587)),
    near("ssh", "port", Number(22)),
    row("containerport appport applicationport serviceport hostport", Number(8080)),
    vague("port portnumber", Number(8080)),
    row("priority", Priority),
    // Containers. A task's size is valid on Fargate, also with a neighbouring value for its other half, and has room for sidecars.
    row("tags labels environmentvariables envvariables envvars environmentvars", Empty),
    row("image imagename imageuri imageurl dockerimage containerimage", Text("{mark}")),
    row("tag imagetag imageversion dockertag commit sha gitsha commithash revision release", Text("{mark}")),
    row("digest imagedigest", Text("sha256:{digits}{digits}{digits}0000000000000")),
    row("registry registryurl ecrregistry", Text("{account}.dkr.ecr.{region}.amazonaws.com")),
    row("ami", Text("ami-{digits}")),
    row("containercpu", Number(256)),
    row("containermemory containermem", Number(1024)),
    row("memoryreservation softlimit", Number(256)),
    row("cpu cpuunit cpusize cpulimit", Number(512)),
    row("memory mem ram memorysize memorylimit memorymb memorymib", Number(2048)),
    row("ephemeralstorage ephemeralstoragesize sizeingib", Number(21)),
    row("launchtype capacityprovider compatibility", Text("FARGATE")),
    row("networkmode", Text("awsvpc")),
    row("platformversion", Text("LATEST")),
    row("architecture arch", Text("X86_64")),
    row("operatingsystemfamily", Text("LINUX")),
    row("logdriver", Text("awslogs")),
    near("django python flask celery", "loglevel", Text("INFO")),
    row("loglevel", Text("info")),
    row("tagmutability", Text("MUTABLE")),
    row("propagatetag", Text("SERVICE")),
    row("runtime", Text("python3.12")),
    row("handler", Text("index.handler")),
    // Counts and times.
    row("maximumpercent maxpercent maximumhealthypercent maxhealthypercent", Number(200)),
    row("minimumhealthypercent minhealthypercent minimumpercent minpercent weight", Number(100)),
    row("healthythreshold unhealthythreshold healthythresholdcount unhealthythresholdcount retry", Number(3)),
    row("azcount numaz numberofaz maxaz subnetcount availabilityzonecount", Number(2)),
    row("newbit numbit", Number(8)),
    near("max maximum", "count capacity size task instance replica", Number(2)),
    row("max maximum", Number(2)),
    row("desiredcount desiredcapacity desired min minimum mincapacity minsize evaluationperiod", Number(1)),
    vague("count capacity replica number num adjustment datapointstoalarm", Number(1)),
    row("threshold percent percentage utilization targetvalue cputarget memorytarget", Number(70)),
    row("ratelimit", Number(2000)),
    row("retention retentionday retentionindays retentionperiod retentionlimit day", Number(7)),
    row("retentionsecond", Number(345_600)),
    row("deletionwindow recoverywindow", Number(7)),
    near("health healthcheck", "timeout timeoutsecond", Number(5)),
    row("interval intervalsecond", Number(30)),
    row("waittimesecond", Number(10)),
    row("monitoringinterval", Number(0)),
    row("timeout period cooldown ttl delay", Number(60)),
    vague("second duration", Number(60)),
    row("sessionduration", Number(3600)),
    row("storage allocatedstorage storagesize storagegb volumesize disksize gb", Number(30)),
    row("maxallocatedstorage", Number(100)),
    row("iops", Number(3000)),
    row("schedule scheduleexpression cron cronexpression", Text("cron(0 3 * * ? *)")),
    row("maintenancewindow", Text("sun:05:00-sun:06:00")),
    row("backupwindow snapshotwindow", Text("02:00-03:00")),
    row("date timestamp", Text("2030-01-01T00:00:00Z")),
    // Databases and machines.
    near(CACHE, "instanceclass instancetype instancesize nodetype", Text("cache.t3.micro")),
    near(SEARCH, "instanceclass instancetype nodetype", Text("t3.small.search")),
    near(DATABASE, "instanceclass instancetype instancesize class", Text("db.t3.medium")),
    row("instanceclass", Text("db.t3.medium")),
    row("nodetype", Text("cache.t3.micro")),
    row("instancetype instancesize", Text("t3.large")),
    near(CACHE, "engine", Text("redis")),
    near(MYSQL, "engine", Text("mysql")),
    near("cluster aurora", "engine", Text("aurora-postgresql")),
    row("engine", Text("postgres")),
    near(CACHE, "version engineversion", Text("7.1")),
    near(MYSQL, "version engineversion", Text("8.0")),
    near(SEARCH, "version engineversion", Text("OpenSearch_2.11")),
    near(DATABASE, "version engineversion", Text("16")),
    row("engineversion", Text("16")),
    vague("version", Text("1.0.0")),
    near(CACHE, "family", Text("redis7")),
    near(MYSQL, "family", Text("mysql8.0")),
    near(DATABASE, "family", Text("postgres16")),
    near(CACHE, "parametergroup parametergroupname", Text("default.redis7")),
    near(MYSQL, "parametergroup parametergroupname", Text("default.mysql8.0")),
    row("parametergroup parametergroupname", Text("default.postgres16")),
    // A database that is to be restored from an invented snapshot would fail.
    row("snapshotidentifier", Text("")),
    row("finalsnapshotidentifier", Name),
    row("storagetype volumetype", Text("gp3")),
    row("cacertidentifier", Text("rds-ca-rsa2048-g1")),
    row("dbname databasename database schema username user login", Text("app")),
    // Credentials and documents.
    row("password passwd pass pwd passphrase authtoken", Text("{password}")),
    row("secret token apikey secretkey accesskey accesskeyid apikeyid privatekey encryptionkey licensekey keybase salt credential", Text("{mark}{digits}")),
    vague("key hash", Text("{mark}{digits}")),
    row("clientid tenantid appid applicationid projectid externalid channelid teamid workspaceid", Text("{mark}")),
    row("uuid guid", Text("{uuid}")),
    row("publickey sshkey pubkey authorizedkey", Text(SSH_KEY)),
    row("thumbprint fingerprint", Text("{digits}{digits}000000")),
    row("newalias", Text("alias/{short}")),
    row("assumerolepolicy assumerolepolicydocument trustpolicy trustpolicyjson", Text(TRUST)),
    row("policyjson policydocument", Text(POLICY)),
    vague("policy", Text(POLICY)),
    row("json", Text("{}")),
    row("branch branchname", Text("main")),
    row("githubrepository githubrepo gitrepository gitrepo fullrepositoryid", Text("{mark}/app")),
    // Names.
    row("keyname keypair keypairname subdomain nameprefix project app application product service namespace team owner", Name),
    vague("name prefix suffix identifier family stack component org organization company repository repo slug label", Name),
    vague("arn", Text("arn:{partition}:{mark}:{scope}:{mark}")),
    vague("id description comment subject message", Text("{mark}")),
];

/// The first words of switches.
pub(super) const SWITCH_STARTS: &str = "enable disable is has should use create skip force attach assign";
/// Their last phrases.
pub(super) const SWITCH_ENDINGS: &str = "enable enabled disable disabled on off flag required encrypted protection multiaz \
    immediately accessible essential privileged debug versioning onlaunch onpush readonlyrootfilesystem versionupgrade tosnapshot \
    publicacl publicpolicy publicbucket privatezone multiavailabilityzone steadystate skipfinalsnapshot singlenatgateway";
/// The switches that a working application, or its quick removal, needs. All others are off.
pub(super) const SWITCHES_ON: &str = "skipfinalsnapshot forcedestroy forcedelete applyimmediately essential encrypted dnssupport \
    dnshostnames assignpublicip enablenatgateway singlenatgateway createservice enableservice serviceenabled createecs enableecs \
    ecsenabled createecsservice enableecsservice deployservice deployapp createcluster createecscluster createvpc usefargate";
/// Whole names that switch a module on.
pub(super) const MAIN_SWITCHES: &str = "enable enabled create deploy";
