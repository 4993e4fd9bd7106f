# The shop's orders: a web service, a queue, a worker, a database and a cache. Nothing here is specific to Drydock.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = ">= 5.0" }
  }
}

provider "aws" {
  region = var.region
}

variable "region" {
  default = "eu-west-1"
}

variable "image" {
  description = "The image that is built from ../app"
  default     = "shop-orders:1"
}

output "url" {
  value = "http://${aws_lb.shop.dns_name}:${aws_lb_listener.web.port}/orders"
}

output "migration" {
  description = "The input of `aws ecs run-task --cli-input-json`"
  value = jsonencode({
    cluster        = aws_ecs_cluster.shop.name
    taskDefinition = aws_ecs_task_definition.shop["migrate"].arn
    launchType     = "FARGATE"
    networkConfiguration = {
      awsvpcConfiguration = { subnets = aws_subnet.shop[*].id, securityGroups = [aws_security_group.tasks.id], assignPublicIp = "ENABLED" }
    }
  })
}
