#include "door/redis/publish.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "base/coding.h"
#include "door/redis/channel_access.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

void Remove(auto& from, Connection& connection, std::string_view name) {
  const auto found = from.find(name);
  if (found == from.end()) return;
  found->second.erase(connection.id);
  if (found->second.empty()) from.erase(found);
}

/// In front of a shard channel's name between nodes, where such a name is followed by a mark as
/// well: a node that knows no shard channels gives the message to nobody.
constexpr std::string_view kShardPrefix("\0shard/", 7);
/// The byte after the channel and the message. A stamp may follow it.
constexpr char kPlainMessageMark = 0, kShardMessageMark = 1, kStampOnlyMark = 2;

std::set<std::string, std::less<>>& NamesOf(Connection& connection, Topic topic) {
  switch (topic) {
    case Topic::kPattern:
      return connection.patterns;
    case Topic::kShard:
      return connection.shard_channels;
    default:
      return connection.channels;
  }
}

/// Its name is kept by the connection and by the node, in three nodes of trees.
std::size_t SubscriptionBytes(std::string_view name) { return 256 + (2 * name.size()); }

/// A message for the subscribers of one name, encoded once for each version of the protocol. They
/// share a large payload, and small messages in runs.
class EncodedPush {
 public:
  /// `number` counts the node's messages.
  EncodedPush(runtime::SharedMessages& shared, std::string_view payload, std::uint64_t number,
              std::size_t subscribers)
      : shared_(shared),
        payload_(payload),
        in_runs_(subscribers > 1),
        run_place_((number * kGoldenRatio) >> (64 - kRunBits)) {}

  /// `names` precede the payload, and are the same in every call. Returns the encoded size.
  std::size_t SendTo(Connection& connection, std::initializer_list<std::string_view> names) {
    const int protocol = connection.context().protocol;
    runtime::SharedMessage& message = protocol == 2 ? resp2_ : resp3_;
    if (message.head.empty()) message = Encode(protocol, names);
    connection.Push(message);
    // This depends only on the message, so all subscribers end their runs at the same ones.
    if (in_runs_ && run_place_ < message.head.size()) connection.EndRunOfPushes();
    return message.size();
  }

 private:
  static constexpr int kRunBits = 15;  // a run has about 32 KiB
  static constexpr std::size_t kPayloadInRunBytesMax = std::size_t{16} << 10;
  static constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;  // spreads numbers evenly

  runtime::SharedMessage Encode(int protocol, std::initializer_list<std::string_view> names) {
    runtime::SharedMessage message;
    Reply reply(message.head, protocol);
    reply.Push(names.size() + 1);
    for (const std::string_view name : names) reply.Bulk(name);
    if (payload_.size() < (in_runs_ ? kPayloadInRunBytesMax : runtime::kSharedMessageBytesMin)) {
      reply.Bulk(payload_);
      return message;
    }
    message.head += fmt::format("${}\r\n", payload_.size());
    message.body = shared_.ShareWhole(payload_);
    message.tail = "\r\n";
    return message;
  }

  runtime::SharedMessages& shared_;
  const std::string_view payload_;
  const bool in_runs_;
  const std::uint64_t run_place_;
  runtime::SharedMessage resp2_, resp3_;
};

}  // namespace

Publisher::Publisher(runtime::World& world, NodeId self, node::Transport* transport,
                     std::function<std::vector<NodeId>()> other_nodes, runtime::MemoryCharge memory)
    : shared_(world.memory().messages()),
      self_(self),
      transport_(transport),
      other_nodes_(std::move(other_nodes)),
      memory_(std::move(memory)),
      sequence_(world, [this](std::string_view stamp) {
        Broadcast(
            std::string{'\0', '\0', kStampOnlyMark}.append(stamp));  // two empty strings first
      }) {
  if (transport_ == nullptr) return;
  transport_->OnMessage(node::FrameType::kPublish, std::bind_front(&Publisher::OnFrame, this));
}

void Publisher::Broadcast(std::string_view body) {
  for (const NodeId node : other_nodes_())
    if (node != self_) transport_->Send(node, node::FrameType::kPublish, body);
}

void Publisher::OnFrame(NodeId from, std::string_view body) {
  const auto channel = GetLengthPrefixed(body);
  if (!channel) return;  // of a version that we do not know: at most once allows for it
  const auto message = GetLengthPrefixed(body);
  if (!message) return;
  const char mark = body.empty() ? kPlainMessageMark : body.front();
  if (body.size() > 1) {
    const auto lost_at = sequence_.Receive(from, body.substr(1), mark != kStampOnlyMark);
    if (lost_at) DisconnectOlderSubscribers(*lost_at);
  }
  if (mark == kShardMessageMark && channel->starts_with(kShardPrefix)) {
    DeliverToShard(channel->substr(kShardPrefix.size()), *message);
  } else if (mark == kPlainMessageMark) {
    Deliver(*channel, *message);
  }
}

void Publisher::DisconnectOlderSubscribers(Instant lost_at) {
  std::map<std::uint64_t, Connection*> all;
  for (const Topic topic : {Topic::kChannel, Topic::kPattern, Topic::kShard}) {
    for (const auto& [name, subscribed] : Of(topic)) {
      // Each node produces the messages of those channels itself.
      if (!IsServerChannel(name)) all.insert(subscribed.begin(), subscribed.end());
    }
  }
  for (const auto& [id, connection] : all) {
    if (connection->since <= lost_at) connection->Close();
  }
}

Publisher::Subscribed& Publisher::Of(Topic topic) {
  return topic == Topic::kPattern ? patterns_ : topic == Topic::kShard ? shards_ : channels_;
}

void Publisher::Subscribe(Connection& connection, Topic topic, std::string_view name) {
  if (!NamesOf(connection, topic).emplace(name).second) return;
  Of(topic)[std::string(name)].emplace(connection.id, &connection);
  memory_.Resize(memory_.bytes() + SubscriptionBytes(name));
  ReportCount(topic, name);
}

void Publisher::Unsubscribe(Connection& connection, Topic topic, std::string_view name) {
  auto& names = NamesOf(connection, topic);
  const auto found = names.find(name);
  if (found == names.end()) return;
  Remove(Of(topic), connection, name);
  ReportCount(topic, name);
  memory_.Resize(memory_.bytes() - SubscriptionBytes(name));
  names.erase(found);
}

void Publisher::Forget(Connection& connection) {
  for (const Topic topic : {Topic::kChannel, Topic::kPattern, Topic::kShard}) {
    auto& names = NamesOf(connection, topic);
    for (const std::string& name : names) {
      Remove(Of(topic), connection, name);
      ReportCount(topic, name);
      memory_.Resize(memory_.bytes() - SubscriptionBytes(name));
    }
    names.clear();
  }
}

void Publisher::ReportCount(Topic topic, std::string_view name) {
  if (!count_changed_ || topic == Topic::kShard) return;
  const auto found = Of(topic).find(name);
  count_changed_(topic, name, found == Of(topic).end() ? 0 : found->second.size());
}

void Publisher::Mirror(Topic topic, const std::string& name, std::size_t count) {
  auto& counts = topic == Topic::kPattern ? mirrored_patterns_ : mirrored_channels_;
  counts[name] = count;
  if (count == 0) counts.erase(name);
}

std::size_t Publisher::DeliverToShard(std::string_view channel, std::string_view message) {
  ++messages_;
  const auto found = shards_.find(channel);
  if (found == shards_.end()) return 0;
  EncodedPush push(shared_, message, messages_, found->second.size());
  for (const auto& [id, connection] : found->second)
    pushed_bytes_ += push.SendTo(*connection, {"smessage", channel});
  return found->second.size();
}

std::size_t Publisher::Deliver(std::string_view channel, std::string_view message) {
  ++messages_;
  if (channel == Sentinel::kHelloChannel) sentinel_hello_seen_ = true;
  std::size_t receivers = 0;
  if (const auto found = channels_.find(channel); found != channels_.end()) {
    EncodedPush push(shared_, message, messages_, found->second.size());
    for (const auto& [id, connection] : found->second) {
      if (!connection->user().MaySee(channel, message)) continue;
      pushed_bytes_ += push.SendTo(*connection, {"message", channel});
      ++receivers;
    }
  }
  for (const auto& [pattern, subscribed] : patterns_) {
    if (!GlobMatch(pattern, channel)) continue;
    EncodedPush push(shared_, message, messages_, subscribed.size());
    for (const auto& [id, connection] : subscribed) {
      if (!connection->user().MaySee(channel, message)) continue;
      pushed_bytes_ += push.SendTo(*connection, {"pmessage", pattern, channel});
      ++receivers;
    }
  }
  return receivers;
}

std::size_t Publisher::Publish(std::string_view channel, std::string_view message, bool shard) {
  if (transport_ != nullptr) {
    std::string body;
    PutLengthPrefixed(body, shard ? std::string(kShardPrefix).append(channel) : channel);
    PutLengthPrefixed(body, message);
    // No client waits for Sentinel's announcements, and a node also sends them while it is cut off.
    const bool stamped = channel != Sentinel::kHelloChannel;
    if (shard || stamped) body += shard ? kShardMessageMark : kPlainMessageMark;
    if (stamped) body += sequence_.Next();
    Broadcast(body);
  }
  return shard ? DeliverToShard(channel, message) : Deliver(channel, message);
}

std::vector<std::string> Publisher::Channels(std::string_view pattern, bool shard) const {
  std::vector<std::string> found;
  for (const auto& [channel, subscribed] : shard ? shards_ : channels_)
    if (pattern.empty() || GlobMatch(pattern, channel)) found.push_back(channel);
  return found;
}

std::size_t Publisher::Subscribers(std::string_view channel, bool shard) const {
  const Subscribed& all = shard ? shards_ : channels_;
  const auto found = all.find(channel);
  return found == all.end() ? 0 : found->second.size();
}

std::size_t Publisher::Receivers(std::string_view channel) const {
  std::size_t receivers = Subscribers(channel);
  const auto mirrored = mirrored_channels_.find(channel);
  if (mirrored != mirrored_channels_.end()) receivers += mirrored->second;
  for (const auto& [pattern, count] : mirrored_patterns_)
    if (GlobMatch(pattern, channel)) receivers += count;
  for (const auto& [pattern, subscribed] : patterns_)
    if (GlobMatch(pattern, channel)) receivers += subscribed.size();
  return receivers;
}

std::vector<std::string> Publisher::Patterns() const {
  std::vector<std::string> found;
  for (const auto& [pattern, subscribed] : patterns_) found.push_back(pattern);
  return found;
}

namespace {

/// How many subscriptions a connection has, as answers about one topic count them.
std::int64_t CountOf(const Connection& connection, Topic topic) {
  const std::size_t count = topic == Topic::kShard
                                ? connection.shard_channels.size()
                                : connection.channels.size() + connection.patterns.size();
  return static_cast<std::int64_t>(count);
}

/// One answer a channel, as SUBSCRIBE and its like give them.
void Told(const Connection& connection, Topic topic, Reply& reply, std::string_view name) {
  reply.Push(3);
  reply.Bulk(connection.last_command->name);
  reply.Bulk(name);
  reply.Integer(CountOf(connection, topic));
}

void Join(DoorState& door, Connection& connection, Topic topic, Words words, Reply& reply) {
  Publisher& publisher = door.publisher;
  if (publisher.bytes() > door.world.memory().pool()->limit() / 2) {
    return reply.Error(Error{ErrorCode::kOverloaded, Outcome::kNotApplied,
                             "Subscriptions are using half of the node's request_memory."});
  }
  for (const std::string_view name : words.subspan(1)) {
    publisher.Subscribe(connection, topic, name);
    Told(connection, topic, reply, name);
  }
}

void Leave(Publisher& publisher, Connection& connection, Topic topic, Words words, Reply& reply) {
  const auto& all = NamesOf(connection, topic);
  std::vector<std::string> names(words.begin() + 1, words.end());
  if (names.empty()) names.assign(all.begin(), all.end());
  if (names.empty()) {
    reply.Push(3);
    reply.Bulk(connection.last_command->name);
    reply.Null();
    reply.Integer(CountOf(connection, topic));
  }
  for (const std::string& name : names) {
    publisher.Unsubscribe(connection, topic, name);
    Told(connection, topic, reply, name);
  }
}

/// What is not asked of the whole cluster (ClusterSubscribers).
void RunPubSub(DoorState& door, Words words, Reply& reply) {
  if (IsWord(words[1], "help")) return RunServerCommand(door, words, reply, CommandId::kPubsub);
  reply.Error(
      fmt::format("ERR unknown subcommand or wrong number of arguments for '{:.128}'. Try PUBSUB "
                  "HELP.",
                  words[1]));
}

}  // namespace

void RunPubSubCommand(DoorState& door, Connection& connection, Words words, Reply& reply) {
  Publisher& publisher = door.publisher;
  switch (connection.last_command->id) {
    case CommandId::kSubscribe:
      return Join(door, connection, Topic::kChannel, words, reply);
    case CommandId::kPsubscribe:
      return Join(door, connection, Topic::kPattern, words, reply);
    case CommandId::kSsubscribe:
      return Join(door, connection, Topic::kShard, words, reply);
    case CommandId::kUnsubscribe:
      return Leave(publisher, connection, Topic::kChannel, words, reply);
    case CommandId::kPunsubscribe:
      return Leave(publisher, connection, Topic::kPattern, words, reply);
    case CommandId::kSunsubscribe:
      return Leave(publisher, connection, Topic::kShard, words, reply);
    default:
      return RunPubSub(door, words, reply);
  }
}

}  // namespace coterie::door::redis
