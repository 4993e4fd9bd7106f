// Sends a custom resource's response. The names are those of the module that CloudFormation adds to inline code.

exports.SUCCESS = "SUCCESS";
exports.FAILED = "FAILED";

exports.send = (event, context, status, data, physicalResourceId, noEcho) => {
  const body = JSON.stringify({
    Status: status,
    Reason: `The details are in the log stream ${context.logStreamName}.`,
    PhysicalResourceId: physicalResourceId || context.logStreamName,
    StackId: event.StackId,
    RequestId: event.RequestId,
    LogicalResourceId: event.LogicalResourceId,
    NoEcho: noEcho || false,
    Data: data,
  });
  return new Promise((resolve, reject) => {
    const client = require(event.ResponseURL.startsWith("https:") ? "https" : "http");
    const request = client.request(event.ResponseURL, { method: "PUT" }, (response) => response.resume().on("end", resolve));
    request.on("error", reject).end(body);
  }).then(() => context.done?.());
};
