# Four services and a job that react to load, a queue, errors and time. Only the labels for the simulated runtime are specific to Drydock.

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
  default = "busybox:1.36"
}

variable "api_status" {
  description = "The status of the responses of the service api. Set it to 500 to deploy a broken version."
  default     = 200
}

locals {
  # The ports of the services behind the load balancer.
  ports = { web = 8081, api = 8082, preview = 8083 }
}

output "urls" {
  value = { for name, port in local.ports : name => "http://${aws_lb.main.dns_name}:${port}/cgi-bin/work" }
}

output "queue" {
  value = aws_sqs_queue.jobs.url
}
