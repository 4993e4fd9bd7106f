//! Answers the lookups of a CDK app with stand-ins. The answers have the forms of the CDK's `cx-api`.

use std::collections::BTreeMap;

use drydock_client::client::{Client, Kind as CallKind};
use drydock_client::failure::Failure;
use drydock_kit::resources::{items, text};
use drydock_proto::ssm::GetParameterRequest;
use drydock_stand_ins::{Kind, Need, Shape, StandIn, Surroundings, plain_value};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// An app may select subnets of any type, so each type gets all of them.
const SUBNET_TYPES: [&str; 3] = ["Public", "Private", "Isolated"];
const ZONES: [char; 3] = ['a', 'b', 'c'];

/// An entry of `missing` in the manifest of a cloud assembly.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lookup {
    pub(super) key: String,
    provider: String,
    props: Value,
}

/// Where the answers come from.
pub(super) enum Answers<'a> {
    StandIns(&'a Surroundings, &'a Client),
    /// Values that a check takes for unknown. Nothing is created.
    Placeholders,
}

struct Question<'a> {
    answers: &'a Answers<'a>,
    source: String,
    region: String,
    props: &'a Value,
}

fn need(names: &[&str]) -> Need {
    Need { names: names.iter().map(|name| (*name).to_owned()).collect(), shape: Shape::Text }
}

impl Lookup {
    /// Such as `lookup.hosted-zone.example.com`.
    pub(super) fn source(&self) -> String {
        let fields = "domainName aliasName securityGroupName securityGroupId listenerArn loadBalancerArn exactIdentifier typeName";
        let name = fields.split(' ').find_map(|field| self.props[field].as_str());
        let name =
            name.or_else(|| ["tag:Name", "vpc-id"].iter().find_map(|filter| self.props["filter"][filter].as_str()));
        match self.props["parameterName"].as_str() {
            Some(parameter) => format!("ssm.{parameter}"),
            None => ["lookup", self.provider.trim_end_matches("-provider")]
                .into_iter()
                .chain(name)
                .collect::<Vec<_>>()
                .join("."),
        }
    }

    /// `None` for a provider that Drydock doesn't know, such as a plugin's.
    pub(super) async fn answer(&self, answers: &Answers<'_>) -> Result<Option<Value>, Failure> {
        let props = &self.props;
        let question = Question { answers, source: self.source(), region: text(&props["region"]), props };
        Ok(Some(match self.provider.as_str() {
            "availability-zones" | "endpoint-service-availability-zones" => {
                json!(ZONES.map(|zone| format!("{}{zone}", question.region)))
            }
            "ami" => question.value("", &need(&["ami_id"])).await?,
            "ssm" => question.parameter().await?,
            "vpc-provider" => question.vpc().await?,
            "hosted-zone" => {
                let zone = question.resource(Kind::HostedZone, "hosted_zone", props["domainName"].as_str()).await?;
                let name = format!("{}.", text(&props["domainName"]).trim_end_matches('.'));
                json!({ "Id": format!("/hostedzone/{}", zone.id), "Name": name })
            }
            "security-group" => {
                json!({ "securityGroupId": question.security_group().await?, "allowAllOutbound": true })
            }
            "key-provider" => {
                json!({ "keyId": question.resource(Kind::Key, "kms_key", props["aliasName"].as_str()).await?.id })
            }
            "load-balancer" => question.load_balancer().await?,
            "load-balancer-listener" => {
                let listener = question.resource(Kind::Listener, "listener", props["listenerArn"].as_str()).await?;
                let port =
                    props.get("listenerPort").or(listener.attributes.get("port")).cloned().unwrap_or_else(|| 80.into());
                json!({ "listenerArn": listener.arn, "listenerPort": port, "securityGroupIds": [question.security_group().await?] })
            }
            "cc-api-provider" => question.any_resource().await?,
            _ => return Ok(None),
        }))
    }
}

impl Question<'_> {
    fn placeholder(&self, part: &str, need: &Need) -> Value {
        plain_value(&self.region, &text(&self.props["account"]), &format!("{}{part}", self.source), need)
    }

    async fn value(&self, part: &str, need: &Need) -> Result<Value, Failure> {
        match self.answers {
            Answers::StandIns(surroundings, _) => {
                surroundings.value(&self.region, &format!("{}{part}", self.source), need).await
            }
            Answers::Placeholders => Ok(self.placeholder(part, need)),
        }
    }

    fn placeholder_resource(&self, part: &str, noun: &str) -> StandIn {
        let [id, arn, name] =
            ["id", "arn", "name"].map(|field| text(&self.placeholder(part, &need(&[&format!("{noun}_{field}")]))));
        StandIn { id, arn, name, attributes: BTreeMap::new() }
    }

    async fn resource(&self, kind: Kind, noun: &str, name: Option<&str>) -> Result<StandIn, Failure> {
        match self.answers {
            Answers::StandIns(surroundings, _) => {
                surroundings.resource(&self.region, &self.source, kind, name, None).await
            }
            Answers::Placeholders => Ok(self.placeholder_resource("", noun)),
        }
    }

    async fn security_group(&self) -> Result<String, Failure> {
        let name = self.props["securityGroupName"].as_str().or(self.props["securityGroupId"].as_str());
        Ok(self.resource(Kind::SecurityGroup, "security_group", name).await?.id)
    }

    async fn parameter(&self) -> Result<Value, Failure> {
        let name = text(&self.props["parameterName"]);
        let need = need(&[&name]);
        let Answers::StandIns(surroundings, client) = self.answers else { return Ok(self.placeholder("", &need)) };
        let stand_in =
            surroundings.resource(&self.region, &self.source, Kind::Parameter, Some(&name), Some(&need)).await?;
        let request = GetParameterRequest { name: Some(stand_in.name), with_decryption: None };
        let response = client.in_region(Some(&self.region))?.ask(CallKind::Read, request).await?;
        Ok(response.parameter.unwrap_or_default().value().into())
    }

    async fn vpc(&self) -> Result<Value, Failure> {
        let vpc = self.resource(Kind::Vpc, "vpc", None).await?;
        let table = self.resource(Kind::RouteTable, "route_table", None).await?;
        let subnets = match self.answers {
            Answers::StandIns(surroundings, _) => surroundings.subnets(&self.region, &self.source).await?,
            Answers::Placeholders => {
                ZONES.iter().map(|zone| self.placeholder_resource(&format!(".{zone}"), "subnet")).collect()
            }
        };
        let subnet = |(index, subnet): (usize, &StandIn)| {
            let zone = format!("{}{}", self.region, ZONES[index % ZONES.len()]);
            let attribute = |name: &str, default: String| subnet.attributes.get(name).map_or(default, text);
            json!({
                "subnetId": subnet.id, "routeTableId": table.id, "availabilityZone": attribute("availability_zone", zone),
                "cidr": attribute("cidr_block", format!("10.0.{index}.0/24")),
            })
        };
        let subnets: Vec<Value> = subnets.iter().enumerate().map(subnet).collect();
        Ok(json!({
            "vpcId": vpc.id, "vpcCidrBlock": vpc.attributes.get("cidr_block").map_or_else(|| "10.0.0.0/16".to_owned(), text),
            "ownerAccountId": self.props["account"], "availabilityZones": [],
            "subnetGroups": SUBNET_TYPES.map(|kind| json!({ "name": kind, "type": kind, "subnets": subnets })),
        }))
    }

    async fn load_balancer(&self) -> Result<Value, Failure> {
        let balancer =
            self.resource(Kind::LoadBalancer, "load_balancer", self.props["loadBalancerArn"].as_str()).await?;
        let attribute =
            |name: &str| balancer.attributes.get(name).cloned().unwrap_or_else(|| self.placeholder("", &need(&[name])));
        Ok(json!({
            "loadBalancerArn": balancer.arn, "loadBalancerCanonicalHostedZoneId": attribute("zone_id"),
            "loadBalancerDnsName": attribute("dns_name"), "vpcId": attribute("vpc_id"), "ipAddressType": "ipv4",
            "securityGroupIds": [self.security_group().await?],
        }))
    }

    /// The Cloud Control provider gives the wanted properties of the matching resources.
    async fn any_resource(&self) -> Result<Value, Failure> {
        let type_name = text(&self.props["typeName"]);
        let noun = type_name.rsplit("::").next().unwrap_or_default();
        let mut resource = json!({});
        for name in items(&self.props["propertiesToReturn"]).iter().map(text).chain(["Identifier".to_owned()]) {
            let given = self.props["propertyMatch"]
                .get(&name)
                .or(self.props.get("exactIdentifier").filter(|_| name == "Identifier"));
            // The app's own dummy shows the type that it expects.
            let mut need = need(&[&format!("{noun}{}", name.replace("Identifier", "Id")), &name]);
            need.shape = match &self.props["dummyValue"][0][&name] {
                Value::Array(_) => Shape::List { item: Box::new(need.clone()), length_min: 1 },
                Value::Number(_) => Shape::Number,
                Value::Bool(_) => Shape::Bool,
                _ => Shape::Text,
            };
            resource[&name] = match given {
                Some(value) => value.clone(),
                None => self.value(&format!(".{name}"), &need).await?,
            };
        }
        Ok(json!([resource]))
    }
}

#[cfg(test)]
mod tests {
    use drydock_stand_ins::is_placeholder;

    use super::*;

    #[tokio::test]
    async fn a_check_gets_placeholders_in_the_forms_of_ids() {
        let cases = [
            ("vpc-provider", json!({}), "/vpcId", "vpc-"),
            ("vpc-provider", json!({}), "/subnetGroups/1/subnets/2/subnetId", "subnet-"),
            ("hosted-zone", json!({ "domainName": "example.com" }), "/Id", "/hostedzone/"),
            ("security-group", json!({}), "/securityGroupId", "sg-"),
            ("ami", json!({}), "", "ami-"),
            ("ssm", json!({ "parameterName": "/network/vpc-id" }), "", "vpc-"),
            ("key-provider", json!({ "aliasName": "alias/a" }), "/keyId", ""),
            (
                "load-balancer",
                json!({}),
                "/loadBalancerArn",
                "arn:aws:elasticloadbalancing:eu-west-1:111122223333:loadbalancer/",
            ),
            (
                "load-balancer-listener",
                json!({}),
                "/listenerArn",
                "arn:aws:elasticloadbalancing:eu-west-1:111122223333:listener/",
            ),
            (
                "cc-api-provider",
                json!({ "typeName": "AWS::IAM::Role", "propertiesToReturn": ["Arn"] }),
                "/0/Arn",
                "arn:aws:iam::",
            ),
        ];
        for (provider, mut props, pointer, start) in cases {
            (props["region"], props["account"]) = ("eu-west-1".into(), "111122223333".into());
            let lookup = Lookup { key: String::new(), provider: provider.into(), props };
            let answer = lookup.answer(&Answers::Placeholders).await.unwrap().unwrap();
            let id = text(answer.pointer(pointer).unwrap());
            assert!(id.starts_with(start) && is_placeholder(&id), "{provider}: {id}");
        }
    }
}
