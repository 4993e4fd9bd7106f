//! CloudFormation, with a leader, a reconciler and an agent that the tests play.

mod adoption;
mod custom;
mod custom_simulated;
mod dropped;
mod ecs;
mod every_type;
mod internal_calls;
mod like_aws;
mod networks;
mod omissions;
mod operations;
mod quotas;
mod recordings;
mod refactors;
mod renames;
mod sam;
mod sam_translator;
mod tags;
mod templates;
mod transforms;
mod upgrades;

use drydock_cloudformation::FROM_FILE;
use drydock_leader::timers::Timers;
use drydock_state::Outcome;
use drydock_world::World;
use serde_json::{Value, json};

use crate::generated::player::cluster;

pub(crate) struct Cloud {
    pub(crate) world: World,
    /// After each entry of a timer, a new leader starts from a snapshot, and the old leader's entry arrives a second time.
    kills_leaders: bool,
}

fn list(value: &Value) -> &[Value] {
    drydock_kit::resources::items(value)
}

impl Cloud {
    pub(crate) fn new() -> Self {
        Self { world: cluster::with_two_instances(), kills_leaders: false }
    }

    /// The refusal of a new stack, as Drydock's own command gets it.
    fn explained_refusal(&mut self, body: &str) -> String {
        let mut request = Self::request("shop", body, &[]);
        request[drydock_cloudformation::FILES] = json!({});
        self.ask("CreateStack", request).unwrap_err()
    }

    fn ask(&mut self, operation: &str, request: Value) -> Result<Value, String> {
        drydock_world::ask(&mut self.world, &format!("cloudformation:{operation}"), &request)
    }

    #[track_caller]
    fn done(&mut self, operation: &str, request: Value) -> Value {
        self.ask(operation, request).unwrap()
    }

    fn request(name: &str, body: &str, parameters: &[(&str, &str)]) -> Value {
        let parameters: Value =
            parameters.iter().map(|(key, value)| json!({ "ParameterKey": key, "ParameterValue": value })).collect();
        json!({ "StackName": name, "TemplateBody": body, FROM_FILE: true, "Parameters": parameters, "Capabilities": ["CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"] })
    }

    /// Runs CreateStack, UpdateStack or DeleteStack to its end, and returns the stack.
    #[track_caller]
    fn run(&mut self, operation: &str, request: Value) -> Value {
        let known = self.ask("DescribeStacks", json!({ "StackName": request["StackName"] })).unwrap_or_default();
        let response = self.done(operation, request);
        self.settle(response.get("StackId").unwrap_or(&known["Stacks"][0]["StackId"]))
    }

    /// Creates a change set with further fields, and returns its description.
    fn change_set(&mut self, stack: &str, body: &str, more: Value) -> Result<Value, String> {
        let mut request = Self::request(stack, body, &[]);
        request["ChangeSetName"] = format!("at{}", self.world.log.len()).into();
        request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let id = self.ask("CreateChangeSet", request)?["Id"].take();
        self.ask("DescribeChangeSet", json!({ "ChangeSetName": id }))
    }

    fn execute(&mut self, change_set: &Value) -> Value {
        self.done("ExecuteChangeSet", json!({ "ChangeSetName": change_set["ChangeSetId"] }));
        self.settle(&change_set["StackId"])
    }

    fn stack(&mut self, id: &Value) -> Value {
        self.done("DescribeStacks", json!({ "StackName": id }))["Stacks"][0].take()
    }

    fn settle(&mut self, id: &Value) -> Value {
        for _ in 0..2_000 {
            self.tick();
            let stack = self.stack(id);
            if !stack["StackStatus"].as_str().unwrap().ends_with("_IN_PROGRESS") {
                return stack;
            }
        }
        panic!("{:#?}", self.events(id))
    }

    /// Lets ten seconds pass. A task whose image is `broken` fails to start.
    pub(crate) fn tick(&mut self) {
        let world = &mut self.world;
        while self.kills_leaders
            && let Some(due) = world.next_due(&mut Timers::default(), None)
        {
            let command = world.command_for(&due);
            world.apply(command.clone());
            world.state = world.reimported();
            assert_eq!(world.apply(command), Outcome::Stale);
        }
        cluster::tick(world);
    }

    /// `RESOURCE STATUS REASON` of each event, the oldest first.
    fn events(&mut self, stack: &Value) -> Vec<String> {
        let (mut request, mut all) = (json!({ "StackName": stack }), Vec::new());
        loop {
            let mut page = self.done("DescribeStackEvents", request.clone());
            let words = |event: &Value| {
                ["LogicalResourceId", "ResourceStatus", "ResourceStatusReason"]
                    .map(|name| event[name].as_str().unwrap_or_default().to_owned())
            };
            all.extend(list(&page["StackEvents"]).iter().map(|event| words(event).join(" ").trim_end().to_owned()));
            request["NextToken"] = page["NextToken"].take();
            if request["NextToken"].is_null() {
                return all.into_iter().rev().collect();
            }
        }
    }

    fn physical_id(&mut self, stack: &str, name: &str) -> Value {
        self.done("DescribeStackResource", json!({ "StackName": stack, "LogicalResourceId": name }))["StackResourceDetail"]["PhysicalResourceId"].take()
    }

    fn queues(&mut self) -> Vec<String> {
        let found = drydock_world::done(&mut self.world, "sqs:ListQueues", json!({}));
        list(&found["QueueUrls"])
            .iter()
            .map(|url| url.as_str().unwrap().rsplit('/').next().unwrap().to_owned())
            .collect()
    }
}

fn output<'a>(stack: &'a Value, key: &str) -> &'a str {
    let found = list(&stack["Outputs"]).iter().find(|one| one["OutputKey"] == key);
    found.and_then(|one| one["OutputValue"].as_str()).unwrap_or_else(|| panic!("no output {key} in {stack}"))
}
