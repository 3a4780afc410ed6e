#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "door/queues/message.h"
#include "node/kind/streams.h"

namespace coterie::door::queues {

/// The results of this node's recent receives, by the attempt ID that the client chose, so that a
/// client that lost a response can repeat the request. The oldest are dropped when they expire or
/// exceed the memory limit.
class ReceiveAttempts {
 public:
  /// Replaces an earlier result of the same attempt.
  void Remember(const node::StreamId& queue, std::string_view attempt,
                const std::vector<Message>& messages, Instant now);
  /// Empty if the attempt is unknown or has expired.
  std::vector<Message> Find(const node::StreamId& queue, std::string_view attempt, Instant now);
  /// Drops the attempt that returned this receipt, if there is one.
  void Invalidate(const node::StreamId& queue, std::string_view receipt);

 private:
  struct Attempt {
    node::StreamId queue;
    std::string id;
    std::vector<Message> messages;
    Instant expires;
    std::size_t bytes;
  };
  using Position = std::list<Attempt>::iterator;
  using Index = std::map<std::pair<node::StreamId, std::string>, Position>;

  void Erase(Position attempt);
  void Evict(Instant now);

  std::list<Attempt> attempts_;  // oldest first
  Index by_id_;
  Index by_receipt_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::door::queues
