# Resources that surround an application on ECS and are only recorded. The test changes `edition` to update each of them.
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

provider "aws" {
  region = "eu-west-1"
  default_tags {
    tags = { edition = var.edition }
  }
}

variable "edition" { default = "first" }

resource "aws_wafv2_ip_set" "office" {
  name               = "office"
  description        = var.edition
  scope              = "REGIONAL"
  ip_address_version = "IPV4"
  addresses          = ["192.0.2.0/24"]
}

resource "aws_wafv2_web_acl" "front" {
  name        = "front"
  description = var.edition
  scope       = "REGIONAL"
  default_action {
    allow {}
  }
  rule {
    name     = "only-office"
    priority = 1
    action {
      block {}
    }
    statement {
      not_statement {
        statement {
          ip_set_reference_statement { arn = aws_wafv2_ip_set.office.arn }
        }
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      sampled_requests_enabled   = false
      metric_name                = "office"
    }
  }
  visibility_config {
    cloudwatch_metrics_enabled = false
    sampled_requests_enabled   = false
    metric_name                = "front"
  }
}

resource "aws_wafv2_web_acl_association" "front" {
  resource_arn = "arn:aws:elasticloadbalancing:eu-west-1:000000000000:loadbalancer/app/front/50dc6c495c0c9188"
  web_acl_arn  = aws_wafv2_web_acl.front.arn
}

resource "aws_wafv2_web_acl_logging_configuration" "front" {
  resource_arn            = aws_wafv2_web_acl.front.arn
  log_destination_configs = [aws_cloudwatch_log_group.firewall.arn]
}

resource "aws_cloudwatch_log_group" "firewall" {
  name = "aws-waf-logs-front"
}

resource "aws_cloudwatch_log_metric_filter" "errors" {
  name           = "errors"
  log_group_name = aws_cloudwatch_log_group.firewall.name
  pattern        = var.edition
  metric_transformation {
    name      = "Errors"
    namespace = "Shop"
    value     = "1"
  }
}

resource "aws_cloudwatch_log_subscription_filter" "all" {
  name            = "all"
  log_group_name  = aws_cloudwatch_log_group.firewall.name
  filter_pattern  = ""
  destination_arn = "arn:aws:logs:eu-west-1:111122223333:destination:central"
}

resource "aws_iam_openid_connect_provider" "ci" {
  url            = "https://ci.example.com"
  client_id_list = ["sts.amazonaws.com", var.edition]
}

data "aws_iam_openid_connect_provider" "ci" {
  url        = "https://ci.example.com"
  depends_on = [aws_iam_openid_connect_provider.ci]
}

resource "aws_iam_user" "deployer" {
  name          = "deployer"
  path          = "/ci/"
  force_destroy = true
}

resource "aws_iam_access_key" "deployer" {
  user = aws_iam_user.deployer.name
}

resource "aws_iam_user_policy" "deployer" {
  name   = "deploy"
  user   = aws_iam_user.deployer.name
  policy = jsonencode({ Version = "2012-10-17", Statement = [{ Sid = var.edition, Effect = "Allow", Action = "ecs:*", Resource = "*" }] })
}

resource "aws_iam_user_policy_attachment" "deployer" {
  user       = aws_iam_user.deployer.name
  policy_arn = "arn:aws:iam::aws:policy/ReadOnlyAccess"
}

resource "aws_codestarconnections_connection" "code" {
  name          = "code"
  provider_type = "GitHub"
}

resource "aws_s3_bucket" "files" {
  bucket = "files"
}

resource "aws_cloudfront_origin_access_control" "files" {
  name                              = "files"
  description                       = var.edition
  origin_access_control_origin_type = "s3"
  signing_behavior                  = "always"
  signing_protocol                  = "sigv4"
}

resource "aws_cloudfront_origin_access_identity" "files" {
  comment = var.edition
}

resource "aws_cloudfront_distribution" "front" {
  enabled             = true
  comment             = var.edition
  wait_for_deployment = false
  origin {
    origin_id                = "files"
    domain_name              = aws_s3_bucket.files.bucket_regional_domain_name
    origin_access_control_id = aws_cloudfront_origin_access_control.files.id
  }
  origin {
    origin_id   = "web"
    domain_name = "web.example.com"
    custom_origin_config {
      http_port              = 80
      https_port             = 443
      origin_protocol_policy = "https-only"
      origin_ssl_protocols   = ["TLSv1.2"]
    }
  }
  default_cache_behavior {
    target_origin_id       = "web"
    allowed_methods        = ["GET", "HEAD"]
    cached_methods         = ["GET", "HEAD"]
    viewer_protocol_policy = "redirect-to-https"
    forwarded_values {
      query_string = true
      cookies { forward = "all" }
    }
  }
  ordered_cache_behavior {
    path_pattern           = "/files/*"
    target_origin_id       = "files"
    allowed_methods        = ["GET", "HEAD"]
    cached_methods         = ["GET", "HEAD"]
    viewer_protocol_policy = "https-only"
    cache_policy_id        = "658327ea-f89d-4fab-a63d-7e88639e58f6"
  }
  restrictions {
    geo_restriction { restriction_type = "none" }
  }
  viewer_certificate { cloudfront_default_certificate = true }
}

data "aws_ssm_parameter" "image" {
  name = "/aws/service/ecs/optimized-ami/amazon-linux-2023/recommended/image_id"
}

resource "aws_launch_configuration" "hosts" {
  name_prefix   = "${var.edition}-"
  image_id      = data.aws_ssm_parameter.image.value
  instance_type = "t3.small"
  user_data     = "#!/bin/sh\necho ECS_CLUSTER=shop >> /etc/ecs/ecs.config\n"
  root_block_device { volume_size = 40 }
  lifecycle { create_before_destroy = true }
}

resource "aws_autoscaling_group" "hosts" {
  name                 = "hosts"
  launch_configuration = aws_launch_configuration.hosts.name
  availability_zones   = ["eu-west-1a"]
  min_size             = 0
  max_size             = 2
}
