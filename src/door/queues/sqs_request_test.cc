#include "door/queues/sqs_request.h"

#include <gtest/gtest.h>

namespace coterie::door::queues {
namespace {

TEST(SqsRequest, HasOneMessageOrABatch) {
  const auto one = ReadSqsRequest(
      R"({"QueueUrl":"http://h:1/000000000000/jobs","MessageBody":"x","DelaySeconds":3,
          "MessageAttributes":{"n":{"DataType":"Number","StringValue":"7"},
                               "b":{"DataType":"Binary","BinaryValue":"AAE="}}})");
  ASSERT_TRUE(one.has_value()) << Describe(one.error());
  EXPECT_EQ(one->queue, "jobs");
  EXPECT_EQ(one->one.body, "x");
  EXPECT_EQ(one->one.delay_s, 3);
  EXPECT_EQ(one->one.attributes.at("b").value, std::string("\0\1", 2));
  EXPECT_FALSE(one->entries.has_value());
  const auto batch =
      ReadSqsRequest(R"({"QueueName":"q","Entries":[{"Id":"a","ReceiptHandle":"1-2-3"}]})");
  ASSERT_TRUE(batch && batch->entries && batch->entries->size() == 1);
  EXPECT_EQ(batch->entries->front().receipt, "1-2-3");
}

TEST(SqsRequest, IsRoutedByTheQueueThatItIsServedFor) {
  for (const char* const json : {R"({"MessageBody":"x","QueueUrl":"http://h:1/0/jobs"})",
                                 R"({"QueueUrl":"http://h:1/0/other","QueueName":"jobs"})",
                                 R"({"QueueName":"jobs","QueueUrl":null})"}) {
    EXPECT_EQ(QueueOfSqsRequest(json), "jobs");
    EXPECT_EQ(ReadSqsRequest(json).value_or(SqsRequest()).queue, "jobs");
  }
  for (const char* const json : {"", "[]", "{}", R"({"QueueName":7})"})
    EXPECT_EQ(QueueOfSqsRequest(json), "");
}

TEST(SqsRequest, IsRefusedWhereItsTypesAreWrong) {
  for (const std::string_view json :
       {"", "[]", R"({"QueueUrl":7})", R"({"Entries":[7]})", R"({"Attributes":{"a":1}})",
        R"({"MessageAttributes":{"a":{"StringValue":"x"}}})",
        R"({"MessageAttributes":{"a":{"DataType":"Binary","BinaryValue":"*"}}})"}) {
    EXPECT_FALSE(ReadSqsRequest(json).has_value()) << json;
  }
}

// By the algorithm that Amazon documents, done by hand.
TEST(SqsRequest, SumsAttributesAsClientsDo) {
  EXPECT_EQ(SumOf({}), "");
  EXPECT_EQ(SumOf({{"b", {"Binary", std::string("\0\1", 2)}}, {"a", {"String", "x"}}}),
            "fa20e2def088daf7b14bc51e836c5547");
}

TEST(SqsRequest, TakesPoliciesInBothForms) {
  for (const std::string_view json :
       {R"({"deadLetterTargetArn":"arn:aws:sqs:r:1:dead","maxReceiveCount":3})",
        R"({"deadLetterTargetArn":"arn:aws:sqs:r:1:dead","maxReceiveCount":"3"})"}) {
    const auto policy = ReadRedrivePolicy(json);
    ASSERT_TRUE(policy.has_value()) << json;
    EXPECT_EQ(policy->queue, "dead");
    EXPECT_EQ(policy->deliveries_max, 3u);
  }
  EXPECT_FALSE(ReadRedrivePolicy(R"({"deadLetterTargetArn":"dead"})").has_value());
}

}  // namespace
}  // namespace coterie::door::queues
