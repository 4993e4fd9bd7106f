locals {
  secret = aws_db_instance.orders.master_user_secret[0].secret_arn
}

resource "aws_ecs_cluster" "shop" {
  name = "shop"
}

resource "aws_cloudwatch_log_group" "shop" {
  name = "/ecs/shop"
}

resource "aws_iam_role" "tasks" {
  name = "shop-tasks"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ecs-tasks.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy_attachment" "execution" {
  role       = aws_iam_role.tasks.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy"
}

resource "aws_iam_role_policy" "data" {
  role = aws_iam_role.tasks.name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Action = ["sqs:SendMessage", "sqs:ReceiveMessage", "sqs:DeleteMessage"], Resource = aws_sqs_queue.orders.arn },
      { Effect = "Allow", Action = "secretsmanager:GetSecretValue", Resource = local.secret },
    ]
  })
}

resource "aws_ecs_task_definition" "shop" {
  for_each                 = toset(["web", "worker", "migrate"])
  family                   = "shop-${each.key}"
  requires_compatibilities = ["FARGATE"]
  network_mode             = "awsvpc"
  cpu                      = 256
  memory                   = 512
  execution_role_arn       = aws_iam_role.tasks.arn
  task_role_arn            = aws_iam_role.tasks.arn
  container_definitions = jsonencode([{
    name            = each.key
    image           = var.image
    command         = ["python3", "-u", "/shop.py", each.key]
    portMappings    = each.key == "web" ? [{ containerPort = 8080 }] : []
    linuxParameters = { initProcessEnabled = true }
    environment = [
      { name = "AWS_EC2_METADATA_DISABLED", value = "true" },
      { name = "CACHE_HOST", value = aws_elasticache_replication_group.pages.primary_endpoint_address },
      { name = "PGDATABASE", value = aws_db_instance.orders.db_name },
      { name = "PGHOST", value = aws_db_instance.orders.address },
      { name = "PGSSLMODE", value = "require" },
      { name = "QUEUE_URL", value = aws_sqs_queue.orders.url },
    ]
    secrets = [
      { name = "PGPASSWORD", valueFrom = "${local.secret}:password::" },
      { name = "PGUSER", valueFrom = "${local.secret}:username::" },
    ]
    logConfiguration = {
      logDriver = "awslogs"
      options   = { awslogs-group = aws_cloudwatch_log_group.shop.name, awslogs-region = var.region, awslogs-stream-prefix = "shop" }
    }
  }])
}

resource "aws_ecs_service" "shop" {
  for_each        = toset(["web", "worker"])
  name            = each.key
  cluster         = aws_ecs_cluster.shop.id
  task_definition = aws_ecs_task_definition.shop[each.key].arn
  launch_type     = "FARGATE"
  desired_count   = 1
  network_configuration {
    subnets          = aws_subnet.shop[*].id
    security_groups  = [aws_security_group.tasks.id]
    assign_public_ip = true
  }
  dynamic "load_balancer" {
    for_each = each.key == "web" ? [1] : []
    content {
      target_group_arn = aws_lb_target_group.web.arn
      container_name   = "web"
      container_port   = 8080
    }
  }
  depends_on = [aws_lb_listener.web, aws_iam_role_policy.data]
}
