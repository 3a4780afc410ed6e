#include "model/ranges/applier.h"

#include <algorithm>

#include "base/assert.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "model/ranges/store.h"
#include "txn/commit_marker.h"
#include "txn/mutants.h"
#include "txn/own_versions.h"
#include "txn/parts.h"
#include "txn/range_removal.h"
#include "txn/routes.h"

namespace coterie::ranges {

using txn::Reply;

namespace {

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

Reply Done() { return {}; }

Reply Changed() {
  Reply reply;
  reply.set_result(Reply::CHANGED);
  return reply;
}

std::uint64_t Before(std::uint64_t at, std::uint64_t ms) {
  const std::uint64_t span = ms << 16;
  return at > span ? at - span : 0;
}

/// Streamed intents count towards a shard's size, so that it splits while they come.
std::uint64_t StreamedBytes(const std::string& key, const txn::Intent* intent) {
  return intent && intent->sequence() != 0 ? 1 + key.size() + intent->ByteSizeLong() : 0;
}

}  // namespace

Reply MovedSince(std::uint64_t map) {
  Reply reply;
  reply.set_result(Reply::MOVED);
  reply.set_map(map);
  return reply;
}

HybridTime HistoryBegin(const txn::ShardMeta& meta) {
  const std::uint64_t history_ms = meta.history_ms() == 0 ? kHistoryMs : meta.history_ms();
  return HybridTime(std::max(Before(meta.now(), history_ms), meta.kept_from()));
}

Result<Reply> Applier::Run(const txn::Request& command) {
  meta_.set_now(std::max(meta_.now(), command.clock()));
  if (command.has_freeze()) return Run(command.freeze());
  if (command.has_absorb()) return Run(command.absorb());
  if (command.has_many()) return Done();  // a handover of locks, which are not stored
  if (command.has_keep()) return Run(command.keep());
  if (command.has_batch()) {  // each part may be MOVED by itself
    Reply all;
    for (const txn::Request& one : command.batch().requests()) {
      COT_ASSIGN(*all.add_replies(), Run(one));
    }
    return all;
  }
  if (meta_.frozen() || !txn::IsWithin(command, meta_.begin(), meta_.end())) {
    return MovedSince(meta_.map());
  }
  const Lookups::Batched batched(lookups_, command, meta_.newest());
  switch (command.ask_case()) {
    case txn::Request::kWrite:
      return Run(command.write());
    case txn::Request::kCommit:
      return Run(command.commit());
    case txn::Request::kBeat:
      return Run(command.beat());
    case txn::Request::kPush:
      return Run(command.push());
    case txn::Request::kResolve:
      return Run(command.resolve());
    case txn::Request::kForget:
      return Run(command.forget());
    case txn::Request::kDeleteSpan:
      changed_span_intents_ = true;
      return lookups_.span_intents().Write(command.delete_span(), batch_);
    default:
      return Fail(ErrorCode::kNewerCommand, "a command of a range shard");
  }
}

Result<Reply> Applier::JudgeRemoval(const txn::Span& span, std::uint64_t at) {
  Reply reply;
  COT_ASSIGN(const std::string key, lookups_.FirstIntentIn(span));
  if (!key.empty()) {
    COT_ASSIGN(const auto intent, IntentOf(key));
    if (!intent) return Corrupt("ranges: intent");
    *reply.mutable_blocker() = intent->owner();
    reply.add_keys(key);
    reply.set_result(Reply::BLOCKED);
    return reply;
  }
  // When each of the keys was written last nobody knows: so it is later than all that was.
  reply.set_at(std::max(at, meta_.newest() + 1));
  if (reply.at() != at) reply.set_result(Reply::LATER);
  return reply;
}

Result<Reply> Applier::Judge(const txn::Write& write, std::uint64_t at) {
  // Here, so that the gate judges the same state.
  for (const txn::Resolve& resolve : write.resolves()) COT_TRY(Run(resolve));
  if (const auto span = txn::RemovedBy(write)) return JudgeRemoval(*span, at);
  if (keys_.empty()) keys_.reserve(static_cast<std::size_t>(write.mutations_size()));
  Reply reply;
  for (const txn::Mutation& mutation : write.mutations()) {
    COT_ASSIGN(const auto intent, IntentOf(mutation.key()));
    if (!intent || txn::IsSame(intent->owner().id(), write.owner().id())) continue;
    if (reply.keys().empty()) *reply.mutable_blocker() = intent->owner();
    if (txn::IsSame(reply.blocker().id(), intent->owner().id())) reply.add_keys(mutation.key());
  }
  if (!reply.keys().empty()) {
    reply.set_result(Reply::BLOCKED);
    return reply;
  }
  COT_ASSIGN(auto covered, BlockedBySpanIntent(write));
  if (covered) return std::move(*covered);
  // A key's versions come into being in the order of their times; and what removed a key may be
  // forgotten before the history begins.
  HybridTime last = std::max(HistoryBegin(meta_), HybridTime(meta_.write_floor()));
  const bool is_blind = Lookups::IsBlindDeletion(write, meta_.newest());
  for (const txn::Mutation& mutation : write.mutations()) {
    if (is_blind) break;
    COT_ASSIGN(const Last found, NewestOf(mutation.key()));
    const HybridTime newest = found.at;
    last = std::max(last, newest);
    const HybridTime since(mutation.since());
    const bool same = mutation.held() ? newest == since : newest <= since;
    if (since == HybridTime() || same) continue;
    // An intent of an earlier flush has passed this test, and has kept others out since.
    COT_ASSIGN(const auto own, IntentOf(mutation.key()));
    if (!own || own->sequence() == 0) return Changed();
    // This flush has sent the key in a block before, which was stored without the test.
    if (own->unchecked() && own->sequence() == write.sequence() &&
        !COT_TXN_MUTANT(kTrustsUncheckedBlock))
      return Changed();
  }
  reply.set_at(std::max(at, last.value + 1));
  if (reply.at() != at) reply.set_result(Reply::LATER);
  return reply;
}

Result<Reply> Applier::Run(const txn::Write& write) {
  COT_ASSIGN(Reply reply, Judge(write, write.at()));
  if (reply.result() != Reply::DONE) return reply;
  if (write.staged_at() != 0) {
    COT_ASSIGN(auto decided, Stage(write));
    if (decided) return std::move(*decided);
  }
  if (const auto span = txn::RemovedBy(write)) {
    batch_.Put(layout::TombstoneKey({span->begin(), span->end(), HybridTime(write.at())}), "");
    meta_.set_newest(write.at());
    ++work_;
    return reply;
  }
  auto* const owner = google::protobuf::Arena::CreateMessage<txn::Owner>(&arena_);
  if (!write.final()) *owner = write.owner();
  std::uint64_t since = 0;  // when the last of its intents was written
  for (const txn::Mutation& mutation : write.mutations()) {
    if (write.final()) {
      COT_TRY(PutVersion(mutation.key(), HybridTime(write.at()),
                         {.removed = mutation.removed(),
                          .value = mutation.value(),
                          .departures = mutation.departures()}));
      continue;
    }
    COT_ASSIGN(const auto before, IntentOf(mutation.key()));
    if (before && before->sequence() > write.sequence()) continue;  // a late duplicate
    txn::Intent& intent = *google::protobuf::Arena::CreateMessage<txn::Intent>(&arena_);
    intent.unsafe_arena_set_allocated_owner(owner);  // shared; the arena frees it
    intent.set_sequence(write.sequence());
    // A request that comes twice must not make it invisible to those who have to wait for it.
    intent.set_at(before ? std::min(before->at(), write.at()) : write.at());
    txn::MergeVersions(before, write, mutation, intent);
    since = std::max(since, intent.at());
    if (write.owner().in_runs() && mutation.removed()) {
      intent.set_replaces(true);           // a rollback may bring a value back
    } else if (write.owner().in_runs()) {  // so that its conversion need not look
      COT_ASSIGN(const Last last, NewestOf(mutation.key()));
      intent.set_replaces(last.at != HybridTime());
    }
    SetIntent(mutation.key(), &intent);
  }
  if (!write.final()) reply.set_at(since);
  // The commit raises it. Until then the transaction's own flushes leave the shard quiet.
  if (!write.owner().in_runs()) meta_.set_newest(std::max(meta_.newest(), write.at()));
  return reply;
}

// An intent stays even if nothing is left of it: it has taken the place of the key's lock, and its
// sequence keeps a late duplicate of a flush from bringing the value back.
Result<Reply> Applier::Undo(const txn::Resolve& resolve) {
  const auto is_own = [&](const txn::Run& run) {
    return txn::IsSame(run.owner().id(), resolve.id());
  };
  if (std::ranges::any_of(concluded_, is_own)) return Done();  // earlier in the same log entry
  for (const std::string& key : resolve.keys()) {
    COT_ASSIGN(const auto before, IntentOf(key));
    if (!before || !txn::IsSame(before->owner().id(), resolve.id())) continue;
    if (before->sequence() >= resolve.sequence()) continue;  // a duplicate
    txn::Intent& intent = *google::protobuf::Arena::CreateMessage<txn::Intent>(&arena_);
    intent = *before;
    if (!txn::UndoVersions(resolve.undo_from(), intent)) return Changed();
    if (!COT_TXN_MUTANT(kUndoUnordered)) intent.set_sequence(resolve.sequence());
    SetIntent(key, &intent);
  }
  return Done();
}

// An ordinary Resolve follows the COMMITTED record, which makes the marker needless. A marker can
// exist only where the original intent is gone.
void Applier::KeepCommitMarker(const txn::Resolve& resolve, const std::string& key,
                               const txn::Intent* own) {
  const bool original = own != nullptr && own->at() <= resolve.at();
  if (original != resolve.early() || COT_TXN_MUTANT(kNoCommitMarker)) return;
  std::string marker = layout::RecordKey(txn::CommitMarkerOf(key, resolve.id()));
  ++work_;
  if (!resolve.early()) return batch_.Delete(std::move(marker));
  txn::Record record;
  record.set_state(txn::COMMITTED);
  record.set_at(resolve.at());
  batch_.Put(std::move(marker), record.SerializeAsString());
}

Result<Reply> Applier::Run(const txn::Resolve& resolve) {
  if (resolve.undo_from() != 0) return Undo(resolve);
  ConcludeRuns(resolve, meta_, batch_, concluded_);
  if (lookups_.span_intents().Conclude(resolve, meta_.end(), batch_)) changed_span_intents_ = true;
  for (const std::string& key : resolve.keys()) {
    COT_ASSIGN(const auto intent, IntentOf(key));
    const bool own = intent && txn::IsSame(intent->owner().id(), resolve.id());
    if (resolve.committed()) KeepCommitMarker(resolve, key, own ? intent : nullptr);
    if (!own || intent->run() != 0) continue;
    // A duplicate of a flush that comes after its key was resolved may have an outdated value.
    const bool streamed = intent->sequence() != 0;
    if (resolve.committed() && intent->undone() && !COT_TXN_MUTANT(kCommitsUndone)) {
      // It leaves no version that would move later writes of the key past the commit.
      if (!COT_TXN_MUTANT(kNoWriteFloor))
        meta_.set_write_floor(std::max(meta_.write_floor(), resolve.at()));
    } else if (resolve.committed() && !(streamed && intent->at() > resolve.at())) {
      // Who streams has moved this shard's clock past the commit before anybody was told of it.
      const std::uint64_t moved =
          streamed ? 0 : resolve.at() - std::min(resolve.at(), intent->at());
      meta_.set_moved(std::max(meta_.moved(), moved));
      COT_TRY(PutVersion(key, HybridTime(resolve.at()),
                         {.removed = intent->removed(),
                          .moved = moved,
                          .value = intent->value(),
                          .departures = intent->departures()}));
    }
    SetIntent(key, nullptr);
    released_.push_back(key);
  }
  if (resolve.committed()) meta_.set_newest(std::max(meta_.newest(), resolve.at()));
  return Done();
}

// A transaction without a record lives for some time after its intents say that it did. Its record
// prolongs that, ends it early, or says that it has committed. Since the log's time never goes
// back, who was once taken for dead stays so, and needs no record for it.
Result<Applier::State> Applier::StateOf(const txn::Owner& owner) {
  State state;
  const std::string key = layout::RecordKey(owner);
  auto known = records_.find(key);
  if (known == records_.end()) {
    ++work_;
    COT_ASSIGN(const auto bytes, engine_.Get(key));
    std::optional<txn::Record> record;
    if (bytes && !record.emplace().ParseFromString(*bytes)) return Corrupt("ranges: record");
    known = records_.emplace(key, std::move(record)).first;
  }
  state.record = known->second;
  state.reply.set_state(state.record ? state.record->state() : txn::PENDING);
  state.reply.set_at(state.record ? state.record->at() : 0);
  const bool pending = state.reply.state() == txn::PENDING;
  if (pending && IsSilent(owner, state.record)) state.reply.set_state(txn::ABORTED);
  return state;
}

bool Applier::IsSilent(const txn::Owner& owner, const std::optional<txn::Record>& record) const {
  const std::uint64_t alive = std::max(owner.alive(), record ? record->alive() : 0);
  return Before(meta_.now(), owner.streams() ? kStreamLifetimeMs : kLifetimeMs) > alive;
}

Result<std::optional<Reply>> Applier::Stage(const txn::Write& write) {
  COT_ASSIGN(const State state, StateOf(write.owner()));
  const bool ignores = COT_TXN_MUTANT(kIgnoreAbort);
  if (state.reply.state() == txn::ABORTED && !ignores) return Changed();
  if (state.reply.state() == txn::COMMITTED) return state.reply;  // others have found it so
  if (state.reply.state() == txn::STAGED) return std::nullopt;
  txn::Record record = state.record.value_or(txn::Record());
  record.set_state(txn::STAGED);
  record.set_at(write.staged_at());
  *record.mutable_promised() = write.promised();
  PutRecord(write.owner(), record, /*first=*/false);
  return std::nullopt;
}

void Applier::PutRecord(const txn::Owner& owner, const txn::Record& record, bool first) {
  const std::string key = layout::RecordKey(owner);
  records_[key] = record;
  batch_.Put(key, record.SerializeAsString());
  if (first) batch_.Put(layout::GarbageKey(HybridTime(meta_.now()), layout::kRecords, key), "");
  ++work_;
}

Result<Reply> Applier::Run(const txn::Commit& commit) {
  COT_ASSIGN(State state, StateOf(commit.owner()));
  const txn::State before = state.reply.state();
  const bool ignores = COT_TXN_MUTANT(kIgnoreAbort) && before == txn::ABORTED;
  const bool commits = commit.proven() ? before == txn::STAGED && state.record->at() == commit.at()
                                       : before == txn::PENDING || before == txn::STAGED || ignores;
  if (commits) {
    txn::Record record;
    record.set_state(txn::COMMITTED);
    record.set_at(commit.at());
    PutRecord(commit.owner(), record, /*first=*/false);
    state.reply.set_state(txn::COMMITTED);
    state.reply.set_at(commit.at());
  }
  if (state.reply.state() != txn::COMMITTED) return state.reply;
  txn::Resolve resolve;
  *resolve.mutable_id() = commit.owner().id();
  resolve.set_committed(true);
  resolve.set_at(state.reply.at());
  *resolve.mutable_keys() = commit.keys();
  COT_TRY(Run(resolve));
  return state.reply;
}

Result<Reply> Applier::Run(const txn::Beat& beat) {
  COT_ASSIGN(State state, StateOf(beat.owner()));
  const txn::State now = state.reply.state();
  if (now != txn::PENDING && now != txn::STAGED) return state.reply;
  txn::Record record = state.record.value_or(txn::Record());
  record.set_alive(meta_.now());
  if (beat.seals() && !record.sealed()) {
    record.set_sealed(true);
    record.set_at(std::max(record.at(), meta_.now()));
    state.reply.set_at(record.at());
  }
  PutRecord(beat.owner(), record, !state.record);
  return state.reply;
}

Result<Reply> Applier::Run(const txn::Push& push) {
  COT_ASSIGN(State state, StateOf(push.owner()));
  const txn::State now = state.reply.state();
  const bool staged = now == txn::STAGED;
  const bool ends = staged ? push.own() || push.refuted() == state.record->at()
                           : now == txn::PENDING && push.abort();
  if (staged && !ends) {
    *state.reply.mutable_keys() = state.record->promised();
    state.reply.set_refutable(push.abort() || IsSilent(push.owner(), state.record));
  }
  const bool sealed = state.record && state.record->sealed();
  if (!ends && now == txn::PENDING && push.after() != 0 && !sealed &&
      push.after() >= state.reply.at()) {
    txn::Record record = state.record.value_or(txn::Record());
    record.set_at(std::max(push.after() + 1, meta_.now()));
    PutRecord(push.owner(), record, !state.record);
    state.reply.set_at(record.at());
  }
  if (!ends) return state.reply;
  txn::Record record;
  record.set_state(txn::ABORTED);
  PutRecord(push.owner(), record, staged || !state.record);
  state.reply.set_state(txn::ABORTED);
  state.reply.clear_at();
  return state.reply;
}

Result<Reply> Applier::Run(const txn::Forget& forget) {
  const std::string key = layout::RecordKey(forget.owner());
  records_[key] = std::nullopt;
  batch_.Delete(key);
  ++work_;
  return Done();
}

// Whoever takes in what is here takes this time, which is later than that of every read that was
// answered here, for the last read of every key.
Reply Applier::Run(const txn::Freeze& freeze) {
  if (meta_.frozen()) return Done();
  meta_.set_frozen(true);
  meta_.set_newest(std::max(meta_.newest(), meta_.now()));
  meta_.set_map(freeze.map());
  return Done();
}

/// What was removed before stays so: it does not reach back farther than until now.
Reply Applier::Run(const txn::Keep& keep) {
  if (meta_.frozen()) return Changed();
  meta_.set_kept_from(HistoryBegin(meta_).value);
  meta_.set_history_ms(keep.history_ms());
  return Done();
}

// Pages of a leader that did not come to the end lie behind this shard's: nobody sees them.
Result<Reply> Applier::Run(const txn::Absorb& absorb) {
  const bool anew = absorb.page() == 0;
  if (meta_.frozen() || meta_.end().empty()) return Changed();
  if (!anew && (absorb.attempt() != meta_.attempt() || absorb.page() != meta_.pages())) {
    return Changed();
  }
  // The pages of two replicas could have a key neither among the versions nor in a run.
  if (!anew && absorb.converted() != meta_.converted()) return Changed();
  meta_.set_converted(absorb.converted());
  if (anew && meta_.pages() > 0) {
    for (const layout::Span& span : layout::SpansBehind(meta_.end())) {
      if (!span.by_time()) batch_.DeleteRange(span.begin, span.end);
    }
    COT_TRY(DropRunRecordsFrom(engine_, meta_.end(), batch_));
  }
  meta_.set_attempt(absorb.attempt());
  meta_.set_pages(absorb.page() + 1);
  for (const txn::Item& record : absorb.records()) batch_.Put(record.key(), record.value());
  work_ += static_cast<std::size_t>(absorb.records_size());
  if (!absorb.has_last()) return Done();
  const txn::ShardMeta& last = absorb.last();
  if (last.begin() != meta_.end()) return Changed();
  meta_.set_kept_from(std::max(HistoryBegin(meta_), HistoryBegin(last)).value);
  meta_.set_end(last.end());
  meta_.set_now(std::max(meta_.now(), last.now()));
  meta_.set_newest(std::max(meta_.newest(), last.newest()));
  meta_.set_moved(std::max(meta_.moved(), last.moved()));
  meta_.set_write_floor(std::max(meta_.write_floor(), last.write_floor()));
  meta_.set_bytes(meta_.bytes() + last.bytes());
  meta_.set_map(std::max(meta_.map(), last.map()));
  if (!COT_TXN_MUTANT(kMergeLosesRuns)) meta_.mutable_runs()->MergeFrom(last.runs());
  meta_.set_last_run(std::max(meta_.last_run(), last.last_run()));
  meta_.clear_attempt();
  meta_.clear_converted();
  meta_.clear_pages();
  return Done();
}

Status Applier::PutVersion(const std::string& key, HybridTime at, const layout::Version& version) {
  COT_ASSIGN(const Last last, NewestOf(key));
  std::string record = layout::VersionKey(key, at), value = layout::EncodeVersion(version);
  const std::size_t bytes = record.size() + value.size();
  if (last.at != HybridTime() || version.removed) {
    const layout::Needless needless{.before = last.at,
                                    .itself = version.removed,
                                    .bytes = last.bytes + (version.removed ? bytes : 0)};
    batch_.Put(layout::GarbageKey(at, kv::layout::kKeys, key),
               last.at < at ? layout::EncodeNeedless(needless) : std::string());
  }
  meta_.set_bytes(meta_.bytes() + bytes);
  batch_.Put(std::move(record), std::move(value));
  if (last.at <= at) StateOf(key).newest = Last{.at = at, .bytes = version.removed ? 0 : bytes};
  if (written_ != nullptr) written_->push_back({at, key});
  ++work_;
  return Ok();
}

Applier::KeyState& Applier::StateOf(const std::string& key) {
  if (last_key_ != nullptr && last_key_->first == key) return last_key_->second;
  auto found = keys_.find(key);
  if (found == keys_.end()) {
    auto* const copy = static_cast<char*>(key_memory_.allocate(key.size(), 1));
    found = keys_.try_emplace(std::string_view(copy, key.copy(copy, key.size()))).first;
  }
  last_key_ = &*found;
  return found->second;
}

Result<Applier::Last> Applier::NewestOf(const std::string& key) {
  std::optional<Last>& known = StateOf(key).newest;
  if (!known) {
    ++work_;
    COT_ASSIGN(const Lookups::Version* const newest, lookups_.Newest(key));
    known = Last{.at = newest->at, .bytes = newest->removed ? 0 : newest->bytes};
  }
  return *known;
}

Result<const txn::Intent*> Applier::IntentOf(const std::string& key) {
  std::optional<const txn::Intent*>& known = StateOf(key).intent;
  if (!known) {
    ++work_;
    COT_ASSIGN(known, lookups_.IntentOn(key, arena_));
  }
  return *known;
}

// An intent stays where it was first written, so a key never has two.
txn::Run* Applier::RunOf(const std::string& key, const txn::Intent* before,
                         const txn::Owner& owner) {
  if (before == nullptr) return RunFor(owner, key, meta_);
  if (before->run() == 0) return nullptr;
  const auto run = std::ranges::find_if(*meta_.mutable_runs(), [&](const txn::Run& one) {
    return one.number() == before->run() && SpanContains(one.bounds(), key);
  });
  COT_ASSERT(run != meta_.mutable_runs()->end() && !IsCommitted(*run));
  return &*run;
}

void Applier::SetIntent(const std::string& key, txn::Intent* intent) {
  const txn::Intent*& known = *StateOf(key).intent;
  ++work_;
  COT_ASSERT(intent != nullptr || known == nullptr || known->run() == 0);
  if (txn::Run* const run = intent == nullptr ? nullptr : RunOf(key, known, intent->owner())) {
    PutInRun(key, known, *intent, *run, batch_);
    known = intent;
    return;
  }
  if (intent) {
    batch_.Put(layout::IntentKey(key), intent->SerializeAsString());
  } else {
    batch_.Delete(layout::IntentKey(key));
  }
  const std::uint64_t bytes = meta_.bytes() + StreamedBytes(key, intent);
  meta_.set_bytes(bytes - std::min(bytes, StreamedBytes(key, known)));
  known = intent;
}

}  // namespace coterie::ranges
