resource "aws_route53_zone" "library" {
  name = var.domain
}

resource "aws_acm_certificate" "distribution" {
  provider          = aws.global
  domain_name       = var.domain
  validation_method = "DNS"
}

resource "aws_acm_certificate" "load_balancer" {
  domain_name       = var.domain
  validation_method = "DNS"
}

# One record validates a name in all regions.
resource "aws_route53_record" "validation" {
  zone_id = aws_route53_zone.library.zone_id
  name    = one(aws_acm_certificate.distribution.domain_validation_options).resource_record_name
  type    = "CNAME"
  ttl     = 60
  records = [one(aws_acm_certificate.distribution.domain_validation_options).resource_record_value]
}

resource "aws_acm_certificate_validation" "distribution" {
  provider        = aws.global
  certificate_arn = aws_acm_certificate.distribution.arn
  depends_on      = [aws_route53_record.validation]
}

resource "aws_acm_certificate_validation" "load_balancer" {
  certificate_arn = aws_acm_certificate.load_balancer.arn
  depends_on      = [aws_route53_record.validation]
}

resource "aws_route53_record" "site" {
  zone_id = aws_route53_zone.library.zone_id
  name    = var.domain
  type    = "A"
  alias {
    name                   = aws_cloudfront_distribution.library.domain_name
    zone_id                = aws_cloudfront_distribution.library.hosted_zone_id
    evaluate_target_health = false
  }
}
