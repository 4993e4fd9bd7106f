//! The outside hosts in the settings of containers.

use drydock_check::network::outside::{hosts_in, mentions};

use super::edited;

#[test]
fn hosts_are_found_and_secrets_are_not_taken_for_hosts() {
    for (name, value, expected) in [
        ("A", "https://Hooks.example./se.cret?key=se.cret", "hooks.example"),
        ("A", "https://hooks.example/id@se.cret/x", "hooks.example"),
        ("A", "postgres://us.er:p@se.cret@db.example:5432/shop", "db.example"),
        ("A", "postgres://us.er:se/cr.et@db.example/shop", "db.example"),
        ("A", "postgres://us.er:a;b,se.cret@db.example/shop", "db.example"),
        ("A", "jdbc:sqlserver://db.example:1433;password=p@se.cret", "db.example"),
        ("A", "mongodb://a.example:1,b.example:2/shop", "a.example b.example"),
        ("A", "https://a.example,https://b.example", "a.example b.example"),
        ("A", r#"{"url":"http://[2001:db8::1]:80","key":"se.cret"}"#, "2001:db8::1"),
        ("A", "Server=db.example;Password=se.cret", "db.example"),
        ("", "curl 'http://192.0.2.1' --host=db.example server.js", "192.0.2.1 db.example"),
        ("KAFKA_BROKERS", "a.example:9092,b.example:9092", "a.example b.example"),
        ("HOST_TOKEN", "se.cret", ""),
        ("FROM_ADDRESS", "us.er:x@mail.example", ""),
        ("URL", "http://api:80 s3://my.bucket/key sqlite://shop.db 1.2.3 ${NAME}.example .example", ""),
    ] {
        assert_eq!(hosts_in(name, value).join(" "), expected, "{name}={value}");
    }
}

#[test]
fn the_names_of_the_cluster_are_not_outside() {
    let hosts = "0.0.0.0,169.254.170.2,later.shop.internal,db.shop.internal,pay.example";
    let deployed = edited(&format!(
        "Zone = Route53::HostedZone {{Name: shop.internal, VPCs: [{{VPCId: !Ref Vpc, VPCRegion: us-east-1}}]}}
        Alias = Route53::RecordSet {{HostedZoneId: !Ref Zone, Name: db.shop.internal, Type: CNAME, TTL: 1, ResourceRecords: [db.example]}}
        Public = Route53::HostedZone {{Name: shop.example}}
        Www = Route53::RecordSet {{HostedZoneId: !Ref Public, Name: www.shop.example, Type: CNAME, TTL: 1, ResourceRecords: [!GetAtt Balancer.DNSName]}}
        App.Environment = [{{Name: HOSTS, Value: '{hosts}'}}, {{Name: SITE, Value: 'https://www.shop.example'}}]
        App.Command = [wget, 'https://files.example']"
    ));
    let found = mentions(&deployed.account(), &[]).unwrap();
    let hosts: Vec<&str> = found.iter().map(|mention| mention.host.as_str()).collect();
    assert_eq!(hosts, ["db.shop.internal", "pay.example", "files.example"]);
}

#[test]
fn an_override_replaces_the_command_of_its_own_container_unless_it_is_empty() {
    for (name, command, is_replaced) in
        [("app", "\"https://new.example\"", true), ("app", "", false), ("other", "\"https://new.example\"", false)]
    {
        let input = format!(r#"{{"containerOverrides": [{{"name": "{name}", "command": [{command}]}}]}}"#);
        let deployed = edited(&format!(
            "Job = ECS::TaskDefinition {{ContainerDefinitions: [{{Name: app, Image: app, Memory: 64, Command: ['https://old.example']}}]}}
            Nightly = Scheduler::Schedule {{ScheduleExpression: rate(1 day), FlexibleTimeWindow: {{Mode: 'OFF'}}}}
            Nightly.Target = {{Arn: !GetAtt Cluster.Arn, RoleArn: !GetAtt ExecutionRole.Arn, Input: '{input}'}}
            Nightly.Target.EcsParameters = {{TaskDefinitionArn: !Ref Job}}"
        ));
        let found = mentions(&deployed.account(), &[]).unwrap();
        let hosts: Vec<&str> = found.iter().map(|mention| mention.host.as_str()).collect();
        assert_eq!(hosts, [if is_replaced { "new.example" } else { "old.example" }], "{input}");
    }
}
