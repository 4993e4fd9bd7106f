//! Lets a service be created although its target group, or that group's listener, is outside the templates. ECS can then judge the
//! container and the port that the service names.

use drydock_cloudformation::placeholder;
use drydock_kit::resources::{items, text};
use drydock_proto::control::Respect;
use drydock_state::balancing::groups::target_group;
use serde_json::{Value, json};

use super::Deployment;
use super::keys::Origin;
use super::parts::items_mut;
use super::refusals::may_exist_outside;

impl Deployment {
    /// Gives a service stand-ins for the target groups that the deployment lacks. Returns the replaced ARNs.
    pub(super) fn replace_target_groups(&mut self, service: &mut Value) -> Vec<String> {
        let target_type = if service.get("NetworkConfiguration").is_some() { "ip" } else { "instance" };
        let mut replaced = Vec::new();
        for entry in items_mut(service, "LoadBalancers") {
            let arn = text(&entry["TargetGroupArn"]);
            let is_outside = arn.contains(":targetgroup/")
                && target_group(&self.state, &self.scope, &arn).is_none()
                && may_exist_outside(&self.doubts, &arn);
            if !is_outside {
                continue;
            }
            let name = placeholder::derived(&arn).unwrap_or_else(|| self.unknowns.invent(Origin::TargetGroup, &arn));
            let request = json!({
                "Name": name, "Protocol": "HTTP", "Port": 80, "VpcId": self.state.vpc_id(), "TargetType": target_type,
            });
            if let Ok(created) = self.call("elasticloadbalancingv2:CreateTargetGroup", &request) {
                entry["TargetGroupArn"] = created["TargetGroups"][0]["TargetGroupArn"].clone();
                let source = self.source_or_unknown(&name);
                self.doubts.mark_stand_in(&text(&entry["TargetGroupArn"]), &source);
                replaced.push(arn);
            }
        }
        replaced
    }

    /// Attaches a load balancer to each of a service's groups that may have one on AWS. Returns their ARNs.
    pub(super) fn lend_balancers(&mut self, service: &Value) -> Vec<Value> {
        let groups = items(&service["LoadBalancers"]).iter().map(|entry| text(&entry["TargetGroupArn"]));
        groups.filter_map(|arn| self.lend_balancer(&arn)).collect()
    }

    fn lend_balancer(&mut self, arn: &str) -> Option<Value> {
        let group = target_group(&self.state, &self.scope, arn)?;
        if !group.load_balancer_arns.is_empty() || !self.doubts.is_incomplete(arn, Respect::Network) {
            return None;
        }
        let (kind, protocol) = match text(&json!(group)["Protocol"]).as_str() {
            "HTTP" | "HTTPS" => ("application", "HTTP".to_owned()),
            other => ("network", other.replace("TLS", "TCP")),
        };
        let subnets = self.state.known_subnets(&self.scope).into_iter().filter(|subnet| subnet.is_default);
        let subnets: Vec<String> = subnets.map(|subnet| subnet.id.to_string()).take(2).collect();
        let request = json!({ "Name": placeholder::of(arn), "Type": kind, "Scheme": "internal", "Subnets": subnets });
        let created = self.call("elasticloadbalancingv2:CreateLoadBalancer", &request).ok()?;
        let balancer = created["LoadBalancers"][0]["LoadBalancerArn"].clone();
        let actions = json!([{ "Type": "forward", "TargetGroupArn": arn }]);
        let request =
            json!({ "LoadBalancerArn": balancer, "Protocol": protocol, "Port": 80, "DefaultActions": actions });
        // If the group doesn't fit this listener, the service is created without the group.
        drop(self.call("elasticloadbalancingv2:CreateListener", &request));
        Some(balancer)
    }

    /// The rules must not see these load balancers, because they say nothing about the real ones.
    pub(super) fn remove_balancers(&mut self, arns: &[Value]) {
        for arn in arns {
            drop(self.call("elasticloadbalancingv2:DeleteLoadBalancer", &json!({ "LoadBalancerArn": arn })));
        }
    }
}
