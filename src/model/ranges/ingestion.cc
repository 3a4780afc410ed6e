// Sorted blocks that go into the engine as files (README.md, "Ingestion"). The leader decides that
// a block may be stored. Applying the command then reads no record, so it can be repeated over
// its own result.

#include "model/ranges/ingestion.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "model/ranges/applier.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "model/ranges/store.h"
#include "txn/mutants.h"
#include "txn/mutation_block.h"
#include "txn/parts.h"
#include "txn/range_removal.h"
#include "txn/routes.h"
#include "txn/sorted_block.h"

namespace coterie::ranges {

namespace {

using SharedBlock = std::shared_ptr<const std::string>;

constexpr char kIntentValueTag = (txn::Intent::kValueFieldNumber * 8) + 2;  // length-delimited

txn::Reply IngestReply(txn::Reply::Result result, std::uint64_t at = 0) {
  txn::Reply reply;
  reply.set_result(result);
  reply.set_at(at);
  return reply;
}

txn::Reply AcceptanceOf(const PendingIngest& pending) {
  txn::Reply reply = IngestReply(txn::Reply::DONE, pending.at.value);
  reply.set_unchecked(pending.unchecked);
  return reply;
}

/// Even a deleted version counts: a new one above it would need a garbage record.
Result<bool> HoldsRecords(const Store& store, const txn::Span& span) {
  COT_ASSIGN(const std::string intent, store.FirstIntentIn(span));
  if (!intent.empty()) return true;
  return HasVersionsIn(store.engine(), span);
}

storage::SortedRecords VersionRecords(SharedBlock block, const txn::BlockSummary& summary,
                                      HybridTime at) {
  auto for_each = [block = std::move(block), at](const storage::SortedRecords::Visitor& visit) {
    std::string record;
    std::string value;
    for (txn::BlockReader reader(*block); reader.Next();) {
      record.clear();
      kv::layout::AppendKeyPrefix(record, reader.key());
      PutBigEndian64(record, ~at.value);
      value.clear();
      layout::AppendVersion(value, {.value = reader.value()});
      visit(record, value);
    }
  };
  const std::size_t overhead = layout::VersionKey({}, at).size() + 1;
  return {.for_each = std::move(for_each),
          .bytes = summary.bytes + summary.zeros + (summary.keys * overhead)};
}

/// Each record's key is `prefix` and the entry's key. Its value is `like` with the entry's value.
storage::SortedRecords IntentRecords(SharedBlock block, const txn::BlockSummary& summary,
                                     const std::string& prefix, const txn::Intent& like) {
  const std::string head = like.SerializeAsString() + kIntentValueTag;
  auto for_each = [block = std::move(block), prefix,
                   head](const storage::SortedRecords::Visitor& visit) {
    std::string record = prefix;
    std::string value = head;
    for (txn::BlockReader reader(*block); reader.Next();) {
      record.resize(prefix.size());
      value.resize(head.size());
      PutLengthPrefixed(value, reader.value());
      visit(record.append(reader.key()), value);
    }
  };
  return {.for_each = std::move(for_each),
          .bytes = summary.bytes + (summary.keys * (prefix.size() + head.size() + 1))};
}

/// The same of a block of mutations, which the leader has parsed. Neighbours mostly differ only in
/// their values, so the other fields are encoded once for all of them.
storage::SortedRecords MutationRecords(SharedBlock block, const txn::BlockSummary& summary,
                                       const std::string& prefix, const txn::Intent& like) {
  auto for_each = [block = std::move(block), prefix,
                   like](const storage::SortedRecords::Visitor& visit) {
    txn::Intent intent = like;
    std::string record = prefix;
    std::string value;
    std::size_t head_bytes = 0;
    std::string_view encoded;  // the entry that `value` stands for
    for (txn::BlockReader reader(*block); reader.Next();) {
      if (const std::size_t size = prefix.size() + reader.key().size(); record.size() != size)
        record.resize(size);
      std::ranges::copy(reader.key(), record.data() + prefix.size());
      if (!encoded.empty() && reader.value() == encoded) {
        visit(record, value);
        continue;
      }
      const auto mutation = txn::ParsePackedMutation(reader.value());
      if (!mutation) continue;
      if (head_bytes == 0 || mutation->removed != intent.removed() ||
          mutation->number != intent.number() || mutation->writer != intent.writer() ||
          mutation->departures != intent.departures()) {
        intent.set_removed(mutation->removed);
        intent.set_number(mutation->number);
        intent.set_writer(mutation->writer);
        intent.mutable_departures()->assign(mutation->departures);
        intent.SerializeToString(&value);
        head_bytes = value.size();
      }
      value.erase(head_bytes);
      if (!mutation->value.empty()) {
        value.push_back(kIntentValueTag);
        PutLengthPrefixed(value, mutation->value);
      }
      encoded = reader.value();
      visit(record, value);
    }
  };
  return {.for_each = std::move(for_each),
          .bytes = summary.bytes + (summary.keys * (prefix.size() + like.ByteSizeLong())),
          .count = summary.keys};
}

/// Returns the command's records, and counts them in `meta`.
storage::SortedRecords PlaceIngested(const txn::Ingest& ingest, const txn::BlockSummary& summary,
                                     txn::ShardMeta& meta) {
  auto block = std::make_shared<const std::string>(ingest.block());
  // A flush leaves that to its commit, so that the next block needs no Check.
  if (!ingest.mutations()) meta.set_newest(std::max(meta.newest(), ingest.at()));
  const auto intents_of = ingest.mutations() ? MutationRecords : IntentRecords;
  txn::Intent like = ingest.intent();
  like.set_at(ingest.at());
  const txn::Span& span = summary.span;
  txn::Run* const run = ingest.has_intent() && summary.longest_key <= kRunKeyBytesMax
                            ? RunFor(like.owner(), span.begin(), meta)
                            : nullptr;
  // After a merge, the transaction's run may cover only some of the shard.
  if (run == nullptr || txn::FirstEnd(span.end(), run->bounds().end()) != span.end()) {
    storage::SortedRecords records =
        ingest.has_intent() ? intents_of(std::move(block), summary, layout::IntentKey({}), like)
                            : VersionRecords(std::move(block), summary, HybridTime(ingest.at()));
    meta.set_bytes(meta.bytes() + records.bytes);
    return records;
  }
  txn::Span& keys = *run->mutable_keys();
  if (span.begin() < keys.begin()) keys.set_begin(span.begin());
  if (span.end() > keys.end()) keys.set_end(span.end());
  run->set_records(run->records() + summary.keys);
  run->set_bytes(run->bytes() + summary.bytes + (summary.keys * layout::kRunPrefixBytes));
  like.clear_owner();
  return intents_of(std::move(block), summary, layout::RunKey(run->number(), {}), like);
}

}  // namespace

storage::SortedRecords TakeRecords(txn::BlockBuilder& builder) {
  const std::size_t bytes = builder.expanded_bytes();
  auto for_each = [block = std::make_shared<const std::string>(builder.Take())](
                      const storage::SortedRecords::Visitor& visit) {
    for (txn::BlockReader reader(*block); reader.Next();) visit(reader.key(), reader.value());
  };
  return {.for_each = std::move(for_each), .bytes = bytes, .after_earlier_batches = false};
}

Result<bool> HasVersionsIn(const storage::Engine& engine, const txn::Span& span) {
  const auto versions =
      engine.Iterate(kv::layout::KeyPrefix(span.begin()), layout::VersionsEnd(span.end()));
  versions->SeekToFirst();
  COT_TRY(versions->status());
  return versions->Valid();
}

// -- the leader --------------------------------------------------------------------------

Result<Gate::Decision> Gate::DecideIngest(const txn::Request& request, HybridTime now) {
  const txn::Ingest& ingest = request.ingest();
  const txn::Span& span = ingest.span();
  const txn::Owner& owner = ingest.intent().owner();
  if (span.begin() >= span.end() || ingest.block().size() > txn::kBlockBytesMax ||
      ingest.mutations() ||
      (ingest.has_intent() && (!owner.streams() || ingest.intent().sequence() == 0))) {
    return Fail(ErrorCode::kMalformed, "a sorted block");
  }
  if (IsUnsettled(span, UINT64_MAX)) return Decision{.what = Decision::Do::kWait};
  if (ingest.has_intent()) {
    // No other block of that flush has the key, so this one is a duplicate.
    COT_ASSIGN(const auto first, store_.IntentOn(span.begin()));
    if (first && txn::IsSame(first->owner().id(), owner.id()) &&
        first->sequence() == ingest.intent().sequence()) {
      return Decision{.reply = IngestReply(txn::Reply::DONE, first->at())};
    }
  }
  // A duplicate this late could find its rows deleted and purged, and would bring them back.
  const HybridTime sent(request.clock());
  if (sent < store_.history_begin()) return Decision{.reply = IngestReply(txn::Reply::LATER)};
  COT_ASSIGN(const bool has_records, HoldsRecords(store_, span));
  if ((has_records && !COT_TXN_MUTANT(kIngestOverRecords)) ||
      store_.tombstones().Any(span, sent, HybridTime(UINT64_MAX)) ||
      locks_.HasOthersIn(span, owner.id())) {
    return Decision{.reply = IngestReply(txn::Reply::CHANGED)};
  }
  // No read of this shard has a later timestamp.
  return ProposeIngest(ingest, COT_TXN_MUTANT(kIngestIntoPast) ? sent.value : now.value, now);
}

// Until the command is applied, it blocks the same requests as a range deletion.
Gate::Decision Gate::ProposeIngest(txn::Ingest ingest, std::uint64_t at, HybridTime now) {
  txn::Write pending = txn::RemovalOf(ingest.span());
  pending.set_at(at);
  Decision decision{.what = Decision::Do::kPropose, .write = next_write_++};
  pending_.Add(decision.write, pending);
  ingest.set_at(at);
  decision.command.set_clock(now.value);
  *decision.command.mutable_ingest() = std::move(ingest);
  return decision;
}

// -- every replica -----------------------------------------------------------------------

bool Store::waiting() const { return ingesting_.has_value() || (right_ && right_->waiting()); }

Result<Store::Answers> Store::ApplyIngest(const Command& command, const txn::Request& request) {
  const txn::Ingest& ingest = request.ingest();
  txn::ShardMeta meta = meta_;
  meta.set_now(std::max(meta.now(), request.clock()));
  meta.set_index(command.index.value);
  meta.set_term(command.term.value);
  const bool moved = frozen() || !txn::IsWithin(request, begin(), end());
  const std::optional<txn::BlockSummary> summary = txn::Summarize(ingest.block());
  if (moved || !summary || summary->span.begin() != ingest.span().begin() ||
      summary->span.end() != ingest.span().end()) {
    COT_TRY(Write({}, std::move(meta)));
    Answers answers;
    answers.push_back(std::make_unique<ranges::Answer>(moved ? MovedSince(map())
                                                             : IngestReply(txn::Reply::CHANGED)));
    return answers;
  }
  storage::SortedRecords records = PlaceIngested(ingest, *summary, meta);
  StartIngest({.meta = std::move(meta),
               .span = summary->span,
               .at = HybridTime(ingest.at()),
               .has_intents = ingest.has_intent(),
               .unchecked = ingest.intent().unchecked(),
               .records = std::move(records)});
  if (accepted_) accepted_(command.term, request.clock(), AcceptanceOf(*ingesting_));
  return FinishIngest();
}

void Store::StartIngest(PendingIngest pending) {
  // After a crash, other commands must not be replayed over these records. Another Ingest may be.
  pending.records.after_earlier_batches =
      !only_ingested_ && !(pending.converts && COT_TXN_MUTANT(kConvertsBeforeCommit));
  pending.ingestion = stored_->Ingest(pending.records);
  ingesting_ = std::move(pending);
}

Result<Store::Answers> Store::FinishIngest() {
  COT_ASSIGN(const bool arrived, ingesting_->ingestion->Poll());
  if (!arrived) return Answers();
  PendingIngest done = *std::exchange(ingesting_, std::nullopt);
  if (right_) COT_TRY(right_->Follow(done.records));
  if (!done.converts) {
    lookups_.OnIngested(done.span, done.has_intents);
    if (!done.has_intents) tracker_.Add({done.span.begin(), done.span.end()}, done.at.value);
  }
  const bool only_ingested = only_ingested_ || done.ingestion->flushed_earlier_batches();
  COT_TRY(Write(std::move(done.after), std::move(done.meta)));
  only_ingested_ = only_ingested;
  if (done.converts) return Answers();
  if (follower_ != nullptr && done.has_intents) {
    done.records.for_each([this](std::string_view record, std::optional<std::string_view> value) {
      if (value) follower_->OnIntent(record, *value);
    });
  } else if (follower_ != nullptr) {
    follower_->OnReplaced();  // a block has more keys than a feed's window keeps
  }
  Answers answers;
  answers.push_back(std::make_unique<ranges::Answer>(AcceptanceOf(done)));
  return answers;
}

void Lookups::OnIngested(const txn::Span& span, bool has_intents) {
  if (!has_intents) quiet_spans_.Forget(span.begin(), span.end());
  if (!has_intents) dead_spans_.Forget(span.begin(), span.end());
  if (!has_intents) return versions_.Clear();  // it knows keys to be absent
  if (knows_intents_ && intents_.empty()) {
    summary_.AddGap(layout::IntentKey({}), layout::IntentsEnd({}));
  } else if (knows_intents_) {
    ForgetIntents();
  }
  knows_intents_ = false;
  too_many_intents_ = true;
  summary_.StopFilter();
  summary_.RemoveGaps(layout::IntentKey(span.begin()), layout::IntentKey(span.end()));
}

}  // namespace coterie::ranges
