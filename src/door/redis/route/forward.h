#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/status.h"
#include "clock/dot.h"
#include "door/redis/wire/namespace.h"
#include "node/host/peers.h"
#include "node/route/shard_client.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// A command on its way to another node, as Method::kRedisCommand carries it.
struct ForwardedCommand {
  std::string keyspace;
  ShardId shard;
  Epoch epoch;
  int protocol = 2;
  std::uint32_t read = 0, write = 0;
  std::optional<std::uint32_t> fresh_ms;
  /// The date of the node that passed it on, when it did; 0: it changes nothing, so it may be late.
  std::uint64_t sent_ms = 0;
  bool whole_keyspace = false;
  std::string operation;
  OwnedWords words;
  /// What whoever runs it must have; then the answer is what it has, and behind it the reply.
  std::optional<clock::VersionVector> session;
  /// Of a read of a log, without a session: how stale it may be; 0: it is linearizable.
  std::uint32_t bounded_ms = 0;
  bool no_touch = false;  ///< CLIENT NO-TOUCH
};
std::string Encode(const ForwardedCommand& command);
/// Error kMalformed. Total on any input; makes nothing larger than the input.
Result<ForwardedCommand> DecodeForwarded(std::string_view body);

/// Commands that run on another node than the one they were sent to: written down here, run there.
/// Who is asked, and how often, is the router's to know.
class Forwarder {
 public:
  using FindExecutor = std::function<Executor*(const Command&, std::uint8_t kind, Words words)>;
  /// All outlive it. `peers` may be null: a node alone. Registers for Method::kRedisCommand.
  Forwarder(runtime::World& world, node::ShardClient& router, node::Peers* peers,
            FindExecutor find);

  /// Runs `here` if this node serves the shard of `key`, else has a replica run the command; again
  /// with a newer map if the shard has moved. Answers the encoded reply, errors included.
  using Here = std::function<runtime::Task<std::string>(Context context, OwnedWords words)>;
  runtime::Task<std::string> RunWhereServed(Context context, OwnedWords words, std::string key,
                                            Here here);
  /// Has a replica run the command's part of one shard; the same answers.
  runtime::Task<std::string> RunOnShard(placement::Shard shard, Context context, OwnedWords words);
  /// Has another replica of `shard` run a command on its keys; the same answers.
  runtime::Task<std::string> RunElsewhere(placement::Shard shard, Context context,
                                          OwnedWords words);
  /// Has a replica of the context's shard run the command; the same answers.
  runtime::Task<std::string> PassOn(Context context, OwnedWords words);
  /// Has that replica of the context's shard run the command, once; the same answers.
  runtime::Task<std::string> RunAt(NodeId node, Context context, OwnedWords words);
  /// The same, with a failure of the call as an error.
  runtime::Task<Result<std::string>> CallAt(NodeId node, Context context, OwnedWords words);

  /// The context's keyspace in the newest map, with the connection's R and W.
  node::View CurrentView(const Context& context) const;

  /// Runs here what another node passed on. Errors: kMalformed, and those of
  /// node::ShardClient::ApplyBy and Serve.
  runtime::Task<Result<std::string>> Serve(NodeId from, std::string body, Instant deadline,
                                           RequestAccount memory);

 private:
  /// Serve for another node, within this one's memory budget and the size of a message.
  runtime::Task<Result<std::string>> ServePeer(NodeId from, std::string body, Instant deadline);
  runtime::Task<std::string> Ask(placement::Shard shard, Context context, OwnedWords words,
                                 bool whole_keyspace);
  runtime::Task<Result<std::string>> Execute(node::View view, const placement::Shard* shard,
                                             ForwardedCommand* command, Instant deadline,
                                             Instant apply_by, RequestAccount memory);

  runtime::World& world_;
  node::ShardClient& router_;
  const FindExecutor find_;
};

}  // namespace coterie::door::redis
