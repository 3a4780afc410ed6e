#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "door/redis/route/forward.h"
#include "model/redis/types/sample_index.h"
#include "model/redis/types/scan_cursors.h"
#include "node/kind/cells.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// Commands on leaderless keyspaces. A command on keys whose shards are all here, at R = 1, is
/// begun and done on this node's replica without suspending. The others wait: for other replicas'
/// state (R > 1), for another node that has the key, or for the acknowledgements of several shards.
class CellCommands final : public Executor {
 public:
  /// Of the words of one command that writes: less than a mutation may have, so that what is too
  /// large is refused before anything is copied, sent or changed. Elements have their keys and
  /// versions besides: what is too large with those is refused by the edit.
  static constexpr std::size_t kWriteBytesMax = 24u << 20;

  /// All outlive it.
  CellCommands(runtime::World& world, node::Cells& leaderless, Forwarder& forwarder);

  Step Begin(const Context& context, Words words, std::string& out,
             node::WriteTicket& ticket) override;
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;
  /// Commands about these keys, kExpectedMax of Store at most, are most likely begun next.
  void Expect(const Context& context, std::span<const std::string_view> keys);
  /// Reads may join reads, and writes that read first may join each other.
  bool MayJoin(const Context& front, const Command& next) const override;
  /// Other replicas are asked for all of their keys at the same time, and then they are answered in
  /// order, so that none shows an older state than the one before it.
  runtime::Task<std::vector<std::string>> RunTogether(std::vector<Request> requests) override;

 private:
  /// One sub-command of a command that is split by shard.
  struct Part {
    OwnedWords words;
    std::string key;                  // one of its keys
    std::vector<std::size_t> places;  // of its keys among the command's keys
  };

  /// Refuses a forwarded write whose sender may have given up. It is called right before the edit.
  Status CheckInTime(const Context& context) const;
  /// False if the command reads several keys or a collection, and could see half of a write here.
  bool SeesWholeWrites(const Context& context, Words words) const;
  /// Has another replica answer such a read. It fails if the keys are in several shards.
  runtime::Task<std::string> ReadElsewhere(Context context, OwnedWords words);
  /// Runs the handler on this node's replica. kSuspend: the key is being removed in parts, or
  /// SeesWholeWrites is false.
  Step Execute(const Context& context, Words words, std::string& out, node::WriteTicket& ticket);
  /// The same, and waits for the acknowledgement.
  runtime::Task<std::string> ExecuteHere(Context context, OwnedWords words);
  /// The same on keys of one shard, refreshed first where reads of it wait for other replicas.
  runtime::Task<std::string> ExecuteFresh(Context context, OwnedWords words);
  /// Whether reads of it wait for other replicas.
  static bool Refreshes(const Context& context, Words words);
  /// Whether a write first reads its keys from R replicas. Without `words`: whatever they are.
  static bool ReadsBeforeWriting(const keyspace::Promise& promise, const Command& command,
                                 Words words = {});
  /// RunTogether, of writes that read first: one read for each shard, then the edits in order.
  runtime::Task<std::vector<std::string>> WriteTogether(std::vector<Request> requests);
  static bool IsOneKey(const Command& command);
  static bool SameShard(const Context& context, Words words, const std::vector<std::size_t>& keys);
  bool AllHere(const Context& context, Words words, const std::vector<std::size_t>& keys) const;
  runtime::Task<Status> Refresh(Context context, std::vector<std::string> keys);
  /// The keys of a command that can be answered here once they are refreshed; nullopt: it cannot.
  std::optional<std::vector<std::string>> KeysToRefresh(const Request& request) const;
  /// RunTogether, of some whose keyspace has sites: in order, and what is shown is safe afterwards.
  runtime::Task<std::vector<std::string>> ReadTogether(std::vector<Request> requests);
  /// Whether a command that had no effect failed because of a split, and can be run again.
  bool MetSplit(const Context& context, Words words, const Error& error) const;
  /// Runs a command again under the newest map after MetSplit; any other `error` is the reply.
  runtime::Task<std::string> RetryAfterSplit(Context context, OwnedWords words, Error error);
  /// A command whose keys are all of the shard of `key`, here or at a replica.
  runtime::Task<std::string> RunOnShard(Context context, OwnedWords words, std::string key);
  runtime::Task<std::string> RunSplit(Context context, OwnedWords words,
                                      std::vector<std::size_t> keys);
  static std::vector<Part> Split(const Context& context, const OwnedWords& words,
                                 const std::vector<std::size_t>& keys);

  // KEYS, DBSIZE, FLUSHDB ...: of all shards, wherever they are.
  runtime::Task<std::string> RunOnKeyspace(Context context, OwnedWords words);
  runtime::Task<std::string> RunOnShards(Context context, OwnedWords words);
  /// The command's part of one shard, here or at a replica.
  runtime::Task<std::string> OnShard(Context context, OwnedWords words, placement::Shard shard);
  runtime::Task<std::string> OnShardHere(Context context, OwnedWords words, ShardId shard);
  runtime::Task<std::string> ReadShardHere(Context context, OwnedWords words, ShardId shard);
  runtime::Task<std::string> Keys(Context context, OwnedWords words);
  runtime::Task<std::string> KeysHere(Context context, std::string pattern, ShardId shard);
  runtime::Task<std::string> Size(Context context);
  runtime::Task<std::string> Scan(Context context, OwnedWords words);
  std::string ScanHere(const Context& context, Words words, ShardId shard);
  runtime::Task<std::string> RandomKey(Context context);
  runtime::Task<std::string> RandomKeyHere(Context context, ShardId shard);
  runtime::Task<std::shared_ptr<const SampleIndex>> IndexKeys(std::string name, ShardId shard);
  runtime::Task<std::string> Flush(Context context, OwnedWords words);
  runtime::Task<std::string> FlushHere(Context context, ShardId shard);

  runtime::World& world_;
  node::Cells& leaderless_;
  Forwarder& forwarder_;
  ScanCursors cursors_;
  SampleIndexes sample_indexes_;
};

}  // namespace coterie::door::redis
