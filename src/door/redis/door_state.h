#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "door/redis/cluster_commands.h"
#include "door/redis/cluster_subscribers.h"
#include "door/redis/command_records.h"
#include "door/redis/conditional_commands.h"
#include "door/redis/connection.h"
#include "door/redis/connection_user.h"
#include "door/redis/convergent/commands.h"
#include "door/redis/lanes.h"
#include "door/redis/migration.h"
#include "door/redis/publish.h"
#include "door/redis/redis_door.h"
#include "door/redis/route/forward.h"
#include "door/redis/sentinel.h"
#include "door/redis/session_commands.h"
#include "door/redis/slot_masters.h"
#include "door/redis/tracking.h"
#include "door/redis/waiting_commands.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "service/redis/commands.h"

namespace coterie::door::redis {

/// CLIENT PAUSE: clients of this node are not served for a time, or their writes are not.
struct Pause {
  explicit Pause(runtime::Executor& executor) : over(executor) {}
  bool Holds(Words words, Instant now) const { return now < until && HoldsOne(words); }

  Instant until{};
  bool all = false;
  runtime::Notification over;

 private:
  bool HoldsOne(Words words) const;
};

/// How many keys a raft keyspace had when somebody last asked for it: counting costs a look at
/// each.
struct KeyCount {
  std::uint64_t keys = 0;
  ordered::ExpiringKeys expiring;
  Instant again{};  ///< they are counted anew when they are asked for from then on
};

/// What the connections of one door share.
struct DoorState final : net::StreamServer, node::KeyCommands {
  using Client = net::StreamServer::Connection;
  DoorState(runtime::World& the_world, RedisDoorOptions the_options);
  ~DoorState() override;

  std::unique_ptr<Client> Open(std::unique_ptr<runtime::Stream> stream) override;
  std::unique_ptr<Client> Refuse(std::unique_ptr<runtime::Stream> stream,
                                 const Error& why) override;

  /// Commands that name their keys; no scripts, and none that wait.
  runtime::Task<Result<std::optional<std::string>>> RunIn(node::RangeTransaction* transaction,
                                                          Asked asked) override;

  /// Removes what expires in keyspaces that hold kv, for as long as each is there.
  runtime::Task<void> SweepKeyspaces();
  void Tell(MetricSamples& out) const;
  /// To who asked for MONITOR: a client sends this.
  void TellMonitors(const redis::Connection& from, const Command& command, Words words);
  /// On a lane beside the first: what was counted here since the last time is the first's to tell.
  void TellFirstLane();
  runtime::Task<void> TellFirstLaneAgain();
  /// On the first of several: connections come back when users have changed, or are not known.
  runtime::Task<void> FollowUsers();
  /// Something has begun that the first lane alone can see to: all connections come back to it.
  void Recall() {
    if (residences != nullptr) residences->Recall();
  }
  /// Applies each change of users to the connections that wait or listen.
  void EnforceUserChanges();
  /// For ACL LOG.
  void NoteDenied(DeniedRecord record);

  /// Who runs `command` on a keyspace of `kind`; null: it is refused.
  Executor* ExecutorOf(const Command& command, std::uint8_t kind, Words words);
  /// "use a raft keyspace, e.g. `main` (SELECT 0)", for a command that the keyspace refuses; "" if
  /// no keyspace of the cluster serves it.
  std::string HintFor(const Command& command, const placement::ClusterMap& map) const;

  runtime::World& world;
  const RedisDoorOptions options;
  const node::Directory& directory;
  const Instant started;
  RedisDoorStats stats;
  CommandRecords records;
  std::size_t output_bytes = 0;         // of large outputs that are not taken
  std::optional<Instant> http_told_at;  // when the log was last told of a browser
  std::uint64_t next_client = 1;
  std::map<std::string, std::string, std::less<>> config;  // as CONFIG GET answers
  std::map<std::uint64_t, redis::Connection*> connections;
  std::size_t monitors = 0;  // of them
  Pause pause;
  std::uint64_t latency_since = 0;  // slow operations before this one were reset
  std::uint64_t memory_peak = 0;    // of the readings that were made
  struct {
    Instant at{};
    RedisDoorStats stats;
    double commands_per_s = 0, input_kbps = 0, output_kbps = 0;
  } rates;  // between the last two times that INFO was asked, a second apart at least
  std::deque<DeniedRecord> denied;  // the newest first
  Publisher publisher;
  ClusterSubscribers subscribers;
  Forwarder forwarder;
  OrderedCommands ordered;
  PipelinePool pipelines;
  std::unique_ptr<CellCommands> cells;  // null: this node serves no such keyspaces
  std::unique_ptr<ConditionalCommands> conditional;
  WaitingCommands waiting;
  SessionCommands sessions;
  Tracking tracking;
  Sentinel sentinel;
  SlotMasters slot_masters{world, *options.router, forwarder};
  ClusterCommands cluster{*this};
  runtime::Notification keys_counted;
  std::map<std::string, KeyCount> key_counts;     // by keyspace
  std::unique_ptr<const LaneDoors> lanes;         // of the first of several
  std::shared_ptr<const LanePlace> place;         // null: the node has one lane
  std::unique_ptr<Residences> residences;         // of the first of several
  std::unique_ptr<FirstLaneCommands> first_lane;  // of the others
  std::vector<std::pair<std::string, std::string>>
      unpublished;  // channel and message, for the first
  std::shared_ptr<const Metrics::Source> told;
  runtime::Scope upkeep;
  Acceptor acceptor;  // last: its connections use everything above
};

/// Answers a command of the connection itself. False: it is for the keyspace's executor.
bool RunDoorCommand(DoorState& door, Connection& connection, Words words, Reply& reply);

// One file each (client_commands.cc, server_commands.cc, coterie_commands.cc, publish.cc).
void RunHello(DoorState& door, Connection& connection, Words words, Reply& reply);
void RunClient(DoorState& door, Connection& connection, Words words, Reply& reply);
void RunConfig(DoorState& door, Words words, Reply& reply);
void RunServerCommand(DoorState& door, Words words, Reply& reply, CommandId id);
void RunInfo(DoorState& door, Words words, Reply& reply);
/// Starts the key counts that an INFO with these arguments needs. False if none was due.
bool StartKeyCounts(DoorState& door, Words words);
/// Waits for them, but briefly: health checks send INFO too.
runtime::Task<void> AwaitKeyCounts(DoorState* door);
void RunMemory(DoorState& door, Words words, Reply& reply);
void RunLatency(DoorState& door, Words words, Reply& reply);
void RunDebug(Words words, Reply& reply);
void RunWait(Connection& connection, Words words, Reply& reply);
void RunHelp(const Command& command, Reply& reply);
void RunCommandCommand(Words words, Reply& reply);
bool RunCoterie(DoorState& door, Connection& connection, Words words, Reply& reply);
/// The reply to COTERIE CONFLICTS on a leaderless keyspace.
runtime::Task<std::string> ListConflicts(const DoorState* door, Context context);
void RunPubSubCommand(DoorState& door, Connection& connection, Words words, Reply& reply);

/// Whether CONFIG SET may be as these words have it; the error is written if not.
bool MayConfigure(const DoorState& door, Words words, Reply& reply);
/// Resident memory of this process in bytes; 0: it is not known.
std::uint64_t MemoryOf(DoorState& door);

/// The settings that CONFIG GET tells, as this node stands.
std::map<std::string, std::string, std::less<>> InitialConfig(const RedisDoorOptions& options);
/// "unknown subcommand ..." as Redis words it.
void UnknownSubcommand(Words words, Reply& reply);
void WrongArguments(std::string_view command, Reply& reply);

}  // namespace coterie::door::redis
