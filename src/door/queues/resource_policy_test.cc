#include "door/queues/resource_policy.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace coterie::door::queues {
namespace {

std::string AllowPolicyWith(std::string_view members) {
  return R"({"Statement": [{"Effect": "Allow", )" + std::string(members) + "}]}";
}

std::string SnsPolicyWith(std::string_view members) {
  return AllowPolicyWith(R"("Principal": {"Service": "sns.amazonaws.com"}, )" +
                         std::string(members));
}

std::string PolicyWithCondition(std::string_view condition) {
  return AllowPolicyWith(R"("Principal": "*", "Action": "sqs:*", "Condition": )" +
                         std::string(condition));
}

bool AdmitsOrdersTopic(const std::string& policy) {
  return PolicyAllowsSender(
      policy, {.service = "sns.amazonaws.com", .arn = "arn:aws:sns:eu-west-1:000000000000:orders"},
      "sqs:sendmessage", "arn:aws:sqs:coterie:000000000000:billing");
}

// A statement admits a topic if it names the service, the action and the queue, in any region, and
// all its conditions hold.
TEST(ResourcePolicy, AdmitsTheSendersThatItNames) {
  for (
      const std::string& policy : {
          SnsPolicyWith(R"("Action": ["sqs:ReceiveMessage", "SQS:Send*"])"),
          SnsPolicyWith(R"("Action": "*", "Resource": "arn:aws:sqs:us-east-1:*:billing")"),
          PolicyWithCondition(R"({"ArnEquals": {"aws:SourceArn": "arn:aws:sns:*:*:ord*"}})"),
          PolicyWithCondition(R"({"StringEquals": {"AWS:SourceOwner": "000000000000"}})"),
          PolicyWithCondition(
              R"({"StringEquals": {"aws:SourceArn": ["x", "arn:aws:sns:r:000000000000:orders"]}})"),
      }) {
    EXPECT_EQ(WhyPolicyIsRefused(policy), "") << policy;
    EXPECT_TRUE(AdmitsOrdersTopic(policy)) << policy;
  }
  for (const std::string& policy : {
           std::string("{}"),
           SnsPolicyWith(R"("Action": "sqs:ReceiveMessage")"),
           SnsPolicyWith(R"("Action": "*", "Resource": "arn:aws:sqs:*:*:billing2")"),
           AllowPolicyWith(R"("Principal": {"Service": "s3.amazonaws.com"}, "Action": "*")"),
           AllowPolicyWith(R"("Principal": {"AWS": "000000000000"}, "Action": "*")"),
           PolicyWithCondition(R"({"StringEquals": {"aws:SourceArn": "arn:aws:sns:*:*:ord*"}})"),
           PolicyWithCondition(R"({"ArnLike": {"aws:SourceArn": "arn:aws:sns:*:1:orders"}})"),
           PolicyWithCondition(
               R"({"StringLike": {"aws:SourceArn": "*", "aws:SourceAccount": "1"}})"),
       }) {
    EXPECT_EQ(WhyPolicyIsRefused(policy), "") << policy;
    EXPECT_FALSE(AdmitsOrdersTopic(policy)) << policy;
  }
}

// What cannot be enforced is refused. If it is stored all the same, it admits no more than it says.
TEST(ResourcePolicy, RefusesWhatItCannotEnforce) {
  for (const std::string& policy : {
           std::string("{"),
           std::string(R"({"Statement": {"Effect": "Deny", "Principal": "*", "Action": "*"}})"),
           SnsPolicyWith(R"("NotAction": "sqs:DeleteQueue")"),
           SnsPolicyWith(R"("Action": 1)"),
           AllowPolicyWith(R"("Action": "*")"),
           AllowPolicyWith(R"("Principal": {"AWS": "arn:aws:iam::0:user/ann"}, "Action": "*")"),
           PolicyWithCondition(R"({"ArnNotEquals": {"aws:SourceArn": "x"}})"),
           PolicyWithCondition(R"({"StringLike": {"aws:SourceVpc": "*"}})"),
       }) {
    EXPECT_NE(WhyPolicyIsRefused(policy), "") << policy;
    EXPECT_FALSE(AdmitsOrdersTopic(policy)) << policy;
  }
  EXPECT_NE(WhyPolicyIsRefused(PolicyWithCondition("{}")), "");
  EXPECT_TRUE(AdmitsOrdersTopic(PolicyWithCondition("{}")));
}

}  // namespace
}  // namespace coterie::door::queues
