#include "node/access/user_limits.h"

#include <algorithm>
#include <utility>

namespace coterie::node {

bool UserUsage::TakeRequest(std::uint32_t per_second, Instant now) {
  const Duration price = Duration(1s) / per_second;
  for (Instant paid = paid_until;;) {
    const Instant after = std::max(paid, now) + price;
    if (after > now + 1s) return false;
    if (paid_until.compare_exchange_weak(paid, after)) return true;
  }
}

Duration UserUsage::ChargeBytes(std::uint64_t bytes, std::uint64_t per_second, Instant now) {
  // Clients have given up long before, and the bound keeps the sum from overflowing.
  constexpr Duration kDelayMax = std::chrono::minutes(5);
  const Duration price(bytes * Duration(1s).count() / per_second);
  for (Instant paid = paid_until;;) {
    const Instant after = std::min(std::max(paid, now - 1s) + price, now + kDelayMax);
    if (paid_until.compare_exchange_weak(paid, after)) return std::max(after, now) - now;
  }
}

UserUsages::~UserUsages() {
  for (UserUsage* usage = newest_; usage != nullptr;) {
    const std::unique_ptr<UserUsage> owned(std::exchange(usage, usage->next));
  }
}

UserUsage& UserUsages::Of(std::string_view user) {
  std::unique_ptr<UserUsage> created;
  for (UserUsage* newest = newest_;;) {
    for (UserUsage* usage = newest; usage != nullptr; usage = usage->next) {
      if (usage->user == user) return *usage;
    }
    if (created == nullptr) created = std::make_unique<UserUsage>();
    created->user = user;
    created->next = newest;
    if (newest_.compare_exchange_strong(newest, created.get())) return *created.release();
  }
}

}  // namespace coterie::node
