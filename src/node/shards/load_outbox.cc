#include "node/shards/load_outbox.h"

#include <algorithm>
#include <cstdint>

namespace coterie::node {

namespace {
// A change by more than this part is reported at once.
constexpr std::uint64_t kMajorBytesPart = 16;
constexpr std::uint64_t kMajorRequestsPart = 4;
/// No decision depends on a smaller number of requests a second.
constexpr std::uint64_t kMajorRequestsMin = 50;

std::uint64_t AbsoluteDifference(std::uint64_t a, std::uint64_t b) { return a > b ? a - b : b - a; }

bool IsMajorChange(const load::Shard& from, const load::Shard& to) {
  const std::uint64_t requests_bound =
      std::max<std::uint64_t>(from.requests() / kMajorRequestsPart, kMajorRequestsMin);
  return from.resigned() || from.term() != to.term() || from.end_hash() != to.end_hash() ||
         from.gateway() != to.gateway() || from.old_reader() != to.old_reader() ||
         (from.balanced().empty() && !to.balanced().empty() && to.requests() > kMajorRequestsMin) ||
         AbsoluteDifference(from.bytes(), to.bytes()) > from.bytes() / kMajorBytesPart ||
         AbsoluteDifference(from.requests(), to.requests()) > requests_bound;
}

bool IsMinorChange(const load::Shard& from, const load::Shard& to) {
  return from.bytes() != to.bytes() || from.requests() != to.requests() ||
         from.balanced() != to.balanced();
}
}  // namespace

void LoadOutbox::Observe(const load::Shard& sample, Instant now, Duration minor_delay) {
  const ShardId id(sample.id());
  const auto known = entries_.find(id);
  if (sample.resigned()) {
    if (known == entries_.end() || known->second.load.resigned()) return;
    const std::uint64_t term = known->second.load.term();
    known->second.load = sample;
    known->second.load.set_term(term);
    changed_.insert(id);
    watched_.erase(id);
    return;
  }
  const bool major = known == entries_.end() || IsMajorChange(known->second.load, sample);
  const bool minor = !major && IsMinorChange(known->second.load, sample);
  const bool due = major || (minor && now >= known->second.changed_at + minor_delay);
  if (due) {
    entries_[id] = {sample, now};
    changed_.insert(id);
  }
  if ((minor && !due) || sample.requests() > 0 || sample.old_reader()) {
    watched_.insert(id);
  } else {
    watched_.erase(id);
  }
}

std::vector<ShardId> LoadOutbox::NextToSample(std::size_t sweep) {
  std::vector<ShardId> shards(watched_.begin(), watched_.end());
  auto next = entries_.upper_bound(swept_);
  for (sweep = std::min(sweep, entries_.size()); sweep > 0; --sweep, ++next) {
    if (next == entries_.end()) next = entries_.begin();
    swept_ = next->first;
    if (!watched_.contains(swept_)) shards.push_back(swept_);
  }
  return shards;
}

void LoadOutbox::Take(std::size_t bytes_max, load::Report& report) {
  for (std::size_t bytes = 0; bytes < bytes_max && !changed_.empty();) {
    const auto entry = entries_.find(changed_.extract(changed_.begin()).value());
    *report.add_shards() = entry->second.load;
    bytes += entry->second.load.ByteSizeLong();
    if (entry->second.load.resigned()) entries_.erase(entry);
  }
  report.set_more(!changed_.empty());
}

void LoadOutbox::PutBack(const load::Report& report) {
  for (const load::Shard& shard : report.shards()) {
    entries_.try_emplace(ShardId(shard.id()), Entry{shard, Instant()});
    changed_.insert(ShardId(shard.id()));
  }
}

void LoadOutbox::MarkAllChanged() {
  for (const auto& [id, entry] : entries_) changed_.insert(changed_.end(), id);
}

}  // namespace coterie::node
