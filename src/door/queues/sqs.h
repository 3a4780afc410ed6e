#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "access/grant.h"
#include "door/queues/queues_door.h"
#include "door/queues/sqs_request.h"
#include "model/streams/in_order.h"

namespace coterie::door::queues {

/// Why a request of an Amazon client is refused, in its words.
struct SqsRefusal {
  std::string_view type;  ///< of the exception that its client throws
  std::string message;
  int status = 400;  ///< from 500 on clients try again by themselves
};
SqsRefusal RefusalOf(const Error& error);
SqsRefusal MissingParameter(std::string_view name);
using SqsAnswer = std::expected<std::string, SqsRefusal>;  // JSON; "": nothing is to be said

/// One request of an Amazon client.
struct SqsCall {
  Call& call;
  SqsRequest in;
  /// As it was when the request came. Only CreateQueue and ListQueues are served without one.
  node::StreamInfo queue{};
  /// Set by a FIFO topic, so that a standard queue also stores its message once.
  std::string deduplication_id{};
  std::string UrlOf(std::string_view name) const;
};

/// Accounts are Amazon's; there is one here.
inline constexpr std::string_view kSqsAccount = "000000000000";
std::string ArnOf(std::string_view queue);
/// A UUID in the format of version 4, which is the same for the same `seed`.
std::string UuidOf(std::string_view seed);

/// Whether the queue of that name is a FIFO queue.
inline bool IsFifo(std::string_view queue) { return streams::IsInOrder(queue); }

struct SqsAction {
  std::string_view name;
  access::Access access;
  runtime::Task<SqsAnswer> (*serve)(SqsCall* call);  ///< null: it is not served, and says so
};
/// nullptr: Amazon has none of that name.
const SqsAction* FindSqsAction(std::string_view name);

// sqs_queues.cc
runtime::Task<SqsAnswer> CreateQueue(SqsCall* call);
runtime::Task<SqsAnswer> DeleteQueue(SqsCall* call);
runtime::Task<SqsAnswer> GetQueueAttributes(SqsCall* call);
runtime::Task<SqsAnswer> GetQueueUrl(SqsCall* call);
runtime::Task<SqsAnswer> ListDeadLetterSourceQueues(SqsCall* call);
runtime::Task<SqsAnswer> ListQueues(SqsCall* call);
runtime::Task<SqsAnswer> PurgeQueue(SqsCall* call);
runtime::Task<SqsAnswer> SetQueueAttributes(SqsCall* call);
// sqs_metadata.cc
runtime::Task<SqsAnswer> ListQueueTags(SqsCall* call);
runtime::Task<SqsAnswer> TagQueue(SqsCall* call);
runtime::Task<SqsAnswer> UntagQueue(SqsCall* call);
// sqs_messages.cc
/// The entries of a batch, or the one that the request is about.
std::expected<std::vector<SqsEntry>, SqsRefusal> EntriesOf(const SqsRequest& request);
/// What counts toward the size limits: the body, and the names, types and values of attributes.
std::size_t PayloadBytesOf(const SqsEntry& entry);
runtime::Task<SqsAnswer> ChangeMessageVisibility(SqsCall* call);
runtime::Task<SqsAnswer> DeleteMessage(SqsCall* call);
runtime::Task<SqsAnswer> ReceiveMessage(SqsCall* call);
runtime::Task<SqsAnswer> SendMessage(SqsCall* call);

}  // namespace coterie::door::queues
