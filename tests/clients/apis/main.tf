# An HTTP API that leads to a task through Cloud Map, and a REST API from a definition. One function authorizes both.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = ">= 5.0" }
  }
}

provider "aws" {
  region = "us-east-1"
}

variable "image" {}

output "endpoint" {
  value = aws_apigatewayv2_api.shop.api_endpoint
}

resource "aws_lambda_function" "authorizer" {
  function_name = "authorizer"
  role          = "arn:aws:iam::000000000000:role/authorizer"
  runtime       = "python3.13"
  handler       = "authorizer.handle"
  filename      = "authorizer.zip"
  timeout       = 25
}

resource "aws_vpc" "shop" {
  cidr_block = "10.87.0.0/16"
}

resource "aws_subnet" "shop" {
  vpc_id     = aws_vpc.shop.id
  cidr_block = "10.87.1.0/24"
}

resource "aws_security_group" "link" {
  vpc_id = aws_vpc.shop.id
}

resource "aws_security_group" "web" {
  vpc_id = aws_vpc.shop.id
  ingress {
    protocol        = "tcp"
    from_port       = 8000
    to_port         = 8000
    security_groups = [aws_security_group.link.id]
  }
}

resource "aws_service_discovery_private_dns_namespace" "shop" {
  name = "shop.test"
  vpc  = aws_vpc.shop.id
}

resource "aws_service_discovery_service" "web" {
  name = "web"
  dns_config {
    namespace_id = aws_service_discovery_private_dns_namespace.shop.id
    dns_records {
      type = "SRV"
      ttl  = 1
    }
  }
}

resource "aws_ecs_task_definition" "web" {
  family       = "web"
  network_mode = "awsvpc"
  container_definitions = jsonencode([{
    name = "web", image = var.image, memory = 64, stopTimeout = 2, entryPoint = ["python3", "-m", "http.server"]
  }])
}

resource "aws_ecs_service" "web" {
  name            = "web"
  cluster         = "default"
  task_definition = aws_ecs_task_definition.web.arn
  desired_count   = 1
  network_configuration {
    subnets         = [aws_subnet.shop.id]
    security_groups = [aws_security_group.web.id]
  }
  service_registries {
    registry_arn = aws_service_discovery_service.web.arn
    port         = 8000
  }
}

resource "aws_apigatewayv2_api" "shop" {
  name          = "shop"
  protocol_type = "HTTP"
}

resource "aws_apigatewayv2_vpc_link" "shop" {
  name               = "shop"
  subnet_ids         = [aws_subnet.shop.id]
  security_group_ids = [aws_security_group.link.id]
}

resource "aws_apigatewayv2_integration" "web" {
  api_id             = aws_apigatewayv2_api.shop.id
  integration_type   = "HTTP_PROXY"
  integration_method = "ANY"
  integration_uri    = aws_ecs_service.web.service_registries[0].registry_arn
  connection_type    = "VPC_LINK"
  connection_id      = aws_apigatewayv2_vpc_link.shop.id
}

resource "aws_apigatewayv2_authorizer" "users" {
  api_id                            = aws_apigatewayv2_api.shop.id
  name                              = "users"
  authorizer_type                   = "REQUEST"
  authorizer_uri                    = aws_lambda_function.authorizer.invoke_arn
  identity_sources                  = ["$request.querystring.user"]
  authorizer_payload_format_version = "2.0"
  enable_simple_responses           = true
}

resource "aws_apigatewayv2_route" "all" {
  api_id             = aws_apigatewayv2_api.shop.id
  route_key          = "$default"
  target             = "integrations/${aws_apigatewayv2_integration.web.id}"
  authorization_type = "CUSTOM"
  authorizer_id      = aws_apigatewayv2_authorizer.users.id
}

resource "aws_apigatewayv2_stage" "default" {
  api_id      = aws_apigatewayv2_api.shop.id
  name        = "$default"
  auto_deploy = true
}

resource "aws_api_gateway_rest_api" "pets" {
  # The test expects this API at the port after that of the HTTP API.
  depends_on = [aws_apigatewayv2_api.shop]
  name       = "pets"
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = "*", Action = "execute-api:Invoke", Resource = "*" }]
  })
  body = yamlencode({
    swagger = "2.0"
    info    = { title = "another name", version = "1" }
    securityDefinitions = { users = { type = "apiKey", name = "Unused", "in" = "header", x-amazon-apigateway-authorizer = {
      type = "request", identitySource = "method.request.querystring.user", authorizerUri = aws_lambda_function.authorizer.invoke_arn
    } } }
    paths = { "/pets" = { get = {
      security                        = [{ users = [] }]
      x-amazon-apigateway-integration = { type = "mock", responses = { default = { statusCode = "200" } } }
    } } }
  })
}

resource "aws_api_gateway_deployment" "pets" {
  rest_api_id = aws_api_gateway_rest_api.pets.id
}

resource "aws_api_gateway_stage" "live" {
  rest_api_id   = aws_api_gateway_rest_api.pets.id
  deployment_id = aws_api_gateway_deployment.pets.id
  stage_name    = "live"
}
