# A pipeline that builds and deploys a service, and the settings of X-Ray, as they would be written for AWS.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = ">= 5.0" }
  }
}

provider "aws" {
  region = "eu-west-1"
}

variable "revision" {
  default = 1
}

locals {
  role = "arn:aws:iam::000000000000:role/pipeline"
  tags = { "revision-${var.revision}" = "yes" }
}

resource "aws_codebuild_project" "shop" {
  name          = "shop"
  service_role  = local.role
  build_timeout = 10 * var.revision
  tags          = local.tags

  source {
    type     = "GITHUB"
    location = "https://git.example/shop.git"
  }

  artifacts {
    type = "NO_ARTIFACTS"
  }

  environment {
    type            = "LINUX_CONTAINER"
    compute_type    = "BUILD_GENERAL1_SMALL"
    image           = "aws/codebuild/standard:7.0"
    privileged_mode = true

    environment_variable {
      name  = "REVISION"
      value = var.revision
    }
  }
}

resource "aws_codebuild_webhook" "shop" {
  project_name = aws_codebuild_project.shop.name
  build_type   = "BUILD"

  filter_group {
    filter {
      type    = "EVENT"
      pattern = var.revision == 1 ? "PUSH" : "PULL_REQUEST_MERGED"
    }
  }
}

resource "aws_codepipeline" "shop" {
  name     = "shop"
  role_arn = local.role
  tags     = local.tags

  artifact_store {
    type     = "S3"
    location = "artifacts"
  }

  stage {
    name = "Source"

    action {
      name             = "Source"
      category         = "Source"
      owner            = "AWS"
      provider         = "S3"
      version          = "1"
      output_artifacts = ["source"]
      configuration    = { S3Bucket = "sources", S3ObjectKey = "shop-${var.revision}.zip" }
    }
  }

  stage {
    name = "Deploy"

    action {
      name            = "Deploy"
      category        = "Deploy"
      owner           = "AWS"
      provider        = "ECS"
      version         = "1"
      input_artifacts = ["source"]
      configuration   = { ClusterName = "shop", ServiceName = "web" }
    }
  }
}

resource "aws_codepipeline_webhook" "shop" {
  name            = "shop"
  target_pipeline = aws_codepipeline.shop.name
  target_action   = "Source"
  authentication  = "GITHUB_HMAC"
  tags            = local.tags

  authentication_configuration {
    secret_token = "made-up"
  }

  filter {
    json_path    = "$.ref"
    match_equals = "refs/heads/v${var.revision}"
  }
}

resource "aws_xray_group" "slow" {
  group_name        = "slow"
  filter_expression = "responsetime > ${var.revision}"
  tags              = local.tags
}

resource "aws_xray_sampling_rule" "shop" {
  rule_name      = "shop"
  priority       = 100
  version        = 1
  reservoir_size = var.revision
  fixed_rate     = 0.05
  url_path       = "*"
  host           = "*"
  http_method    = "*"
  service_type   = "*"
  service_name   = "shop"
  resource_arn   = "*"
  tags           = local.tags
}
