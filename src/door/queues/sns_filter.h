#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "door/queues/sqs_request.h"

// The filter policies of SNS subscriptions.
namespace coterie::door::queues {

/// Whether the JSON object `message` passes `policy`. nullopt: the policy is invalid, has over 150
/// values, or uses an unsupported operator.
std::optional<bool> PassesFilter(std::string_view policy, std::string_view message);
/// A message's attributes as the object that a policy is applied to.
std::string FilterSubjectOf(const SqsAttributes& attributes);

}  // namespace coterie::door::queues
