// The store's part in deleting a span within a transaction (README.md, "Deleting a span").

#include <algorithm>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "model/ranges/applier.h"
#include "model/ranges/layout.h"
#include "model/ranges/store.h"
#include "txn/mutants.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {

constexpr Knob kClaimedRecordsMax("ranges.claimed_records", 10'000, 32);
constexpr Knob kClaimedIntentsMax("ranges.claimed_intents", 500, 2);

txn::Reply NotClaimed() {
  txn::Reply reply;
  reply.set_result(txn::Reply::CHANGED);
  return reply;
}

Result<bool> HadValueAt(const storage::Engine& engine, const RangeTombstones& tombstones,
                        const std::string& key, HybridTime at) {
  const auto versions = engine.Iterate(layout::VersionKey(key, at),
                                       kv::layout::AfterVersions(kv::layout::KeyPrefix(key)));
  versions->SeekToFirst();
  COT_TRY(versions->status());
  if (!versions->Valid()) return false;
  const auto record = kv::layout::ParseKeyRecord(versions->key());
  const auto version = layout::ParseVersion(versions->value());
  if (!record || !version) return Fail(ErrorCode::kCorruptState, "ranges: version");
  const HybridTime written(static_cast<std::uint64_t>(record->revision));
  return !version->removed && tombstones.RemovedAt(key, written, at) == HybridTime();
}

}  // namespace

Result<std::optional<txn::Reply>> Applier::BlockedBySpanIntent(const txn::Write& write) {
  const SpanIntents& deletions = lookups_.span_intents();
  if (deletions.empty() || COT_TXN_MUTANT(kSpanIntentAdmitsWriters)) return std::nullopt;
  for (const txn::Mutation& mutation : write.mutations()) {
    // The commands before this one count, so that the batching of commands makes no difference.
    COT_ASSIGN(const Last newest, NewestOf(mutation.key()));
    const txn::DeleteSpan* const deletion =
        newest.bytes == 0 ? nullptr : deletions.Covering(mutation.key(), newest.at);
    if (deletion == nullptr || txn::IsSame(deletion->owner().id(), write.owner().id())) continue;
    // The writer's intent came first, so the deletion will fail to claim its keys.
    COT_ASSIGN(const txn::Intent* const own, IntentOf(mutation.key()));
    if (own == nullptr) return SpanIntents::BlockedBy(*deletion, mutation.key());
  }
  return std::nullopt;
}

Result<const txn::DeleteSpan*> Store::SpanIntentOn(const std::string& key) const {
  if (span_intents().Covering(key, HybridTime()) == nullptr) return nullptr;
  COT_ASSIGN(const Lookups::Version* const newest, lookups_.Newest(key));
  return newest->removed ? nullptr : span_intents().Covering(key, newest->at);
}

Result<std::optional<txn::Intent>> Store::IntentOn(const std::string& key) const {
  Result<std::optional<txn::Intent>> intent = lookups_.IntentOn(key);
  if (span_intents().empty() || !intent || (*intent && !(*intent)->undone())) return intent;
  COT_ASSIGN(const txn::DeleteSpan* const deletion, SpanIntentOn(key));
  if (deletion == nullptr) return intent;
  if (*intent && !txn::IsSame((*intent)->owner().id(), deletion->owner().id())) return intent;
  return SpanIntents::IntentOf(*deletion);
}

// The span intent keeps writers off its keys from now on. This looks for those that came between
// the deleter's read and the intent.
Result<txn::Reply> Store::Claim(const txn::Refresh& claim) const {
  const HybridTime upto(claim.upto());
  if (COT_TXN_MUTANT(kSpanUnclaimed)) return txn::Reply();
  if (claim.span().end().empty()) return Fail(ErrorCode::kMalformed, "a claim without an end");
  if (upto < history_begin() || tombstones().Any(claim.span(), upto, RangeTombstones::kAnyTime))
    return NotClaimed();
  txn::Span span = claim.span();
  COT_ASSIGN(txn::Reply reply, ClaimAgainstIntents(claim, span));
  if (reply.result() != txn::Reply::DONE) return reply;
  if (newest() <= upto) lookups_.quiet_spans().Add(span, upto);
  for (std::size_t records = kClaimedRecordsMax.value(); records > 0;) {
    COT_TRY(lookups_.quiet_spans().Trim(*engine_, upto, /*reverse=*/false, span, records));
    if (span.begin() >= span.end()) break;
    // Also if Trim has only run out of records, so that every page makes progress.
    COT_ASSIGN(const bool had_value, HadValueAt(*engine_, tombstones(), span.begin(), upto));
    COT_ASSIGN(const Lookups::Version* const last, lookups_.Newest(span.begin()));
    if (had_value && last->at > upto) return NotClaimed();
    span.mutable_begin()->push_back('\0');
    records -= std::min<std::size_t>(records, 16);
  }
  const std::string& reached = std::min(span.begin(), span.end());
  if (reached != claim.span().end()) reply.set_next(reached);
  return reply;
}

Result<txn::Reply> Store::ClaimAgainstIntents(const txn::Refresh& claim, txn::Span& span) const {
  txn::Reply reply;
  std::vector<std::string> later;  // keys with intents that commit after `upto`, if at all
  std::size_t seen = 0;
  const auto visit = [&](std::string_view key, const txn::Intent& intent) {
    if (++seen > kClaimedIntentsMax.value()) return false;
    const auto is_owner = [&](const txn::Id& id) { return txn::IsSame(id, intent.owner().id()); };
    if (is_owner(claim.id())) return true;
    if (intent.at() > claim.upto() || std::ranges::any_of(claim.passed(), is_owner)) {
      later.emplace_back(key);
      return true;
    }
    // It may have committed by `upto`, which decides whether its keys are covered.
    if (reply.keys().empty()) *reply.mutable_blocker() = intent.owner();
    if (is_owner(reply.blocker().id())) reply.add_keys(std::string(key));
    return true;
  };
  COT_ASSIGN(std::string stopped, lookups_.VisitIntents(span, visit));
  if (!reply.keys().empty()) {
    reply.set_result(txn::Reply::BLOCKED);
    return reply;
  }
  for (const std::string& key : later) {
    COT_ASSIGN(const bool had_value,
               HadValueAt(*engine_, tombstones(), key, HybridTime(claim.upto())));
    if (had_value) return NotClaimed();
  }
  if (!stopped.empty()) span.set_end(std::move(stopped));
  return reply;
}

}  // namespace coterie::ranges
