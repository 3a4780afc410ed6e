// What the gate decides for the blocks of a large flush (txn/README.md, "Flushing blocks"). It
// reads a bounded number of records, however many keys a block has.

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "txn/mutants.h"
#include "txn/mutation_block.h"
#include "txn/routes.h"
#include "txn/sorted_block.h"

namespace coterie::ranges {

namespace {

constexpr Knob kIntentsBesideBlockMax("ranges.intents_beside_block", 1000, 2);
constexpr std::size_t kCheckStepsBeforeSeek = 8;

Gate::Decision BlockVerdict(txn::Reply::Result result) {
  Gate::Decision decision;
  decision.reply.set_result(result);
  return decision;
}

/// Also true if the span has too many intents to compare.
Result<bool> MayHaveIntentOnBlock(const Store& store, const txn::Write& write) {
  if (!store.span_intents().empty()) return true;
  txn::BlockReader reader(write.block());
  bool more = reader.Next();
  std::size_t seen = 0;
  const auto is_beside = [&](std::string_view key, const txn::Intent& /*intent*/) {
    while (more && reader.key() < key) more = reader.Next();
    return reader.key() != key && ++seen < kIntentsBesideBlockMax.value();
  };
  COT_ASSIGN(const std::string stopped, store.VisitIntents(write.block_span(), is_beside));
  return !stopped.empty();
}

bool IsSameGrant(std::string_view named, std::optional<HybridTime> granted) {
  return (granted && GetBigEndian64(named) == granted->value) || COT_TXN_MUTANT(kForgiveLostLocks);
}

}  // namespace

Result<std::optional<Gate::Decision>> Gate::InspectBlock(const txn::Write& write,
                                                         bool& unchecked) const {
  const txn::Id& id = write.owner().id();
  const bool has_writers = IsUnsettled(write.block_span(), UINT64_MAX);
  const bool has_holders = locks_.HasOthersIn(write.block_span(), id);
  std::string_view passed;  // the last entry's value, if its key did not matter
  for (txn::BlockReader reader(write.block()); reader.Next();) {
    if (!passed.empty() && reader.value() == passed) continue;
    const std::string_view key = reader.key();
    const auto mutation = txn::ParsePackedMutation(reader.value());
    if (!mutation) return Fail(ErrorCode::kMalformed, "a block of mutations");
    if (has_writers && IsUnsettled(key, UINT64_MAX)) return Decision{.what = Decision::Do::kWait};
    const bool takes_row = mutation->removed || !mutation->departures.empty();
    const txn::LockMode mode = takes_row ? txn::LockMode::kExclusive : txn::LockMode::kNoKeyUpdate;
    if (has_holders && (locks_.HolderBut(key, id, mode) != nullptr ||
                        (takes_row && locks_.RangeInTheWay(key, id) != nullptr)))
      return BlockVerdict(txn::Reply::BY_KEY);
    if (!mutation->grant.empty() && !IsSameGrant(mutation->grant, locks_.GrantedAt(key, id)))
      return BlockVerdict(txn::Reply::BY_KEY);
    if (mutation->since != 0 && (mutation->held || mutation->since < store_.newest().value))
      unchecked = true;
    if (!has_writers && !has_holders && mutation->grant.empty()) passed = reader.value();
  }
  return std::nullopt;
}

// Waits for other transactions, lost locks and merges with own intents are left to ordinary writes.
Result<Gate::Decision> Gate::DecideBlock(const txn::Write& write, HybridTime now) {
  const txn::Span& span = write.block_span();
  if (span.begin() >= span.end() || write.block().size() > txn::kBlockBytesMax ||
      !write.owner().streams() || !write.owner().in_runs() || write.sequence() == 0) {
    return Fail(ErrorCode::kMalformed, "a block of mutations");
  }
  // No read or version of this shard is later than `now`.
  const std::uint64_t at = std::max(now.value, write.at());
  // The parts of a divided block are stored in key order, so its last key stands for all.
  COT_ASSIGN(const auto last, store_.IntentOn(span.end().substr(0, span.end().size() - 1)));
  if (last && txn::IsSame(last->owner().id(), write.owner().id()) &&
      last->sequence() == write.sequence()) {
    Decision duplicate;
    duplicate.reply.set_at(at);
    duplicate.reply.set_unchecked(true);
    return duplicate;
  }
  COT_ASSIGN(const bool has_intent, MayHaveIntentOnBlock(store_, write));
  if (has_intent && !COT_TXN_MUTANT(kBlockOverIntents)) return BlockVerdict(txn::Reply::BY_KEY);
  bool unchecked = false;
  COT_ASSIGN(std::optional<Decision> obstacle, InspectBlock(write, unchecked));
  if (obstacle) return std::move(*obstacle);

  txn::Ingest ingest;
  ingest.set_block(write.block());
  *ingest.mutable_span() = span;
  ingest.set_mutations(true);
  txn::Intent& like = *ingest.mutable_intent();
  *like.mutable_owner() = write.owner();
  like.set_sequence(write.sequence());
  like.set_unchecked(unchecked);
  // A version that only another replica still has is already in that replica's garbage.
  COT_ASSIGN(const bool replaces, HasVersionsIn(store_.engine(), span));
  like.set_replaces(replaces);
  return ProposeIngest(std::move(ingest), at, now);
}

// The intents have kept other writers out, so the versions are as they were before the block.
Result<Gate::Decision> Gate::CheckFlushed(const txn::Check& check) const {
  const auto& keys = check.keys();
  if (keys.empty() || !std::ranges::is_sorted(keys, {}, &txn::Item::key))
    return Fail(ErrorCode::kMalformed, "a check of flushed keys");
  const auto versions = store_.engine().Iterate(kv::layout::KeyPrefix(keys.begin()->key()),
                                                layout::VersionsEnd(keys.rbegin()->key() + '\0'));
  versions->SeekToFirst();
  std::string prefix;
  for (const txn::Item& item : keys) {
    prefix.clear();
    kv::layout::AppendKeyPrefix(prefix, item.key());
    for (std::size_t steps = 0; versions->Valid() && versions->key() < prefix; ++steps)
      steps < kCheckStepsBeforeSeek ? versions->Next() : versions->Seek(prefix);
    if (!versions->Valid()) COT_TRY(versions->status());
    HybridTime written;
    bool has_value = false;
    if (versions->Valid() && versions->key().starts_with(prefix)) {
      const auto record = kv::layout::ParseKeyRecord(versions->key());
      const auto version = layout::ParseVersion(versions->value());
      if (!record || !version) return Fail(ErrorCode::kCorruptState, "ranges: version");
      written = HybridTime(static_cast<std::uint64_t>(record->revision));
      has_value = !version->removed;
    }
    written = std::max(written, store_.tombstones().LastWritten(item.key(), written, has_value));
    if (item.absent() ? written.value > item.since() : written.value != item.since())
      return BlockVerdict(txn::Reply::CHANGED);
  }
  return Decision();
}

}  // namespace coterie::ranges
