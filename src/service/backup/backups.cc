#include "service/backup/backups.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/files.h"
#include "node/control/hold_names.h"
#include "node/kind/stream_admin.h"
#include "placement/hash_range.h"
#include "runtime/memory_budget.h"
#include "service/backup/cut.h"
#include "service/backup/operations.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr Duration kLook = 1s;  // much less than a replica that has left stays for who holds it
/// A full block, the page that overfills it, and the copy that is sent.
constexpr std::size_t kBlockReadBytes = 4U << 20;
constexpr Duration kBlockMemoryTimeout = 10s;
/// Beside the request: its records, and the commands that are made of them.
constexpr std::size_t kRestoredCopies = 2;
/// Of what comes back by one command.
constexpr std::size_t kRecordsAtOnce = 1000;
constexpr std::size_t kBytesAtOnce = 256u << 10;
constexpr Duration kDropReleaseTimeout = 2s;

HistoryHold DropHoldOf(const std::string& keyspace) {
  return {.keyspace = keyspace, .name = std::string(kDropHold)};
}
}  // namespace

struct Backups::Held {
  Held(runtime::World& world, const std::string& keyspace)
      : job(world, backup::BackupJobSpec("backup of keyspace " + keyspace)),
        kept(world.memory().Charge(runtime::MemoryConsumer::kBackground)) {}
  runtime::Job job;
  runtime::MemoryCharge kept;  ///< for `last`
  backup::CutPtr cut;
  std::string name;                  ///< of its keyspace
  ShardId identity;                  ///< the same
  storage::BackupBlockWriter block;  ///< has what was read when reading it failed
  bool awaited_by_drop = false;      ///< it has the last changes before a drop
  bool busy = false;
  bool ended = false;      ///< all of it was read,
  bool done = false;       ///< and the last block was made
  std::uint64_t next = 0;  ///< of the block that is made next
  std::string last;        ///< the one before
  Instant asked_at{};
};

Backups::Backups(Host host)
    : host_(host), holds_(host.world, host.shards.directory().control(), host.operators) {
  metrics_ = host_.world.metrics().AddSource([this](MetricSamples& out) {
    const placement::ClusterMapPtr map = host_.shards.directory().map();
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (keyspace.shards.empty()) continue;
      const auto found = completed_s_.find(placement::IdentityOf(keyspace));
      if (found == completed_s_.end()) continue;
      out.Add(Metric::kBackupTime, static_cast<double>(found->second), {name});
    }
  });
}

Backups::~Backups() = default;

backup::Place Backups::PlaceOf(std::string keyspace, std::string prefix) const {
  return {.world = host_.world,
          .shards = host_.shards,
          .directory = host_.shards.directory(),
          .operators = host_.operators,
          .ordered = host_.ordered,
          .places = host_.streams == nullptr ? nullptr : host_.streams->stream_places(),
          .streams = host_.streams,
          .feeds = host_.feeds,
          .files = keyspace == keyspace::kFilesKeyspace ? host_.files : nullptr,
          .keyspace = std::move(keyspace),
          .prefix = std::move(prefix)};
}

Task<Result<Backups::Begun>> Backups::Begin(What what, Instant deadline) {
  const View view = host_.shards.directory().Find(what.keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(what.keyspace));
  if (held_.size() >= kCutsMax) {
    co_return Fail(ErrorCode::kOverloaded, "as many backups are being made here as there may be");
  }
  backup::Place place = PlaceOf(std::move(what.keyspace), std::move(what.prefix));
  place.alone = what.alone;
  place.skip_unreadable = what.skip_unreadable;
  place.filter = std::move(what.filter);
  place.cursor = std::move(what.cursor);
  place.resumable = what.resumable;
  place.digest_only = what.digest_only;
  const ShardId identity = placement::IdentityOf(*view.keyspace);
  const auto held = std::make_shared<Held>(host_.world, place.keyspace);
  held->name = place.keyspace;
  held->identity = identity;
  place.job = &held->job;
  place.holds = &holds_;
  const backup::IdleAtExit step(held->job);
  const backup::Operations& operations = backup::OperationsOf(*view.keyspace);
  backup::Operations::Selection selection{.all_shards = backup::AllShardsOf(*view.keyspace),
                                          .shards = std::move(what.shards),
                                          .revision = what.revision,
                                          .importing = what.importing};
  Result<backup::CutPtr> cut;
  if (what.since) {
    held->awaited_by_drop =
        host_.operators.policy()->settings.contains(DropHoldOf(held->name).setting());
    cut = co_await operations.ExportChanges(std::move(place), std::move(selection), *what.since,
                                            deadline);
  } else if (what.alone) {
    cut = co_await operations.Salvage(std::move(place), std::move(selection), deadline);
  } else {
    cut = co_await operations.Export(std::move(place), std::move(selection), deadline);
  }
  if (!cut) co_return std::unexpected(std::move(cut.error()));
  Begun begun{.cut = host_.world.random().Next() | 1,
              .moment = (*cut)->moment(),
              .revision = (*cut)->revision(),
              .at_ms = (*cut)->at_ms(),
              .redis_model = (*cut)->redis_model(),
              .identity = identity.value,
              .token = (*cut)->token()};
  held->cut = std::move(*cut);
  held->asked_at = host_.world.Now();
  held_[begun.cut] = held;
  if (scope_.empty()) scope_.Spawn(Upkeep());
  co_return begun;
}

Task<Result<std::string>> Backups::Block(std::uint64_t cut, std::uint64_t number) {
  const auto found = held_.find(cut);
  if (found == held_.end()) co_return Fail(ErrorCode::kNotFound, "that moment is not held here");
  const std::shared_ptr<Held> held = found->second;
  if (held->busy) co_return Fail(ErrorCode::kContended, "the same block is being made");
  held->asked_at = host_.world.Now();
  if (number + 1 == held->next) co_return held->last;
  if (number != held->next || held->done) {
    co_return Fail(ErrorCode::kInvalidArgument, "blocks are given in order");
  }
  struct Busy {
    explicit Busy(Held& h) : of(h) { of.busy = true; }
    ~Busy() { of.busy = false; }
    Held& of;
  } busy(*held);
  runtime::Reservation memory(host_.world, runtime::MemoryConsumer::kBackground);
  COT_CO_TRY(co_await memory.Admit(kBlockReadBytes, host_.world.Now() + kBlockMemoryTimeout));
  backup::IdleAtExit step(held->job);
  if (!held->ended && !held->block.full()) {
    COT_CO_ASSIGN(const bool more, co_await held->cut->Read(&held->block));
    held->ended = !more;
  }
  // Some cuts read by name, and would go on in a keyspace that has replaced theirs.
  const View view = host_.shards.directory().Find(held->name);
  if (view.keyspace != nullptr && placement::IdentityOf(*view.keyspace) != held->identity)
    co_return Fail(ErrorCode::kNoKeyspace, fmt::format("'{}' has been created again.", held->name));
  held->asked_at = host_.world.Now();
  held->last = held->block.Finish(held->next++, held->ended);
  held->done = held->ended && held->block.empty();
  held->kept.Resize(held->last.size());
  step.progress = {.done = held->last.size(),
                   .backlog = held->done ? 0 : held->last.size(),
                   .position = fmt::format("block {}", held->next)};
  if (held->done && held->awaited_by_drop) {
    std::ignore =
        co_await holds_.Release(DropHoldOf(held->name), host_.world.Now() + kDropReleaseTimeout);
  }
  co_return held->last;
}

void Backups::RecordCompleted(std::string_view keyspace, std::uint64_t age_s) {
  const View view = host_.shards.directory().Find(keyspace);
  if (view.keyspace == nullptr || view.keyspace->shards.empty()) return;
  const std::uint64_t now_s = clock::MiddleMs(host_.world.WallNow()) / 1000;
  std::uint64_t& newest = completed_s_[placement::IdentityOf(*view.keyspace)];
  newest = std::max(newest, now_s - std::min(age_s, now_s));
}

void Backups::End(std::uint64_t cut) {
  const auto found = held_.find(cut);
  if (found != held_.end() && !found->second->busy) held_.erase(found);
}

/// While cuts are held: they keep history, or blocks of the engine, from going.
Task<void> Backups::Upkeep() {
  while (!held_.empty()) {
    co_await runtime::Sleep(host_.world.executor(), kLook);
    std::erase_if(held_, [this](const auto& each) {
      const Held& held = *each.second;
      return !held.busy && (!held.cut->IsHere() || held.asked_at + kIdleMax < host_.world.Now());
    });
  }
}

Task<Status> Backups::Restore(Part part, std::string bytes, Instant deadline) {
  // The request that holds the block was admitted, and must not wait for more with it.
  const runtime::MemoryCharge copies = host_.world.memory().Charge(
      runtime::MemoryConsumer::kBackground, kRestoredCopies * bytes.size());
  runtime::Job job(host_.world, backup::BackupJobSpec("restore of keyspace " + part.keyspace));
  co_await job.Pace({.backlog = bytes.size()});
  const View view = host_.shards.directory().Find(part.keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(part.keyspace));
  backup::Returned returned{.backup = part.backup,
                            .revision = part.revision,
                            .last = part.last,
                            .redis_model = part.redis_model,
                            .erasure = part.erasure,
                            .shards = std::move(part.shards)};
  COT_CO_ASSIGN(returned.block, storage::ReadBackupBlock(bytes));
  backup::Place place = PlaceOf(std::move(part.keyspace), std::move(part.prefix));
  place.splitting = &splitting_;
  const backup::Operations& operations = backup::OperationsOf(*view.keyspace);
  COT_CO_TRY(co_await operations.Import(&place, std::move(returned), &bytes, deadline));
  job.Idle({.done = bytes.size()});
  co_return Ok();
}

Task<std::vector<KeyspaceStatus>> Backups::Survey(std::optional<Instant> recount_until) {
  backup::Operations::SurveyInput input{.map = host_.shards.directory().map(),
                                        .recount_until = recount_until};
  for (LogHealth& log : LogHealthOf(host_.ordered)) {
    const ShardId shard = log.shard;
    input.logs[shard] = std::move(log);
  }
  for (const auto& [id, info] : input.map->nodes) {
    if (info.draining) input.drains[id] = placement::DrainStepsOf(*input.map, id);
  }
  std::vector<KeyspaceStatus> all;
  for (const auto& [name, keyspace] : input.map->keyspaces) {
    const backup::Place place = PlaceOf(name, "");
    KeyspaceStatus status = co_await backup::OperationsOf(keyspace).Survey(&place, &input);
    all.push_back(std::move(status));
  }
  co_return all;
}

std::map<std::string, Reclamation> Backups::DescribeReclamation() const {
  const placement::ClusterMapPtr map = host_.shards.directory().map();
  std::map<std::string, Reclamation> all;
  for (const auto& [name, keyspace] : map->keyspaces)
    all[name] = backup::OperationsOf(keyspace).DescribeReclamation(PlaceOf(name, ""));
  return all;
}

Result<SalvageMethod> Backups::DescribeSalvage(const std::string& keyspace) const {
  const View view = host_.shards.directory().Find(keyspace);
  if (view.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, keyspace);
  return backup::OperationsOf(*view.keyspace).DescribeSalvage(PlaceOf(keyspace, ""));
}

Task<Result<std::string>> Backups::ReadSalvagePage(std::string keyspace,
                                                   backup::SalvagePageRequest request,
                                                   Instant deadline) {
  const View view = host_.shards.directory().Find(keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(keyspace));
  const backup::Place place = PlaceOf(std::move(keyspace), "");
  co_return co_await backup::OperationsOf(*view.keyspace)
      .ReadSalvagePage(&place, std::move(request), deadline);
}

Task<Result<std::vector<std::string>>> Backups::FindLastCopies(
    NodeId node, std::map<std::string, int> damaged_nodes, Instant deadline) {
  const placement::ClusterMapPtr map = host_.shards.directory().map();
  std::vector<std::string> all;
  for (const auto& [name, keyspace] : map->keyspaces) {
    const backup::Place place = PlaceOf(name, "");
    const backup::Operations::Removal removal{node, damaged_nodes[name]};
    const Result<std::string> found =
        co_await backup::OperationsOf(keyspace).FindLastCopies(&place, removal, deadline);
    if (!found) {
      co_return Fail(found.error().code,
                     fmt::format("keyspace {}: {}", name, found.error().message));
    }
    if (!found->empty()) all.push_back(fmt::format("{} of keyspace {}", *found, name));
  }
  co_return all;
}

std::vector<storage::BackupRecord> backup::TakeSome(std::string_view& records) {
  std::vector<storage::BackupRecord> some;
  std::size_t bytes = 0;
  while (some.size() < kRecordsAtOnce && bytes < kBytesAtOnce) {
    std::string_view behind = records;
    const auto record = storage::NextRecord(behind);
    if (!record) break;
    bytes += record->bytes.size();
    if (!some.empty() && bytes > kBytesAtOnce) break;
    some.push_back(*record);
    records = behind;
  }
  return some;
}

}  // namespace coterie::node
