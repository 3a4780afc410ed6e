#include "storage/nonblocking_read.h"
#include "runtime/span.h"

#include <algorithm>

namespace coterie::storage {

namespace {
constexpr int kRepeatedMissesMax = 3;
// A request keeps so much of what was fetched for it from being evicted before it has used it.
constexpr std::size_t kHeldFetchBytesMax = 4u << 20;
}  // namespace

void ReadAttempts::Miss(std::uint64_t block, std::shared_ptr<DiskRead> fetch) {
  missed_ = true;
  if (fetch == nullptr) return;
  const auto place = std::ranges::lower_bound(missed_blocks_, block);
  if (place == missed_blocks_.end() || *place != block) {
    missed_blocks_.insert(place, block);
    missed_new_block_ = true;
  }
  if (fetches_.empty() || fetches_.back() != fetch) fetches_.push_back(std::move(fetch));
}

runtime::Task<void> ReadAttempts::Fetch() {
  if (!std::exchange(missed_new_block_, false)) ++repeats_;
  blocks_ = ++attempts_ >= kAttemptsMax || repeats_ >= kRepeatedMissesMax;
  if (held_bytes_ > kHeldFetchBytesMax) {
    held_.clear();
    held_bytes_ = 0;
  }
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::Span span;
  if (!fetches_.empty()) span.StartChild(fetches_.front()->executor(), waits, "engine read");
  span.SetNumber("coterie.reads", fetches_.size());
  for (const std::shared_ptr<DiskRead>& fetch : fetches_) {
    if (!fetch->done()) co_await fetch->finished().Wait();
    held_bytes_ += fetch->size();
    held_.push_back(fetch);
  }
  fetches_.clear();
}

std::unexpected<Error> CacheMiss() { return Fail(ErrorCode::kOverloaded, "cache miss"); }

}  // namespace coterie::storage
