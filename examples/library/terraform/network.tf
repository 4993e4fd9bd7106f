resource "aws_vpc" "library" {
  cidr_block = "10.52.0.0/16"
}

resource "aws_subnet" "library" {
  count             = 2
  vpc_id            = aws_vpc.library.id
  cidr_block        = cidrsubnet(aws_vpc.library.cidr_block, 8, count.index)
  availability_zone = "${var.region}${["a", "b"][count.index]}"
}

resource "aws_internet_gateway" "library" {
  vpc_id = aws_vpc.library.id
}

resource "aws_route" "internet" {
  route_table_id         = aws_vpc.library.main_route_table_id
  destination_cidr_block = "0.0.0.0/0"
  gateway_id             = aws_internet_gateway.library.id
}

resource "aws_security_group" "load_balancer" {
  name   = "library-load-balancer"
  vpc_id = aws_vpc.library.id
  ingress {
    protocol    = "tcp"
    from_port   = 443
    to_port     = 443
    cidr_blocks = ["0.0.0.0/0"]
  }
  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_security_group" "tasks" {
  name   = "library-tasks"
  vpc_id = aws_vpc.library.id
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

resource "aws_security_group" "search" {
  name   = "library-search"
  vpc_id = aws_vpc.library.id
  ingress {
    protocol        = "tcp"
    from_port       = 443
    to_port         = 443
    security_groups = [aws_security_group.tasks.id]
  }
}
