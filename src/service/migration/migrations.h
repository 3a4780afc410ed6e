#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/route/shard_client.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

struct MigrationStep {
  std::uint64_t converted = 0;  ///< objects
  std::string next{};           ///< where the next step begins; "": this was the last
  /// Objects that it had to leave. They raise a condition, and the pass is repeated now and then.
  std::uint64_t unconverted = 0;
};

/// Converts what an earlier release has stored. Nothing records that it has run, since a restore
/// can bring old objects back.
struct Migration {
  std::string_view name;
  /// Reads no data. Only a keyspace whose first shard has a leader can be migrated.
  std::function<bool(const placement::Keyspace&)> applies_to;
  /// Examines a bounded part of the keyspace, which begins at `from` ("": the first part), and
  /// converts the objects that are old. It is retried after an error, and two nodes may run it at
  /// once, so it must be idempotent.
  std::function<runtime::Task<Result<MigrationStep>>(std::string keyspace, std::string from)> step;
};

struct MigrationProgress {
  std::string keyspace;
  std::string_view migration;  ///< the one that is running
  std::uint64_t converted = 0;
};

/// Runs the migrations of each keyspace whose first shard this node leads, in the table's order. A
/// pass begins when the node becomes the leader, when the active version rises, and after a
/// restore. Between passes it reads no data. First reactor.
class Migrations {
 public:
  /// `world` and `shards` outlive it.
  Migrations(runtime::World& world, ShardClient& shards, std::vector<Migration> table);
  void Start();

  /// Begins new passes, because a restore may have brought old objects or users.
  void Restart();
  /// Begins a pass of the keyspace soon, because a client waits for it. That happens here even if
  /// another node leads the keyspace, since that one may run the previous release.
  void Request(const std::string& keyspace) { requested_.insert(keyspace); }
  /// The passes that have not ended, including those that were only due.
  std::vector<MigrationProgress> Pending();

 private:
  /// A change of any member starts a new pass.
  struct Trigger {
    ShardId first_shard{};
    Term term{};
    std::uint32_t active_version = 0;
    std::uint64_t restarts = 0;
    friend bool operator==(const Trigger&, const Trigger&) = default;
  };
  struct Pass {
    std::string keyspace;
    Trigger trigger{};
    std::vector<const Migration*> migrations{};
    std::size_t current = 0;  // the size of `migrations`: the pass has ended
    std::string from{};
    std::uint64_t steps = 0;
    std::uint64_t converted = 0;
    std::uint64_t unconverted = 0;
    Instant ended_at{};
  };

  runtime::Task<void> FollowLeaders();
  void Reconcile();
  bool RunsHere(const placement::Keyspace& keyspace) const;
  bool IsDueAgain(const Pass& pass) const;
  void End(Pass* pass);
  runtime::Task<Result<runtime::JobStep>> Step(std::shared_ptr<Pass> pass);

  runtime::World& world_;
  ShardClient& shards_;
  const std::vector<Migration> table_;
  bool started_ = false;
  std::uint64_t restarts_ = 0;
  std::map<std::string, std::shared_ptr<Pass>> passes_;  // the latest of each keyspace
  std::set<std::string> requested_;                      // until their next pass ends
  runtime::Scope scope_;
};

}  // namespace coterie::node
