resource "aws_lb" "api" {
  name            = "library"
  subnets         = aws_subnet.library[*].id
  security_groups = [aws_security_group.load_balancer.id]
  depends_on      = [aws_route.internet]
}

resource "aws_lb_target_group" "api" {
  name                 = "library"
  vpc_id               = aws_vpc.library.id
  protocol             = "HTTP"
  port                 = 8080
  target_type          = "ip"
  deregistration_delay = 5
  health_check {
    path              = "/health"
    interval          = 5
    timeout           = 4
    healthy_threshold = 2
  }
}

# The page's script gets 401 until the user has signed in.
resource "aws_lb_listener" "api" {
  load_balancer_arn = aws_lb.api.arn
  port              = 443
  protocol          = "HTTPS"
  certificate_arn   = aws_acm_certificate_validation.load_balancer.certificate_arn
  default_action {
    type = "authenticate-oidc"
    authenticate_oidc {
      issuer                     = var.identity_provider.issuer
      authorization_endpoint     = "${var.identity_provider.issuer}/authorize"
      token_endpoint             = "${var.identity_provider.issuer}/token"
      user_info_endpoint         = "${var.identity_provider.issuer}/userinfo"
      client_id                  = var.identity_provider.client_id
      client_secret              = var.identity_provider.client_secret
      scope                      = "openid email profile"
      on_unauthenticated_request = "deny"
    }
  }
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.api.arn
  }
}

resource "aws_lb_listener_rule" "sign_in" {
  listener_arn = aws_lb_listener.api.arn
  condition {
    path_pattern {
      values = ["/api/sign-in"]
    }
  }
  action {
    type = "authenticate-oidc"
    authenticate_oidc {
      issuer                     = var.identity_provider.issuer
      authorization_endpoint     = "${var.identity_provider.issuer}/authorize"
      token_endpoint             = "${var.identity_provider.issuer}/token"
      user_info_endpoint         = "${var.identity_provider.issuer}/userinfo"
      client_id                  = var.identity_provider.client_id
      client_secret              = var.identity_provider.client_secret
      scope                      = "openid email profile"
      on_unauthenticated_request = "authenticate"
    }
  }
  action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.api.arn
  }
}
