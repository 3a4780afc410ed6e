#include "model/kv/clear.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/varint_reader.h"
#include "model/kv/apply.h"
#include "model/kv/mutants.h"
#include "model/kv/redis_command.h"

namespace coterie::kv {

bool MayClear(const Store& store) { return !KeepsHistory(store); }

std::string EncodeClear(const KeyRanges& kept, std::string_view minitransaction) {
  std::string body(1, kClearKind);
  PutLengthPrefixed(body, minitransaction);
  for (const auto& [begin, end] : kept.ranges()) {
    PutLengthPrefixed(body, begin);
    PutLengthPrefixed(body, end);
  }
  std::string command(1, kRedisCommandTag);
  PutLengthPrefixed(command, body);
  return command;
}

std::optional<ClearCommand> DecodeClear(std::string_view command) {
  const auto fields = FieldsOfRedisCommand(command, kClearKind);
  if (!fields) return std::nullopt;
  VarintReader in(*fields);
  ClearCommand clear{.kept = {}, .minitransaction = in.View()};
  while (in.ok() && !in.rest().empty()) {
    std::string begin(in.View());
    clear.kept.Insert(std::move(begin), std::string(in.View()));
  }
  return in.ok() ? std::optional(std::move(clear)) : std::nullopt;
}

ClearedRecords* ClearedAt(StoreState& state, Revision revision) {
  const auto found = std::ranges::find_if(
      state.cleared, [revision](const ClearedRecords& old) { return revision < old.until; });
  return found == state.cleared.end() ? nullptr : &*found;
}

DeadRanges& DeadRangesAt(StoreState& state, Revision revision) {
  ClearedRecords* const old = ClearedAt(state, revision);
  return old != nullptr ? old->dead : state.dead;
}

// It needs a batch of its own, and an ingestion would bring records back.
bool Applier::DelaysClear(std::string_view payload) {
  const StoreState& state = writer_.state();
  if (state.keeps_history() || state.import.running()) return false;
  if (!FieldsOfRedisCommand(payload, kClearKind)) return false;
  return !writer_.write_back() || writer_.changed() > 0 || state.ingesting();
}

Result<Applier::Response> Applier::Apply(const ClearCommand& clear) {
  const auto transaction = DecodeMinitransaction(clear.minitransaction);
  if (!transaction) return Fail(ErrorCode::kMalformed, "clear");
  if (writer_.state().keeps_history()) return TxnOutcome(/*succeeded=*/false);
  return Apply(*transaction, &clear.kept);
}

Status Writer::Clear(const KeyRanges& kept) {
  COT_ASSERT(write_back_ && changed_ == 0 && !state_.ingesting());
  std::vector<std::pair<std::string, History::Version>> survivors;
  const auto keep = [&](const VersionView& version) {
    if (!kept.Contains(version.key)) return false;
    survivors.emplace_back(
        version.key, History::Version{.head = version.head, .value = std::string(version.value)});
    return true;
  };
  for (const auto& [begin, end] : kept.ranges()) {
    if (end == std::string_view("\0", 1)) continue;  // no key is empty
    COT_TRY(History(state_).Scan(begin, end.empty() ? std::string(1, '\0') : end,
                                 state_.meta.revision, keep));
  }
  state_.table->wanted_bytes = 0;
  state_.cleared.push_back({.from = std::exchange(state_.cleared_at, next()),
                            .until = next(),
                            .bytes = state_.engine->ApproximateBytes({}, {}),
                            .table = std::move(state_.table),
                            .view = state_.engine->View(),
                            .dead = std::exchange(state_.dead, {})});
  state_.count.reset();
  ReplaceTable(state_, next(), /*none_stored=*/true);
  ReleaseCleared(state_, /*pinned_too=*/COT_KV_MUTANT(kClearPinned));
  if (!COT_KV_MUTANT(kForgetCleared)) state_.deletions.Reset(next());
  state_.redis.totals = {};
  state_.redis.counted = true;
  for (const auto& [key, version] : survivors) {
    StoreResident(state_.table->Add(key), Head(), version.head, version.value);
  }
  resumed_at_ = state_.meta.revision;
  ends_batch_ = true;
  cleared_ = true;
  ForceRevision();
  return Ok();
}

}  // namespace coterie::kv
