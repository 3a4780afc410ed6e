#include "model/tables/dead_runs.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/knob.h"

namespace coterie::tables {
namespace {

constexpr Knob kDeadRunRecordsMin("table_dead_run_records", 8);
constexpr Knob kDeadRunBytesMax("table_dead_run_bytes", 2U << 20, 1024);
constexpr std::size_t kDeadRunOverhead = 128;

}  // namespace

std::size_t DeadRuns::RecordsMin() { return kDeadRunRecordsMin.value(); }

void DeadRuns::Insert(std::string begin, Entry entry) {
  COT_ASSERT(begin < entry.end);
  bytes_ += kDeadRunOverhead + begin.size() + entry.end.size();
  const bool is_new = runs_.emplace(std::move(begin), std::move(entry)).second;
  COT_ASSERT(is_new);
}

DeadRuns::Runs::iterator DeadRuns::Erase(Runs::iterator run) {
  const std::size_t bytes = kDeadRunOverhead + run->first.size() + run->second.end.size();
  COT_ASSERT(bytes <= bytes_);
  bytes_ -= bytes;
  return runs_.erase(run);
}

// Drops the half that was used least recently, so that an insertion costs constant time on average.
void DeadRuns::Evict() {
  while (bytes_ > kDeadRunBytesMax.value()) {
    std::vector<std::uint64_t> uses;
    uses.reserve(runs_.size());
    for (const auto& [begin, entry] : runs_) uses.push_back(entry.used);
    const auto median = uses.begin() + ((std::ssize(uses) - 1) / 2);
    std::ranges::nth_element(uses, median);
    for (auto run = runs_.begin(); run != runs_.end();) {
      run = run->second.used <= *median ? Erase(run) : std::next(run);
    }
  }
}

void DeadRuns::Join(DeadRun run) {
  auto at = runs_.lower_bound(run.begin);
  if (at != runs_.begin() && std::prev(at)->second.end >= run.begin) --at;
  for (; at != runs_.end() && at->first <= run.end; at = Erase(at)) {
    if (at->first < run.begin) run.begin = at->first;
    if (at->second.end > run.end) run.end = at->second.end;
    run.from_s = std::max(run.from_s, at->second.from_s);
  }
  Insert(std::move(run.begin), {.end = std::move(run.end), .from_s = run.from_s, .used = ++uses_});
}

// A new run takes its time from the known ones that it spans, so none is evicted before the end.
void DeadRuns::Add(std::vector<DeadRun> runs) {
  for (DeadRun& run : runs) Join(std::move(run));
  Evict();
}

void DeadRuns::Remove(std::string_view begin, std::string_view end) {
  auto at = runs_.lower_bound(begin);
  if (at != runs_.begin() && std::prev(at)->second.end > begin) --at;
  while (at != runs_.end() && at->first < end) {
    auto [first, entry] = *at;
    at = Erase(at);
    if (first < begin) {
      Insert(first, {.end = std::string(begin), .from_s = entry.from_s, .used = entry.used});
    }
    if (entry.end > end) Insert(std::string(end), entry);
  }
  Evict();
}

bool DeadRuns::Touches(std::string_view begin, std::string_view end) const {
  const auto after = runs_.upper_bound(end);
  return after != runs_.begin() && std::prev(after)->second.end >= begin;
}

const std::string* DeadRuns::EndOfRunAt(std::string_view key, std::uint64_t now_s) {
  const auto after = runs_.upper_bound(key);
  if (after == runs_.begin()) return nullptr;
  Entry& entry = std::prev(after)->second;
  if (entry.end <= key || entry.from_s > now_s) return nullptr;
  entry.used = ++uses_;
  return &entry.end;
}

const std::string* DeadRuns::BeginOfRunBelow(std::string_view key, std::uint64_t now_s) {
  const auto after = runs_.lower_bound(key);
  if (after == runs_.begin()) return nullptr;
  auto& [begin, entry] = *std::prev(after);
  if (entry.end < key || entry.from_s > now_s) return nullptr;
  entry.used = ++uses_;
  return &begin;
}

}  // namespace coterie::tables
