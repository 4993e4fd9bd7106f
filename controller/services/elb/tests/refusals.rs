//! What Elastic Load Balancing refuses, and how it says so.

use drydock_world::World;
use drydock_world::elb::{ask, done, listener, load_balancer, network_load_balancer, rule, target_group, text};
use serde_json::{Value, json};

/// A world with one of each; `{web}` and so on stand for their ARNs.
struct Shop {
    world: World,
    names: Vec<(&'static str, String)>,
}

impl Shop {
    fn open() -> Self {
        let mut world = crate::world();
        let (web, flat) = (load_balancer(&mut world, "web"), network_load_balancer(&mut world, "flat"));
        let (blue, green) = (target_group(&mut world, "blue"), target_group(&mut world, "green"));
        let tcp = json!({ "Name": "tcp", "Protocol": "TCP", "Port": 80, "VpcId": "vpc-1" });
        let tcp = text(&done(&mut world, "CreateTargetGroup", tcp), "/TargetGroups/0/TargetGroupArn");
        let listener = listener(&mut world, &web, &blue);
        let rule = rule(&mut world, &listener, 40, &blue);
        let forward = json!([{ "Type": "forward", "TargetGroupArn": tcp }]);
        let flat_s = json!({ "LoadBalancerArn": flat, "Protocol": "TCP", "Port": 5432, "DefaultActions": forward });
        let flat_s = text(&done(&mut world, "CreateListener", flat_s), "/Listeners/0/ListenerArn");
        let default = done(&mut world, "DescribeRules", json!({ "ListenerArn": listener }));
        let names = vec![
            ("{web}", web),
            ("{flat}", flat),
            ("{blue}", blue),
            ("{green}", green),
            ("{tcp}", tcp),
            ("{listener}", listener),
            ("{flat listener}", flat_s),
            ("{rule}", rule),
            ("{default}", text(&default, "/Rules/1/RuleArn")),
        ];
        Self { world, names }
    }

    fn named(&self, text: &str) -> String {
        self.names.iter().fold(text.to_owned(), |text, (name, arn)| text.replace(name, arn))
    }

    /// Each request is refused so. `World` sees to it that nothing has changed then.
    fn refuse(&mut self, operation: &str, table: &[(Value, &str)]) {
        for (request, refusal) in table {
            let request: Value = serde_json::from_str(&self.named(&request.to_string())).unwrap();
            let found = ask(&mut self.world, operation, &request);
            assert_eq!(found.err(), Some(self.named(refusal)), "{operation} {request}");
        }
    }
}

/// The request with some members more.
fn with(request: &Value, more: Value) -> Value {
    let mut all = request.clone();
    for (key, value) in more.as_object().unwrap() {
        all[key] = value.clone();
    }
    all
}

#[test]
fn load_balancers() {
    let good = json!({ "Name": "new", "Subnets": ["subnet-1", "subnet-2"] });
    let with = |more| with(&good, more);
    Shop::open().refuse(
        "CreateLoadBalancer",
        &[
            (
                with(json!({ "Name": "" })),
                "ValidationError: 1 validation error detected: Value null at 'name' failed to satisfy constraint: Member \
                 must not be null",
            ),
            (
                with(json!({ "Name": "a-name-that-is-longer-than-it-may-be" })),
                "ValidationError: Load balancer name 'a-name-that-is-longer-than-it-may-be' cannot be longer than '32' \
                 characters",
            ),
            (
                with(json!({ "Name": "a_b" })),
                "ValidationError: Load balancer name 'a_b' can only contain characters that are alphanumeric characters or \
                 hyphens(-)",
            ),
            (
                with(json!({ "Name": "internal-x" })),
                "ValidationError: Load balancer name 'internal-x' cannot begin with 'internal-'",
            ),
            (
                with(json!({ "Type": "gateway" })),
                "ValidationError: 1 validation error detected: Value 'gateway' at 'type' failed to satisfy constraint: Member \
                 must satisfy enum value set: [application, network]",
            ),
            (
                with(json!({ "Subnets": ["subnet-1"] })),
                "ValidationError: At least two subnets in two different Availability Zones must be specified",
            ),
            (
                with(json!({ "Subnets": ["subnet-1", "subnet-1"] })),
                "InvalidConfigurationRequestException: A load balancer cannot be attached to multiple subnets in the same \
                 Availability Zone",
            ),
            (
                with(json!({ "Subnets": ["subnet-1", "web"] })),
                "SubnetNotFoundException: The subnet ID 'web' does not exist",
            ),
            (
                with(json!({ "SecurityGroups": ["web"] })),
                "InvalidSecurityGroupException: The security group 'web' does not exist",
            ),
            (
                with(json!({ "EnablePrefixForIpv6SourceNat": "on" })),
"InvalidConfigurationRequestException: You can only enable a prefix for IPv6 source NAT if the IP address type is 'dualstack'",
            ),
            (
                with(json!({ "Subnets": [], "SubnetMappings": [{ "SubnetId": "subnet-1", "AllocationId": "eipalloc-1" }] })),
                "InvalidConfigurationRequestException: Allocation IDs are not supported for application load balancers",
            ),
            (
                with(json!({ "Tags": [{ "Key": "a" }, { "Key": "a" }] })),
                "DuplicateTagKeysException: Tag key 'a' has two values, but tag keys must have exactly one value",
            ),
        ],
    );
}

#[test]
fn attributes() {
    let set = |arn: &str, key: &str, value: &str| {
        let member = if arn.contains("blue") || arn.contains("tcp") { "TargetGroupArn" } else { "LoadBalancerArn" };
        json!({ (member): arn, "Attributes": [{ "Key": key, "Value": value }] })
    };
    let mut shop = Shop::open();
    shop.refuse(
        "ModifyLoadBalancerAttributes",
        &[
            (set("{web}", "colour", "red"), "ValidationError: Load balancer attribute key 'colour' is not recognized"),
            (
                set("{flat}", "idle_timeout.timeout_seconds", "120"),
                "ValidationError: Load balancer attribute key 'idle_timeout.timeout_seconds' is not recognized",
            ),
            (
                set("{web}", "idle_timeout.timeout_seconds", "4001"),
                "ValidationError: Load balancer attribute 'idle_timeout.timeout_seconds' must be an integer from 1 to 4000, \
                 and not '4001'",
            ),
            (
                set("{web}", "access_logs.s3.enabled", "true"),
                "ValidationError: The value of 'access_logs.s3.bucket' cannot be empty",
            ),
            (
                set("{web}", "load_balancing.cross_zone.enabled", "false"),
                "ValidationError: The value for 'load_balancing.cross_zone.enabled' must always be 'true' for an Application \
                 Load Balancer",
            ),
        ],
    );
    shop.refuse(
        "ModifyTargetGroupAttributes",
        &[
            (
                set("{tcp}", "stickiness.type", "lb_cookie"),
                "InvalidConfigurationRequestException: Stickiness type 'lb_cookie' is not supported for target groups with \
                 the TCP protocol",
            ),
            (
                set("{blue}", "slow_start.duration_seconds", "29"),
                "ValidationError: Target group attribute 'slow_start.duration_seconds' must be 0, or an integer from 30 to 900",
            ),
            (
                set("{blue}", "load_balancing.algorithm.anomaly_mitigation", "on"),
                "InvalidConfigurationRequestException: You can enable anomaly mitigation only with the weighted random \
                 algorithm",
            ),
            (
                set("{blue}", "stickiness.app_cookie.cookie_name", "AWSALBAPP-0"),
                "ValidationError: The cookie name 'AWSALBAPP-0' is reserved",
            ),
            (
                set("{blue}", "proxy_protocol_v2.enabled", "true"),
                "InvalidConfigurationRequestException: Target group attribute key 'proxy_protocol_v2.enabled' is not \
                 supported on target groups with the HTTP protocol",
            ),
        ],
    );
    let both = json!([
        { "Key": "slow_start.duration_seconds", "Value": "30" },
        { "Key": "load_balancing.algorithm.type", "Value": "weighted_random" },
    ]);
    shop.refuse(
        "ModifyTargetGroupAttributes",
        &[(
            json!({ "TargetGroupArn": "{blue}", "Attributes": both }),
            "InvalidConfigurationRequestException: You cannot enable both slow start and weighted random algorithm on a target \
             group",
        )],
    );
}

#[test]
fn target_groups() {
    let good = json!({ "Name": "new", "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1" });
    let with = |more| with(&good, more);
    let mut shop = Shop::open();
    shop.refuse(
        "CreateTargetGroup",
        &[
            (with(json!({ "Protocol": null })), "ValidationError: A protocol must be specified"),
            (with(json!({ "Port": null })), "ValidationError: A port must be specified"),
            (with(json!({ "VpcId": null })), "ValidationError: A VPC ID must be specified"),
            (with(json!({ "VpcId": "web" })), "ValidationError: The VPC ID 'web' is not found"),
            (
                with(json!({ "TargetType": "lambda" })),
                "ValidationError: Port cannot be specified for target groups with target type 'lambda'",
            ),
            (
                with(json!({ "Protocol": "GENEVE" })),
                "ValidationError: 1 validation error detected: Value 'GENEVE' at 'protocol' failed to satisfy constraint: Member \
                 must satisfy enum value set: [HTTP, HTTPS, TCP, TLS, UDP, TCP_UDP]",
            ),
            (
                with(json!({ "HealthCheckTimeoutSeconds": 6, "HealthCheckIntervalSeconds": 5 })),
                "ValidationError: Health check interval must be greater than the timeout.",
            ),
            (
                with(json!({ "HealthCheckIntervalSeconds": 600 })),
                "ValidationError: 1 validation error detected: Value '600' at 'healthCheckIntervalSeconds' failed to satisfy \
                 constraint: Member must have value less than or equal to 300",
            ),
            (
                with(json!({ "Protocol": "TCP", "HealthCheckPath": "/" })),
                "InvalidConfigurationRequestException: Health check paths are not supported for TCP health checks",
            ),
            (
                with(json!({ "Matcher": { "HttpCode": "500" } })),
                "ValidationError: Health check matcher code '500' must be within '200-499' inclusive",
            ),
            (
                with(json!({ "HealthCheckProtocol": "TCP" })),
                "ValidationError: Health check protocol 'TCP' must be one of 'HTTP, HTTPS'",
            ),
            (
                with(json!({ "Name": "blue" })),
                "DuplicateTargetGroupNameException: A target group with the same name 'blue' exists, but with different \
                 settings",
            ),
        ],
    );
    let register = |id: &str| json!({ "TargetGroupArn": "{blue}", "Targets": [{ "Id": id }] });
    shop.refuse(
        "RegisterTargets",
        &[
            (register("web"), "ValidationError: The IP address 'web' is not a valid IPv4 address"),
            (
                register("8.8.8.8"),
                "InvalidTargetException: The IP address '8.8.8.8' is not within the VPC or a range of private addresses",
            ),
            (
                register("10.0.0.1"),
                "ValidationError: The Availability Zone is required for IP address '10.0.0.1' because it is not in the VPC",
            ),
            (
                json!({ "TargetGroupArn": "{tcp}", "Targets": [{ "Id": "10.0.0.1" }] }),
                "ValidationError: Instance ID '10.0.0.1' is not valid",
            ),
            (
                json!({ "TargetGroupArn": "{tcp}", "Targets": [{ "Id": "i-1" }] }),
                "ValidationError: The following targets are not valid instances: 'i-1'",
            ),
        ],
    );
    shop.refuse(
        "DescribeTargetGroups",
        &[
            (json!({ "Names": ["x"] }), "TargetGroupNotFoundException: One or more target groups not found"),
            (json!({ "TargetGroupArns": ["x"] }), "ValidationError: 'x' is not a valid target group ARN"),
        ],
    );
}

#[test]
fn listeners_and_their_actions() {
    let good = json!({
        "LoadBalancerArn": "{web}", "Protocol": "HTTP", "Port": 81,
        "DefaultActions": [{ "Type": "forward", "TargetGroupArn": "{green}" }],
    });
    let with = |more| with(&good, more);
    let action = |action: Value| with(json!({ "DefaultActions": [action] }));
    let redirect = |config: Value| action(json!({ "Type": "redirect", "RedirectConfig": config }));
    let mut shop = Shop::open();
    shop.refuse(
        "CreateListener",
        &[
            (with(json!({ "Port": null })), "ValidationError: A listener port must be specified"),
            (with(json!({ "Protocol": "TCP" })), "ValidationError: Listener protocol 'TCP' must be one of 'HTTPS, HTTP'"),
            (with(json!({ "Protocol": "HTTPS" })), "ValidationError: A certificate must be specified for HTTPS listeners"),
            (
                with(json!({ "Certificates": [{ "CertificateArn": "x" }] })),
                "ValidationError: A certificate cannot be specified for HTTP listeners",
            ),
            (
                with(json!({ "Port": 80 })),
                "DuplicateListenerException: A listener already exists on this port for this load balancer '{web}'",
            ),
            (with(json!({ "DefaultActions": [] })), "ValidationError: An action must be specified"),
            (
                action(json!({ "Type": "forward", "TargetGroupArn": "x" })),
                "TargetGroupNotFoundException: Target groups 'x' not found",
            ),
            (
                action(json!({ "Type": "forward", "TargetGroupArn": "{tcp}" })),
                "IncompatibleProtocolsException: The listener and its associated target group '{tcp}' have incompatible \
                 protocols: 'HTTP' and 'TCP'",
            ),
            (
                action(json!({ "Type": "authenticate-oidc" })),
                "InvalidLoadBalancerActionException: The last action must be of the type 'forward', 'redirect' or 'fixed-response'",
            ),
            (
                action(json!({ "Type": "redirect" })),
                "InvalidLoadBalancerActionException: For actions of type 'redirect', you must specify the following fields: \
                 'RedirectConfig'",
            ),
            (
                redirect(json!({ "StatusCode": "HTTP_301" })),
                "InvalidLoadBalancerActionException: The redirect must modify at least one of the following components: \
                 protocol, port, hostname or path",
            ),
            (
                action(json!({ "Type": "fixed-response", "FixedResponseConfig": { "StatusCode": "302" } })),
                "ValidationError: 1 validation error detected: Value '302' at 'fixedResponseConfig.statusCode' failed to \
                 satisfy constraint: Member must satisfy regular expression pattern: ^(2|4|5)\\d\\d$",
            ),
            (
                with(json!({ "LoadBalancerArn": "{flat}", "Protocol": "QUIC" })),
                "ValidationError: Listener protocol 'QUIC' must be one of 'TCP, TLS, UDP, TCP_UDP'",
            ),
        ],
    );
    shop.refuse(
        "DescribeListeners",
        &[
            (json!({}), "ValidationError: You must specify either listener ARNs or a load balancer ARN"),
            (json!({ "LoadBalancerArn": "{web}x" }), "LoadBalancerNotFoundException: Load balancer '{web}x' not found"),
            (json!({ "ListenerArns": ["{listener}x"] }), "ListenerNotFoundException: One or more listeners not found"),
        ],
    );
}

#[test]
fn rules() {
    let good = json!({
        "ListenerArn": "{listener}", "Priority": 1, "Conditions": [{ "Field": "path-pattern", "Values": ["/a"] }],
        "Actions": [{ "Type": "forward", "TargetGroupArn": "{green}" }],
    });
    let with = |more| with(&good, more);
    let condition = |condition: Value| with(json!({ "Conditions": [condition] }));
    let mut shop = Shop::open();
    shop.refuse(
        "CreateRule",
        &[
            (with(json!({ "Priority": 40 })), "PriorityInUseException: Priority '40' is currently in use"),
            (with(json!({ "Conditions": [] })), "ValidationError: A condition must be specified"),
            (condition(json!({ "Field": "path-pattern" })), "ValidationError: A condition value must be specified"),
            (condition(json!({ "Values": ["/a"] })), "ValidationError: A condition field must be specified"),
            (
                condition(json!({ "Field": "host-header", "Values": ["a.b"], "HostHeaderConfig": { "Values": ["a.b"] } })),
                "ValidationError: You cannot provide both Values and 'HostHeaderConfig' for a condition of type 'host-header'",
            ),
            (
                condition(json!({ "Field": "path-pattern", "Values": ["/1", "/2", "/3", "/4", "/5", "/6"] })),
                "ValidationError: A rule can only have '5' condition values and regex values",
            ),
            (
                condition(json!({ "Field": "host-header", "Values": ["localhost"] })),
                "ValidationError: Condition value 'localhost' is not valid for a condition of type 'host-header'",
            ),
            (
                condition(json!({ "Field": "source-ip", "SourceIpConfig": { "Values": ["10.0.0.0/33"] } })),
                "ValidationError: Condition value '10.0.0.0/33' is not valid for a condition of type 'source-ip'",
            ),
            (
                condition(json!({ "Field": "path-pattern", "PathPatternConfig": { "RegexValues": ["(a"] } })),
                "ValidationError: The regex '(a' is not valid: unclosed group",
            ),
            (
                with(json!({ "Transforms": [{ "Type": "url-rewrite" }] })),
                "ValidationError: A transform must have a type, and only the configuration of that type",
            ),
            (
                with(json!({ "ListenerArn": "{flat listener}" })),
                "OperationNotPermittedException: Rules are unsupported for Network Load Balancer listeners",
            ),
        ],
    );
    shop.refuse(
        "DeleteRule",
        &[
            (
                json!({ "RuleArn": "{default}" }),
                "OperationNotPermittedException: Default rule '{default}' cannot be deleted",
            ),
            (json!({ "RuleArn": "{rule}x" }), "RuleNotFoundException: One or more rules not found"),
        ],
    );
    let priorities = |pairs: Value| json!({ "RulePriorities": pairs });
    let (one, other) = (json!({ "RuleArn": "{rule}", "Priority": 1 }), json!({ "RuleArn": "{rule}", "Priority": 1 }));
    shop.refuse(
        "SetRulePriorities",
        &[(priorities(json!([one, other])), "ValidationError: Priority '1' was provided multiple times")],
    );
    let (listener, blue) = (shop.named("{listener}"), shop.named("{blue}"));
    rule(&mut shop.world, &listener, 41, &blue);
    let taken = priorities(json!([{ "RuleArn": "{rule}", "Priority": 41 }]));
    shop.refuse("SetRulePriorities", &[(taken, "PriorityInUseException: One or more priorities not found")]);
}

#[test]
fn an_error_repeats_only_the_beginning_of_a_long_value() {
    let (mut shop, long) = (Shop::open(), "x".repeat(100_000));
    let (path, forward) = (
        json!({ "Field": "path-pattern", "Values": ["/a"] }),
        json!({ "Type": "forward", "TargetGroupArn": shop.named("{green}") }),
    );
    let fixed =
        json!({ "Type": "fixed-response", "FixedResponseConfig": { "StatusCode": "200", "ContentType": long } });
    for (condition, action) in [
        (json!({ "Field": "host-header", "Values": [long] }), &forward),
        (json!({ "Field": long, "Values": ["a"] }), &forward),
        (json!({ "Field": "http-header", "HttpHeaderConfig": { "HttpHeaderName": long, "Values": ["a"] } }), &forward),
        (json!({ "Field": "query-string", "QueryStringConfig": { "Values": [{ "Value": long }] } }), &forward),
        (path, &fixed),
    ] {
        let request = json!({ "ListenerArn": shop.named("{listener}"), "Priority": 1, "Conditions": [condition], "Actions": [action] });
        let refusal = ask(&mut shop.world, "CreateRule", &request).unwrap_err();
        assert!(refusal.len() < 1_000, "{}", &refusal[..200]);
    }
}

#[test]
fn refusals_have_the_words_of_real_accounts() {
    let mut shop = Shop::open();
    let pairs = |pairs: &[(&str, &str)]| {
        json!(pairs.iter().map(|(key, value)| json!({ "Key": key, "Value": value })).collect::<Vec<_>>())
    };
    let sticky = pairs(&[("stickiness.enabled", "true"), ("load_balancing.algorithm.type", "weighted_random")]);
    let redirect =
        json!({ "Type": "redirect", "RedirectConfig": { "Protocol": "HTTP", "Port": "80", "StatusCode": "HTTP_301" } });
    let forward = json!({ "Type": "forward", "TargetGroupArn": "{blue}" });
    let header = json!({ "Field": "http-header", "HttpHeaderConfig": { "HttpHeaderName": "a", "Values": ["b"] } });
    let gone = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:targetgroup/gone/0123456789abcdef";
    let actions = |actions: Value| json!({ "RuleArn": "{rule}", "Actions": actions });
    for (operation, request, refusal) in [
        (
            "ModifyTargetGroupAttributes",
            json!({ "TargetGroupArn": "{blue}", "Attributes": sticky }),
            "InvalidConfigurationRequestException: You cannot have both stickiness and weighted random algorithm enabled on the \
             same target group.",
        ),
        (
            "CreateTargetGroup",
            json!({ "Name": "x", "Protocol": "TCP", "Port": 80, "VpcId": "vpc-1", "ProtocolVersion": "HTTP1" }),
            "InvalidConfigurationRequestException: You cannot specify the protocol version for a target group with the 'TCP' protocol",
        ),
        (
            "ModifyRule",
            actions(json!([redirect])),
            "InvalidLoadBalancerActionException: The redirect configuration is not valid because it creates a loop.",
        ),
        (
            "ModifyListener",
            json!({ "ListenerArn": "{listener}", "DefaultActions": [redirect] }),
            "InvalidLoadBalancerActionException: The redirect configuration is not valid because it creates a loop.",
        ),
        (
            "ModifyRule",
            actions(json!([redirect, forward])),
            "InvalidLoadBalancerActionException: Action types 'redirect,forward' cannot be specified together",
        ),
        (
            "ModifyRule",
            actions(json!([forward, forward])),
            "InvalidLoadBalancerActionException: You cannot specify multiple of the following action type: 'forward'",
        ),
        (
            "ModifyRule",
            json!({ "RuleArn": "{rule}", "Conditions": vec![header; 6] }),
            "ValidationError: You can specify up to 5 conditions",
        ),
        (
            "DescribeSSLPolicies",
            json!({ "Names": ["x"] }),
            "SSLPolicyNotFoundException: One or more SSL policies not found",
        ),
        (
            "ModifyLoadBalancerAttributes",
            json!({ "LoadBalancerArn": "{web}", "Attributes": pairs(&[("idle_timeout.timeout_seconds", "soon")]) }),
            "ValidationError: The value of 'idle_timeout.timeout_seconds' must be a valid integer",
        ),
        (
            "ModifyListenerAttributes",
            json!({ "ListenerArn": "{listener}", "Attributes": pairs(&[("tcp.idle_timeout.seconds", "60")]) }),
            "InvalidConfigurationRequestException: The provided listener attribute is not supported",
        ),
        (
            "ModifyTargetGroup",
            json!({ "TargetGroupArn": gone }),
            &format!("TargetGroupNotFoundException: Target groups '{gone}' not found"),
        ),
        (
            "SetSecurityGroups",
            json!({ "LoadBalancerArn": "{web}", "SecurityGroups": [] }),
            "ValidationError: A security group must be specified",
        ),
    ] {
        shop.refuse(operation, &[(request, refusal)]);
    }
}

#[test]
fn quotas() {
    let mut world = crate::world();
    for at in 0..50 {
        load_balancer(&mut world, &format!("lb-{at}"));
    }
    let request = json!({ "Name": "one-more", "Subnets": ["subnet-1", "subnet-2"] });
    let refused = ask(&mut world, "CreateLoadBalancer", &request).unwrap_err();
    assert_eq!(refused, "TooManyLoadBalancersException: The maximum number of load balancers '50' has been reached");
    network_load_balancer(&mut world, "of-another-type");
    let limits = done(&mut world, "DescribeAccountLimits", json!({ "PageSize": 1 }));
    assert_eq!(limits["Limits"], json!([{ "Name": "application-load-balancers", "Max": "50" }]));
}
