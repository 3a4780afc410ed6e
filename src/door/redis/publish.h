#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "door/redis/publish_sequence.h"
#include "node/host/transport.h"
#include "runtime/memory_pool.h"
#include "runtime/shared_message.h"

namespace coterie::door::redis {

class Connection;

/// What a subscription names. Shard channels are a space of names of their own.
enum class Topic : std::uint8_t { kChannel, kPattern, kShard };

/// Channels and their subscribers on this node, and the way of a message to those of the others:
/// at most once, as in Redis. Order per publisher and channel is kept. Subscribers that may have
/// missed a message are disconnected, which is how Redis clients learn of a loss.
class Publisher {
 public:
  /// `transport` may be null: a node alone. Registers for FrameType::kPublish.
  Publisher(runtime::World& world, NodeId self, node::Transport* transport,
            std::function<std::vector<NodeId>()> other_nodes, runtime::MemoryCharge memory);

  void Subscribe(Connection& connection, Topic topic, std::string_view name);
  void Unsubscribe(Connection& connection, Topic topic, std::string_view name);
  /// Ends every subscription of a connection.
  void Forget(Connection& connection);

  /// To the subscribers here and to every other node; answers how many took it here.
  std::size_t Publish(std::string_view channel, std::string_view message, bool shard = false);
  /// Channels with subscribers here, in order, that match `pattern` ("": all).
  std::vector<std::string> Channels(std::string_view pattern, bool shard = false) const;
  std::size_t Subscribers(std::string_view channel, bool shard = false) const;
  /// Connections here that a message to `channel` would go to, those by patterns included.
  std::size_t Receivers(std::string_view channel) const;
  /// Scripts on other reactors need Receivers too. `changed` is told each new count of subscribers,
  /// for Mirror on those reactors.
  using CountChanged = std::function<void(Topic, std::string_view name, std::size_t count)>;
  void OnCountChanged(CountChanged changed) { count_changed_ = std::move(changed); }
  void Mirror(Topic topic, const std::string& name, std::size_t count);
  std::vector<std::string> Patterns() const;
  std::size_t patterns() const { return patterns_.size(); }
  std::size_t channels() const { return channels_.size(); }
  /// What the subscriptions take.
  std::size_t bytes() const { return memory_.bytes(); }
  std::uint64_t messages() const { return messages_; }
  /// Of all messages, counted for each receiver.
  std::uint64_t pushed_bytes() const { return pushed_bytes_; }
  /// Sends a message to the subscribers of this node only, and returns their number.
  std::size_t Deliver(std::string_view channel, std::string_view message);
  /// Whether any node has published on Sentinel::kHelloChannel.
  bool sentinel_hello_seen() const { return sentinel_hello_seen_; }

 private:
  using Subscribed = std::map<std::string, std::map<std::uint64_t, Connection*>, std::less<>>;
  Subscribed& Of(Topic topic);
  void Broadcast(std::string_view body);
  void OnFrame(NodeId from, std::string_view body);
  void DisconnectOlderSubscribers(Instant lost_at);
  void ReportCount(Topic topic, std::string_view name);
  std::size_t DeliverToShard(std::string_view channel, std::string_view message);

  runtime::SharedMessages& shared_;
  NodeId self_;
  node::Transport* transport_;
  std::function<std::vector<NodeId>()> other_nodes_;
  Subscribed channels_, patterns_, shards_;
  runtime::MemoryCharge memory_;
  CountChanged count_changed_;
  std::map<std::string, std::size_t, std::less<>> mirrored_channels_, mirrored_patterns_;
  std::uint64_t messages_ = 0;
  std::uint64_t pushed_bytes_ = 0;
  bool sentinel_hello_seen_ = false;
  PublishSequence sequence_;
};

}  // namespace coterie::door::redis
