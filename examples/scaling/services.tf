locals {
  server = { script = file("${path.module}/serve.sh"), status = 200, cpu_ms = 0, labels = {} }
  tasks = {
    web     = merge(local.server, { cpu_ms = 20 })
    api     = merge(local.server, { status = var.api_status })
    preview = local.server
    # The worker only waits, so you decide when the backlog shrinks.
    worker = merge(local.server, { script = "trap exit TERM; sleep 86400 & wait" })
    report = merge(local.server, { script = "echo report for $DUE", labels = { "drydock.sim/run-for-ms" = "100" } })
  }
}

resource "aws_ecs_cluster" "main" {
  name = "scaling"
  setting {
    name  = "containerInsights"
    value = "enhanced"
  }
}

resource "aws_ecs_task_definition" "main" {
  for_each                 = local.tasks
  family                   = each.key
  requires_compatibilities = ["FARGATE"]
  network_mode             = "awsvpc"
  cpu                      = 256
  memory                   = 512
  skip_destroy             = true
  container_definitions = jsonencode([{
    name         = "app"
    image        = var.image
    command      = ["sh", "-c", each.value.script]
    portMappings = [{ containerPort = 8080 }]
    environment = [
      { name = "CPU_MS", value = tostring(each.value.cpu_ms) },
      { name = "STATUS", value = tostring(each.value.status) },
    ]
    dockerLabels = merge(each.value.labels, {
      "drydock.sim/http-cpu-ms"  = tostring(each.value.cpu_ms)
      "drydock.sim/http-status"  = tostring(each.value.status)
      "drydock.sim/check-status" = "200"
    })
  }])
}

resource "aws_ecs_service" "main" {
  for_each        = { web = 1, api = 1, preview = 0, worker = 0 }
  name            = each.key
  cluster         = aws_ecs_cluster.main.id
  task_definition = aws_ecs_task_definition.main[each.key].arn
  launch_type     = "FARGATE"
  desired_count   = each.value
  depends_on      = [aws_lb_listener.main]

  network_configuration {
    subnets          = aws_subnet.main[*].id
    security_groups  = [aws_security_group.main.id]
    assign_public_ip = true
  }

  dynamic "load_balancer" {
    for_each = each.key == "worker" ? [] : [each.key]
    content {
      target_group_arn = aws_lb_target_group.main[each.key].arn
      container_name   = "app"
      container_port   = 8080
    }
  }

  dynamic "alarms" {
    for_each = each.key == "api" ? [each.key] : []
    content {
      alarm_names = [aws_cloudwatch_metric_alarm.errors.alarm_name]
      enable      = true
      rollback    = true
    }
  }

  lifecycle {
    ignore_changes = [desired_count]
  }
}

resource "aws_cloudwatch_metric_alarm" "errors" {
  alarm_name          = "api-errors"
  comparison_operator = "GreaterThanThreshold"
  threshold           = 5
  evaluation_periods  = 5
  datapoints_to_alarm = 2
  treat_missing_data  = "notBreaching"

  metric_query {
    id          = "percent"
    expression  = "100 * FILL(errors, 0) / requests"
    return_data = true
  }

  dynamic "metric_query" {
    for_each = { errors = "HTTPCode_Target_5XX_Count", requests = "RequestCount" }
    content {
      id = metric_query.key
      metric {
        namespace   = "AWS/ApplicationELB"
        metric_name = metric_query.value
        stat        = "Sum"
        period      = 60
        dimensions  = { LoadBalancer = aws_lb.main.arn_suffix, TargetGroup = aws_lb_target_group.main["api"].arn_suffix }
      }
    }
  }
}
