#include "service/redis/expiry_passes.h"

#include <fmt/format.h>

#include "model/redis/commands/mutants.h"

namespace coterie::redis::ordered {

bool ExpiryPasses::Begin(Instant now, std::int64_t now_ms) {
  if (now < next_at_ || now_ms < earliest_ms_) return false;
  running_ = true;
  earliest_ms_ = kNever;
  ++number_;
  pages_ = 0;
  due_ = kept_ = 0;
  return true;
}

// A due record counts as a deadline too, so the next pass finds what this one fails to remove.
bool ExpiryPasses::Note(std::int64_t due_ms, std::int64_t now_ms) {
  const bool due = due_ms <= now_ms;
  if (due || !COT_ORDERED_MUTANT(kForgetDeadlines)) Expect(due_ms);
  ++(due ? due_ : kept_);
  return due;
}

void ExpiryPasses::End(Instant now) {
  constexpr std::int64_t kReadsOfRemoval = 4;  // a removal pays for reading so many other records
  running_ = false;
  next_at_ = now + pause_per_record_ * std::max<std::int64_t>(kept_ - (kReadsOfRemoval * due_), 0);
}

// Nothing counts the expired keys ahead of the scan. The estimate is as many as lie behind it.
runtime::JobProgress ExpiryPasses::Progress(std::uint64_t done, std::uint64_t pending) const {
  return {.done = done,
          .backlog = running_ ? std::max(pending, static_cast<std::uint64_t>(due_)) : pending,
          .position = fmt::format("pass {}, page {}", number_, pages_)};
}

runtime::JobSpec ExpiryJobOf(std::string_view keyspace) {
  return {.kind = runtime::JobKind::kExpiry,
          .subject = fmt::format("redis keyspace {}", keyspace),
          .urgent_backlog = 10'000};
}

}  // namespace coterie::redis::ordered
