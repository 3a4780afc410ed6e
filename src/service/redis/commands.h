#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/scripting.h"
#include "node/kind/kv_keyspace.h"
#include "node/kind/ranges.h"
#include "node/kind/registers.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/executor.h"
#include "service/redis/expiring_keys.h"
#include "service/redis/following.h"
#include "service/redis/history.h"
#include "service/redis/pipeline.h"

namespace coterie::node {
class Directory;
}

namespace coterie::redis {

/// Redis commands on raft and paxos keyspaces and those partitioned by range, every one of them
/// linearizable.
///
/// On raft keyspaces a command that may write is sent to the leader; any other runs here. It reads
/// one state of the replica and puts what it changes into the log as one transaction, which happens
/// only if what the command read is still so; if not, it is decided again. Commands from whichever
/// connections are decided together and share a transaction, so that they do not stand in each
/// other's way. A command that changes nothing waits for a read barrier first.
///
/// A keyspace that is sharded by slot has all of that for each shard. A command runs on the shard
/// of its keys (shard_routing.h), or on all shards (across_shards.h).
///
/// On paxos keyspaces a command is one round on one register; what would need several at once is
/// refused by name.
///
/// On keyspaces partitioned by range a command, an EXEC or a script is one serializable transaction
/// over any keys of all shards.
class OrderedCommands final : public Executor {
 public:
  struct Parts {
    /// The replica here of a keyspace that holds kv; null: none, commands are passed on.
    std::function<node::KvKeyspace*(std::string_view keyspace)> kv;
    /// Null: no registers of that keyspace can be reached from here.
    std::function<node::Registers*(std::string_view keyspace)> registers;
    /// Has a node with a replica run the command: Forwarder::PassOn. May be empty.
    std::function<runtime::Task<std::string>(Context context, OwnedWords words)> pass_on;
    /// Where messages that scripts publish go.
    ordered::Publishing publishing = {};
    /// What stays of the past of a raft keyspace that Redis commands change.
    ordered::HistoryBound history = {};
    /// Null, or empty: no transactions over ranges are coordinated here.
    std::function<node::Ranges*()> ranges = {};
    /// The newest cluster map, for background work. May be empty.
    std::function<placement::ClusterMapPtr()> map = {};
    /// Has that node run the command: Forwarder::CallAt. Empty: writes run where they arrive.
    std::function<runtime::Task<Result<std::string>>(NodeId, Context, OwnedWords)> call_at = {};
    /// Tells which reactor has a replica. Null: there is only this one.
    const node::Directory* directory = nullptr;
    /// The commands of a reactor, to be called on that one. Required if there are several.
    std::function<OrderedCommands&(std::size_t reactor)> on_reactor = {};
    /// As `kv`, for a shard of a keyspace that has several. Required if there is such a keyspace.
    std::function<node::KvKeyspace*(ShardId shard)> kv_shard = {};
    /// Whether another node is connected. Empty: the leaders of shards are not balanced.
    std::function<bool(NodeId node)> connected = {};
    /// See Scripting.
    std::function<std::string_view(std::string_view keyspace, CommandId)> flush_refusal = {};
  };

  OrderedCommands(runtime::World& world, Parts parts);
  ~OrderedCommands() override;

  Step Begin(const Context& context, Words words, std::string& out,
             node::WriteTicket& ticket) override;
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;
  /// All may but WATCH, EXEC, and what is about all keys.
  bool MayJoin(const Context& front, const Command& next) const override;
  /// On raft keyspaces the commands share transactions, and happen in order. On paxos keyspaces
  /// those of one key happen in order and share a round; those of different keys run side by side.
  runtime::Task<std::vector<std::string>> RunTogether(std::vector<Request> requests) override;

  /// Whether the command may be part of a Pipeline on a keyspace of kind kKv, outside MULTI.
  static bool MayPipeline(const Command& command);
  /// Runs the first commands as one job: usually all, possibly none. Those that are left without a
  /// reply have had no effect, and need Run or RunTogether. Requires: the task is awaited at once.
  runtime::Task<void> RunPipeline(const std::shared_ptr<Pipeline>& pipeline);

  /// As RangeJobs::RunIn, on a keyspace that is partitioned by range.
  runtime::Task<Result<std::string>> RunIn(node::RangeTransaction* transaction,
                                           const Context& context, OwnedWords words);

  /// Scans the TTLs of a raft or range keyspace. `context` is that of a DBSIZE. nullopt: it failed.
  runtime::Task<std::optional<ordered::ExpiringKeys>> CountExpiring(Context context);

  /// Removes what has expired in a raft keyspace while this node leads it, a bounded number of keys
  /// at a time; what nobody reads would stay forever. So it does with the elements of large deleted
  /// collections. And compacts its history while commands
  /// change it through this node: see HistoryBound. Once a keyspace, or once for each
  /// `shard` of a sharded one, until EndSweep.
  void SweepExpired(std::string keyspace, ShardId shard = {});
  void EndSweep(const std::string& keyspace, ShardId shard = {});

  /// Calls `take` with the keys of `context`'s raft keyspace that change from now on, whoever
  /// changes them, a moment after they have, for as long as the task is there. What it cannot know,
  /// because no replica answers or too much has changed, it tells as lost: also at the beginning.
  runtime::Task<void> Follow(Context context, std::function<void(const ordered::Changes&)> take);
  /// The client of this node whose command alone made a revision of a keyspace that is followed; 0:
  /// it is not known.
  std::uint64_t WriterOf(const std::string& keyspace, std::int64_t revision) const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace coterie::redis
