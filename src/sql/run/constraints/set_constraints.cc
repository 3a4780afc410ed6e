// SET CONSTRAINTS, and whether a constraint is deferred now.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <vector>

#include "sql/catalog/inheritance.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {

struct NamedConstraints {
  std::set<Oid> deferrable{};
  bool others = false;  ///< one of the name cannot be deferred
};

/// Adds a table's constraints of that name, and their copies in its partitions.
void AddNamedConstraints(const Catalog& catalog, const TablePtr& table, std::string_view name,
                         NamedConstraints* out) {
  std::set<Oid> parts;  // the keys, indexes and triggers that were found
  for (const TablePtr& member : TableAndDescendants(catalog, table)) {
    const auto take = [&](const auto& part, Oid constraint, bool deferrable) {
      if (member == table ? part.name() != name : !parts.contains(part.parent())) return;
      parts.insert(part.oid());
      if (deferrable) out->deferrable.insert(constraint);
      out->others = out->others || !deferrable;
    };
    for (const catalog::ForeignKey& key : member->stored.foreign_keys())
      take(key, key.oid(), IsDeferrable(key));
    for (const catalog::Index& index : member->stored.indexes()) {
      if (index.constraint()) take(index, index.oid(), index.deferrable());
    }
    for (const catalog::Trigger& trigger : member->stored.triggers()) {
      if (trigger.constraint_oid() != 0) take(trigger, trigger.oid(), trigger.deferrable());
    }
  }
  if (std::ranges::count(table->stored.checks(), name, &catalog::Check::name) > 0)
    out->others = true;
}

/// Constraint names are unique within a table only, so a name may mean several.
SqlResult<NamedConstraints> FindConstraints(const PgQuery__RangeVar& name,
                                            const SessionState& session) {
  const DottedName words = DottedNameOf(name);
  COT_TRY(CheckQualifier(session.names(), words));
  for (const Oid schema : SchemasToSearch(session.names(), words, TemporarySchemaUse::kSearched)) {
    NamedConstraints found;
    for (const TablePtr& table : session.catalog->TablesWithConstraint(schema, name.relname))
      AddNamedConstraints(*session.catalog, table, name.relname, &found);
    if (found.others || !found.deferrable.empty()) return found;
  }
  return Refuse("42704", fmt::format("constraint \"{}\" does not exist", name.relname));
}

bool IsConstraintDeferred(Oid constraint, bool initially, const DeferredState& state) {
  const auto named = state.named.find(constraint);
  return named != state.named.end() ? named->second : state.all.value_or(initially);
}

}  // namespace

bool IsDeferred(const catalog::ForeignKey& key, const SessionState& session) {
  return IsDeferrable(key) && IsConstraintDeferred(key.oid(), key.deferred(), session.deferred);
}

bool IsDeferred(const catalog::Index& index, const SessionState& session) {
  return index.deferrable() &&
         IsConstraintDeferred(index.oid(), index.deferred(), session.deferred);
}

bool IsDeferred(const catalog::Trigger& trigger, const SessionState& session) {
  return trigger.deferrable() &&
         IsConstraintDeferred(trigger.oid(), trigger.deferred(), session.deferred);
}

SqlStatus SetConstraints(const PgQuery__ConstraintsSetStmt& statement, SessionState* session) {
  const bool deferred = statement.deferred != 0;
  if (statement.n_constraints == 0) {
    session->deferred.all = deferred;
    session->deferred.named.clear();
  }
  for (const Node* node : COT_NODES(&statement, constraints)) {
    COT_ASSIGN(const NamedConstraints found, FindConstraints(*node->range_var, *session));
    if (found.others && deferred) {
      return Refuse("42809",
                    fmt::format("constraint \"{}\" is not deferrable", node->range_var->relname));
    }
    for (const Oid constraint : found.deferrable) session->deferred.named[constraint] = deferred;
  }
  return {};
}

}  // namespace coterie::sql
