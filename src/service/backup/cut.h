#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "model/kv/erasing_import.h"
#include "node/control/operator_control.h"
#include "node/kind/logged_shard.h"
#include "node/route/directory.h"
#include "runtime/jobs.h"
#include "runtime/semaphore.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/backup/restore_protocol.h"
#include "storage/backup_block.h"

// What the files of this room share; no other room includes it.
namespace coterie::files {
class Service;
}

namespace coterie::node {
class Feeds;
class HistoryHolds;
class ShardClient;
class StreamPlaces;
class Streams;
}  // namespace coterie::node

namespace coterie::node::backup {

/// What a keyspace, or some of its shards, held at one moment: read once, from begin to end. Must
/// not outlive the node's kinds.
class Cut {
 public:
  virtual ~Cut() = default;
  /// For people: "revision 1204".
  virtual std::string moment() const = 0;
  /// Of a kv keyspace; else 0.
  virtual std::int64_t revision() const { return 0; }
  /// Of one that is partitioned by range: milliseconds since 1970; else 0.
  virtual std::uint64_t at_ms() const { return 0; }
  /// With which a later cut can be a patch of this one (range_protocol.h); "": none can.
  virtual std::string token() const { return ""; }
  /// Whether its records need a store of the Redis model.
  virtual bool redis_model() const { return false; }
  /// Adds records to `block` until it is full; false: that was all. In short steps of
  /// Place::job. Errors: kNotReplica, and those of reading: after those it goes on where it was,
  /// with the same `block`.
  virtual runtime::Task<Result<bool>> Read(storage::BackupBlockWriter* block) = 0;
  /// What it reads has not left this node.
  virtual bool IsHere() const { return true; }
};
using CutPtr = std::unique_ptr<Cut>;

/// What everything here stands on.
struct Place {
  runtime::World& world;
  ShardClient& shards;
  const Directory& directory;
  OperatorControl& operators;  ///< only for the first reactor
  Kind& ordered;
  StreamPlaces* places = nullptr;
  Streams* streams = nullptr;
  Feeds* feeds = nullptr;
  files::Service* files = nullptr;  ///< only for the keyspace of file storage
  std::string keyspace;
  bool alone = false;            ///< what this node has, without a word of others
  std::string prefix{};          ///< of the names of its streams, which backups do not have
  bool skip_unreadable = false;  ///< leave out the chunks of files that cannot be read
  ExportFilter filter{};
  std::string cursor{};                     ///< as in Backups::What
  bool resumable = false;                   ///< the same
  bool digest_only = false;                 ///< the same
  runtime::Job* job = nullptr;              ///< for a cut, which it outlives; of the same reactor
  HistoryHolds* holds = nullptr;            ///< for a cut; only for the first reactor
  runtime::Semaphore* splitting = nullptr;  ///< for a restore; only for the first reactor
};

/// Of a backup or restore, such as "backup of keyspace main". Operators wait for it, and it keeps
/// history from being purged, so it is urgent early.
inline runtime::JobSpec BackupJobSpec(std::string subject) {
  return {
      .kind = runtime::JobKind::kBackup, .subject = std::move(subject), .urgent_backlog = 1U << 20};
}

/// Ends a step of reading. The size of the rest is unknown, so the backlog is about one block.
inline runtime::Task<void> NextStep(runtime::Job& job) { return job.Pace({.backlog = 512U << 10}); }

/// Makes a job idle when a request ends, also by an error, since the next one is up to the client.
class IdleAtExit {
 public:
  explicit IdleAtExit(runtime::Job& job) : job_(job) {}
  IdleAtExit(const IdleAtExit&) = delete;
  ~IdleAtExit() { job_.Idle(std::move(progress)); }

  runtime::JobProgress progress;

 private:
  runtime::Job& job_;
};

/// `revision` 0: now. `importing`: as in Backups::What.
runtime::Task<Result<CutPtr>> CutKv(Place place, ShardId shard, std::int64_t revision,
                                    bool importing, Instant deadline);
runtime::Task<Result<CutPtr>> CutCells(Place place, std::vector<ShardId> shards, Instant deadline);
Result<CutPtr> CutRegisters(Place place);
/// Without a quorum, as Registers::Salvage reads them.
CutPtr CutSurvivingRegisters(Place place, std::vector<ShardId> shards);
Result<CutPtr> CutTables(const Place& place);
runtime::Task<Result<CutPtr>> CutRanges(Place place, Instant deadline);
runtime::Task<Result<CutPtr>> CutEvents(Place place, Instant deadline);
/// With `place.cursor`, this is also the cut of changes.
runtime::Task<Result<CutPtr>> CutStreams(Place place, std::vector<ShardId> shards,
                                         Instant deadline);

/// What was written since, up to now, instead of what is there: after a revision, or from a
/// millisecond on. Errors: and kCompacted, ErrorCode::kFeedBehind: that is not kept any more.
runtime::Task<Result<CutPtr>> CutKvChanges(Place place, std::int64_t since, Instant deadline);
runtime::Task<Result<CutPtr>> CutRangeChanges(Place place, std::uint64_t since_ms);
/// archive_protocol.h has the records of these two.
runtime::Task<Result<CutPtr>> CutEventChanges(Place place, std::uint64_t position,
                                              std::string cursor, Instant deadline);
runtime::Task<Result<CutPtr>> CutTableChanges(Place place, std::uint64_t since_ms,
                                              Instant deadline);

/// Takes the next off `records` that one command, or one write, may have: with more a replica would
/// take longer than a turn is to be. One alone may be of any size. Views are into `records`.
std::vector<storage::BackupRecord> TakeSome(std::string_view& records);

/// A block on its way back.
struct Returned {
  std::uint64_t backup = 0;                  ///< which: never 0
  std::int64_t revision = 0;                 ///< of a kv keyspace
  bool last = false;                         ///< nothing more comes into the keyspace
  bool redis_model = false;                  ///< as in Backups::Part
  std::optional<kv::ErasureStep> erasure{};  ///< the same
  std::vector<ShardId> shards;  ///< of which this node is to write; of those that are dealt out
  storage::BackupBlock block;
};
runtime::Task<Status> RestoreKv(const Place* place, const Returned* returned, Instant deadline);
runtime::Task<Status> RestoreCells(const Place* place, const Returned* returned, Instant deadline);
runtime::Task<Status> RestoreRegisters(const Place* place, const Returned* returned,
                                       Instant deadline);
runtime::Task<Status> RestoreTables(const Place* place, const Returned* returned, Instant deadline);
runtime::Task<Status> RestoreRanges(const Place* place, const Returned* returned, Instant deadline);
runtime::Task<Status> RestoreEvents(const Place* place, const Returned* returned, Instant deadline);
runtime::Task<Status> RestoreStreams(const Place* place, const Returned* returned,
                                     Instant deadline);

// Shards on other reactors (remote_cut.cc).

/// The same keyspace as seen from a reactor, without streams and feeds. To be used there.
Place PlaceOn(const Reactor& reactor, const Place& first);
/// Whether this node's replica is open on that reactor.
bool IsOnReactor(const Place& place, ShardId shard, std::size_t reactor);
using OpenCut = std::function<runtime::Task<Result<CutPtr>>(Place, std::vector<ShardId>)>;
/// Calls `open` on each reactor for its part of `shards`. The cut reads those one after the other.
runtime::Task<Result<CutPtr>> CutOnReactors(Place place, std::vector<ShardId> shards, OpenCut open);
using RestoreBlock = runtime::Task<Status> (*)(const Place*, const Returned*, Instant);
/// Calls `restore` on each reactor for its part of `returned.shards`. `bytes` is the whole block.
runtime::Task<Status> RestoreOnReactors(const Place* place, Returned returned,
                                        const std::string* bytes, RestoreBlock restore,
                                        Instant deadline);

}  // namespace coterie::node::backup
