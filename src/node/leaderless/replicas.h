#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "clock/dot.h"
#include "model/cells/store.h"
#include "node/control/control.h"
#include "node/control/policy.h"
#include "node/host/failure_detector.h"
#include "node/host/journal.h"
#include "node/host/lost_memory.h"
#include "node/host/peers.h"
#include "node/kind/cells.h"
#include "node/kind/kind.h"
#include "node/kind/site_copies.h"
#include "node/settings/quota.h"
#include "runtime/world.h"
#include "storage/engine.h"

namespace coterie::node {

class Admission;
class Census;
class MoveRate;

struct LeaderlessOptions {
  cells::StoreOptions store;
  std::size_t history_bytes_max = 64u << 20;  ///< recent mutations kept for those who lag
  /// Per shard, mutations of this node that W replicas do not have; over it kOverloaded.
  std::uint64_t unacknowledged_max = 65536;
  std::size_t journal_waiting_bytes_max = 64u << 20;  ///< not on disk yet; over it kOverloaded
  std::size_t in_flight_bytes_max = 8u << 20;         ///< sent to one peer, not answered
  std::uint64_t journal_bytes_max = 128u << 20;       ///< then the engine is flushed
  Duration drift_max = 10s;                           ///< of other machines' clocks
  Duration account_interval = 1s;
  Duration resend_after = 1s;
  Duration read_late = 50ms;    ///< then one replica more is asked
  Duration read_again = 500ms;  ///< then all that have not answered are asked once more
  Duration loss_patience = 1s;  ///< too few replicas for so long: requests are refused at once
  /// Each write-back holds the reactor for as long as its cells take: often is little at once.
  /// A key that is written often goes to the engine once in so long.
  Duration write_back_interval = 20s;
  Duration expiry_patience = 5s;    ///< of those that do not own an expired object
  Duration removal_patience = 60s;  ///< the same for one that goes in parts
  Duration scrub_interval = 600s;   ///< between comparisons of whole shards; one shard each time
  Duration scrub_cycle = std::chrono::hours(7 * 24);  ///< shortens that for many shards
  std::size_t scrub_part_cells = 100'000;             ///< a scrub stores its position after so many
  std::shared_ptr<MoveRate> move_rate{};  ///< paces the cells that joining replicas fetch, if set
};

/// This node's replicas of all keyspaces that hold cells: in memory over an engine of their own, a
/// journal, and the exchange with the other replicas. See README.md. Single reactor.
class LeaderlessReplicas final : public Kind, public Cells, public SiteCopies {
 public:
  /// What it stands on; all of it outlives it.
  struct Host {
    runtime::World& world;
    Peers& transport;
    Journal& journal;  ///< of Journal::kLeaderless, not replayed yet
    Control& control;
    FailureDetector& detector;
    NodeId self;
    /// Never used before, unless the journal has lost nothing since: dots name mutations once.
    clock::Actor actor;
    /// Another one, never used before and durably taken: for shards that this process has written
    /// to, that have left it and come back.
    std::function<runtime::Task<Result<clock::Actor>>()> next_actor;
    std::string dir;  ///< of the engine, made if missing: <data_dir>/cells
    storage::EngineFactory engines;
    /// Whether what else this node keeps of a shard has moved as well, as of the shard's present
    /// epoch: asked before a joining or leaving replica of a last-writer-wins keyspace is reported.
    /// Empty: there is nothing else. Must not suspend.
    std::function<bool(const placement::Shard&)> has_followed = {};
    /// The same as of `epoch`, for a shard of tables, whose registers may be on another lane.
    std::function<runtime::Task<Result<bool>>(ShardId, Epoch)> ask_followed = {};
    /// Null: the journal has lost nothing.
    LostMemory* lost = nullptr;
    /// Which of the node's lanes it is: the first tells of clocks, too.
    std::uint32_t lane = 0;
    /// Whether a shard that the map has given to this node is this lane's; `here`: it has been.
    /// Empty: all are. Must not suspend.
    std::function<bool(ShardId shard, bool here)> takes = {};
    /// What its keyspaces may take; null: whatever there is room for.
    Admission* admission = nullptr;
    /// The cluster's settings. Empty: all have their defaults.
    std::function<PolicyPtr()> policy = {};
  };
  /// Loads the state, replays the journal, takes the transport's handlers of mutations, answers and
  /// cells, and follows the cluster map from then on. Errors: kCorruptLog, kCorruptState, kIo,
  /// kDiskFull.
  static runtime::Task<Result<std::unique_ptr<LeaderlessReplicas>>> Open(Host host,
                                                                         LeaderlessOptions options);
  /// After Transport::Stop.
  ~LeaderlessReplicas() override;

  // Kind
  /// Everything is written back, and the journal trimmed.
  runtime::Task<void> PrepareToStop(Instant deadline) override;
  Cells* cells() override { return this; }
  SiteCopies* site_copies() override { return this; }
  TableReplicas* tables() override;

  // Kind, and Cells
  bool Serves(const placement::Shard& shard) const override;
  /// Its wall clock is set to this turn's.
  cells::Store& store() override;
  Result<WriteTicket> Write(const placement::Keyspace& keyspace, const placement::Shard& shard,
                            const std::function<void(cells::Edit&)>& make) override;
  Result<WriteTicket> WriteAt(const placement::Keyspace& keyspace, const placement::Shard& shard,
                              clock::HybridTime time,
                              const std::function<void(cells::Edit&)>& make) override;
  bool IsAcknowledged(WriteTicket ticket) const override;
  runtime::Task<Status> Acknowledged(WriteTicket ticket, Instant deadline) override;
  runtime::Task<Status> Refresh(const placement::Keyspace& keyspace, const placement::Shard& shard,
                                std::string key, std::uint32_t read, Instant deadline) override;
  runtime::Task<Status> RefreshForWrite(ShardId shard, std::vector<std::string> keys,
                                        std::uint32_t read, Instant deadline) override;
  bool HasWholeWrites(ShardId shard, std::string_view key) override;
  clock::HybridTime StableTime(const placement::Shard& shard) const override;
  void RenewStableTime(ShardId shard) override;
  bool IsQuiescent(ShardId shard) const override;
  NodeId StableWaitsFor(const placement::Shard& shard) const override;
  runtime::Task<Result<std::vector<ShardDigest>>> Digests(const placement::Keyspace& keyspace,
                                                          Instant deadline) override;
  Conflicts conflicts(const placement::Keyspace& keyspace) const override;

  // SiteCopies
  std::vector<Copy> copies() const override;
  void Lead(ShardId shard, Instant until) override;
  void Fetch(ShardId shard, NodeId from) override;
  bool Remembers(ShardId shard) const override;
  bool Leads(ShardId shard) const override;
  clock::VersionVector Shown(ShardId shard) override;
  std::map<NodeId, clock::HybridTime> HeardUntil(ShardId shard) const override;

  struct Lag {
    NodeId node;
    std::uint64_t mutations = 0;  ///< of this node's that it has not acknowledged
    std::uint64_t bytes = 0;
  };
  std::vector<Lag> lag(const placement::Keyspace& keyspace) const;
  /// This machine's clock, and how far it is ahead of the others'.
  struct Clocks {
    std::int64_t drift_max_ms = 0;  ///< further ahead nobody is believed
    std::int64_t ahead_of_date_ms = 0;
    std::uint64_t writes_refused = 0;
    std::uint64_t mutations_refused = 0;  ///< of others
    std::vector<std::pair<NodeId, std::int64_t>> ahead_ms;
  };
  Clocks clocks() const;
  struct Stats {
    std::uint64_t written = 0;        ///< mutations made here
    std::uint64_t applied = 0;        ///< made elsewhere
    std::uint64_t duplicates = 0;     ///< came again
    std::uint64_t resent = 0;         ///< batches given up and sent again
    std::uint64_t pulled = 0;         ///< mutations that came by asking
    std::uint64_t reconciled = 0;     ///< cells that came by reconciliation
    std::uint64_t clock_refused = 0;  ///< mutations from clocks too far ahead
    std::uint64_t clock_writes = 0;   ///< writes refused because this clock is
    std::uint64_t accounts = 0;       ///< sent, one for each shard and peer
    std::uint64_t scrubbed = 0;       ///< cells that scrubs have compared
    std::uint64_t examined = 0;       ///< shards of the cluster map that were read to follow it
    std::uint64_t tombstones = 0;
    std::size_t history_bytes = 0;
  };
  Stats stats() const;
  /// Those that are here, also before a map has said so: what the engine remembers.
  std::vector<ShardId> shards() const;
  /// What a shard holds, without tombstones; nullopt: it is not here, or not counted yet.
  std::optional<QuotaUse> UseOf(ShardId shard);
  /// The engine's estimate for a shard, with overwritten data. Error kNotReplica: it is not here.
  Result<std::uint64_t> ApproximateBytes(ShardId shard) const;
  /// The mutations of this shard that all its replicas have for good.
  clock::VersionVector stable(ShardId shard) const;

  struct State;

 private:
  explicit LeaderlessReplicas(std::unique_ptr<State> state);
  void Tell(MetricSamples& out) const;  // metrics.cc
  runtime::Task<std::optional<QuotaUse>> Count(ShardId shard);
  std::unique_ptr<State> state_;
  std::unique_ptr<Census> census_;
  const std::shared_ptr<const Metrics::Source> told_;
};

}  // namespace coterie::node
