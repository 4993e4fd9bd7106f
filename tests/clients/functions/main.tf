# A function in a VPC that uses a queue, as it would be written for AWS. The test zips handler.py.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = ">= 5.0" }
  }
}

provider "aws" {
  region = "eu-west-1"
}

resource "aws_vpc" "main" {
  cidr_block = "10.57.0.0/16"
}

resource "aws_subnet" "private" {
  vpc_id            = aws_vpc.main.id
  cidr_block        = "10.57.1.0/24"
  availability_zone = "eu-west-1a"
}

resource "aws_security_group" "function" {
  vpc_id = aws_vpc.main.id
  egress {
    from_port   = 0
    to_port     = 0
    protocol    = "-1"
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_sqs_queue" "signals" {
  for_each = toset(["started", "proceed"])
  name     = each.key
}

resource "aws_cloudwatch_log_group" "function" {
  name              = "/aws/lambda/orders"
  retention_in_days = 7
}

resource "aws_iam_role" "function" {
  name = "orders"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "lambda.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy_attachment" "function" {
  role       = aws_iam_role.function.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AWSLambdaVPCAccessExecutionRole"
}

resource "aws_lambda_function" "orders" {
  function_name    = "orders"
  role             = aws_iam_role.function.arn
  runtime          = "python3.13"
  handler          = "handler.handle"
  filename         = "handler.zip"
  source_code_hash = filebase64sha256("handler.zip")
  timeout          = 120
  memory_size      = 256
  publish          = true
  tags             = { team = "shop" }
  depends_on       = [aws_cloudwatch_log_group.function]

  environment {
    variables = { for name, queue in aws_sqs_queue.signals : upper(name) => queue.url }
  }

  vpc_config {
    subnet_ids         = [aws_subnet.private.id]
    security_group_ids = [aws_security_group.function.id]
  }
}

resource "aws_lambda_alias" "live" {
  name             = "live"
  function_name    = aws_lambda_function.orders.function_name
  function_version = aws_lambda_function.orders.version
}

resource "aws_lambda_permission" "events" {
  function_name = aws_lambda_function.orders.function_name
  qualifier     = aws_lambda_alias.live.name
  action        = "lambda:InvokeFunction"
  principal     = "events.amazonaws.com"
  source_arn    = "arn:aws:events:eu-west-1:000000000000:rule/nightly"
}

resource "aws_apigatewayv2_api" "orders" {
  name          = "orders"
  protocol_type = "HTTP"

  cors_configuration {
    allow_origins = ["https://shop.example"]
    allow_methods = ["GET"]
  }
}

resource "aws_apigatewayv2_integration" "live" {
  for_each               = toset(["1.0", "2.0"])
  api_id                 = aws_apigatewayv2_api.orders.id
  integration_type       = "AWS_PROXY"
  integration_uri        = aws_lambda_alias.live.invoke_arn
  payload_format_version = each.key
}

resource "aws_apigatewayv2_route" "live" {
  for_each  = aws_apigatewayv2_integration.live
  api_id    = aws_apigatewayv2_api.orders.id
  route_key = "GET /${each.key}"
  target    = "integrations/${each.value.id}"
}

resource "aws_apigatewayv2_stage" "default" {
  api_id      = aws_apigatewayv2_api.orders.id
  name        = "$default"
  auto_deploy = true
}
