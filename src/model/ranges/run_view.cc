#include "model/ranges/run_view.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {

std::unexpected<Error> DamagedRun() { return Fail(ErrorCode::kCorruptState, "ranges: run"); }

/// The prefix of the records among which those of a run appear; 0: none.
char SpaceOfRun(const txn::Run& run) {
  if (!IsCommitted(run)) return layout::kIntents;
  return COT_TXN_MUTANT(kHidesCommittedRuns) ? '\0' : kv::layout::kKeys;
}

/// The user key at a position among the intents or versions: the records of all lower keys are
/// before the position, and those of all higher keys behind it.
std::string UserKeyAt(std::string_view position) {
  if (position[0] == layout::kIntents) return std::string(position.substr(1));
  std::string key;
  for (std::size_t n = 1; n < position.size(); ++n) {
    const bool is_zero = position[n] == '\0';
    if (is_zero && (n + 1 == position.size() || position[n + 1] != '\xff')) break;
    key.push_back(position[n]);
    if (is_zero) ++n;
  }
  return key;
}

/// The records of a run that may appear in [lower, upper); nullopt: none.
std::optional<layout::Span> RunRecordsIn(const txn::Run& run, std::string_view lower,
                                         std::string_view upper) {
  const char space = SpaceOfRun(run);
  if (lower.empty() || upper.empty() || lower[0] != space) return std::nullopt;
  std::string end = run.keys().end();
  if (upper[0] == space) {
    end = std::min(end, UserKeyAt(upper) + '\0');
  } else if (upper != kv::layout::SpaceEnd(space)) {
    return std::nullopt;
  }
  const std::string begin = std::max(run.keys().begin(), UserKeyAt(lower));
  if (begin >= end) return std::nullopt;
  return layout::Span{layout::RunKey(run.number(), begin), layout::RunKey(run.number(), end)};
}

/// The fields that a run's records leave out. Concatenated protobuf messages parse as one.
std::string IntentHeadOf(const txn::Run& run) {
  txn::Intent head;
  *head.mutable_owner() = run.owner();
  head.set_run(run.number());
  return head.SerializeAsString();
}

/// One input of a merge: the stored intents or versions, or a run under the keys that it appears
/// with.
class RunSource {
 public:
  explicit RunSource(std::unique_ptr<storage::Iterator> stored) : at_(std::move(stored)) {}
  RunSource(const storage::Engine& stored, const txn::Run& run, layout::Span records)
      : at_(stored.Iterate(records.begin, records.end)),
        records_(std::move(records)),
        number_(run.number()),
        committed_at_(run.committed_at()),
        head_(IsCommitted(run) ? std::string() : IntentHeadOf(run)) {}

  bool valid() const { return valid_; }
  bool failed() const { return failed_; }
  std::string_view key() const { return number_ == 0 ? stored_key_ : key_; }
  /// Requires: Show has returned true here.
  std::string_view value() const { return number_ == 0 ? at_->value() : value_; }
  Status status() const { return damaged_ ? DamagedRun() : at_->status(); }

  void Step(bool back) {
    back ? at_->Prev() : at_->Next();
    Note();
  }
  void Seek(std::string_view position) {
    number_ == 0 ? at_->Seek(position) : at_->Seek(std::max(RecordAt(position), records_.begin));
    for (Note(); valid_ && key() < position;) Step(/*back=*/false);
  }
  void SeekForPrev(std::string_view position) {
    if (number_ == 0) {
      at_->SeekForPrev(position);
    } else if (const std::string record = RecordAt(position); record < records_.end) {
      at_->SeekForPrev(record);
    } else {
      at_->SeekToLast();
    }
    for (Note(); valid_ && key() > position;) Step(/*back=*/true);
  }
  void SeekToLast(std::string_view upper) {
    at_->SeekToLast();
    for (Note(); valid_ && key() >= upper;) Step(/*back=*/true);
  }

  /// Prepares the value. False: this record does not appear, or it is damaged.
  bool Show() {
    if (number_ == 0) return true;
    if (committed_at_ == 0) {
      value_.assign(head_).append(at_->value());
      return true;
    }
    const std::string_view bytes = at_->value();
    if (ShowLikeLast(bytes)) return true;
    const auto record = ParseRunRecord(bytes);
    if (!record) damaged_ = failed_ = true;
    if (!record || !record->BecomesVersion(committed_at_)) return false;
    value_.clear();
    layout::AppendVersion(value_, record->version());
    const std::size_t size = record->value.size();
    const bool ends_with_value = size > 0 && size < 0x80 && record->value.end() == bytes.end();
    shown_head_ = bytes.substr(0, ends_with_value ? bytes.size() - size - 1 : 0);
    version_head_bytes_ = value_.size() - size;
    return true;
  }

 private:
  /// The records of one flush differ only in their last field, so a scan need not parse the others.
  bool ShowLikeLast(std::string_view bytes) {
    const std::size_t head = shown_head_.size();
    if (head == 0 || bytes.size() <= head || !bytes.starts_with(shown_head_)) return false;
    const std::string_view value = bytes.substr(head + 1);
    if (value.size() >= 0x80 || static_cast<std::uint8_t>(bytes[head]) != value.size())
      return false;
    value_.erase(version_head_bytes_).append(value);
    return true;
  }
  std::string RecordAt(std::string_view position) const {
    return layout::RunKey(number_, UserKeyAt(position));
  }
  void Note() {
    valid_ = at_->Valid();
    failed_ = damaged_ || (!valid_ && !at_->status());
    if (!valid_) return;
    stored_key_ = at_->key();
    if (number_ == 0) return;
    const std::string_view user_key = stored_key_.substr(layout::kRunPrefixBytes);
    if (committed_at_ == 0) {
      key_.assign(1, layout::kIntents).append(user_key);
      return;
    }
    key_.clear();
    kv::layout::AppendKeyPrefix(key_, user_key);
    PutBigEndian64(key_, ~committed_at_);
  }

  std::unique_ptr<storage::Iterator> at_;
  layout::Span records_;
  std::uint64_t number_ = 0;  // 0: it is no run
  std::uint64_t committed_at_ = 0;
  std::string head_;
  std::string shown_head_;              // the last shown record, up to its value's one-byte length
  std::size_t version_head_bytes_ = 0;  // of `value_`, in front of that value
  std::string_view stored_key_;
  std::string key_;
  std::string value_;
  bool valid_ = false;
  bool failed_ = false;
  bool damaged_ = false;
};

/// A key has one intent, and one version for each time. But a converted file arrives before its run
/// is advanced, so a run and the stored versions, which are the last source, may have equal
/// records.
class RunMerge final : public storage::Iterator {
 public:
  RunMerge(std::vector<RunSource> sources, std::string lower, std::string upper)
      : sources_(std::move(sources)), lower_(std::move(lower)), upper_(std::move(upper)) {}

  bool Valid() const override { return current_ != nullptr; }
  void Seek(std::string_view key) override {
    const std::string position(std::max<std::string_view>(key, lower_));  // `key` may be its own
    current_ = nullptr;
    if (position >= upper_) return;
    for (RunSource& source : sources_) source.Seek(position);
    Pick(/*back=*/false);
  }
  void SeekForPrev(std::string_view key) override {
    if (key >= upper_) return SeekToLast();
    const std::string position(key);
    current_ = nullptr;
    if (position < lower_) return;
    for (RunSource& source : sources_) source.SeekForPrev(position);
    Pick(/*back=*/true);
  }
  void SeekToFirst() override { Seek(lower_); }
  void SeekToLast() override {
    for (RunSource& source : sources_) source.SeekToLast(upper_);
    Pick(/*back=*/true);
  }
  void Next() override { Step(/*back=*/false); }
  void Prev() override { Step(/*back=*/true); }
  std::string_view key() const override { return current_->key(); }
  std::string_view value() const override { return current_->value(); }
  Status status() const override {
    for (const RunSource& source : sources_) COT_TRY(source.status());
    return Ok();
  }

 private:
  void Step(bool back) {
    COT_ASSERT(Valid());
    if (back != back_) back ? SeekForPrev(key()) : Seek(key());
    if (!Valid()) return;
    current_->Step(back);
    Pick(back);
  }

  // A record that does not appear is passed only in its turn, or each page of a scan could step
  // over the same long stretch of them.
  void Pick(bool back) {
    back_ = back;
    current_ = nullptr;
    for (;;) {
      RunSource* first = nullptr;
      bool is_stored_too = false;
      for (RunSource& source : sources_) {
        if (source.failed()) return;
        if (!source.valid()) continue;
        const int order = first == nullptr ? 0 : source.key().compare(first->key());
        is_stored_too = first != nullptr && order == 0 && &source == &sources_.back();
        if (first == nullptr || (back ? order > 0 : order < 0)) first = &source;
      }
      if (first == nullptr || (back ? first->key() < lower_ : first->key() >= upper_)) return;
      if ((!is_stored_too || COT_TXN_MUTANT(kConvertedTwice)) && first->Show()) {
        current_ = first;
        return;
      }
      first->Step(back);
    }
  }

  std::vector<RunSource> sources_;
  const std::string lower_;
  const std::string upper_;
  RunSource* current_ = nullptr;
  bool back_ = false;
};

}  // namespace

Result<std::optional<std::string>> RunView::Get(std::string_view key,
                                                const storage::ReadView* view) const {
  COT_ASSERT(view == nullptr);
  for (const txn::Run& run : meta_->runs()) {
    if (!key.starts_with(SpaceOfRun(run))) continue;
    if (IsCommitted(run)) {
      const auto at = Iterate(std::string(key), std::string(key) + '\0', nullptr);
      at->SeekToFirst();
      COT_TRY(at->status());
      return at->Valid() ? std::optional<std::string>(at->value()) : std::nullopt;
    }
    if (!SpanContains(run.keys(), key.substr(1))) continue;
    COT_ASSIGN(const auto bytes, stored_->Get(layout::RunKey(run.number(), key.substr(1))));
    if (bytes) return std::optional(IntentHeadOf(run) + *bytes);
  }
  return stored_->Get(key);
}

std::unique_ptr<storage::Iterator> RunView::Iterate(std::string lower, std::string upper,
                                                    const storage::ReadView* view) const {
  COT_ASSERT(view == nullptr);
  std::vector<RunSource> sources;
  for (const txn::Run& run : meta_->runs()) {
    if (auto records = RunRecordsIn(run, lower, upper))
      sources.emplace_back(*stored_, run, std::move(*records));
  }
  if (sources.empty()) return stored_->IteratePacked(std::move(lower), std::move(upper));
  sources.emplace_back(stored_->IteratePacked(lower, upper));
  return std::make_unique<RunMerge>(std::move(sources), std::move(lower), std::move(upper));
}

Result<std::optional<storage::Engine::Record>> RunView::FirstVersion(
    std::string_view prefix) const {
  COT_ASSIGN(std::optional<Record> newest, stored_->FirstVersion(prefix));
  if (meta_->runs().empty()) return newest;
  const std::string key = UserKeyAt(prefix);
  for (const txn::Run& run : meta_->runs()) {
    if (SpaceOfRun(run) != kv::layout::kKeys || !SpanContains(run.keys(), key)) continue;
    std::string version = layout::VersionKey(key, clock::HybridTime(run.committed_at()));
    if (newest && newest->key < version) continue;
    COT_ASSIGN(const auto bytes, stored_->Get(layout::RunKey(run.number(), key)));
    if (!bytes) continue;
    const auto record = ParseRunRecord(*bytes);
    if (!record) return DamagedRun();
    if (!record->BecomesVersion(run.committed_at())) continue;
    newest = Record{std::move(version), layout::EncodeVersion(record->version())};
  }
  return newest;
}

storage::PackedRecords RunView::PeekFirstVersion(std::string_view prefix) const {
  for (const txn::Run& run : meta_->runs()) {
    if (IsCommitted(run) && SpanContains(run.keys(), UserKeyAt(prefix))) return {};
  }
  return stored_->PeekFirstVersion(prefix);
}

std::uint64_t RunView::ApproximateBytes(std::string_view lower, std::string_view upper) const {
  std::uint64_t bytes = stored_->ApproximateBytes(lower, upper);
  for (const txn::Run& run : meta_->runs()) {
    if (const auto records = RunRecordsIn(run, lower, upper))
      bytes += stored_->ApproximateBytes(records->begin, records->end);
  }
  return bytes;
}

Status RunView::Write(storage::Batch) { AssertFailed("it is read-only", __FILE__, __LINE__); }

std::unique_ptr<storage::ReadView> RunView::View() const {
  AssertFailed("it has no ReadViews", __FILE__, __LINE__);
}

runtime::Task<Status> RunView::Flush() { AssertFailed("it is read-only", __FILE__, __LINE__); }

void RunView::Reclaim(std::string_view, std::string_view) {
  AssertFailed("it is read-only", __FILE__, __LINE__);
}

}  // namespace coterie::ranges
