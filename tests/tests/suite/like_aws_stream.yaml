Description: A function that reads a stream, if the parameter allows it.
Parameters:
  Action: { Type: String }
Resources:
  Stream: { Type: AWS::Kinesis::Stream, Properties: { Name: clicks, ShardCount: 1 } }
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: lambda.amazonaws.com } }]
      Policies:
        - PolicyName: stream
          PolicyDocument:
            Statement: [{ Effect: Allow, Action: [!Ref Action, "logs:*"], Resource: "*" }]
  Function:
    Type: AWS::Lambda::Function
    Properties:
      Role: !GetAtt Role.Arn
      Runtime: python3.13
      Handler: index.handler
      Code: { ZipFile: "def handler(event, context): pass" }
  Mapping:
    Type: AWS::Lambda::EventSourceMapping
    Properties: { FunctionName: !Ref Function, EventSourceArn: !GetAtt Stream.Arn, StartingPosition: TRIM_HORIZON }
