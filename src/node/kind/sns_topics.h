#pragma once

#include <string>

#include "base/status.h"
#include "runtime/task.h"

namespace coterie::node {

/// SNS topics and the policies of queues, for the notifications of buckets. It belongs to one
/// reactor, and checks no user's grants.
class SnsTopics {
 public:
  virtual ~SnsTopics() = default;

  /// Errors: kNoStream (there is no such topic), kPermissionDenied (its Policy does not allow the
  /// bucket).
  virtual runtime::Task<Status> CheckTopic(std::string topic, std::string bucket) = 0;
  /// Error kPermissionDenied: the queue's Policy does not allow the bucket.
  virtual runtime::Task<Status> CheckQueue(std::string queue, std::string bucket) = 0;
  /// Returns once every subscribed queue has the message. After an error, some may have it. Errors:
  /// as CheckTopic.
  virtual runtime::Task<Status> Publish(std::string topic, std::string bucket, std::string subject,
                                        std::string message) = 0;
};

}  // namespace coterie::node
