Parameters:
  Text: {Type: String, NoEcho: true}
  Delay: {Type: Number}
Resources:
  Secret: {Type: AWS::SecretsManager::Secret, Properties: {Name: nested, SecretString: !Ref Text}}
  Queue: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: !Ref Delay}}
Outputs:
  Queue: {Value: !Ref Queue}
