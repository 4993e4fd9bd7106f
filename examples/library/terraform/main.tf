# A library: a page in a bucket and an API on ECS behind one distribution, with a sign-in, a search index and mail.
# Nothing here is specific to Drydock.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = ">= 5.0" }
  }
}

provider "aws" {
  region = var.region
}

# CloudFront takes certificates only from this region.
provider "aws" {
  alias  = "global"
  region = "us-east-1"
}

variable "region" {
  default = "eu-west-1"
}

variable "domain" {
  description = "The site's name, which must also be an identity in SES"
  default     = "library.example.com"
}

variable "image" {
  description = "The image that is built from ../app"
  default     = "library-api:1"
}

variable "identity_provider" {
  description = "An OpenID Connect provider that knows https://DOMAIN/oauth2/idpresponse"
  default     = { issuer = "https://login.example.com", client_id = "library", client_secret = "replace-this" }
  sensitive   = true
}

output "url" {
  value = "https://${aws_cloudfront_distribution.library.domain_name}"
}
