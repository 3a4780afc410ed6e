#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::door::redis {

/// Detects pub/sub messages that are lost between nodes. Each message carries a stamp, which says
/// how many its node has sent before, and how long ago the last one was.
class PublishSequence {
 public:
  /// `announce` sends a stamp without a message to all nodes. That happens for some time after each
  /// message, so that the loss of the last one is noticed too.
  PublishSequence(runtime::World& world, std::function<void(std::string_view stamp)> announce);

  /// Counts a message of this node, and returns its stamp.
  std::string Next();
  /// If messages before `stamp` are missing, returns when the last of them was due.
  std::optional<Instant> Receive(NodeId from, std::string_view stamp, bool has_message);

 private:
  struct Count {
    std::uint64_t incarnation = 0;  // differs after a restart
    std::uint64_t messages = 0;
  };
  std::string Stamp() const;
  runtime::Task<void> Announce();

  runtime::World& world_;
  std::function<void(std::string_view)> announce_;
  Count sent_;
  Instant sent_at_{};
  bool announcing_ = false;
  std::map<NodeId, Count> received_;
  runtime::Scope scope_;  // last: its task uses everything above
};

}  // namespace coterie::door::redis
