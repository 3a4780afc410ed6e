#include "model/kv/version_iterator.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/state.h"

namespace coterie::kv {
namespace {

using IteratorPointer = std::unique_ptr<storage::Iterator>;

/// The engine's key records, where one without a version appears under its true revision.
class StoredVersions final : public storage::Iterator {
 public:
  StoredVersions(IteratorPointer stored, std::string lower)
      : stored_(std::move(stored)), lower_(std::move(lower)) {}

  bool Valid() const override { return stored_->Valid(); }
  void SeekToFirst() override { Seek(lower_); }
  void Seek(std::string_view target) override {
    stored_->Seek(target);
    Translate();
    if (Valid() && key() < target) Next();
  }
  void SeekToLast() override {
    stored_->SeekToLast();
    Translate();
  }
  void SeekForPrev(std::string_view target) override {
    stored_->SeekForPrev(target);
    Translate();
  }
  void Next() override {
    stored_->Next();
    Translate();
  }
  void Prev() override {
    stored_->Prev();
    Translate();
  }
  std::string_view key() const override { return skipped_ == 0 ? stored_->key() : record_; }
  std::string_view value() const override { return stored_->value().substr(skipped_); }
  Status status() const override { return stored_->status(); }

 private:
  // A damaged record stays as it is, and fails when it is parsed.
  void Translate() {
    skipped_ = 0;
    const auto name = Valid() ? layout::ParseKeyRecord(stored_->key()) : std::nullopt;
    if (!name || name->revision != 0) return;
    std::string_view rest = stored_->value();
    const auto mod = GetVarint(rest);
    if (!mod) return;
    record_ = name->prefix;
    PutBigEndian64(record_, ~*mod);
    skipped_ = stored_->value().size() - rest.size();
  }

  const IteratorPointer stored_;
  const std::string lower_;
  std::string record_;
  std::size_t skipped_ = 0;  // bytes at the front of the value
};

/// The versions of the records in one order of the table.
class ResidentVersions final : public storage::Iterator {
 public:
  ResidentVersions(const ResidentTable::Order& order, std::string lower, std::string upper)
      : order_(order), lower_(std::move(lower)), upper_(std::move(upper)) {}

  bool Valid() const override { return valid_; }
  void SeekToFirst() override { Seek(lower_); }
  void Seek(std::string_view target) override {
    target = std::max(target, std::string_view(lower_));
    const bool past_all = target >= layout::SpaceEnd(layout::kKeys);
    at_ = past_all ? order_.end() : order_.lower_bound(OrderKey(layout::KeyOfBound(target)));
    depth_ = 0;
    Encode();
    while (at_ != order_.end() && record_ < target) Next();
  }
  void SeekToLast() override { SeekForPrev(upper_); }
  void SeekForPrev(std::string_view target) override {
    Seek(std::min(target, std::string_view(upper_)));
    Prev();
  }
  void Next() override {
    if (VersionAt(++depth_) == nullptr) {
      ++at_;
      depth_ = 0;
    }
    Encode();
  }
  void Prev() override {
    valid_ = false;
    if (depth_ == 0) {
      if (at_ == order_.begin()) return;
      --at_;
      while (VersionAt(depth_) != nullptr) ++depth_;
    }
    --depth_;
    Encode();
  }
  std::string_view key() const override { return record_; }
  std::string_view value() const override {
    const ResidentVersion& version = *VersionAt(depth_);
    value_.clear();
    layout::AppendVersion(value_, version.head(), version.value());
    return value_;
  }
  Status status() const override { return Ok(); }

 private:
  // A point read during a scan may reallocate a version, so none is remembered.
  const ResidentVersion* VersionAt(std::size_t depth) const {
    const ResidentVersion* version = ResidentTable::RecordOf(*at_).newest();
    for (; depth > 0; --depth) version = version->older();
    return version;
  }
  void Encode() {
    valid_ = false;
    if (at_ == order_.end()) return;
    record_.clear();
    layout::AppendKeyPrefix(record_, ResidentTable::RecordOf(*at_).key());
    PutBigEndian64(record_, ~static_cast<std::uint64_t>(VersionAt(depth_)->mod()));
    valid_ = record_ >= lower_ && record_ < upper_;
  }

  const ResidentTable::Order& order_;
  const std::string lower_;
  const std::string upper_;
  ResidentTable::Order::const_iterator at_;
  std::size_t depth_ = 0;
  bool valid_ = false;
  std::string record_;
  mutable std::string value_;
};

/// Of a version that both have, it shows that of `first`. Only `first` can fail.
class MergedVersions final : public storage::Iterator {
 public:
  MergedVersions(IteratorPointer first, IteratorPointer second)
      : first_(std::move(first)), second_(std::move(second)) {}

  bool Valid() const override { return current_ != nullptr; }
  void SeekToFirst() override {
    first_->SeekToFirst();
    second_->SeekToFirst();
    Choose(/*forwards=*/true);
  }
  void Seek(std::string_view key) override {
    const std::string target(key);
    first_->Seek(target);
    second_->Seek(target);
    Choose(/*forwards=*/true);
  }
  void SeekToLast() override {
    first_->SeekToLast();
    second_->SeekToLast();
    Choose(/*forwards=*/false);
  }
  void SeekForPrev(std::string_view key) override {
    const std::string target(key);
    first_->SeekForPrev(target);
    second_->SeekForPrev(target);
    Choose(/*forwards=*/false);
  }
  void Next() override {
    COT_ASSERT(Valid() && forwards_);
    current_->Next();
    Choose(/*forwards=*/true);
  }
  void Prev() override {
    COT_ASSERT(Valid() && !forwards_);
    current_->Prev();
    Choose(/*forwards=*/false);
  }
  std::string_view key() const override { return current_->key(); }
  std::string_view value() const override { return current_->value(); }
  Status status() const override { return first_->status(); }

 private:
  void Choose(bool forwards) {
    forwards_ = forwards;
    if (!first_->Valid()) {
      current_ = second_->Valid() && first_->status().has_value() ? second_.get() : nullptr;
      return;
    }
    current_ = first_.get();
    if (!second_->Valid()) return;
    const int order = second_->key().compare(first_->key());
    if (order == 0) {
      forwards ? second_->Next() : second_->Prev();
    } else if ((order < 0) == forwards) {
      current_ = second_.get();
    }
  }

  const IteratorPointer first_;
  const IteratorPointer second_;
  storage::Iterator* current_ = nullptr;
  bool forwards_ = true;
};

}  // namespace

std::unique_ptr<storage::Iterator> IterateVersions(StoreState& state, std::string lower,
                                                   std::string upper,
                                                   std::optional<Revision> revision) {
  if (!state.redis_model()) return state.engine->Iterate(std::move(lower), std::move(upper));
  const ClearedRecords* const old = revision ? ClearedAt(state, *revision) : nullptr;
  const ResidentTable& table = old != nullptr ? *old->table : *state.table;
  auto resident = std::make_unique<MergedVersions>(
      std::make_unique<ResidentVersions>(table.live(), lower, upper),
      std::make_unique<ResidentVersions>(table.deleted(), lower, upper));
  if (revision && table.CompleteAt(*revision)) return resident;
  auto stored =
      state.engine->Iterate(lower, std::move(upper), old != nullptr ? old->view.get() : nullptr);
  return std::make_unique<MergedVersions>(
      std::make_unique<StoredVersions>(std::move(stored), std::move(lower)), std::move(resident));
}

}  // namespace coterie::kv
