#include "model/kv/store.h"

#include <algorithm>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/apply.h"
#include "model/kv/erasing_import.h"
#include "model/kv/range.h"
#include "model/kv/state.h"
#include "model/kv/txn.h"
#include "model/kv/undo_list.h"

namespace coterie::kv {

namespace {

constexpr Knob kCheckpointRecordsMin{"kv.checkpoint_records", 256};
// Enough that a small store is counted as soon as it is switched.
constexpr Knob kCountedAtSwitch{"kv.counted_at_switch", 1000};

/// Writes the dirty records, or as many as one turn may. False: some remain.
Result<bool> WriteAllDirty(StoreState& state) {
  const std::size_t records_max = state.options.apply_records_max;
  const auto remain = [&state] {
    return state.checkpoint || (state.table != nullptr && state.table->dirty_records() > 0);
  };
  while (remain()) {
    COT_TRY(AdvanceCheckpoint(state, {.records_max = records_max == 0 ? SIZE_MAX : records_max,
                                      .blocks = records_max == 0}));
    if (records_max > 0 || state.ingesting()) break;
  }
  return !remain();
}

/// A checkpoint passes twice as much as commands change meanwhile, so it always ends.
Status PaceCheckpoint(StoreState& state, std::size_t records, std::size_t bytes) {
  if (!NeedsCheckpoint(state)) return Ok();
  state.checkpoint_due.NotifyAll();
  COT_TRY(
      AdvanceCheckpoint(state, {.records_max = std::max(2 * records, kCheckpointRecordsMin.value()),
                                .bytes_min = 2 * bytes}));
  return Ok();
}

}  // namespace

Revision LastChangeOf(const StoreState& state, std::string_view key, const Head& head) {
  if (head.live() || !state.redis_model()) return head.mod;
  return std::max(head.mod, state.deletions.Last(key));
}

Store::Store(runtime::Executor& executor, StoreOptions options)
    : state_(std::make_unique<State>(executor, std::move(options))) {}
Store::~Store() = default;

Status Store::Load(storage::Engine& engine) {
  if (state_->undo != nullptr) state_->undo->Detach();
  const Revision before = state_->engine != nullptr ? state_->meta.revision : 0;
  state_->engine = &engine;
  state_->meta = layout::Meta();
  state_->purge = layout::PurgeCursor();
  state_->unfinished.reset();
  state_->pages.Clear();
  state_->dead.Clear();
  COT_ASSIGN(const auto meta, engine.Get(layout::MetaRecord()));
  state_->cache.Clear(/*none_exist=*/!meta);
  if (meta) {
    COT_ASSIGN(state_->meta, layout::ParseMeta(*meta));
  }
  COT_ASSIGN(const auto purge, engine.Get(layout::PurgeRecord()));
  if (purge) {
    const auto cursor = layout::ParsePurge(*purge);
    if (!cursor) return Fail(ErrorCode::kCorruptState, "kv: purge record");
    state_->purge = *cursor;
  }
  state_->import = {};
  COT_ASSIGN(const auto import, engine.Get(layout::ImportRecord()));
  if (import) {
    const auto known = ParseImportState(*import);
    if (!known) return Fail(ErrorCode::kCorruptState, "kv: import record");
    state_->import = *known;
  }
  COT_ASSIGN(const auto frozen, engine.Get(kFrozenRecord));
  state_->frozen = frozen.has_value();
  COT_ASSIGN(const auto staged, engine.Get(kStagedTxnRecord));
  const auto txn = staged ? ParseStagedTxn(*staged) : StagedTxn();
  if (!txn) return Fail(ErrorCode::kCorruptState, "kv: staged transaction record");
  state_->staged = *txn;
  state_->staged_earlier.clear();
  state_->large_revision = std::min(state_->large_revision, state_->meta.revision);
  COT_TRY(state_->leases.Load(engine));
  COT_TRY(LoadRedisModel(*state_));
  state_->hub.OnLoad(before, state_->meta.revision);
  return Ok();
}

LogIndex Store::applied() const { return state_->meta.index; }
bool Store::watched() const { return state_->hub.watched(); }
Revision Store::revision() const { return state_->meta.revision; }
Revision Store::compact_revision() const { return state_->meta.compacted; }
std::uint64_t Store::approximate_bytes() const {
  COT_ASSERT(state_->engine != nullptr);
  return state_->engine->ApproximateBytes({}, {}) + CheckpointStatsOf(*this).dirty_bytes;
}

std::size_t Store::watchers() const { return state_->hub.watchers(); }
std::size_t Store::leases() const { return state_->leases.all().size(); }

Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Store::Apply(
    std::span<const Command> commands, LogIndex upto, Term upto_term) {
  COT_ASSERT(state_->engine != nullptr);
  std::vector<std::unique_ptr<model::StateMachine::Answer>> answers;
  answers.reserve(commands.size());
  const bool was_redis = state_->redis_model();
  const bool write_back =
      !state_->keeps_history() && (commands.empty() || !NeedsWriteThrough(*state_, commands[0]));
  if (!write_back) {
    COT_ASSIGN(const bool written, WriteAllDirty(*state_));
    if (!written) return answers;
  } else if (state_->ingesting() && state_->resident_memory().exhausted()) {
    // An ingestion cannot be hurried, so the writers wait for it.
    COT_TRY(PaceCheckpoint(*state_, 0, 0));
    if (state_->ingesting()) return answers;
  }
  const std::uint64_t bytes_before = state_->written_bytes;
  Writer writer(*state_, write_back);
  Applier applier(writer);
  LogIndex last = state_->meta.index;
  Term last_term = state_->meta.term;
  for (const Command& command : commands) {
    COT_ASSERT(command.index > last);
    COT_ASSIGN(auto answer, applier.Run(command));
    if (applier.paused()) {
      upto = last;
      upto_term = last_term;
      break;
    }
    last = command.index;
    last_term = command.term;
    answers.push_back(std::move(answer));
    const std::size_t records_max = state_->options.apply_records_max;
    const std::uint64_t records = writer.history().scanned() + writer.changed();
    const bool enough = writer.ends_batch() || (records_max > 0 && records >= records_max);
    if (answers.size() == commands.size()) break;
    if (!enough && !(write_back && NeedsWriteThrough(*state_, commands[answers.size()]))) continue;
    upto = command.index;
    upto_term = command.term;
    break;
  }
  COT_ASSERT(last <= upto);
  COT_TRY(writer.Commit(upto, upto_term));
  COT_TRY(PaceCheckpoint(*state_, writer.changed(), state_->written_bytes - bytes_before));
  if (!was_redis && state_->redis_model() && !state_->redis.counted) {
    COT_TRY(CountSome(*state_, kCountedAtSwitch.value()));
  }
  return answers;
}

Result<etcdserverpb::RangeResponse> Store::Range(const etcdserverpb::RangeRequest& request) const {
  COT_ASSERT(state_->engine != nullptr);
  const layout::Meta& meta = state_->meta;
  COT_TRY(CheckRevision(request.revision(), meta.revision, meta.compacted));
  History history(*state_);
  history.ShowClientView(true);
  AnswerBudget budget;
  auto response = EvaluateRange(history, request, meta.revision, &state_->pages, budget);
  state_->cache.Trim();
  return response;
}

Status Store::VisitRange(std::string_view key, std::string_view range_end,
                         const Visit& visit) const {
  COT_ASSERT(state_->engine != nullptr);
  History history(*state_);
  const Status visited =
      history.Scan(key, range_end, state_->meta.revision, [&](const VersionView& version) {
        return visit(version.key, version.value, version.head.mod);
      });
  state_->cache.Trim();
  return visited;
}

Result<Revision> Store::LastChange(std::string_view key) const {
  COT_ASSERT(state_->engine != nullptr);
  History history(*state_);
  COT_ASSIGN(const Head head, history.At(key, state_->meta.revision));
  state_->cache.Trim();
  return LastChangeOf(*state_, key, head);
}

Status Store::VisitSome(std::string_view key, std::string_view range_end, VisitProgress& progress,
                        std::size_t records_max, const Visit& visit) const {
  COT_ASSERT(state_->engine != nullptr);
  const bool pinned = state_->redis_model() && progress.revision >= state_->loaded_revision &&
                      state_->read_at.contains(progress.revision);
  if (!pinned) {
    COT_TRY(CheckRevision(progress.revision, state_->meta.revision, state_->meta.compacted));
  }
  if (!state_->keeps_history() && !progress.pin && progress.revision == state_->meta.revision) {
    progress.pin = Pin(*state_);
  }
  History history(*state_);
  history.ShowClientView(progress.client_view);
  const std::string begin = progress.next.empty() ? layout::KeyPrefix(key) : progress.next;
  History::Stop stop{.records_max = std::max(records_max, History::Stop::kRecordsMin), .next = {}};
  COT_TRY(history.ScanSome(
      begin, layout::KeyRangeEnd(range_end), progress.revision,
      [&](const VersionView& version) {
        return visit(version.key, version.value, version.head.mod);
      },
      stop));
  progress.next = std::move(stop.next);
  progress.done = progress.next.empty();
  if (progress.done) progress.pin.reset();
  return Ok();
}

Result<etcdserverpb::TxnResponse> Store::ReadTxn(const etcdserverpb::TxnRequest& request) const {
  COT_ASSERT(state_->engine != nullptr);
  COT_ASSERT(IsReadOnly(request));
  const layout::Meta& meta = state_->meta;
  History history(*state_);
  history.ShowClientView(true);
  auto response = EvaluateReadTxn(history, request, meta.revision, meta.compacted);
  state_->cache.Trim();
  return response;
}

std::unique_ptr<Watcher> Store::Watch(WatchSpec spec, runtime::Notification& wake) {
  return std::make_unique<WatchCursor>(*state_, std::move(spec), wake);
}

std::vector<std::int64_t> Store::LeaseIds() const {
  std::vector<std::int64_t> ids;
  ids.reserve(state_->leases.all().size());
  for (const auto& [id, lease] : state_->leases.all()) ids.push_back(id);
  return ids;
}

std::optional<LeaseInfo> Store::FindLease(std::int64_t id, bool with_keys) const {
  const layout::Lease* lease = state_->leases.Find(id);
  if (lease == nullptr) return std::nullopt;
  LeaseInfo info{.id = id, .granted_ttl_seconds = lease->ttl_seconds, .keys = {}};
  if (!with_keys) return info;
  History history(*state_);
  // Damage shows as fewer keys here; whatever reads or revokes the lease's keys reports it.
  (void)history.ScanAttachments(id, "", [&](std::string_view key) {
    info.keys.emplace_back(key);
    return true;
  });
  return info;
}

}  // namespace coterie::kv
