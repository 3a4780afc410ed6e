#include "model/redis/types/sample_index.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "base/knob.h"

namespace coterie::redis {
namespace {

// At least 2, so that the empty name ends no block.
constexpr Knob kSampleBlock("redis.sample_block", 32, 2);
constexpr Knob kSampledByScanMax("redis.sampled_by_scan", 128);
constexpr std::size_t kSampleIndexesMax = 256;

/// Names may have been replaced unnoticed. A larger collection costs more to scan, and a change
/// matters less in it.
bool IsRecentIndex(const SampleIndex& index, std::int64_t now_ms) {
  constexpr std::int64_t kAgeMinMs = 1000;
  constexpr std::int64_t kNamesPerMs = 10;
  return now_ms - index.scanned_at_ms <=
         std::max(kAgeMinMs, static_cast<std::int64_t>(index.size()) / kNamesPerMs);
}

}  // namespace

void SampleIndex::Append(std::string_view name) {
  if (last_ && name <= *last_) return;
  if (last_ && size_ % kSampleBlock.value() == 0) ends_.push_back(*last_);
  last_ = std::string(name);
  ++size_;
}

bool SampleIndex::Covers(std::size_t count) const {
  constexpr std::size_t kGrowthDivisor = 256;
  return count <= size_ + std::max(kSampleBlock.value(), size_ / kGrowthDivisor);
}

std::optional<std::string> SampleIndex::Draw(Random& random, const NamesAfter& read) const {
  constexpr int kRejectionsMax = 100;
  const std::size_t slots = 2 * kSampleBlock.value();
  for (int i = 0; i < kRejectionsMax; ++i) {
    const std::size_t block = random.Below(ends_.size() + 1);
    const std::size_t slot = random.Below(slots);
    std::optional<std::string_view> after;
    if (block > 0) after = ends_[block - 1];
    std::vector<std::string> names = read(after, slots + 1);
    if (block < ends_.size())
      names.erase(std::ranges::upper_bound(names, ends_[block]), names.end());
    if (names.size() > slots) break;
    if (slot < names.size()) return std::move(names[slot]);
  }
  return std::nullopt;
}

std::shared_ptr<const SampleIndex> SampleIndexes::Find(const std::string& name,
                                                       std::optional<std::size_t> count,
                                                       std::int64_t now_ms) const {
  const auto found = indexes_.find(name);
  if (found == indexes_.end()) return nullptr;
  const SampleIndex& index = *found->second;
  const bool sized = !count || (index.Covers(*count) && 2 * *count >= index.size());
  if (!index.complete || !sized || !IsRecentIndex(index, now_ms)) return nullptr;
  return found->second;
}

std::shared_ptr<SampleIndex> SampleIndexes::Begin(const std::string& name, std::int64_t now_ms) {
  std::erase_if(indexes_, [&](const auto& one) { return !IsRecentIndex(*one.second, now_ms); });
  if (indexes_.size() >= kSampleIndexesMax) {
    indexes_.erase(std::ranges::min_element(
        indexes_, {}, [](const auto& one) { return one.second->scanned_at_ms; }));
  }
  std::shared_ptr<SampleIndex>& index = indexes_[name];
  if (index == nullptr || index->complete) index = std::make_shared<SampleIndex>();
  index->scanned_at_ms = now_ms;
  return index;
}

bool PrefersSingleDraws(std::int64_t size, std::int64_t count) {
  const auto scanned_max = static_cast<std::int64_t>(kSampledByScanMax.value());
  return size > scanned_max && std::abs(count) <= size / std::max<std::int64_t>(scanned_max, 2);
}

std::optional<std::vector<std::string>> DrawEach(
    std::int64_t count, const std::function<std::optional<std::string>()>& draw) {
  constexpr int kRepeatsMax = 100;  // in a row: the collection is smaller than its count says
  std::vector<std::string> names;
  std::set<std::string> seen;
  for (int repeats = 0; std::ssize(names) < std::abs(count);) {
    std::optional<std::string> name = draw();
    if (!name || ++repeats > kRepeatsMax) return std::nullopt;
    if (count > 0 && !seen.insert(*name).second) continue;
    names.push_back(std::move(*name));
    repeats = 0;
  }
  return names;
}

std::size_t ListedKeysMax() { return 2 * kSampleBlock.value(); }

}  // namespace coterie::redis
