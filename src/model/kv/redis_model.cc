#include "model/kv/redis_model.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/varint_reader.h"
#include "model/kv/apply.h"
#include "model/kv/range_reader.h"
#include "model/kv/redis_command.h"
#include "model/redis/keys/key_record.h"

namespace coterie::kv {
namespace {

using redis::ordered::kReservedPrefix;

// Replicas must agree on these. A reader renews the history when it is so many revisions past the
// last renewal, and a compaction twice as far past that ends it.
constexpr Revision kHistoryRenewalRevisions = 1000;
constexpr Revision kFreshRevision = 1;

std::string EncodeRedisCommand(char kind) { return {kRedisCommandTag, 1, kind}; }

}  // namespace

RecordTotals::Sum RecordTotals::Of(char section) const {
  return section >= 'a' && section <= 'z' ? sums_[static_cast<std::size_t>(section - 'a')] : Sum();
}

RecordTotals::Sum RecordTotals::all() const {
  Sum all;
  for (const Sum& sum : sums_) {
    all.records += sum.records;
    all.bytes += sum.bytes;
  }
  return all;
}

std::int64_t RecordTotals::keys() const {
  return sums_[kPlain].records + Of('k').records + Of('h').records;
}

void RecordTotals::Add(std::string_view record, Sum change) {
  std::size_t index = kPlain;
  if (record.starts_with('\0')) {
    const char section = SectionOf(record);
    index = section >= 'a' && section <= 'z' ? static_cast<std::size_t>(section - 'a') : kOther;
  }
  sums_[index].records += change.records;
  sums_[index].bytes += change.bytes;
}

void RecordTotals::Add(const RecordTotals& other) {
  for (std::size_t i = 0; i < sums_.size(); ++i) {
    sums_[i].records += other.sums_[i].records;
    sums_[i].bytes += other.sums_[i].bytes;
  }
}

void RecordTotals::AppendTo(std::string& out) const {
  for (const Sum& sum : sums_) {
    PutVarint(out, static_cast<std::uint64_t>(sum.records));
    PutVarint(out, static_cast<std::uint64_t>(sum.bytes));
  }
}

std::optional<RecordTotals> RecordTotals::Take(std::string_view& in) {
  VarintReader reader(in);
  RecordTotals totals;
  for (Sum& sum : totals.sums_) sum = {.records = reader.Signed(), .bytes = reader.Signed()};
  in = reader.rest();
  return reader.ok() ? std::optional(totals) : std::nullopt;
}

char SectionOf(std::string_view record) {
  const std::size_t at = kReservedPrefix.size();
  const bool has_one = record.size() > at + 1 && record[at + 1] == '/';
  return has_one && record.starts_with(kReservedPrefix) ? record[at] : '\0';
}

std::string EncodeSwitchToRedisModel() { return EncodeRedisCommand(kSwitchKind); }
std::string EncodeKeepHistory() { return EncodeRedisCommand(kKeepHistoryKind); }

std::string EncodeEffects(const Effects& effects) {
  constexpr std::size_t kRoomForOptions = 64;
  std::string head(1, kEffectsKind);
  PutFixed64(head, effects.id);
  PutFixed64(head, effects.after_id);
  PutVarint(head, static_cast<std::uint64_t>(effects.after_revision));
  std::string command;
  command.reserve(head.size() + effects.items.size() + kRoomForOptions);
  command.push_back(kRedisCommandTag);
  PutVarint(command, head.size() + effects.items.size());
  command += head;
  command += effects.items;
  return command;
}

std::optional<Effects> DecodeEffects(std::string_view command) {
  auto in = FieldsOfRedisCommand(command, kEffectsKind);
  if (!in) return std::nullopt;
  const auto id = GetFixed64(*in);
  const auto after_id = id ? GetFixed64(*in) : std::nullopt;
  const auto revision = after_id ? GetVarint(*in) : std::nullopt;
  if (!revision) return std::nullopt;
  return Effects{.id = *id,
                 .after_revision = static_cast<Revision>(*revision),
                 .after_id = *after_id,
                 .items = *in};
}

bool HasRedisModel(const Store& store) { return RangeReader::StateOf(store).redis_model(); }
bool KeepsHistory(const Store& store) { return RangeReader::StateOf(store).keeps_history(); }
std::uint64_t AppliedPuts(const Store& store) { return RangeReader::StateOf(store).applied_puts; }

Revision SettingsRevision(const Store& store) {
  const StoreState& state = RangeReader::StateOf(store);
  return std::min(std::max(state.settings_revision, state.loaded_revision), state.meta.revision);
}

const RecordTotals* TotalsOf(const Store& store) {
  const RedisMeta& redis = RangeReader::StateOf(store).redis;
  return redis.counted ? &redis.totals : nullptr;
}

bool NeedsKeepHistory(const Store& store) {
  const StoreState& state = RangeReader::StateOf(store);
  if (!state.redis_model()) return false;
  return !state.keeps_history() ||
         state.meta.revision - state.redis.history_renewed >= kHistoryRenewalRevisions;
}

std::shared_ptr<const void> PinRevision(const Store& store) {
  return HasRedisModel(store) ? Pin(RangeReader::StateOf(store)) : nullptr;
}

bool NeedsWriteThrough(const StoreState& state, const model::StateMachine::Command& command) {
  const StagedTxn& staged = state.staged;
  return state.keeps_history() || state.import.running() ||
         staged.phase == StagedTxn::kCommitting ||
         (staged.phase == StagedTxn::kStaging && staged.term < command.term) ||
         DecodeStaged(command.payload) || DecodeImport(command.payload) ||
         command.payload == EncodeKeepHistory();
}

void EndUnusedHistory(StoreState& state) {
  if (!state.redis_model()) return;
  if (state.meta.compacted <= state.redis.history_renewed + (2 * kHistoryRenewalRevisions)) return;
  state.redis.history_renewed = 0;
  state.meta.compacted = state.meta.revision;
}

void Applier::PutCompleteLayout() {
  const std::string value = redis::ordered::EncodeKeyLayout({.complete = true});
  const Head head{.mod = kFreshRevision, .create = kFreshRevision, .version = 1};
  writer_.Import(redis::ordered::LayoutRecord(), head, value);
  ResidentTable& table = *writer_.state().table;
  table.ChangeStored(table.FindOrAdd(redis::ordered::LayoutRecord()), head, value);
}

Status Applier::SwitchToRedisModel() {
  StoreState& state = writer_.state();
  if (state.redis_model()) return Ok();
  if (!state.leases.all().empty()) {
    return Fail(ErrorCode::kInvalidArgument,
                "the keyspace has leases, which the Redis model does not support; revoke them");
  }
  writer_.EndBatch();
  state.cache.Clear();
  state.deletions.Reset(state.meta.revision);
  if (state.meta.revision == kFreshRevision) {
    state.redis = {.since = kFreshRevision, .counted = true};
    state.meta.compacted = kFreshRevision;
    ReplaceTable(state, kFreshRevision, /*none_stored=*/true);
    PutCompleteLayout();
    state.redis.totals = std::exchange(state.redis.unfinished, {});
    return Ok();
  }
  // Feeds may be reading the history, so it goes on until a compaction has passed them.
  state.redis = {.since = writer_.next(), .history_renewed = writer_.next()};
  ReplaceTable(state, writer_.next(), /*none_stored=*/false);
  writer_.ForceRevision();
  return Ok();
}

void Applier::KeepHistory() {
  StoreState& state = writer_.state();
  if (!state.redis_model()) return;
  // A watch may start at the compacted revision, so that must not be one whose events are missing.
  if (!state.keeps_history() && state.meta.revision != kFreshRevision) {
    writer_.ForceRevision();
    state.meta.compacted = writer_.current();
  }
  state.redis.history_renewed = writer_.current();
}

std::optional<Result<Applier::Response>> Applier::ApplyRedisCommand(std::string_view payload) {
  if (!payload.starts_with(kRedisCommandTag)) return std::nullopt;
  if (const auto effects = DecodeEffects(payload)) return Apply(*effects);
  if (const auto clear = DecodeClear(payload)) return Apply(*clear);
  if (payload == EncodeKeepHistory()) {
    KeepHistory();
  } else if (payload != EncodeSwitchToRedisModel()) {
    return std::nullopt;
  } else if (Status switched = SwitchToRedisModel(); !switched) {
    return Result<Response>(std::unexpected(std::move(switched.error())));
  }
  return TxnOutcome(/*succeeded=*/true);
}

}  // namespace coterie::kv
