#include "storage/segments/iterator.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "storage/nonblocking_read.h"

namespace coterie::storage::segments {
namespace {

class HeadIterator final : public Iterator {
 public:
  HeadIterator(std::unique_ptr<Iterator> stored, Overlay overlay, std::string lower,
               std::string upper, Reader& reader)
      : stored_(std::move(stored)),
        overlay_(std::move(overlay)),
        lower_(std::move(lower)),
        upper_(std::move(upper)),
        reader_(reader) {}

  bool Valid() const override { return valid_; }
  void Seek(std::string_view key) override {
    key_ = std::max<std::string_view>(key, lower_);
    stored_->Seek(key_);
    Settle(/*forward=*/true, /*inclusive=*/true);
  }
  void SeekForPrev(std::string_view key) override {
    if (key >= upper_) return SeekToLast();
    key_ = key;
    stored_->SeekForPrev(key_);
    Settle(/*forward=*/false, /*inclusive=*/true);
  }
  void SeekToFirst() override {
    key_ = lower_;
    stored_->SeekToFirst();
    Settle(/*forward=*/true, /*inclusive=*/true);
  }
  void SeekToLast() override {
    key_ = upper_;
    stored_->SeekToLast();
    Settle(/*forward=*/false, /*inclusive=*/false);
  }
  void Next() override {
    if (!forward_) stored_->Seek(key_);
    if (stored_->Valid() && stored_->key() == key_) stored_->Next();
    Settle(/*forward=*/true, /*inclusive=*/false);
  }
  void Prev() override {
    if (forward_) stored_->SeekForPrev(key_);
    if (stored_->Valid() && stored_->key() == key_) stored_->Prev();
    Settle(/*forward=*/false, /*inclusive=*/false);
  }
  std::string_view key() const override { return key_; }
  std::string_view value() const override { return head_; }
  std::size_t rest_size() const override {
    return pending_ != nullptr ? pending_->rest.size() + pending_->extent.size : extent_.size;
  }
  Result<Buffer> ReadRest() override {
    if (pending_ != nullptr && pending_->extent.size == 0) return pending_->rest;
    return reader_.Read(pending_ != nullptr ? pending_->extent : extent_);
  }
  Status status() const override { return decoded_ ? stored_->status() : decoded_; }

 private:
  using Entry = PendingChanges::Values::value_type;

  /// The range around `key` that one of the newest `layers` has deleted, or null.
  const PendingChanges::Ranges::value_type* DeletionOf(std::string_view key,
                                                       std::size_t layers) const {
    for (std::size_t i = 0; i < layers; ++i) {
      if (overlay_.layers[i] == nullptr) continue;
      if (const auto* const range = overlay_.layers[i]->DeletionOf(key)) return range;
    }
    return nullptr;
  }

  void SkipDeletedStored() {
    while (stored_->Valid()) {
      const auto* const range = DeletionOf(stored_->key(), overlay_.layers.size());
      if (range == nullptr) return;
      // Most ranges are single keys, and a step costs less than a seek.
      if (stored_->key() == range->first) {
        forward_ ? stored_->Next() : stored_->Prev();
      } else {
        forward_ ? stored_->Seek(range->second) : stored_->SeekForPrev(range->first);
      }
    }
  }

  /// The visible value of a layer that is nearest to key_ in the current direction, or null.
  const Entry* NearestIn(std::size_t layer, bool inclusive) const {
    if (overlay_.layers[layer] == nullptr) return nullptr;
    const PendingChanges::Values& values = overlay_.layers[layer]->values();
    auto at = forward_ == inclusive ? values.lower_bound(key_) : values.upper_bound(key_);
    while (at != (forward_ ? values.end() : values.begin())) {
      if (!forward_) --at;
      if (at->first < lower_ || at->first >= upper_) break;
      const auto* const range = DeletionOf(at->first, layer);
      if (range == nullptr) return &*at;
      at = values.lower_bound(forward_ ? range->second : range->first);
    }
    return nullptr;
  }

  /// Moves from key_ to the nearest visible key. Requires: stored_ has made the same move.
  void Settle(bool forward, bool inclusive) {
    forward_ = forward;
    valid_ = false;
    pending_ = nullptr;
    SkipDeletedStored();
    std::optional<std::string_view> nearest;
    if (stored_->Valid()) nearest = stored_->key();
    if (!nearest && !stored_->status()) return;
    // The newest layer comes last, and wins a tie.
    for (std::size_t layer = overlay_.layers.size(); layer-- > 0;) {
      const Entry* const entry = NearestIn(layer, inclusive);
      if (entry == nullptr) continue;
      if (nearest && (forward ? entry->first > *nearest : entry->first < *nearest)) continue;
      nearest = entry->first;
      pending_ = entry->second.get();
    }
    if (!nearest) return;
    key_ = *nearest;
    if (pending_ != nullptr) {
      head_ = pending_->head;
    } else if (decoded_) {
      decoded_ = DecodeStored();
    }
    valid_ = decoded_.has_value();
  }

  Status DecodeStored() {
    head_ = stored_->value();
    COT_ASSIGN(extent_, DecodeRecord(head_));
    return Ok();
  }

  const std::unique_ptr<Iterator> stored_;
  const Overlay overlay_;
  const std::string lower_;
  const std::string upper_;
  Reader& reader_;
  bool valid_ = false;
  bool forward_ = true;
  std::string key_;
  std::string_view head_;
  const Value* pending_ = nullptr;  // null: the value is that of stored_
  Extent extent_;                   // of stored_
  Status decoded_ = Ok();
};

class WholeValueIterator final : public Iterator {
 public:
  explicit WholeValueIterator(std::unique_ptr<Iterator> heads) : heads_(std::move(heads)) {}

  bool Valid() const override { return loaded_ && heads_->Valid(); }
  void Seek(std::string_view key) override {
    heads_->Seek(key);
    Load();
  }
  void SeekForPrev(std::string_view key) override {
    heads_->SeekForPrev(key);
    Load();
  }
  void SeekToFirst() override {
    heads_->SeekToFirst();
    Load();
  }
  void SeekToLast() override {
    heads_->SeekToLast();
    Load();
  }
  void Next() override {
    heads_->Next();
    Load();
    if (!loaded_ && CacheMissed()) ReadAhead();
  }
  void Prev() override {
    heads_->Prev();
    Load();
  }
  std::string_view key() const override { return heads_->key(); }
  std::string_view value() const override {
    return heads_->rest_size() == 0 ? heads_->value() : whole_.view();
  }
  Status status() const override { return loaded_ ? heads_->status() : loaded_; }

 private:
  static constexpr std::size_t kReadAheadBytes = 1u << 20;
  static constexpr int kReadAheadRecords = 256;

  void Load() {
    if (Valid() && heads_->rest_size() > 0) loaded_ = Join();
  }
  Status Join() {
    COT_ASSIGN(const Buffer rest, heads_->ReadRest());
    whole_.Resize(0);
    whole_.Reserve(heads_->value().size() + rest.size());
    whole_.Append(heads_->value());
    whole_.Append(rest.view());
    return Ok();
  }
  /// Without it, a scan would be repeated once for each of its values.
  void ReadAhead() {
    std::size_t bytes = 0;
    for (int i = 0; i < kReadAheadRecords && heads_->Valid(); ++i, heads_->Next()) {
      bytes += heads_->value().size() + heads_->rest_size();
      if (bytes > kReadAheadBytes) return;
      std::ignore = heads_->ReadRest();
    }
  }

  const std::unique_ptr<Iterator> heads_;
  MutableBuffer whole_;
  Status loaded_ = Ok();
};

}  // namespace

std::unique_ptr<Iterator> OverlaidHeads(std::unique_ptr<Iterator> stored, Overlay overlay,
                                        std::string lower, std::string upper, Reader& reader) {
  return std::make_unique<HeadIterator>(std::move(stored), std::move(overlay), std::move(lower),
                                        std::move(upper), reader);
}

std::unique_ptr<Iterator> WholeValues(std::unique_ptr<Iterator> heads) {
  return std::make_unique<WholeValueIterator>(std::move(heads));
}

}  // namespace coterie::storage::segments
