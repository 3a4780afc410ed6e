#include "sql/run/deferred_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <vector>

namespace coterie::sql {

namespace {

struct NamedConstraints {
  std::vector<Oid> deferrable{};
  bool others = false;  ///< one of the name cannot be deferred
};

/// Constraint names are unique within a table only, so a name may mean several.
NamedConstraints ConstraintsNamed(const Catalog& catalog, Oid schema, std::string_view name) {
  NamedConstraints out;
  for (const auto& [oid, table] : catalog.tables()) {
    const catalog::Relation& stored = table->stored;
    if (stored.schema() != schema) continue;
    for (const catalog::ForeignKey& key : stored.foreign_keys()) {
      if (key.name() != name) continue;
      if (IsDeferrable(key)) out.deferrable.push_back(key.oid());
      out.others = out.others || !IsDeferrable(key);
    }
    const auto is_constraint = [&](const catalog::Index& index) {
      return index.constraint() && index.name() == name;
    };
    out.others = out.others || std::ranges::any_of(stored.indexes(), is_constraint) ||
                 std::ranges::count(stored.checks(), name, &catalog::Check::name) > 0;
  }
  return out;
}

SqlResult<NamedConstraints> FindConstraints(const PgQuery__RangeVar& name,
                                            const SessionState& session) {
  std::vector<Oid> schemas = session.SearchPath();
  if (*name.schemaname != '\0') {
    schemas = {session.catalog->SchemaOf(name.schemaname)};
    if (schemas[0] == 0)
      return Refuse("3F000", fmt::format("schema \"{}\" does not exist", name.schemaname));
  }
  for (const Oid schema : schemas) {
    NamedConstraints found = ConstraintsNamed(*session.catalog, schema, name.relname);
    if (found.others || !found.deferrable.empty()) return found;
  }
  return Refuse("42704", fmt::format("constraint \"{}\" does not exist", name.relname));
}

}  // namespace

bool IsDeferred(const catalog::ForeignKey& key, const SessionState& session) {
  if (!IsDeferrable(key)) return false;
  const SessionState::ConstraintModes& modes = session.constraint_modes;
  const auto named = modes.named.find(key.oid());
  return named != modes.named.end() ? named->second : modes.all.value_or(key.deferred());
}

SqlStatus SetConstraints(const PgQuery__ConstraintsSetStmt& statement, SessionState* session) {
  const bool deferred = statement.deferred != 0;
  if (statement.n_constraints == 0) session->constraint_modes = {.all = deferred};
  for (const Node* node : COT_NODES(&statement, constraints)) {
    COT_ASSIGN(const NamedConstraints found, FindConstraints(*node->range_var, *session));
    if (found.others && deferred) {
      return Refuse("42809",
                    fmt::format("constraint \"{}\" is not deferrable", node->range_var->relname));
    }
    for (const Oid key : found.deferrable) session->constraint_modes.named[key] = deferred;
  }
  return {};
}

}  // namespace coterie::sql
