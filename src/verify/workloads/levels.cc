#include "verify/workloads/levels.h"

#include <utility>

namespace coterie::verify {

Result<check::Visibility> ParseVisibility(std::string_view level) {
  using enum check::Visibility::Level;
  if (level == kRegularLevel) return check::Visibility{kRegular};
  if (level == kLossyLevel) return check::Visibility{kLossy};
  COT_ASSIGN(const keyspace::ReadConsistency read, keyspace::ParseReadConsistency(level));
  if (read.level == keyspace::ReadLevel::kLinearizable) return check::Visibility{kLinearizable};
  if (read.level == keyspace::ReadLevel::kEventual) return check::Visibility{kEventual};
  if (read.level != keyspace::ReadLevel::kBounded) return check::Visibility{kSession};
  return check::Visibility{kBounded, std::int64_t{read.age_ms} * 1'000'000, read.versions};
}

std::string LevelOf(const Target& target) {
  if (target.may_lose_writes && target.level.level == keyspace::ReadLevel::kEventual)
    return std::string(kLossyLevel);
  return ToText(target.level);
}

Workload WorkloadAtLevel(std::string checker, std::string level, std::unique_ptr<Driver> driver) {
  const bool sessions_move = level == "linearizable";
  return {.model = {std::move(checker), std::move(level)},
          .driver = std::move(driver),
          .sessions_move = sessions_move};
}

}  // namespace coterie::verify
