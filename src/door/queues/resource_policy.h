#pragma once

#include <string>
#include <string_view>

// The Policy of a queue or a topic. It decides which topics and buckets may send to it; what users
// may do follows from their grants alone.
namespace coterie::door::queues {

/// A message that one of Amazon's services sends on behalf of a topic or a bucket.
struct ServiceSender {
  std::string_view service;  ///< "sns.amazonaws.com"
  std::string arn;           ///< of the topic or the bucket
};

/// Why the policy cannot be enforced as Amazon would; "": it can.
std::string WhyPolicyIsRefused(std::string_view json);

/// Whether a statement allows `sender` the action, in lower case, on the queue or topic with that
/// ARN. The regions of ARNs are ignored. `json` may be any text: a statement that would be refused
/// allows no more than in Amazon's service, and a Deny forbids everything.
bool PolicyAllowsSender(std::string_view json, const ServiceSender& sender, std::string_view action,
                        std::string_view target_arn);

}  // namespace coterie::door::queues
