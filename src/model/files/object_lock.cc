#include "model/files/object_lock.h"

#include <chrono>

namespace coterie::files {

FileStatus CheckLockEnabled(const Bucket& bucket) {
  if (bucket.has_lock()) return {};
  return Refuse(kInvalidRequest, "Object lock is not enabled for this bucket.");
}

void ApplyDefaultRetention(const Bucket& bucket, std::uint64_t now_ms, Object& version) {
  const LockConfiguration& lock = bucket.lock();
  if (lock.mode() == NO_RETENTION || version.has_retention() || version.delete_marker()) return;
  const std::chrono::milliseconds now(now_ms);
  const std::chrono::sys_days today(std::chrono::floor<std::chrono::days>(now));
  const std::chrono::sys_days anniversary(std::chrono::year_month_day(today) +
                                          std::chrono::years(lock.years()));
  const auto until = now + (anniversary - today) + std::chrono::days(lock.days());
  version.mutable_retention()->set_mode(lock.mode());
  version.mutable_retention()->set_until_ms(until.count());
}

FileStatus CheckDeletable(const Object& version, std::uint64_t now_ms, bool bypass) {
  if (version.legal_hold()) return Refuse(kAccessDenied, "The version is under a legal hold.");
  return CheckRetentionChange(version.retention(), Retention::default_instance(), now_ms, bypass);
}

FileStatus CheckRetentionChange(const Retention& from, const Retention& to, std::uint64_t now_ms,
                                bool bypass) {
  const bool extends = to.mode() == from.mode() && to.until_ms() >= from.until_ms();
  if (from.until_ms() <= now_ms || extends || (bypass && from.mode() == GOVERNANCE)) return {};
  return Refuse(kAccessDenied, "Object lock protects the version until its retention period ends.");
}

}  // namespace coterie::files
