#include "service/redis/cache/victim_picker.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace coterie::redis::ordered {

void VictimPicker::Aim(double fraction, Coldness threshold) {
  fraction_ = fraction;
  threshold_ = threshold;
}

bool VictimPicker::Picks(Coldness coldness) {
  constexpr std::size_t kSampleSize = 256;
  ++seen_;
  if (sample_.size() < kSampleSize) {
    sample_.push_back(coldness);
  } else if (const std::uint64_t place = random_.Below(seen_); place < kSampleSize) {
    sample_[place] = coldness;
  }
  const bool picked = coldness >= std::min(threshold_, fallback_);
  picked_ += picked ? 1 : 0;
  return picked;
}

std::uint64_t VictimPicker::EndLap() {
  constexpr double kTooFew = 0.25;  // of the expected victims
  fallback_ = AccessTable::kUnknown;
  if (static_cast<double>(picked_) < kTooFew * fraction_ * static_cast<double>(seen_)) {
    const double rank = fraction_ * static_cast<double>(sample_.size() - 1);
    const auto nth = sample_.begin() + static_cast<std::ptrdiff_t>(rank);
    std::ranges::nth_element(sample_, nth, std::greater());
    fallback_ = *nth;
  }
  sample_.clear();
  picked_ = 0;
  return std::exchange(seen_, 0);
}

}  // namespace coterie::redis::ordered
