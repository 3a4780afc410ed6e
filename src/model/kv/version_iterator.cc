#include "model/kv/version_iterator.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/state.h"

namespace coterie::kv {
namespace {

class MergedVersions final : public storage::Iterator {
 public:
  MergedVersions(const StoreState& state, std::string lower, std::string upper)
      : rows_(state.dirty.order()),
        lower_(std::move(lower)),
        upper_(std::move(upper)),
        stored_(state.engine->Iterate(lower_, upper_)) {}

  bool Valid() const override { return source_ != kNeither; }
  void SeekToFirst() override { Seek(lower_); }
  void Seek(std::string_view key) override {
    const std::string target(std::max(key, std::string_view(lower_)));
    stored_->Seek(target);
    forwards_ = true;
    LoadRow(FirstRowFrom(target));
    Choose();
  }
  void SeekToLast() override {
    stored_->SeekToLast();
    SeekRowBefore(upper_);
  }
  void SeekForPrev(std::string_view key) override {
    const std::string target(key);
    stored_->SeekForPrev(target);
    SeekRowBefore(std::min(target + '\0', upper_));
  }
  void Next() override {
    COT_ASSERT(Valid() && forwards_);
    source_ == kStored ? stored_->Next() : LoadRow(rows_.Next(row_));
    Choose();
  }
  void Prev() override {
    COT_ASSERT(Valid() && !forwards_);
    source_ == kStored ? stored_->Prev() : LoadRow(rows_.Previous(row_));
    Choose();
  }
  std::string_view key() const override { return source_ == kStored ? stored_->key() : record_; }
  std::string_view value() const override {
    if (source_ == kStored) return stored_->value();
    value_.clear();
    layout::AppendVersion(value_, row_.row()->head(), row_.row()->value());
    return value_;
  }
  Status status() const override { return stored_->status(); }

 private:
  using Place = DirtyOrder::Place;
  enum Source : std::uint8_t { kNeither, kStored, kDirty };

  void EncodeRecord(const Place& row) {
    record_.clear();
    layout::AppendKeyPrefix(record_, row.row()->key());
    PutBigEndian64(record_, ~static_cast<std::uint64_t>(row.row()->head().mod));
  }
  Place FirstRowFrom(std::string_view record) {
    if (record >= layout::SpaceEnd(layout::kKeys)) return {};
    Place row = rows_.LowerBound(layout::KeyOfBound(record));
    for (; row.row() != nullptr; row = rows_.Next(row)) {
      EncodeRecord(row);
      if (record_ >= record) break;
    }
    return row;
  }
  void SeekRowBefore(std::string_view record) {
    forwards_ = false;
    LoadRow(rows_.Previous(FirstRowFrom(record)));
    Choose();
  }
  void LoadRow(const Place& row) {
    row_ = row;
    if (row_.row() == nullptr) return;
    EncodeRecord(row_);
    if (record_ < lower_ || record_ >= upper_) row_ = {};
  }
  // No version is in both: a dirty one is newer than all stored versions of its record.
  void Choose() {
    const bool has_row = row_.row() != nullptr;
    if (!stored_->Valid()) {
      source_ = has_row && stored_->status().has_value() ? kDirty : kNeither;
    } else {
      source_ = has_row && (record_ < stored_->key()) == forwards_ ? kDirty : kStored;
    }
  }

  const DirtyOrder& rows_;
  const std::string lower_;
  const std::string upper_;
  const std::unique_ptr<storage::Iterator> stored_;
  Place row_;
  std::string record_;  // of row_
  mutable std::string value_;
  bool forwards_ = true;
  Source source_ = kNeither;
};

}  // namespace

std::unique_ptr<storage::Iterator> IterateVersions(const StoreState& state, std::string lower,
                                                   std::string upper) {
  if (!state.redis_model()) return state.engine->Iterate(std::move(lower), std::move(upper));
  return std::make_unique<MergedVersions>(state, std::move(lower), std::move(upper));
}

}  // namespace coterie::kv
