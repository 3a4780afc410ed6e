// What a shard answers to a list of keys and spans (txn/README.md, "Reading a list"). Only settled
// versions are read here. Every other entry takes the way of an ordinary Read.

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "model/ranges/layout.h"
#include "model/ranges/store.h"
#include "storage/nonblocking_read.h"
#include "storage/skip_limit.h"
#include "txn/key_list.h"
#include "txn/mutants.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {

class ListReader {
 public:
  /// All outlive it. `engine` is the one that readers see.
  ListReader(const Store& store, const storage::Engine& engine, Lookups& lookups,
             const txn::Read& read, const Store::EntryReader& ordinary)
      : store_(store), engine_(engine), lookups_(lookups), read_(read), ordinary_(ordinary) {}

  /// Finds out what no entry has to be checked for.
  Status Begin() {
    const auto any = [](const txn::DeleteSpan&) { return true; };
    is_irregular_ = std::ranges::any_of(store_.runs(), &txn::Run::has_undone) ||
                    store_.span_intents().Find(read_.span(), any) != nullptr;
    has_tombstones_ = HasTombstones(read_.span());
    has_dead_spans_ = HasDeadSpans(read_.span());
    if (is_irregular_) return Ok();
    COT_ASSIGN(const std::string first, lookups_.FirstIntentIn(read_.span()));
    has_intents_ = !first.empty() && !COT_TXN_MUTANT(kListPassesIntents);
    return Ok();
  }

  /// Appends the entry's result.
  Status Add(txn::ListEntry entry, std::string& results) {
    ++work_;
    const std::string& end = read_.span().end();
    rest_ = !end.empty() && entry.end > end ? std::string_view(end) : std::string_view();
    if (!rest_.empty()) entry.end = rest_;
    if (!is_irregular_) {
      COT_ASSIGN(const bool added, AddSettled(entry, results));
      if (added) return Ok();
    }
    return AddOrdinary(entry, results);
  }

  /// Starts to fetch the blocks of entries that follow a cache miss, so that all come together.
  void Prefetch(std::span<const txn::ListEntry> entries) {
    std::string ignored;
    for (const txn::ListEntry& entry : entries.first(std::min(entries.size(), kPrefetchedMax))) {
      if (!storage::ReadAttempts::Current()->may_fetch() || IsFull(ignored)) return;
      at_.reset();
      std::ignore = AddSettled(entry, ignored);
    }
  }

  bool IsFull(const std::string& results) const {
    return results.size() >= kReplyBytesMax.value() || work_ >= kWorkMax.value();
  }
  std::uint64_t skipped() const { return skipped_; }

  static constexpr std::size_t kPrefetchedMax = 64;

 private:
  using Kind = txn::ListResult::Kind;

  static constexpr Knob kReplyBytesMax{"ranges.list_bytes", 1U << 20, 128};
  static constexpr Knob kWorkMax{"ranges.list_records", 10'000, 8};
  static constexpr Knob kPageItemsMax{"ranges.page_items", 1000, 2};
  static constexpr Knob kPageBytesMax{"ranges.page_bytes", 256U << 10, 128};
  /// Beyond so many old versions and deletions, a span is left to the read that can skip them.
  static constexpr std::size_t kDeadRecordsMax = 16;
  static constexpr std::size_t kMarkersMax = 256;
  static constexpr std::size_t kOrdinaryWork = 4;

  bool HasTombstones(const txn::Span& span) const {
    return store_.tombstones().Any(span, HybridTime(), HybridTime(UINT64_MAX));
  }
  bool HasDeadSpans(txn::Span span) const {
    const DeadSpans& dead = lookups_.dead_spans();
    const HybridTime at(read_.at());
    return dead.AtFront(span, /*reverse=*/false, at) || dead.EndAtNext(span, /*reverse=*/false, at);
  }
  bool IsLater(std::uint64_t time) const {
    return time > read_.at() && !COT_TXN_MUTANT(kListReadsNewest);
  }

  /// False: it needs an ordinary read.
  Result<bool> AddSettled(const txn::ListEntry& entry, std::string& results) {
    return entry.is_key() ? AddKey(entry.begin, results) : AddSpan(entry, results);
  }

  Result<bool> AddKey(std::string_view key, std::string& results) {
    if (has_intents_) {
      work_ += kOrdinaryWork;
      COT_ASSIGN(const auto intent, lookups_.IntentOn(key_.assign(key)));
      if (intent) return false;
    }
    COT_ASSIGN(const Lookups::Version* const newest, lookups_.Newest(key));
    if (IsLater(newest->at.value)) return false;
    txn::AppendListResult(
        {.kind = newest->removed ? Kind::kEmpty : Kind::kFound, .found = newest->value}, results);
    return true;
  }

  Result<bool> AddSpan(const txn::ListEntry& entry, std::string& results) {
    if (has_intents_ || has_tombstones_) {
      const txn::Span span = entry.ToSpan();
      if ((has_intents_ && lookups_.MayHaveIntents(span)) || HasTombstones(span)) return false;
    }
    if (has_dead_spans_ && HasDeadSpans(entry.ToSpan())) return false;
    // The iterator has the bounds of the whole list, and purged keys may lie between the entries.
    const storage::SkipLimit limit(kMarkersMax);
    if (at_ == nullptr) {
      at_ = engine_.Iterate(kv::layout::KeyPrefix(entry.begin),
                            layout::VersionsEnd(read_.span().end()));
    }
    Result<bool> added = Walk(entry, results);
    if (added || !storage::SkipLimit::Reached(at_->status())) return added;
    is_irregular_ = true;
    return false;
  }

  Result<bool> Walk(const txn::ListEntry& entry, std::string& results) {
    const std::size_t items_max =
        std::min<std::size_t>(entry.limit == 0 ? SIZE_MAX : entry.limit, kPageItemsMax.value());
    for (std::string* buffer : {&bound_, &page_, &last_}) buffer->clear();
    kv::layout::AppendKeyPrefix(bound_, entry.begin);
    at_->Seek(bound_);
    bound_.clear();
    kv::layout::AppendKeyPrefix(bound_, entry.end);
    std::size_t items = 0, older = 0, removed = 0;
    std::string next;
    for (; at_->Valid(); at_->Next(), ++work_) {
      const std::string_view stored = at_->key();
      if (stored >= bound_) break;
      const auto record = kv::layout::ParseKeyRecord(stored);
      const auto version = layout::ParseVersion(at_->value());
      if (!record || !version) return Fail(ErrorCode::kCorruptState, "ranges: version");
      if (older + removed > kDeadRecordsMax + items) return false;
      if (record->prefix == last_) {
        ++older;
        continue;
      }
      if (IsLater(static_cast<std::uint64_t>(record->revision))) return false;
      last_.assign(record->prefix);
      if (version->removed) {
        ++removed;
        continue;
      }
      if (!entry.only_values) PutLengthPrefixed(page_, LastKey());
      PutLengthPrefixed(page_, version->value);
      if (++items < items_max && page_.size() < kPageBytesMax.value()) continue;
      next.assign(LastKey()).push_back('\0');
      break;
    }
    if (!at_->Valid()) COT_TRY(at_->status());
    skipped_ += removed;
    AppendPage(entry, next, results);
    return true;
  }
  std::string_view LastKey() { return kv::layout::UserKey(last_, key_).value_or(""); }

  Status AddOrdinary(const txn::ListEntry& entry, std::string& results) {
    if (!one_) one_.emplace(read_).clear_list();
    *one_->mutable_span() = entry.ToSpan();
    one_->set_limit(entry.is_key() ? 1 : entry.limit);
    COT_ASSIGN(const txn::Reply reply, ordinary_(*one_));
    skipped_ += reply.skipped();
    work_ += kOrdinaryWork + static_cast<std::size_t>(reply.items_size() + reply.keys_size()) +
             reply.skipped();
    const bool is_unfinished = reply.items().empty() && !reply.next().empty();
    if (reply.result() != txn::Reply::DONE || is_unfinished) {
      txn::AppendListResult({.kind = Kind::kDeclined}, results);
    } else if (entry.is_key() && !reply.items().empty()) {
      txn::AppendListResult({.kind = Kind::kFound, .found = reply.items(0).value()}, results);
    } else {
      page_.clear();
      for (const txn::Item& item : reply.items()) {
        if (!entry.only_values) PutLengthPrefixed(page_, item.key());
        PutLengthPrefixed(page_, item.value());
      }
      AppendPage(entry, reply.next(), results);
    }
    return Ok();
  }

  void AppendPage(const txn::ListEntry& entry, std::string_view next, std::string& results) const {
    if (next.empty() || next >= entry.end) next = rest_;
    const Kind whole = page_.empty() ? Kind::kEmpty : Kind::kFound;
    txn::AppendListResult(
        {.kind = next.empty() ? whole : Kind::kPartial, .found = page_, .next = next}, results);
  }

  const Store& store_;
  const storage::Engine& engine_;
  Lookups& lookups_;
  const txn::Read& read_;
  const Store::EntryReader& ordinary_;
  bool is_irregular_ = false;  // all entries need an ordinary read
  bool has_intents_ = false;
  bool has_tombstones_ = false;
  bool has_dead_spans_ = false;
  std::size_t work_ = 0;
  std::uint64_t skipped_ = 0;
  std::unique_ptr<storage::Iterator> at_;
  std::optional<txn::Read> one_;
  std::string_view rest_;  // where the entry continues in another shard; "": it does not
  std::string bound_, page_, last_, key_;  // kept for their capacity
};

}  // namespace

Result<std::vector<txn::ListEntry>> Store::EntriesOf(const txn::Read& read) {
  std::optional<std::vector<txn::ListEntry>> entries = txn::ParseList(read.list());
  if (!entries || entries->empty() || entries->front().begin < read.span().begin() ||
      read.reverse() || read.has_lock() || !read.program().empty()) {
    return Fail(ErrorCode::kMalformed, "a list of keys");
  }
  // After a split, the span ends before the list does.
  if (const std::string_view end = read.span().end(); !end.empty())
    entries->erase(std::ranges::lower_bound(*entries, end, {}, &txn::ListEntry::begin),
                   entries->end());
  return std::move(*entries);
}

Result<txn::Reply> Store::ReadList(const txn::Read& read) const {
  COT_ASSIGN(const std::vector<txn::ListEntry> entries, EntriesOf(read));
  return ReadList(read, entries, [this](const txn::Read& one) { return Read(one); });
}

Result<txn::Reply> Store::ReadList(const txn::Read& read, std::span<const txn::ListEntry> entries,
                                   const EntryReader& ordinary) const {
  txn::Reply reply;
  reply.set_at(read.at());
  reply.set_seen(read.seen());
  if (HybridTime(read.at()) < history_begin()) {
    reply.set_result(txn::Reply::CHANGED);
    return reply;
  }
  ListReader reader(*this, *engine_, lookups_, read, ordinary);
  COT_TRY(reader.Begin());
  std::string& results = *reply.add_items()->mutable_value();
  for (std::size_t n = 0; n < entries.size() && !reader.IsFull(results); ++n) {
    const std::size_t before = results.size();
    const Status added = reader.Add(entries[n], results);
    if (!storage::CacheMissed()) {
      COT_TRY(added);
      continue;
    }
    if (n < ListReader::kPrefetchedMax) {
      reader.Prefetch(entries.subspan(n + 1));
      return storage::CacheMiss();
    }
    // A list that began again after each miss would take quadratic time.
    storage::ReadAttempts::Current()->ForgiveMiss();
    results.resize(before);
    break;
  }
  reply.set_skipped(reader.skipped());
  return reply;
}

}  // namespace coterie::ranges
