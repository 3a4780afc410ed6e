terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }
variable "with_policies" { type = bool }

provider "aws" {
  region                      = "us-east-1"
  access_key                  = "any"
  secret_key                  = "any"
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  endpoints {
    iam = var.endpoint
    sns = var.endpoint
    sqs = var.endpoint
    sts = var.endpoint
  }
}

resource "aws_sns_topic" "orders" { name = "orders" }

resource "aws_sqs_queue" "queue" {
  for_each = toset(["plain", "guarded"])
  name     = each.key
}

resource "aws_sns_topic_subscription" "queue" {
  for_each  = aws_sqs_queue.queue
  topic_arn = aws_sns_topic.orders.arn
  protocol  = "sqs"
  endpoint  = each.value.arn
}

data "aws_iam_policy_document" "from_orders" {
  statement {
    actions   = ["sqs:SendMessage"]
    resources = [aws_sqs_queue.queue["guarded"].arn]
    principals {
      type        = "*"
      identifiers = ["*"]
    }
    condition {
      test     = "ArnEquals"
      variable = "aws:SourceArn"
      values   = [aws_sns_topic.orders.arn]
    }
  }
}

resource "aws_sqs_queue_policy" "guarded" {
  count     = var.with_policies ? 1 : 0
  queue_url = aws_sqs_queue.queue["guarded"].id
  policy    = data.aws_iam_policy_document.from_orders.json
}

# To delete this one, the provider writes Amazon's default policy.
resource "aws_sns_topic_policy" "orders" {
  count = var.with_policies ? 1 : 0
  arn   = aws_sns_topic.orders.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "s3.amazonaws.com" }
      Action    = "SNS:Publish"
      Resource  = aws_sns_topic.orders.arn
      Condition = { ArnLike = { "aws:SourceArn" = "arn:aws:s3:::photos" } }
    }]
  })
}
