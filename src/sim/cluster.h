#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "base/status.h"
#include "check/history.h"
#include "check/watch_order.h"
#include "runtime/sim/simulation.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "sim/plan.h"
#include "sim/redis_client.h"

namespace coterie::sim {

/// Receives what a watch is sent, in order.
class WatchSink {
 public:
  virtual ~WatchSink() = default;
  virtual void OnCreated(std::int64_t header_revision) = 0;
  virtual void OnResponse(check::WatchResponse response) = 0;
};

/// A client of one replica's endpoint, in the world of a client node. Knows the wire, not the
/// history.
class KvClient {
 public:
  virtual ~KvClient() = default;
  /// Runs `op` (compares and steps as a transaction; a single step without compares by its own
  /// request) and answers it with succeeded, revision, seen and count filled in. Errors carry the
  /// outcome: unknown unless the server said, or the client knows, that it was not applied. Ends
  /// within about `timeout`.
  virtual runtime::Task<Result<check::Operation>> Execute(check::Operation op,
                                                          Duration timeout) = 0;
  /// A new lease's id.
  virtual runtime::Task<Result<std::int64_t>> GrantLease(std::int64_t ttl_seconds,
                                                         Duration timeout) = 0;
  /// Renews a lease once: the seconds granted again, 0 if there is no such lease.
  virtual runtime::Task<Result<std::int64_t>> RenewLease(std::int64_t id, Duration timeout) = 0;
  /// Forgets what was before `revision`.
  virtual runtime::Task<Status> Compact(std::int64_t revision, Duration timeout) = 0;
  /// Watches [key, range_end) from `start` on (0: from now), with prev_kv and progress
  /// notifications, until the stream ends or is cancelled; then answers why. `sink` outlives the
  /// call.
  virtual runtime::Task<Status> Watch(std::string key, std::string range_end, std::int64_t start,
                                      WatchSink* sink) = 0;
};

enum class MapChange : std::uint8_t { kDrain, kRemove };

/// The system under test: some replicas in a Simulation. Everything client-visible goes through
/// KvClient.
class Cluster {
 public:
  virtual ~Cluster() = default;
  /// The simulation's node of machine `i` in [0, plan.machines()): the replicas, then the spares.
  /// The constructor adds them, not started.
  virtual runtime::NodeHandle node(std::uint32_t i) const = 0;
  /// What the machine's node runs; the same for every boot.
  virtual runtime::Simulation::Main MainOf(std::uint32_t i) = 0;
  /// A client of replica `i`, used within `world` only.
  virtual std::unique_ptr<KvClient> NewClient(runtime::World& world, std::uint32_t i) = 0;
  /// A Redis client of replica `i`, used within `world` only. Requires: has_redis().
  virtual std::unique_ptr<RedisClient> NewRedisClient(runtime::World&, std::uint32_t,
                                                      std::uint32_t /*database*/) {
    return nullptr;
  }
  /// Asked again and again in the liveness phase: "" once the replicas in `core`, all up, hold the
  /// same state; else what differs.
  virtual std::string Divergence(std::span<const std::uint32_t> core) = 0;
  /// Asked after the run: "" or the invariant of the protocol that was broken (two leaders in a
  /// term...).
  virtual std::string BrokenInvariant() { return ""; }
  /// Whether it has the keyspaces that Redis clients use; else plan.redis_clients is not heeded.
  virtual bool has_redis() const { return false; }
  /// Whether the cluster has begun: its first start needs all of its replicas, so a plan's time
  /// begins after it.
  virtual bool begun() const { return true; }

  // What the operator needs; a plan that loses machines requires has_operator().
  virtual bool has_operator() const { return false; }
  /// Asks a member that is up to drain machine `i`, or to remove it. kNoNode: it is no member.
  virtual runtime::Task<Status> Ask(MapChange, std::uint32_t /*i*/) { co_return Ok(); }
  /// Whether the newest cluster map that a running member knows has machine `i`.
  virtual bool IsMember(std::uint32_t /*i*/) const { return true; }
  /// From its next start on the machine runs the newest program.
  virtual void Upgrade(std::uint32_t /*i*/) {}
  /// Why the machine's process does not run any more, or did not start, though nobody killed it and
  /// a supervisor would not help.
  virtual std::optional<Error> Ended(std::uint32_t /*i*/) const { return std::nullopt; }
  /// When it learned, for the first time, that it is no member any more.
  virtual std::optional<Instant> GoneSince(std::uint32_t /*i*/) const { return std::nullopt; }
  /// "" once all members are up and have caught up, and nothing moves or waits for a vote.
  virtual std::string Unsettled() { return ""; }

  /// A machine that believes that it leads the keyspace's first shard.
  virtual std::optional<std::uint32_t> LeaderOf(std::string_view /*keyspace*/) const {
    return std::nullopt;
  }

  // Of a keyspace with a primary.
  /// The machine that leads it, by the newest map.
  virtual std::optional<std::uint32_t> PrimaryOf(std::string_view /*keyspace*/) const {
    return std::nullopt;
  }
  /// How many of its copies get its log by way of others.
  virtual std::size_t RelayedOf(std::string_view /*keyspace*/) const { return 0; }
  /// How many got a whole state of it from such others, as the machines that are up know.
  virtual std::size_t StatesPassedOn(std::string_view /*keyspace*/) const { return 0; }
  /// The values that went with primaries, as the machines that are up know them.
  virtual runtime::Task<Result<std::set<std::string>>> LostValues(std::string /*keyspace*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }

  /// From now on the machine's replica of a pbft keyspace lies so (node/kind/proven.h). Errors:
  /// kNotReplica, kInvalidArgument.
  virtual Status Misbehave(std::uint32_t /*i*/, std::string_view /*keyspace*/,
                           std::string_view /*behaviour*/) {
    return Fail(ErrorCode::kUnimplemented);
  }

  /// Which checks its history supports.
  virtual bool has_revisions() const { return true; }
};

using ClusterFactory =
    std::function<std::unique_ptr<Cluster>(runtime::Simulation& simulation, const Plan& plan)>;

}  // namespace coterie::sim
