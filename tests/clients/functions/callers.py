"""Uses examples/serverless. The arguments are a controller's endpoint and Terraform's outputs."""

import json
import re
import sys
import time
import urllib.error
import urllib.request

import boto3

session = boto3.Session(region_name="eu-west-1")
names = ("lambda", "sqs", "elbv2", "ec2", "apigatewayv2", "cloudformation")
functions, sqs, elb, ec2, apis, stacks = (session.client(name, endpoint_url=sys.argv[1]) for name in names)
outputs = {name: output["value"] for name, output in json.loads(sys.argv[2]).items()}
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
PROVIDER = """import cfnresponse
def handle(event, context):
    cfnresponse.send(event, context, cfnresponse.SUCCESS, {"Twice": event["ResourceProperties"]["Word"] * 2}, "word")
"""


def post(url, order, **headers):
    try:
        return opener.open(urllib.request.Request(url, json.dumps(order).encode(), headers), timeout=120).status
    except urllib.error.HTTPError as error:
        return error.code
    except urllib.error.URLError:
        return None


def accept(url, item, **headers):
    deadline = time.monotonic() + 120
    while (status := post(url, {"item": item}, **headers)) != 202:
        assert time.monotonic() < deadline, (url, status)
    while item not in received("confirmed"):
        pass


def received(queue):
    url = sqs.get_queue_url(QueueName=queue)["QueueUrl"]
    for _ in range(6):
        for message in sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20).get("Messages", []):
            sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
            return message["Body"]
    raise AssertionError(f"{queue} stays empty")


def orders_arrive_through_each_gateway():
    accept(outputs["http_api"] + "/orders", "tea")
    accept(outputs["function_url"], "milk")
    page = opener.open(sys.argv[1] + "/_drydock/functions?region=eu-west-1").read().decode()
    rest = re.search(r"http://[\d.:]+/v1", page)[0] + "/orders"
    accept(rest, "sugar", **{"x-api-key": outputs["partner_key"]})
    assert post(rest, {}) == 403


def failures_reach_their_queue():
    functions.invoke(FunctionName="worker", InvocationType="Event", Payload=b"{}")
    assert json.loads(received("failed"))["responsePayload"]["errorType"] == "KeyError"
    assert post(outputs["function_url"], {"count": 1}) == 202
    assert json.loads(received("failed")) == {"count": 1}
    assert post(outputs["function_url"], {"item": "piano"}) == 202
    assert received("failed") == "piano does not fit"


def a_vpc_link_leads_to_a_load_balancer_with_a_function():
    subnets = [subnet["SubnetId"] for subnet in ec2.describe_subnets()["Subnets"] if subnet["DefaultForAz"]][:2]
    balancer = elb.create_load_balancer(Name="shop", Subnets=subnets)["LoadBalancers"][0]
    group = elb.create_target_group(Name="api", TargetType="lambda")["TargetGroups"][0]["TargetGroupArn"]
    elb.register_targets(TargetGroupArn=group, Targets=[{"Id": functions.get_function_configuration(FunctionName="api")["FunctionArn"]}])
    actions = [{"Type": "forward", "TargetGroupArn": group}]
    listener = elb.create_listener(LoadBalancerArn=balancer["LoadBalancerArn"], Protocol="HTTP", Port=8057, DefaultActions=actions)
    api = apis.get_apis()["Items"][0]["ApiId"]
    integration = apis.create_integration(
        ApiId=api,
        IntegrationType="HTTP_PROXY",
        IntegrationMethod="ANY",
        IntegrationUri=listener["Listeners"][0]["ListenerArn"],
        ConnectionType="VPC_LINK",
        ConnectionId=apis.create_vpc_link(Name="shop", SubnetIds=subnets)["VpcLinkId"],
    )
    apis.create_route(ApiId=api, RouteKey="ANY /linked/{rest+}", Target="integrations/" + integration["IntegrationId"])
    accept(outputs["http_api"] + "/linked/orders", "lemon")


def inline_code_provides_a_custom_resource():
    role = "arn:aws:iam::000000000000:role/shop"
    function = {"Role": role, "Runtime": "python3.13", "Handler": "index.handle", "Timeout": 30, "Code": {"ZipFile": PROVIDER}}
    word = {"ServiceToken": {"Fn::GetAtt": ["Provider", "Arn"]}, "ServiceTimeout": 100, "Word": "ha"}
    resources = {"Provider": {"Type": "AWS::Lambda::Function", "Properties": function}, "Word": {"Type": "Custom::Word", "Properties": word}}
    template = {"Resources": resources, "Outputs": {"Twice": {"Value": {"Fn::GetAtt": ["Word", "Twice"]}}}}
    stacks.create_stack(StackName="word", TemplateBody=json.dumps(template))
    stacks.get_waiter("stack_create_complete").wait(StackName="word", WaiterConfig={"Delay": 1})
    assert stacks.describe_stacks(StackName="word")["Stacks"][0]["Outputs"][0]["OutputValue"] == "haha"
    stacks.delete_stack(StackName="word")
    stacks.get_waiter("stack_delete_complete").wait(StackName="word", WaiterConfig={"Delay": 1})


orders_arrive_through_each_gateway()
failures_reach_their_queue()
a_vpc_link_leads_to_a_load_balancer_with_a_function()
inline_code_provides_a_custom_resource()
