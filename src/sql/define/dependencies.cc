// What depends on an object that a statement has dropped: refused, or with CASCADE dropped too.
#include "sql/catalog/dependencies.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/object_descriptions.h"
#include "sql/define/definer.h"
#include "sql/parse/columns.h"
#include "sql/parse/parser.h"
#include "sql/state/binding_scope.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Finds what `before` had and `now` lacks. Each answer describes one such object; "": none.
class Losses {
 public:
  Losses(CatalogPtr before, const Catalog& now, std::vector<Oid> path)
      : before_(*before), now_(now), names_(std::move(before), std::move(path)) {}

  std::string Of(const Dependency& dependency) const {
    const Oid oid = DefiningType(dependency.object);
    if (HasObject(before_, oid) && !HasObject(now_, oid)) {
      const catalog::Extension* const extension = InstalledExtensionOf(before_, oid);
      return DescribeObject(extension != nullptr ? extension->oid() : oid, before_, names_);
    }
    const TablePtr table = dependency.column == 0 ? nullptr : now_.Find(oid);
    const TablePtr was = before_.Find(oid);
    if (table == nullptr || was == nullptr || table == was) return "";
    const int at = static_cast<int>(dependency.column) - 1;
    if (at >= was->stored.columns_size() || !table->stored.columns(at).dropped()) return "";
    return DescribePart(oid, PartKind::kColumn, at, before_, names_);
  }

  /// The unique index that a foreign key rested on, if no other can take its place.
  std::string OfIndexUnder(const catalog::ForeignKey& key) const {
    const TablePtr was = before_.Find(key.table());
    const TablePtr is = now_.Find(key.table());
    if (was == is || was == nullptr || is == nullptr) return "";
    const std::vector<std::uint32_t> columns(key.references().begin(), key.references().end());
    const catalog::Index* const index = UniqueIndexOver(was->stored, columns);
    if (index == nullptr || UniqueIndexOver(is->stored, columns) != nullptr) return "";
    if (!index->constraint()) return "index " + index->name();
    return fmt::format("constraint {} on table {}", index->name(), was->name());
  }

  /// A dropped partition of the table that a foreign key references.
  std::string OfPartitionUnder(const catalog::ForeignKey& key) const {
    const TablePtr referenced = now_.Find(key.table());
    if (referenced == nullptr || !referenced->is_partitioned()) return "";
    for (const auto& [was, is] : now_.TablesChangedSince(before_)) {
      if (was == nullptr || is != nullptr) continue;
      if (std::ranges::count(PartitionAncestors(before_, *was), key.table(), &Table::oid) > 0)
        return DescribeObject(was->oid(), before_, names_);
    }
    return "";
  }

  bool HasLostPrimaryKey(Oid table) const {
    const TablePtr was = before_.Find(table);
    const TablePtr is = now_.Find(table);
    if (was == nullptr || is == nullptr) return false;
    const catalog::Index* const old_key = ImmediatePrimaryKey(*was);
    const catalog::Index* const key = ImmediatePrimaryKey(*is);
    return old_key != nullptr && (key == nullptr || key->oid() != old_key->oid());
  }

 private:
  const Catalog& before_;
  const Catalog& now_;
  const CatalogNames names_;
};

/// The entries that depend on one that has changed, or on one of its parts.
std::set<Oid> PossibleDependents(const Catalog& before, const Catalog& now) {
  std::set<Oid> out;
  const auto add = [&](Oid object) {
    for (const Oid entry : now.DependentsOf(object)) out.insert(entry);
  };
  for (const Oid oid : now.EntriesChangedSince(before)) {
    add(oid);
    const TablePtr table = before.Find(oid);
    if (table == nullptr) continue;
    add(table->stored.row_type());
    if (now.Find(oid) == nullptr) {
      for (const TablePtr& above : PartitionAncestors(before, *table)) add(above->oid());
    }
    for (const catalog::Index& index : table->stored.indexes()) add(index.oid());
  }
  return out;
}

/// Otherwise the whole relation goes with the column: a view, or a table that is partitioned by it.
bool CanLoseColumn(const Table& table, int at) {
  const auto is_over_it = [&](const catalog::IndexPart& part) {
    if (part.column() != 0) return std::cmp_equal(part.column(), at + 1);
    return ColumnsIn(part.expression()).contains(table.stored.columns(at).name());
  };
  return (table.kind() == 'r' || table.kind() == 'c') &&
         std::ranges::none_of(table.stored.partition_key().parts(), is_over_it);
}

template <class Parts>
void ErasePart(Parts* parts, int at) {
  parts->DeleteSubrange(at, 1);
}

}  // namespace

std::unexpected<SqlError> Definer::Depended(std::string_view what, std::string_view by) {
  SqlError error{.state = "2BP01",
                 .message = fmt::format("cannot drop {} because other objects depend on it", what)};
  error.detail = fmt::format("{} depends on {}", by, what);
  error.hint = "Use DROP ... CASCADE to drop the dependent objects too.";
  return std::unexpected(std::move(error));
}

/// Whether all is there in a catalog that a view names, or (column >= 0) a column's default.
bool Definer::IsSound(const Table& table, int column, CatalogPtr catalog) {
  const CatalogPtr seen = std::exchange(session_.catalog, std::move(catalog));
  bool sound = false;
  if (column >= 0) {
    sound = NewBinder().DefaultOf(table, column).has_value();
  } else if (const auto parsed = Parse(table.stored.query())) {
    const BindingScope scope(session_, BindingsOf(table.stored));
    Binder binder(session_, table.stored.query(), {});
    sound = binder.BindStatement(parsed->statement).has_value();
  }
  session_.catalog = seen;
  return sound;
}

// Those that have no meaning along the session's search path had none before, either.
std::optional<Definer::Dependent> Definer::FindUnboundDependent() {
  const auto is_broken = [this](const Table& table, int column) {
    return !IsSound(table, column, session_.catalog) && IsSound(table, column, before_);
  };
  std::vector<std::string> changed;
  for (const auto& [was, is] : catalog_->TablesChangedSince(*before_)) {
    if (was != nullptr && was->kind() == 'S') changed.push_back(was->name());
  }
  for (const TablePtr& table : catalog_->UnboundDefinitions(changed)) {
    const Oid oid = table->oid();
    if (table->kind() == 'v' && !table->stored.has_bindings() && is_broken(*table, -1))
      return Dependent{.object = oid, .name = "view " + table->name(), .needs = "it"};
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      const catalog::Column& column = table->stored.columns(i);
      if (column.has_bindings() || !column.default_text().contains("nextval(") ||
          !is_broken(*table, i)) {
        continue;
      }
      return Dependent{
          .kind = PartKind::kDefault,
          .object = oid,
          .at = i,
          .name = fmt::format("the default of column {} of table {}", column.name(), table->name()),
          .needs = "it"};
    }
  }
  return std::nullopt;
}

std::optional<Definer::Dependent> Definer::FindDependent(Oid entry) {
  const Losses losses(before_, *catalog_, session_.SearchPath());
  const TablePtr table = catalog_->Find(entry);
  const auto dependent = [&](const Dependency& one, std::string needs) {
    const bool whole = one.kind == PartKind::kColumn && !CanLoseColumn(*table, one.at);
    const PartKind kind = whole ? PartKind::kWhole : one.kind;
    return Dependent{.kind = kind,
                     .object = entry,
                     .at = one.at,
                     .automatic = one.automatic,
                     .name = DescribePart(entry, kind, one.at, *catalog_, names()),
                     .needs = std::move(needs)};
  };
  bool lost_key = false;
  for (const Dependency& one : DependenciesOfEntry(*catalog_, entry)) {
    std::string lost = losses.Of(one);
    if (lost.empty() && one.kind == PartKind::kForeignKey) {
      const catalog::ForeignKey& key = table->stored.foreign_keys(one.at);
      lost = losses.OfIndexUnder(key);
      if (lost.empty()) lost = losses.OfPartitionUnder(key);
    }
    if (!lost.empty()) return dependent(one, std::move(lost));
    lost_key = lost_key || (one.kind == PartKind::kWhole && losses.HasLostPrimaryKey(one.object));
  }
  // GROUP BY a primary key lets a view read the table's other columns.
  const bool is_view = table != nullptr && !table->stored.query().empty();
  if (lost_key && is_view && !IsSound(*table, -1, session_.catalog))
    return dependent({}, "a primary key");
  return std::nullopt;
}

SqlStatus Definer::DropDependent(const Dependent& found, std::map<Oid, TablePtr>* rewrites) {
  using enum PartKind;
  const TablePtr table = catalog_->Find(found.object);
  if (found.kind == kWhole)
    return table == nullptr ? Forget(found.object) : DropRelation(found.object, true);
  if (table == nullptr) {
    catalog::Domain domain = *catalog_->FindDomain(found.object);
    ErasePart(domain.mutable_checks(), found.at);
    return Store(std::move(domain));
  }
  if (found.kind == kIndex) return RemoveIndex(table->stored.indexes(found.at).oid());
  Relation changed = table->stored;
  if (found.kind == kColumn) {
    Todo todo;
    COT_TRY(RemoveColumn(found.at, true, &changed, &todo));
    if (todo.rebuild) rewrites->try_emplace(table->oid(), table);
  } else if (found.kind == kDefault) {
    changed.mutable_columns(found.at)->clear_default_text();
    changed.mutable_columns(found.at)->clear_bindings();
  } else if (found.kind == kCheck) {
    ErasePart(changed.mutable_checks(), found.at);
  } else if (found.kind == kTrigger) {
    ErasePart(changed.mutable_triggers(), found.at);
  } else if (found.kind == kPolicy) {
    ErasePart(changed.mutable_policies(), found.at);
  } else {
    ErasePart(changed.mutable_foreign_keys(), found.at);
  }
  return Save(std::move(changed));
}

Task<SqlStatus> Definer::DropDependents(bool cascade) {
  guard_.AllowAll();
  // Tables are rewritten last, when none of their expressions names anything that is gone.
  std::map<Oid, TablePtr> rewrites;
  const auto drop = [&](const Dependent& found) -> SqlStatus {
    if (!found.automatic) {
      if (!cascade) return Depended(found.needs, found.name);
      session_.Notice("NOTICE", {.state = "00000", .message = "drop cascades to " + found.name});
    }
    COT_TRY(DropDependent(found, &rewrites));
    Show();
    return {};
  };
  Show();
  // Each round drops one level of dependents.
  for (bool again = true; again;) {
    again = false;
    for (const Oid entry : PossibleDependents(*before_, *catalog_)) {
      while (const std::optional<Dependent> found = FindDependent(entry)) {
        COT_CO_TRY(drop(*found));
        again = true;
      }
    }
    if (const std::optional<Dependent> found = again ? std::nullopt : FindUnboundDependent()) {
      COT_CO_TRY(drop(*found));
      again = true;
    }
  }
  for (const auto& [oid, old] : rewrites) {
    const TablePtr now = catalog_->Find(oid);
    if (now != nullptr) COT_CO_TRY(co_await Finish(old, now->stored, Todo{.rebuild = true}));
  }
  co_return SqlStatus();
}

SqlStatus Definer::RefuseUsedColumn(const Relation& table, int column) const {
  const auto number = static_cast<std::uint32_t>(column) + 1;
  for (const Oid entry : catalog_->DependentsOf(table.oid())) {
    for (const Dependency& one : DependenciesOfEntry(*catalog_, entry)) {
      if (one.object != table.oid() || one.column != number) continue;
      if (one.kind == PartKind::kForeignKey) continue;
      if (const ObjectPtr object = catalog_->FindObject(entry)) {
        if (std::ranges::count(object->publication_member().used(), number) > 0)
          return Refuse("0A000",
                        "cannot alter type of a column used by a publication WHERE clause");
        if (std::ranges::count(object->statistics().used(), number) == 0) continue;
        return Refuse(
            "0A000",
            fmt::format(
                "cannot alter type of a column used in an expression of statistics object \"{}\"",
                object->name()));
      }
      const bool is_relation = catalog_->Find(entry) != nullptr;
      const std::string_view user = one.kind == PartKind::kTrigger  ? "in a trigger definition"
                                    : one.kind == PartKind::kPolicy ? "in a policy definition"
                                    : is_relation                   ? "by a view or rule"
                                                                    : "by a function or procedure";
      SqlError error{.state = "0A000",
                     .message = fmt::format("cannot alter type of a column used {}", user)};
      error.detail = fmt::format("{} depends on column \"{}\"",
                                 DescribePart(entry, one.kind, one.at, *catalog_, names()),
                                 table.columns(column).name());
      return std::unexpected(std::move(error));
    }
  }
  return {};
}

}  // namespace coterie::sql
