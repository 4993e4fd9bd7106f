//! A load balancer in front of a service, and clients that send it requests without a pause.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2 as elb;
use tokio::task::JoinSet;

use crate::client::{Api, anywhere};
use crate::cluster::Cluster;
use crate::http::Connection;
use crate::process::Process;
use crate::wait;

/// That of each load balancer.
pub const SECURITY_GROUP: &str = "sg-balancer";
/// Wait for one operation, elections included.
const OPERATION_MAX: Duration = Duration::from_secs(30);
/// Wait for a first answer.
const OPEN_MAX: Duration = Duration::from_secs(30);
/// Wait for requests to be answered.
const ANSWERS_MAX: Duration = Duration::from_secs(120);

/// Makes one operation on any controller.
macro_rules! operation {
    ($apis:expr, $method:ident, $request:expr) => {{
        let request = $request;
        anywhere($apis, OPERATION_MAX, async |mut api: Api| Ok(api.elb.$method(request.clone()).await?.into_inner()))
            .await
            .with_context(|| stringify!($method))?
    }};
}

/// An application load balancer whose listener leads to one of two target groups.
#[derive(Debug)]
pub struct Balancer {
    /// `host:port` of the listener.
    pub address: String,
    /// The groups' ARNs.
    pub groups: [String; 2],
    /// ARN of the listener's default rule.
    pub rule: String,
}

impl Balancer {
    /// Makes it all. Targets have `drain_s` for requests under way.
    ///
    /// # Errors
    /// Refused, or no answer.
    pub async fn make(apis: &[Api], drain_s: u32) -> Result<Self> {
        Self::make_for(apis, drain_s, elb::TargetTypeEnum::Ip).await
    }

    /// The same for a kind of targets.
    ///
    /// # Errors
    /// Refused, or no answer.
    pub async fn make_for(apis: &[Api], drain_s: u32, kind: elb::TargetTypeEnum) -> Result<Self> {
        let (name, security_groups) = (Some("web".to_owned()), vec![SECURITY_GROUP.to_owned()]);
        let subnets = vec!["subnet-1".to_owned(), "subnet-2".to_owned()];
        let request = elb::CreateLoadBalancerInput { name, subnets, security_groups, ..Default::default() };
        let made = operation!(apis, create_load_balancer, request).load_balancers.pop().context("a load balancer")?;
        let groups = [group(apis, "blue", drain_s, kind).await?, group(apis, "green", drain_s, kind).await?];
        let tuple = |(group, weight): (&String, i32)| elb::TargetGroupTuple {
            target_group_arn: Some(group.clone()),
            weight: Some(weight),
        };
        let forward = elb::ForwardActionConfig {
            target_groups: groups.iter().zip([1, 0]).map(tuple).collect(),
            target_group_stickiness_config: None,
        };
        let action = elb::Action {
            r#type: Some(elb::ActionTypeEnum::Forward.into()),
            forward_config: Some(forward),
            ..Default::default()
        };
        // Load balancers of two clusters can get the same address, so each has a port of its own.
        let port = crate::ports::free()?;
        let request = elb::CreateListenerInput {
            load_balancer_arn: made.load_balancer_arn.clone(),
            protocol: Some(elb::ProtocolEnum::Http.into()),
            port: Some(port.into()),
            default_actions: vec![action],
            ..Default::default()
        };
        let listener = operation!(apis, create_listener, request).listeners.pop().context("a listener")?;
        let request = elb::DescribeRulesInput { listener_arn: listener.listener_arn, ..Default::default() };
        let rule = operation!(apis, describe_rules, request).rules.pop().context("a rule")?;
        let address = format!("{}:{port}", made.dns_name());
        Ok(Self { address, groups, rule: rule.rule_arn.unwrap_or_default() })
    }

    /// What a service says that is behind the first group; `turns` lets its deployments shift traffic between both.
    #[must_use]
    pub fn of_service(&self, container: &str, port: i32, turns: bool) -> ecs::LoadBalancer {
        let advanced = ecs::AdvancedConfiguration {
            alternate_target_group_arn: Some(self.groups[1].clone()),
            production_listener_rule: Some(self.rule.clone()),
            ..Default::default()
        };
        ecs::LoadBalancer {
            target_group_arn: Some(self.groups[0].clone()),
            container_name: Some(container.to_owned()),
            container_port: Some(port),
            advanced_configuration: turns.then_some(advanced),
            ..Default::default()
        }
    }
}

async fn group(apis: &[Api], name: &str, drain_s: u32, kind: elb::TargetTypeEnum) -> Result<String> {
    let request = elb::CreateTargetGroupInput {
        name: Some(name.to_owned()),
        protocol: Some(elb::ProtocolEnum::Http.into()),
        port: Some(80),
        vpc_id: Some("vpc-1".to_owned()),
        target_type: Some(kind.into()),
        ..Default::default()
    };
    let made = operation!(apis, create_target_group, request).target_groups.pop().context("a target group")?;
    let delay = elb::TargetGroupAttribute {
        key: Some("deregistration_delay.timeout_seconds".to_owned()),
        value: Some(drain_s.to_string()),
    };
    let request = elb::ModifyTargetGroupAttributesInput {
        target_group_arn: made.target_group_arn.clone(),
        attributes: vec![delay],
    };
    operation!(apis, modify_target_group_attributes, request);
    made.target_group_arn.context("its ARN")
}

/// Starts an edge of a cluster.
///
/// # Errors
/// It can't be started.
pub fn start_edge(cluster: &Cluster) -> Result<Process> {
    let folder = cluster.folder().join("edge");
    let command = cluster.client(&["edge", "--data-dir", &folder.to_string_lossy()]);
    Process::start("edge", command, &cluster.folder().join("edge.log"))
}

/// Waits until an address answers with 200.
///
/// # Errors
/// It doesn't in time.
pub async fn answers(address: &str) -> Result<()> {
    let answered = wait::until("the load balancer answers", OPEN_MAX, async || {
        let answer = Connection::dial(address).await?.call(&request(address)).await?;
        ensure!(answer.status == 200, "{}", answer.head);
        Ok(())
    });
    answered.await.map(drop)
}

fn request(address: &str) -> Vec<u8> {
    format!("GET / HTTP/1.1\r\nHost: {address}\r\n\r\n").into_bytes()
}

/// What clients have seen.
#[derive(Debug, Default)]
pub struct Seen {
    /// How many answers had which text.
    pub texts: BTreeMap<String, u64>,
    /// How long the slowest took.
    pub longest: Duration,
}

/// Clients that send requests without a pause. Each keeps its connection; an answer but 200 is a failure.
#[derive(Debug)]
pub struct Load {
    over: Arc<AtomicBool>,
    answered: Arc<AtomicU64>,
    clients: JoinSet<Result<Seen>>,
}

impl Load {
    /// Begins with so many clients.
    #[must_use]
    pub fn begin(address: &str, clients: usize) -> Self {
        let mut load = Self { over: Arc::default(), answered: Arc::default(), clients: JoinSet::new() };
        for _ in 0..clients {
            let (address, over, answered) = (address.to_owned(), Arc::clone(&load.over), Arc::clone(&load.answered));
            load.clients.spawn(async move {
                let request = request(&address);
                let mut connection = Connection::dial(&address).await?;
                let mut seen = Seen::default();
                while !over.load(Ordering::Relaxed) {
                    let begun = Instant::now();
                    let nth = answered.load(Ordering::Relaxed);
                    let answer = connection.call(&request).await.with_context(|| format!("after {nth} answers"))?;
                    ensure!(answer.status == 200, "after {nth} answers: {}", answer.head);
                    seen.longest = seen.longest.max(begun.elapsed());
                    *seen.texts.entry(String::from_utf8_lossy(&answer.body).into_owned()).or_default() += 1;
                    answered.fetch_add(1, Ordering::Relaxed);
                }
                Ok(seen)
            });
        }
        load
    }

    /// How many requests have been answered.
    #[must_use]
    pub fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }

    /// Waits for so many more answers.
    ///
    /// # Errors
    /// They don't come in time.
    pub async fn goes_on(&self, more: u64) -> Result<()> {
        let enough = self.answered() + more;
        let came = wait::until("more answers", ANSWERS_MAX, async || {
            ensure!(self.answered() >= enough, "{} of {enough}", self.answered());
            Ok(())
        });
        came.await.map(drop)
    }

    /// Ends all clients; none may have failed.
    ///
    /// # Errors
    /// The first failure.
    pub async fn end(mut self) -> Result<Seen> {
        self.over.store(true, Ordering::Relaxed);
        let mut all = Seen::default();
        while let Some(ended) = self.clients.join_next().await {
            let seen = ended??;
            all.longest = all.longest.max(seen.longest);
            seen.texts.into_iter().for_each(|(text, count)| *all.texts.entry(text).or_default() += count);
        }
        Ok(all)
    }
}
