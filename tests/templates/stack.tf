terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 5.0" }
  }
}

variable "delay" {}

resource "aws_cloudformation_stack" "queue" {
  name       = "by-terraform"
  parameters = { Delay = var.delay }
  tags       = { team = "shop" }
  template_body = jsonencode({
    Parameters = { Delay = { Type = "Number" } }
    Resources  = { Queue = { Type = "AWS::SQS::Queue", Properties = { DelaySeconds = { Ref = "Delay" } } } }
    Outputs    = { Queue = { Value = { Ref = "Queue" } } }
  })
}

output "queue" {
  value = aws_cloudformation_stack.queue.outputs["Queue"]
}
