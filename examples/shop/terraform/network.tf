resource "aws_vpc" "shop" {
  cidr_block = "10.51.0.0/16"
}

resource "aws_subnet" "shop" {
  count             = 2
  vpc_id            = aws_vpc.shop.id
  cidr_block        = cidrsubnet(aws_vpc.shop.cidr_block, 8, count.index)
  availability_zone = "${var.region}${["a", "b"][count.index]}"
}

resource "aws_internet_gateway" "shop" {
  vpc_id = aws_vpc.shop.id
}

resource "aws_route" "internet" {
  route_table_id         = aws_vpc.shop.main_route_table_id
  destination_cidr_block = "0.0.0.0/0"
  gateway_id             = aws_internet_gateway.shop.id
}

resource "aws_security_group" "load_balancer" {
  name   = "shop-load-balancer"
  vpc_id = aws_vpc.shop.id
  ingress {
    protocol    = "tcp"
    from_port   = 8080
    to_port     = 8080
    cidr_blocks = ["0.0.0.0/0"]
  }
  egress {
    protocol    = "tcp"
    from_port   = 8080
    to_port     = 8080
    cidr_blocks = [aws_vpc.shop.cidr_block]
  }
}

resource "aws_security_group" "tasks" {
  name   = "shop-tasks"
  vpc_id = aws_vpc.shop.id
  ingress {
    protocol        = "tcp"
    from_port       = 8080
    to_port         = 8080
    security_groups = [aws_security_group.load_balancer.id]
  }
  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_security_group" "data" {
  for_each = { database = 5432, cache = 6379 }
  name     = "shop-${each.key}"
  vpc_id   = aws_vpc.shop.id
  ingress {
    protocol        = "tcp"
    from_port       = each.value
    to_port         = each.value
    security_groups = [aws_security_group.tasks.id]
  }
}

resource "aws_lb" "shop" {
  name            = "shop-orders"
  subnets         = aws_subnet.shop[*].id
  security_groups = [aws_security_group.load_balancer.id]
  depends_on      = [aws_route.internet]
}

resource "aws_lb_target_group" "web" {
  name                 = "shop-web"
  vpc_id               = aws_vpc.shop.id
  protocol             = "HTTP"
  port                 = 8080
  target_type          = "ip"
  deregistration_delay = 5
  health_check {
    interval          = 5
    timeout           = 4
    healthy_threshold = 2
  }
}

resource "aws_lb_listener" "web" {
  load_balancer_arn = aws_lb.shop.arn
  port              = 8080
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.web.arn
  }
}
