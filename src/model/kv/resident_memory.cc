#include "model/kv/resident_memory.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "model/kv/resident_table.h"

namespace coterie::kv {

ResidentMemory::~ResidentMemory() {
  for (const auto& table : retired_) table->memory_ = nullptr;
}

void ResidentMemory::Retire(std::shared_ptr<ResidentTable> table) {
  std::erase(tables_, table.get());
  table->Retire();
  retired_.push_back(std::move(table));
}

bool ResidentMemory::FreeRetired(std::size_t records_max) {
  const auto unread =
      std::ranges::find_if(retired_, [](const auto& table) { return table.use_count() == 1; });
  if (unread == retired_.end()) return false;
  std::atomic_thread_fence(std::memory_order_acquire);  // an ingestion's thread may have held it
  if (!(*unread)->FreeSome(records_max)) retired_.erase(unread);
  return true;
}

runtime::CacheUse ResidentMemory::use() const {
  std::size_t wanted = 0;
  for (const ResidentTable* const table : tables_) wanted += table->wanted_bytes;
  return {.bytes = bytes_,
          .pinned = dirty_bytes_,
          .touched = touched_,
          .wanted = wanted == 0 ? 0 : bytes_ + wanted};
}

void ResidentMemory::Resize(std::size_t capacity) {
  constexpr std::size_t kFreedRecords = 8192;
  capacity_ = capacity;
  FreeRetired(kFreedRecords);
  Trim();
}

// The table with the most clean records gives way, so that small databases stay complete.
void ResidentMemory::Trim() {
  constexpr int kStepsOfVictim = 256;
  const auto rank = [](const ResidentTable* table) {
    return table->bytes() - table->dirty_bytes();
  };
  while (bytes_ > capacity_) {
    if (FreeRetired(kStepsOfVictim)) continue;
    if (tables_.empty()) return;
    ResidentTable* const victim = *std::ranges::max_element(tables_, {}, rank);
    int steps = 0;
    while (steps < kStepsOfVictim && bytes_ > capacity_ && victim->EvictOne()) ++steps;
    if (steps == 0) return;
  }
}

// The last third is for what changes while checkpoints are written. A table with far less than its
// share would gain too little.
bool ResidentMemory::WantsCheckpointOf(const ResidentTable& table) const {
  return table.dirty_records() > 0 && dirty_bytes_ >= dirty_max_ / 3 * 2 &&
         table.dirty_bytes() >= dirty_max_ / 3 / tables_.size();
}

}  // namespace coterie::kv
