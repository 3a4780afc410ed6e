#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::door::queues {

/// A message's attribute as Amazon SQS has it: "String", "Number" or "Binary", and perhaps ".WHAT".
struct SqsAttribute {
  std::string type;
  std::string value;
  bool binary() const { return type.starts_with("Binary"); }
};
using SqsAttributes = std::map<std::string, SqsAttribute>;

/// One message, or one receipt, of a request: a batch has several, each with an id.
struct SqsEntry {
  std::string id;
  std::string body;
  std::string group;
  std::string once;  ///< MessageDeduplicationId
  std::string receipt;
  SqsAttributes attributes;
  SqsAttributes system_attributes;
  std::optional<std::int64_t> delay_s;
  std::optional<std::int64_t> lock_s;  ///< VisibilityTimeout
};

/// The members of a request, whichever it is: they have the same meaning in all of them.
struct SqsRequest {
  std::string queue;  ///< of its URL, or its name
  SqsEntry one;
  std::optional<std::vector<SqsEntry>> entries;
  std::map<std::string, std::string> attributes;  ///< of the queue
  std::vector<std::string> wanted_of_queue;       ///< and of messages: what Amazon knows of them
  std::vector<std::string> wanted_of_messages;
  std::map<std::string, std::string> tags;
  std::vector<std::string> tag_keys;
  std::string attempt;  ///< ReceiveRequestAttemptId
  std::string prefix;
  std::string after;  ///< NextToken
  std::optional<std::int64_t> max;
  std::optional<std::int64_t> wait_s;
};
/// Error kMalformed, with what is wrong.
Result<SqsRequest> ReadSqsRequest(std::string_view json);
/// Only its `queue`; "": it names none, or is malformed.
std::string QueueOfSqsRequest(std::string_view json);

/// Where a queue's dead letters go, and when a message is one.
struct RedrivePolicy {
  std::string queue;
  std::uint32_t deliveries_max = 0;
};
/// nullopt: it is damaged.
std::optional<RedrivePolicy> ReadRedrivePolicy(std::string_view json);

/// Which queues may use a queue for their dead letters.
struct RedriveAllowPolicy {
  bool all = false;
  std::vector<std::string> queues;
};
/// nullopt: it is invalid.
std::optional<RedriveAllowPolicy> ReadRedriveAllowPolicy(std::string_view json);

/// The sum by which clients check attributes; "": there are none.
std::string SumOf(const SqsAttributes& attributes);

}  // namespace coterie::door::queues
