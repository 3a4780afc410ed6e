#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/knob.h"
#include "sql/serve/statement.h"
#include "sql/state/node_memory.h"

namespace coterie::sql {

/// Statements that a session has planned lately, by their texts and the types that its client gave.
/// Whoever finds one looks whether it would be planned so now.
class PlanCache {
 public:
  static constexpr std::size_t kTextBytesMax = 4096;  ///< longer ones are not kept

  /// Null: there is none.
  StatementPtr Find(const std::string& key) {
    if (const auto found = young_.find(key); found != young_.end()) return found->second;
    const auto found = old_.find(key);
    if (found == old_.end()) return nullptr;
    StatementPtr statement = std::move(found->second);
    old_.erase(found);
    Insert(key, statement);
    return statement;
  }
  /// Once it has been full, it keeps a statement only when that comes a second time. Most texts
  /// with literals never do, and they are cheapest to free while the processor still has them
  /// cached.
  void Keep(runtime::World& world, std::string key, StatementPtr statement) {
    const std::size_t hash = std::hash<std::string>()(key);
    if (std::exchange(seen_[hash % seen_.size()], hash) == hash || old_.empty() ||
        !statement->parameters.empty()) {
      if (TryChargeCached(world, *statement)) Insert(std::move(key), std::move(statement));
    }
  }

 private:
  /// What nobody has wanted since the last 50 others came is forgotten.
  void Insert(std::string key, StatementPtr statement) {
    if (young_.size() >= kGeneration.value()) old_ = std::exchange(young_, {});
    young_[std::move(key)] = std::move(statement);
  }

  static constexpr Knob kGeneration{"sql.cached_plans", 50};
  std::unordered_map<std::string, StatementPtr> young_, old_;
  std::array<std::size_t, 256> seen_{};  // hashes of the latest keys
};

}  // namespace coterie::sql
