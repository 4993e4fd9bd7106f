resource "aws_opensearch_domain" "books" {
  domain_name    = "books"
  engine_version = "OpenSearch_2.19"
  cluster_config {
    instance_type = "t3.small.search"
  }
  ebs_options {
    ebs_enabled = true
    volume_size = 10
  }
  domain_endpoint_options {
    enforce_https       = true
    tls_security_policy = "Policy-Min-TLS-1-2-2019-07"
  }
  vpc_options {
    subnet_ids         = [aws_subnet.library[0].id]
    security_group_ids = [aws_security_group.search.id]
  }
  # The security group decides who reaches the domain.
  access_policies = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "es:ESHttp*", Principal = { AWS = "*" }, Resource = "arn:aws:es:${var.region}:*:domain/books/*" }]
  })
}

resource "aws_ecs_cluster" "library" {
  name = "library"
}

resource "aws_cloudwatch_log_group" "api" {
  name = "/ecs/library"
}

resource "aws_iam_role" "tasks" {
  name = "library-tasks"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ecs-tasks.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy_attachment" "execution" {
  role       = aws_iam_role.tasks.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy"
}

resource "aws_iam_role_policy" "mail" {
  role = aws_iam_role.tasks.name
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "ses:SendEmail", Resource = "arn:aws:ses:${var.region}:*:identity/*" }]
  })
}

resource "aws_ecs_task_definition" "api" {
  family                   = "library"
  requires_compatibilities = ["FARGATE"]
  network_mode             = "awsvpc"
  cpu                      = 256
  memory                   = 512
  execution_role_arn       = aws_iam_role.tasks.arn
  task_role_arn            = aws_iam_role.tasks.arn
  container_definitions = jsonencode([{
    name            = "api"
    image           = var.image
    portMappings    = [{ containerPort = 8080 }]
    linuxParameters = { initProcessEnabled = true }
    environment = [
      { name = "AWS_EC2_METADATA_DISABLED", value = "true" },
      { name = "SEARCH_HOST", value = aws_opensearch_domain.books.endpoint },
      { name = "SENDER", value = "desk@${var.domain}" },
    ]
    logConfiguration = {
      logDriver = "awslogs"
      options   = { awslogs-group = aws_cloudwatch_log_group.api.name, awslogs-region = var.region, awslogs-stream-prefix = "library" }
    }
  }])
}

resource "aws_ecs_service" "api" {
  name                              = "api"
  cluster                           = aws_ecs_cluster.library.id
  task_definition                   = aws_ecs_task_definition.api.arn
  launch_type                       = "FARGATE"
  desired_count                     = 1
  health_check_grace_period_seconds = 180
  network_configuration {
    subnets          = aws_subnet.library[*].id
    security_groups  = [aws_security_group.tasks.id]
    assign_public_ip = true
  }
  load_balancer {
    target_group_arn = aws_lb_target_group.api.arn
    container_name   = "api"
    container_port   = 8080
  }
  depends_on = [aws_lb_listener.api, aws_iam_role_policy.mail]
}
