resource "aws_db_subnet_group" "shop" {
  name       = "shop"
  subnet_ids = aws_subnet.shop[*].id
}

resource "aws_db_parameter_group" "shop" {
  name   = "shop"
  family = "postgres17"
  parameter {
    name  = "log_min_duration_statement"
    value = "250"
  }
}

resource "aws_db_instance" "orders" {
  identifier                  = "orders"
  engine                      = "postgres"
  engine_version              = "17"
  instance_class              = "db.t4g.micro"
  allocated_storage           = 20
  db_name                     = "shop"
  username                    = "shop"
  manage_master_user_password = true
  parameter_group_name        = aws_db_parameter_group.shop.name
  db_subnet_group_name        = aws_db_subnet_group.shop.name
  vpc_security_group_ids      = [aws_security_group.data["database"].id]
  skip_final_snapshot         = true
}

resource "aws_elasticache_subnet_group" "shop" {
  name       = "shop"
  subnet_ids = aws_subnet.shop[*].id
}

resource "aws_elasticache_replication_group" "pages" {
  replication_group_id = "pages"
  description          = "The shop's rendered pages"
  engine               = "redis"
  engine_version       = "7.1"
  node_type            = "cache.t4g.micro"
  num_cache_clusters   = 2
  subnet_group_name    = aws_elasticache_subnet_group.shop.name
  security_group_ids   = [aws_security_group.data["cache"].id]
}

resource "aws_sqs_queue" "orders" {
  name = "orders"
}
