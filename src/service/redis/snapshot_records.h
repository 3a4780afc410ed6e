#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "base/knob.h"
#include "model/kv/key_ranges.h"
#include "model/kv/snapshot.h"
#include "model/redis/commands/kv.h"

namespace coterie::redis::ordered {

/// What a large job reads. Calls its visitors only between two reads of the store, so that they may
/// suspend the fiber.
class SnapshotRecords final : public Records {
 public:
  explicit SnapshotRecords(const kv::Store& store)
      : snapshot_(store), redis_model_(kv::HasRedisModel(store)) {
    if (const kv::RecordTotals* const totals = kv::TotalsOf(store)) totals_ = *totals;
  }

  Status VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                    const Visit& visit) const override {
    return VisitAll({.begin = std::string(begin), .end = std::string(end)}, max, visit);
  }
  Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t max,
                        const Visit& visit) const override {
    return VisitAll({.begin = std::string(begin), .end = std::string(end), .backwards = true}, max,
                    visit);
  }
  Result<kv::Revision> LastChange(std::string_view record) const override {
    return snapshot_.LastChange(record);
  }
  kv::Revision revision() const override { return snapshot_.revision(); }
  bool redis_model() const override { return redis_model_; }
  const kv::RecordTotals* totals() const override { return totals_ ? &*totals_ : nullptr; }

  /// From now on, reads the records of `owner` and its mark as `store` has them now.
  void ShowPrewritten(const kv::Store& store, const Identity& owner) {
    newer_.emplace(store);
    for (const KeyRange& range : OwnedRanges(owner)) prewritten_.Insert(range.begin, range.end);
    prewritten_.Insert(DroppedRecord(owner), DroppedRecord(owner) + '\0');
  }

  const KvTransaction* reader = nullptr;

 private:
  static constexpr Knob kSnapshotStep{"redis.snapshot_step", 512};

  const kv::Snapshot& SnapshotOf(const std::string& record) const {
    return newer_ && prewritten_.Contains(record) ? *newer_ : snapshot_;
  }
  Status VisitAll(kv::Snapshot::Range range, std::size_t max, const Visit& visit) const {
    const std::size_t step_max = kSnapshotStep.value();
    std::size_t step = max == 0 ? step_max : std::min(max, step_max);
    for (; !range.done; step = std::min(2 * step, step_max)) {
      COT_ASSIGN(const auto entries, SnapshotOf(range.begin).ReadSome(range, step));
      for (const kv::Snapshot::Entry& entry : entries) {
        if (!visit(entry.key, entry.value, entry.mod_revision)) return Ok();
      }
      reader->Tick();
    }
    return Ok();
  }

  const kv::Snapshot snapshot_;
  std::optional<kv::Snapshot> newer_;
  kv::KeyRanges prewritten_;
  const bool redis_model_;
  std::optional<kv::RecordTotals> totals_;
};

}  // namespace coterie::redis::ordered
