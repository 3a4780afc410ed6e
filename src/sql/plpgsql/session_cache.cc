#include "sql/plpgsql/session_cache.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/state/node_memory.h"
#include "sql/state/rights.h"

namespace coterie::sql::plpgsql {

SessionCache& SessionCache::Of(SessionState& session) {
  if (session.plpgsql_cache == nullptr) session.plpgsql_cache = std::make_shared<SessionCache>();
  return *session.plpgsql_cache;
}

const EnvironmentPtr& SessionCache::EnvironmentOf(const SessionState& session) {
  // Functions with SET or SECURITY DEFINER go back and forth between a few.
  constexpr std::size_t kEnvironmentsMax = 8;
  if (!environments_.empty() && environments_[0]->catalog != session.catalog) environments_.clear();
  const std::string& search_path = session.settings.Get("search_path");
  const std::string& user = session.CurrentUser();
  const std::uint64_t stamp = PlanStamp(session);
  auto found = std::ranges::find_if(environments_, [&](const EnvironmentPtr& one) {
    return one->stamp == stamp && one->user == user && one->search_path == search_path;
  });
  if (found == environments_.end()) {
    if (environments_.size() == kEnvironmentsMax) environments_.pop_back();
    environments_.push_back(std::make_shared<const Environment>(Environment{
        .catalog = session.catalog, .search_path = search_path, .user = user, .stamp = stamp}));
    found = environments_.end() - 1;
  }
  std::rotate(environments_.begin(), found, found + 1);
  return environments_[0];
}

CompiledRoutinePtr SessionCache::Find(const SessionState& session, const Key& key,
                                      const FunctionPtr& function) {
  auto found = young_.find(key);
  if (found == young_.end()) {
    auto entry = old_.extract(key);
    if (entry.empty()) return nullptr;
    found = young_.insert(std::move(entry)).position;
  }
  if (found->second->IsCurrent(session, function)) return found->second;
  young_.erase(found);
  return nullptr;
}

void SessionCache::Keep(SessionState& session, Key key, const CompiledRoutinePtr& routine) {
  static constexpr Knob kGeneration("sql.cached_routines", 256);
  routine->charged.text = routine->function->body();
  const bool charged = TryChargeCached(session.database.world(), routine->charged);
  routine->charged.text = std::string();
  if (!charged) return;
  if (young_.size() >= kGeneration.value()) old_ = std::exchange(young_, {});
  young_[std::move(key)] = routine;
}

}  // namespace coterie::sql::plpgsql
