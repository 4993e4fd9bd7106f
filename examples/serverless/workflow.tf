variable "image" {
  description = "Any image with a shell."
  default     = "public.ecr.aws/docker/library/busybox"
}

resource "aws_vpc" "shop" {
  cidr_block = "10.58.0.0/16"
}

resource "aws_subnet" "shop" {
  vpc_id     = aws_vpc.shop.id
  cidr_block = "10.58.1.0/24"
}

resource "aws_internet_gateway" "shop" {
  vpc_id = aws_vpc.shop.id
}

resource "aws_route" "internet" {
  route_table_id         = aws_vpc.shop.main_route_table_id
  destination_cidr_block = "0.0.0.0/0"
  gateway_id             = aws_internet_gateway.shop.id
}

resource "aws_ecs_cluster" "shop" {
  name = "shop"
}

resource "aws_ecs_task_definition" "pack" {
  family                   = "pack"
  requires_compatibilities = ["FARGATE"]
  network_mode             = "awsvpc"
  cpu                      = 256
  memory                   = 512
  container_definitions    = jsonencode([{ name = "pack", image = var.image, entryPoint = ["sh", "-c"], command = ["test \"$ITEM\" != piano"] }])
}

resource "aws_sfn_state_machine" "order" {
  name     = "order"
  role_arn = aws_iam_role.shop.arn
  tags     = { team = "shop" }

  definition = jsonencode({
    StartAt = "Pack"
    States = {
      Pack = {
        Type     = "Task"
        Resource = "arn:aws:states:::ecs:runTask.sync"
        Parameters = {
          Cluster              = aws_ecs_cluster.shop.arn
          TaskDefinition       = aws_ecs_task_definition.pack.arn
          LaunchType           = "FARGATE"
          NetworkConfiguration = { AwsvpcConfiguration = { Subnets = [aws_subnet.shop.id], AssignPublicIp = "ENABLED" } }
          Overrides            = { ContainerOverrides = [{ Name = "pack", Environment = [{ Name = "ITEM", "Value.$" = "$.item" }] }] }
        }
        ResultPath = null
        Catch      = [{ ErrorEquals = ["States.TaskFailed"], ResultPath = null, Next = "Reject" }]
        Next       = "Confirm"
      }
      Confirm = {
        Type       = "Task"
        Resource   = "arn:aws:states:::sqs:sendMessage"
        Parameters = { QueueUrl = aws_sqs_queue.results["confirmed"].url, "MessageBody.$" = "$.item" }
        End        = true
      }
      Reject = {
        Type       = "Task"
        Resource   = "arn:aws:states:::sqs:sendMessage"
        Parameters = { QueueUrl = aws_sqs_queue.results["failed"].url, "MessageBody.$" = "States.Format('{} does not fit', $.item)" }
        End        = true
      }
    }
  })
}
