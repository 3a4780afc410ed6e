#include "model/ranges/lookups.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "model/ranges/layout.h"
#include "storage/skip_limit.h"

namespace coterie::ranges {

using storage::Batch;

namespace {
constexpr std::size_t kSlotsMin = 64;
constexpr std::size_t kSlotsMax = 4096;
constexpr std::size_t kGapsMax = 1024;
constexpr std::size_t kKeptBytesMax = 512;  // of a value, and of a key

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
}  // namespace

Lookups::Batched::Batched(Lookups& lookups, const txn::Request& request)
    : lookups_(lookups), records_(request) {
  if (records_.empty()) return;
  if (lookups.MayHaveIntents(records_.span())) records_.ReadIntents(*lookups.engine_);
  records_.ReadVersions(*lookups.engine_);
  lookups.ahead_ = &records_;
}

Status Lookups::Load(const storage::Engine& engine) {
  engine_ = &engine;
  slots_.clear();
  tombstones_.Clear();
  const auto at = engine.Iterate(std::string(1, layout::kTombstones),
                                 kv::layout::SpaceEnd(layout::kTombstones));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    auto tombstone = layout::ParseTombstone(at->key());
    if (!tombstone) return Corrupt("ranges: range tombstone");
    tombstones_.Add(std::move(*tombstone));
  }
  COT_TRY(at->status());
  knows_intents_ = false;
  too_many_intents_ = false;
  gaps_.clear();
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
  gaps_.clear();
  return Ok();
}

Status Lookups::SkipResolved() {
  if (knows_intents_) return Ok();
  COT_ASSIGN(const std::string first, FirstIntentIn({}));
  knows_intents_ = first.empty();
  if (knows_intents_) gaps_.clear();
  return Ok();
}

void Lookups::ForgetIntents() {
  NoteGap(layout::IntentKey({}), layout::IntentKey(*intents_.begin()));
  NoteGap(layout::IntentKey(*intents_.rbegin()) + '\0', layout::IntentsEnd({}));
  intents_.clear();
  knows_intents_ = false;
  too_many_intents_ = true;
}

void Lookups::NoteGap(std::string begin, const std::string& end) const {
  if (begin >= end) return;
  std::string last = end;
  auto next = gaps_.lower_bound(begin);
  if (next != gaps_.begin() && std::prev(next)->second >= begin) begin = (--next)->first;
  for (; next != gaps_.end() && next->first <= last; next = gaps_.erase(next)) {
    last = std::max(last, next->second);
  }
  if (gaps_.size() == kGapsMax) gaps_.erase(std::prev(gaps_.end()));
  gaps_.emplace(std::move(begin), std::move(last));
}

void Lookups::CutGap(const std::string& record) {
  const auto next = gaps_.upper_bound(record);
  if (next == gaps_.begin() || std::prev(next)->second <= record) return;
  auto gap = gaps_.extract(std::prev(next));
  NoteGap(std::move(gap.key()), record);
  NoteGap(record + '\0', gap.mapped());
}

Lookups::Slot& Lookups::SlotOf(std::string_view prefix) {
  return slots_[std::hash<std::string_view>()(prefix) % slots_.size()];
}

void Lookups::Follow(const Batch& batch) {
  for (const Batch::Change& change : batch.changes()) {
    if (change.kind == Batch::Kind::kDeleteRange) {
      Drop(change.key, change.value);
      continue;
    }
    const bool put = change.kind == Batch::Kind::kPut;
    if (auto tombstone = layout::ParseTombstone(change.key)) {
      put ? tombstones_.Add(std::move(*tombstone)) : tombstones_.Remove(*tombstone);
      continue;
    }
    if (change.key[0] == layout::kIntents && !knows_intents_) {
      if (put) CutGap(change.key);
      too_many_intents_ = too_many_intents_ && put;
    } else if (change.key[0] == layout::kIntents) {
      const std::string_view key = std::string_view(change.key).substr(1);
      if (!put) {
        const auto found = intents_.find(key);
        if (found != intents_.end()) intents_.erase(found);
      } else {
        intents_.emplace(key);
        if (intents_.size() > intents_max_) ForgetIntents();
      }
    } else if (change.key[0] == kv::layout::kKeys && !slots_.empty()) {
      const auto record = kv::layout::ParseKeyRecord(change.key);
      if (!record) continue;
      Slot& slot = SlotOf(record->prefix);
      if (slot.prefix != record->prefix) continue;
      const clock::HybridTime at(static_cast<std::uint64_t>(record->revision));
      if (at < slot.version.at) continue;
      auto version = put && change.value.size() <= kKeptBytesMax ? Parse(change.key, change.value)
                                                                 : std::nullopt;
      if (version) {
        slot.version = std::move(*version);
      } else {
        slot.prefix.clear();
      }
    }
  }
}

void Lookups::Drop(std::string_view begin, std::string_view end) {
  if (begin.empty() || begin[0] != layout::kIntents) return slots_.clear();
  too_many_intents_ = false;
  const auto last =
      end[0] == layout::kIntents ? intents_.lower_bound(end.substr(1)) : intents_.end();
  intents_.erase(intents_.lower_bound(begin.substr(1)), last);
}

Result<const Lookups::Version*> Lookups::Newest(std::string_view key) {
  COT_ASSIGN(const Version* const newest, NewestRecord(key));
  const clock::HybridTime removed = tombstones_.Last(key);
  if (removed <= newest->at) return newest;
  removed_.at = removed;
  return &removed_;
}

Result<const Lookups::Version*> Lookups::NewestRecord(std::string_view key) {
  COT_ASSERT(engine_ != nullptr);
  if (const auto* const read = ahead_ == nullptr ? nullptr : ahead_->NewestVersion(key)) {
    auto version = *read ? Parse((*read)->key, (*read)->value) : Version();
    if (!version) return Corrupt("ranges: version");
    large_ = std::move(*version);
    return &large_;
  }
  if (slots_.empty()) slots_.resize(kSlotsMin);
  std::string prefix = kv::layout::KeyPrefix(key);
  if (const Slot& slot = SlotOf(prefix); slot.prefix == prefix) return &slot.version;
  if (++missed_ > 2 * slots_.size() && slots_.size() < kSlotsMax) {
    const std::size_t size = 2 * slots_.size();
    slots_.clear();
    slots_.resize(size);
    missed_ = 0;
  }
  COT_ASSIGN(const auto first, engine_->FirstVersion(prefix));
  Version version;
  if (first) {
    auto parsed = Parse(first->key, first->value);
    if (!parsed) return Corrupt("ranges: version");
    version = std::move(*parsed);
  }
  if (version.bytes > 2 * kKeptBytesMax || prefix.size() > kKeptBytesMax) {
    large_ = std::move(version);
    return &large_;
  }
  Slot& slot = SlotOf(prefix);
  slot = {std::move(prefix), std::move(version)};
  return &slot.version;
}

Result<std::optional<txn::Intent>> Lookups::IntentOn(const std::string& key) const {
  COT_ASSERT(engine_ != nullptr);
  std::optional<txn::Intent> intent;
  if (knows_intents_ && !intents_.contains(key)) return intent;
  if (const auto* const read = ahead_ == nullptr ? nullptr : ahead_->Intent(key)) {
    if (*read && !intent.emplace().ParseFromString((*read)->value))
      return Corrupt("ranges: intent");
    return intent;
  }
  COT_ASSIGN(const auto bytes, engine_->Get(layout::IntentKey(key)));
  if (bytes && !intent.emplace().ParseFromString(*bytes)) return Corrupt("ranges: intent");
  return intent;
}

Result<std::string> Lookups::FirstIntentIn(const txn::Span& span) const {
  if (!MayHaveIntents(span)) return std::string();
  if (knows_intents_) return *intents_.lower_bound(span.begin());
  const std::string begin = layout::IntentKey(span.begin());
  const std::string end = layout::IntentsEnd(span.end());
  for (std::string from = begin; from < end;) {
    const auto next = gaps_.upper_bound(from);
    if (next != gaps_.begin() && std::prev(next)->second > from) {
      from = std::prev(next)->second;
      continue;
    }
    const std::string upto = next == gaps_.end() ? end : std::min(end, next->first);
    const auto at = engine_->Iterate(from, upto);
    at->SeekToFirst();
    COT_TRY(at->status());
    if (at->Valid()) {
      NoteGap(begin, std::string(at->key()));
      return std::string(at->key().substr(1));
    }
    from = upto;
  }
  NoteGap(begin, end);
  return std::string();
}

bool Lookups::MayHaveIntents(const txn::Span& span) const {
  if (!knows_intents_) return true;
  const auto first = intents_.lower_bound(span.begin());
  return first != intents_.end() && (span.end().empty() || *first < span.end());
}

}  // namespace coterie::ranges
