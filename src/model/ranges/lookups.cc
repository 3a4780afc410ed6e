#include "model/ranges/lookups.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/knob.h"
#include "model/ranges/layout.h"
#include "storage/packed_block.h"
#include "storage/skip_limit.h"

namespace coterie::ranges {

using storage::Batch;

namespace {
std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

std::optional<Lookups::Version> Parse(std::string_view record, std::string_view bytes) {
  const auto key = kv::layout::ParseKeyRecord(record);
  const auto version = layout::ParseVersion(bytes);
  if (!key || !version) return std::nullopt;
  return Lookups::Version{.at = clock::HybridTime(static_cast<std::uint64_t>(key->revision)),
                          .removed = version->removed,
                          .value = std::string(version->value),
                          .bytes = record.size() + bytes.size()};
}

/// As Parse, but it reuses the memory of `out`. False: the record is damaged.
bool ParsePacked(const storage::PackedBlock& block, std::size_t i, std::size_t prefix_bytes,
                 Lookups::Version& out) {
  std::string_view suffix = block.suffix(i);
  const std::size_t key_bytes = block.prefix().size() + suffix.size();
  const auto version = layout::ParseVersion(block.value(i));
  if (!version || key_bytes != prefix_bytes + storage::Engine::kVersionBytes) return false;
  suffix.remove_prefix(suffix.size() - storage::Engine::kVersionBytes);
  out.at = clock::HybridTime(~*GetBigEndian64(suffix));
  out.removed = version->removed;
  out.value = version->value;
  out.bytes = key_bytes + block.value(i).size();
  return true;
}
}  // namespace

bool Lookups::IsBlindDeletion(const txn::Write& write, std::uint64_t newest) {
  const auto holds = [newest](const txn::Mutation& mutation) {
    return mutation.removed() && !mutation.held() &&
           (mutation.since() == 0 || mutation.since() >= newest);
  };
  return write.owner().in_runs() && write.at() > newest &&
         std::ranges::all_of(write.mutations(), holds);
}

Lookups::Batched::Batched(Lookups& lookups, const txn::Request& request, std::uint64_t newest)
    : lookups_(lookups), records_(request) {
  if (records_.empty()) return;
  // The keys of one request usually have the same history, so two of them stand for all.
  const std::string_view first = records_.keys().front();
  const std::string_view last = records_.keys().back();
  if (!lookups.MayHaveIntents(records_.span())) {
    records_.AssumeNoIntents();
  } else if (lookups.MayHaveIntent(first) || lookups.MayHaveIntent(last)) {
    records_.ReadIntents(*lookups.engine_);
  }
  lookups.ahead_ = &records_;
  if (IsBlindDeletion(request.write(), newest)) return;
  if (lookups.PeekNewest(last).block != nullptr && lookups.PeekNewest(first).block != nullptr)
    return;
  if (!lookups.versions_.Contains(first) || !lookups.versions_.Contains(last)) {
    records_.ReadVersions(*lookups.engine_);
  }
  for (const std::string_view key : records_.keys()) lookups.versions_.Prefetch(key);
}

Status Lookups::Load(const storage::Engine& engine) {
  engine_ = &engine;
  versions_.Clear();
  quiet_spans_.Clear();
  dead_spans_.Clear();
  COT_TRY(tombstones_.Load(engine));
  COT_TRY(span_intents_.Load(engine));
  knows_intents_ = false;
  too_many_intents_ = false;
  summary_ = {};
  return FindIntents();
}

Status Lookups::FindIntents() {
  if (knows_intents_ || too_many_intents_) return Ok();
  intents_.clear();
  COT_TRY(SkipResolved());
  if (knows_intents_) return Ok();
  COT_ASSIGN(const std::string first, FirstIntentIn({}));
  // A transaction that streams has too many, and SkipResolved notices when the last one is gone.
  COT_ASSIGN(const auto intent, IntentOn(first));
  if (intent && intent->sequence() != 0) return Ok();
  const storage::SkipLimit limit(intents_max_);
  const auto at = engine_->Iterate(layout::IntentKey(first), layout::IntentsEnd({}));
  for (at->SeekToFirst(); at->Valid() && intents_.size() < intents_max_; at->Next()) {
    intents_.emplace_hint(intents_.end(), at->key().substr(1));
  }
  if (at->Valid() || storage::SkipLimit::Reached(at->status())) {
    intents_.clear();
    too_many_intents_ = true;
    return Ok();
  }
  if (!at->status()) intents_.clear();  // a cache miss, after which the store goes on
  COT_TRY(at->status());
  knows_intents_ = true;
  summary_ = {};
  return Ok();
}

Status Lookups::SkipResolved() {
  if (knows_intents_) return Ok();
  COT_ASSIGN(const std::string first, FirstIntentIn({}));
  knows_intents_ = first.empty();
  if (knows_intents_) summary_ = {};
  return Ok();
}

bool Lookups::MayHaveIntent(std::string_view key) const {
  return knows_intents_ ? intents_.contains(key) : summary_.MayContain(key);
}

void Lookups::ForgetIntents() {
  summary_.StartFilter();
  for (const std::string& key : intents_) summary_.AddToFilter(key);
  summary_.AddGap(layout::IntentKey({}), layout::IntentKey(*intents_.begin()));
  summary_.AddGap(layout::IntentKey(*intents_.rbegin()) + '\0', layout::IntentsEnd({}));
  intents_.clear();
  knows_intents_ = false;
  too_many_intents_ = true;
}

// The gaps between the keys of a large write to one table are too small to be worth keeping.
void Lookups::RemoveGaps(const Batch& batch) {
  static constexpr Knob kRunMin("ranges.gap_run", 32, 2);
  constexpr std::size_t kCommonBytes = 6;  // the prefix of a table
  std::vector<std::string_view> records;
  for (const Batch::Change& change : batch.changes()) {
    const auto key = layout::KeyOfIntent(change.key);
    if (key && change.kind == Batch::Kind::kPut) records.push_back(*key);
  }
  const auto ends_run = [](std::string_view one, std::string_view next) {
    return next < one || one.substr(0, kCommonBytes) != next.substr(0, kCommonBytes);
  };
  const auto remove = [this](std::string_view first, std::string_view last) {
    summary_.RemoveGaps(layout::IntentKey(first), layout::IntentKey(last));
  };
  for (auto first = records.begin(); first != records.end();) {
    const auto last =
        std::min(std::adjacent_find(first, records.end(), ends_run), records.end() - 1);
    if (last - first >= static_cast<std::ptrdiff_t>(kRunMin.value()))
      remove(*std::exchange(first, last + 1), *last);
    for (; first <= last; ++first) remove(*first, *first);
  }
}

void Lookups::Follow(const Batch& batch) {
  for (const Batch::Change& change : batch.changes()) {
    span_intents_.Follow(change);
    if (change.kind == Batch::Kind::kDeleteRange) {
      Drop(change.key, change.value);
      continue;
    }
    const bool put = change.kind == Batch::Kind::kPut;
    if (auto tombstone = layout::ParseTombstone(change.key)) {
      put ? tombstones_.Add(std::move(*tombstone), change.value) : tombstones_.Remove(*tombstone);
      continue;
    }
    const auto intent = layout::KeyOfIntent(change.key);
    if (intent && !knows_intents_) {
      if (put) summary_.AddToFilter(*intent);
      too_many_intents_ = too_many_intents_ && put;
    } else if (intent) {
      const std::string_view key = *intent;
      if (!put) {
        const auto found = intents_.find(key);
        if (found != intents_.end()) intents_.erase(found);
      } else {
        intents_.emplace_hint(intents_.end(), key);
        if (intents_.size() > intents_max_) ForgetIntents();
      }
    } else if (change.key[0] == kv::layout::kKeys) {
      versions_.OnRecord(change.key, change.value);
      if (put) quiet_spans_.OnRecord(change.key);
      if (put) dead_spans_.OnRecord(change.key, change.value);
    }
  }
  if (!knows_intents_) RemoveGaps(batch);
}

Status Lookups::OnRunConcluded(bool committed) {
  static constexpr Knob kRecheckedMax("ranges.rechecked_intents", 256, 2);
  if (committed) versions_.Clear();
  if (committed) quiet_spans_.Clear();
  if (knows_intents_ && intents_.size() > kRecheckedMax.value()) ForgetIntents();
  too_many_intents_ = false;
  for (auto key = intents_.begin(); key != intents_.end();) {
    COT_ASSIGN(const auto bytes, engine_->Get(layout::IntentKey(*key)));
    key = bytes ? std::next(key) : intents_.erase(key);
  }
  return Ok();
}

void Lookups::Drop(std::string_view begin, std::string_view end) {
  if (begin < kv::layout::SpaceEnd(kv::layout::kKeys) &&
      end > kv::layout::SpaceBegin(kv::layout::kKeys)) {
    versions_.Clear();
  }
  if (begin.empty() || begin[0] != layout::kIntents) return;
  too_many_intents_ = false;
  const auto last =
      end[0] == layout::kIntents ? intents_.lower_bound(end.substr(1)) : intents_.end();
  intents_.erase(intents_.lower_bound(begin.substr(1)), last);
}

Result<const Lookups::Version*> Lookups::Newest(std::string_view key) {
  COT_ASSIGN(const Version* const newest, NewestRecord(key));
  const clock::HybridTime removed = tombstones_.LastWritten(key, newest->at, !newest->removed);
  if (removed <= newest->at) return newest;
  removed_.at = removed;
  return &removed_;
}

storage::PackedRecords Lookups::PeekNewest(std::string_view key) {
  prefix_.clear();
  kv::layout::AppendKeyPrefix(prefix_, key);
  return engine_->PeekFirstVersion(prefix_);
}

Result<const Lookups::Version*> Lookups::NewestRecord(std::string_view key) {
  COT_ASSERT(engine_ != nullptr);
  const ReadAhead::Record* read = ahead_ == nullptr ? nullptr : ahead_->NewestVersion(key);
  // Finding no record costs a scan less than it would cost the cache.
  if (read != nullptr && !*read) return &absent_;
  if (const storage::PackedRecords packed = PeekNewest(key); packed.block != nullptr) {
    if (packed.at == packed.end) return &absent_;
    if (!ParsePacked(*packed.block, packed.at, prefix_.size(), last_))
      return Corrupt("ranges: version");
    return &last_;
  }
  if (versions_.Find(key, last_)) return &last_;
  ReadAhead::Record single;
  if (read == nullptr) {
    COT_ASSIGN(single, engine_->FirstVersion(prefix_));
    read = &single;
  }
  auto version = *read ? Parse((*read)->key, (*read)->value) : Version();
  if (!version) return Corrupt("ranges: version");
  last_ = std::move(*version);
  versions_.Insert(key, last_);
  return &last_;
}

Result<const std::string*> Lookups::IntentRecord(const std::string& key,
                                                 std::optional<std::string>& buffer) const {
  COT_ASSERT(engine_ != nullptr);
  if (const auto* const read = ahead_ == nullptr ? nullptr : ahead_->Intent(key)) {
    return *read ? &(*read)->value : nullptr;
  }
  if (!MayHaveIntent(key)) return nullptr;
  COT_ASSIGN(buffer, engine_->Get(layout::IntentKey(key)));
  return buffer ? &*buffer : nullptr;
}

Result<std::optional<txn::Intent>> Lookups::IntentOn(const std::string& key) const {
  std::optional<std::string> buffer;
  COT_ASSIGN(const std::string* const bytes, IntentRecord(key, buffer));
  std::optional<txn::Intent> intent;
  if (bytes && !intent.emplace().ParseFromString(*bytes)) return Corrupt("ranges: intent");
  return intent;
}

Result<const txn::Intent*> Lookups::IntentOn(const std::string& key,
                                             google::protobuf::Arena& arena) const {
  std::optional<std::string> buffer;
  COT_ASSIGN(const std::string* const bytes, IntentRecord(key, buffer));
  if (bytes == nullptr) return nullptr;
  auto* const intent = google::protobuf::Arena::CreateMessage<txn::Intent>(&arena);
  if (!intent->ParseFromString(*bytes)) return Corrupt("ranges: intent");
  return intent;
}

Result<std::string> Lookups::FirstIntentIn(const txn::Span& span) const {
  if (!MayHaveIntents(span)) return std::string();
  if (knows_intents_) return *intents_.lower_bound(span.begin());
  const std::string begin = layout::IntentKey(span.begin());
  const std::string end = layout::IntentsEnd(span.end());
  const IntentSummary::Gaps& gaps = summary_.gaps();
  for (std::string from = begin; from < end;) {
    const auto next = gaps.upper_bound(from);
    if (next != gaps.begin() && std::prev(next)->second > from) {
      from = std::prev(next)->second;
      continue;
    }
    const std::string upto = next == gaps.end() ? end : std::min(end, next->first);
    const auto at = engine_->Iterate(from, upto);
    at->SeekToFirst();
    COT_TRY(at->status());
    if (at->Valid()) {
      summary_.AddGap(begin, std::string(at->key()));
      return std::string(at->key().substr(1));
    }
    from = upto;
  }
  summary_.AddGap(begin, end);
  return std::string();
}

Result<std::string> Lookups::LastIntentIn(const txn::Span& span) const {
  if (!MayHaveIntents(span)) return std::string();
  if (knows_intents_)
    return *std::prev(span.end().empty() ? intents_.end() : intents_.lower_bound(span.end()));
  const std::string begin = layout::IntentKey(span.begin());
  const std::string end = layout::IntentsEnd(span.end());
  const IntentSummary::Gaps& gaps = summary_.gaps();
  for (std::string upto = end; begin < upto;) {
    const auto next = gaps.lower_bound(upto);
    if (next != gaps.begin() && std::prev(next)->second >= upto) {
      upto = std::prev(next)->first;
      continue;
    }
    const std::string from =
        next == gaps.begin() ? begin : std::max(begin, std::prev(next)->second);
    const auto at = engine_->Iterate(from, upto);
    at->SeekToLast();
    COT_TRY(at->status());
    if (at->Valid()) {
      summary_.AddGap(std::string(at->key()) + '\0', end);
      return std::string(at->key().substr(1));
    }
    upto = from;
  }
  summary_.AddGap(begin, end);
  return std::string();
}

// While the keys are known, each is looked up: an iterator would step over all resolved intents in
// between, which the engine keeps as deletions for a while.
Result<std::string> Lookups::VisitIntents(const txn::Span& span, const IntentVisitor& visit) const {
  if (!span.end().empty() && span.begin() >= span.end()) return std::string();
  COT_ASSIGN(const std::string first, FirstIntentIn(span));
  if (first.empty()) return std::string();
  txn::Intent intent;
  if (knows_intents_) {
    for (auto key = intents_.find(first); key != intents_.end(); ++key) {
      if (!span.end().empty() && *key >= span.end()) break;
      COT_ASSIGN(const auto bytes, engine_->Get(layout::IntentKey(*key)));
      if (!bytes) continue;
      if (!intent.ParseFromString(*bytes)) return Corrupt("ranges: intent");
      if (!visit(*key, intent)) return *key;
    }
    return std::string();
  }
  const auto at = engine_->Iterate(layout::IntentKey(first), layout::IntentsEnd(span.end()));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    const auto size = static_cast<int>(at->value().size());
    if (!intent.ParseFromArray(at->value().data(), size)) return Corrupt("ranges: intent");
    if (!visit(at->key().substr(1), intent)) return std::string(at->key().substr(1));
  }
  COT_TRY(at->status());
  return std::string();
}

bool Lookups::MayHaveIntents(const txn::Span& span) const {
  if (!knows_intents_) {
    return !summary_.IsGap(layout::IntentKey(span.begin()), layout::IntentsEnd(span.end()));
  }
  const auto first = intents_.lower_bound(span.begin());
  return first != intents_.end() && (span.end().empty() || *first < span.end());
}

}  // namespace coterie::ranges
