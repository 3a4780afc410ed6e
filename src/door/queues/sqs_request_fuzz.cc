#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/testing/fuzzer.h"
#include "door/queues/resource_policy.h"
#include "door/queues/sqs_request.h"

// Any bytes as the body of a request, and as a policy.
COT_FUZZER(door_queues_fuzz)(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto request = coterie::door::queues::ReadSqsRequest(bytes);
  if (request) (void)coterie::door::queues::SumOf(request->one.attributes);
  (void)coterie::door::queues::ReadRedrivePolicy(bytes);
  (void)coterie::door::queues::ReadRedriveAllowPolicy(bytes);
  (void)coterie::door::queues::WhyPolicyIsRefused(bytes);
  (void)coterie::door::queues::PolicyAllowsSender(
      bytes, {.service = "sns.amazonaws.com", .arn = "arn:aws:sns:r:0:t"}, "sqs:sendmessage",
      "arn:aws:sqs:r:0:q");
  return 0;
}
