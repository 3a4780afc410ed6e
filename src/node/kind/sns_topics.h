#pragma once

#include <string>

#include "base/status.h"
#include "runtime/task.h"

namespace coterie::node {

/// SNS topics, for services that publish to them. It belongs to one reactor, and checks no
/// permissions.
class SnsTopics {
 public:
  virtual ~SnsTopics() = default;

  /// Error kNoStream: there is no such topic.
  virtual runtime::Task<Status> CheckExists(std::string topic) = 0;
  /// Returns once every subscribed queue has the message. After an error, some may have it. Error
  /// kNoStream: there is no such topic.
  virtual runtime::Task<Status> Publish(std::string topic, std::string subject,
                                        std::string message) = 0;
};

}  // namespace coterie::node
