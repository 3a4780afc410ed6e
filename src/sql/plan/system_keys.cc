#include "sql/plan/system_keys.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "sql/types/type.h"

namespace coterie::sql {

namespace {

struct SystemKeyColumn {
  std::string_view table;
  std::string_view column;
  SystemKey::Kind kind = SystemKey::Kind::kOid;
};
constexpr SystemKeyColumn kSystemKeyColumns[] = {
    {"pg_attrdef", "adrelid"},
    {"pg_attribute", "attrelid"},
    {"pg_class", "oid"},
    {"pg_class", "relname", SystemKey::Kind::kName},
    {"pg_constraint", "oid"},
    {"pg_constraint", "conrelid"},
    {"pg_constraint", "confrelid", SystemKey::Kind::kReferenced},
    {"pg_description", "objoid"},
    {"pg_index", "indexrelid"},
    {"pg_index", "indrelid"},
    {"pg_indexes", "indexname", SystemKey::Kind::kName},
    {"pg_indexes", "tablename", SystemKey::Kind::kName},
    {"pg_inherits", "inhrelid"},
    {"pg_matviews", "matviewname", SystemKey::Kind::kName},
    {"pg_partitioned_table", "partrelid"},
    {"pg_policy", "polrelid"},
    {"pg_rewrite", "ev_class"},
    {"pg_sequence", "seqrelid"},
    {"pg_tables", "tablename", SystemKey::Kind::kName},
    {"pg_trigger", "tgrelid"},
    {"pg_type", "oid"},
    {"pg_type", "typname", SystemKey::Kind::kName},
    {"pg_type", "typrelid"},
    {"pg_views", "viewname", SystemKey::Kind::kName},
};

bool IsNameType(Oid type) {
  return type == type_oid::kName || type == type_oid::kText || type == type_oid::kVarchar;
}
bool IsOidType(Oid type) {
  return type == type_oid::kOid || type == type_oid::kRegclass || type == type_oid::kRegtype ||
         type == type_oid::kInt8;
}

/// The key that an expression is, also behind casts that keep its value.
std::optional<SystemKey> SystemKeyIn(const Expr& expression, const Table& table, int first) {
  const Expr* inner = &expression;
  while (inner->kind == Expr::Kind::kCast && inner->modifier < 0 &&
         ((IsNameType(inner->type) && IsNameType(inner->compared)) ||
          (IsOidType(inner->type) && IsOidType(inner->compared)))) {
    inner = inner->arguments[0].get();
  }
  if (inner->kind != Expr::Kind::kSlot || inner->place.depth != 0) return std::nullopt;
  for (const SystemKeyColumn& key : kSystemKeyColumns) {
    if (key.table == table.name() && first + table.ColumnOf(key.column) == inner->place.slot)
      return SystemKey{.kind = key.kind, .column = inner->place.slot - first};
  }
  return std::nullopt;
}

bool IsKnownBeforeSystemScan(const Expr& value, const Table& table, int first) {
  if (IsVolatile(value) || HasSubquery(value) || HasRoutineCall(value)) return false;
  bool known = true;
  ForEachPlace(value, [&](Place place) {
    const bool own = place.slot >= first && place.slot < first + table.stored.columns_size();
    if (place.depth == 0 && own) known = false;
  });
  return known;
}

}  // namespace

bool HasSystemKeys(const Table& system_table) {
  return system_table.stored.schema() == kPgCatalog &&
         std::ranges::count(kSystemKeyColumns, system_table.name(), &SystemKeyColumn::table) > 0;
}

std::optional<SystemKeyCondition> FindSystemKeyCondition(const Table& system_table, int first,
                                                         std::span<const ExprPtr> conjuncts) {
  if (!HasSystemKeys(system_table)) return std::nullopt;
  for (const ExprPtr& one : conjuncts) {
    const bool any = one->kind == Expr::Kind::kAny && one->compared != 0;
    if (!any && one->kind != Expr::Kind::kCompare) continue;
    if (one->comparison != Comparison::kEqual) continue;
    for (std::size_t side = 0; side < (any ? 1U : 2U); ++side) {
      const std::optional<SystemKey> key = SystemKeyIn(*one->arguments[side], system_table, first);
      const ExprPtr& value = one->arguments[1 - side];
      if (!key || !IsKnownBeforeSystemScan(*value, system_table, first)) continue;
      const bool is_name = key->kind == SystemKey::Kind::kName;
      if (is_name ? !IsNameType(one->compared) : !IsOidType(one->compared)) continue;
      return SystemKeyCondition{.key = *key, .value = value, .any = any};
    }
  }
  return std::nullopt;
}

std::vector<TablePtr> RelationsWithKey(const Catalog& catalog, SystemKey::Kind kind,
                                       std::span<const Datum> values) {
  std::map<Oid, TablePtr> found;
  const auto add = [&found](const std::vector<TablePtr>& tables) {
    for (const TablePtr& table : tables) {
      if (table != nullptr) found.emplace(table->oid(), table);
    }
  };
  for (const Datum& value : values) {
    if (value.is_null()) continue;
    if (kind == SystemKey::Kind::kName) {
      std::string_view name = value.text();
      add({catalog.Find(kPgCatalog, name)});
      add(catalog.TablesNamed(name));
      if (name.starts_with('_')) add(catalog.TablesNamed(name.substr(1)));
      continue;
    }
    const auto oid = static_cast<Oid>(value.integer());
    if (kind == SystemKey::Kind::kReferenced) {
      add(catalog.ReferencingTables(oid));
    } else {
      add({catalog.Find(oid), catalog.TableOfPart(DefiningType(oid))});
    }
  }
  std::vector<TablePtr> out;
  out.reserve(found.size());
  for (auto& [oid, table] : found) out.push_back(std::move(table));
  return out;
}

}  // namespace coterie::sql
