// What depends on an object that a statement has dropped: refused, or with CASCADE dropped too.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/definer.h"
#include "sql/parse/parser.h"
#include "sql/state/binding_scope.h"
#include "sql/types/enums.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Finds what `before` had and `now` lacks. Each answer describes one such object; "": none.
class Losses {
 public:
  Losses(const Catalog& before, const Catalog& now) : before_(before), now_(now) {}

  std::string OfObject(Oid oid) const {
    if (IsOfCatalog(oid)) {
      const Oid element = IsEnumArray(oid) ? PartnerOf(oid) : oid;
      const EnumPtr type = before_.FindEnum(element);
      return type == nullptr || now_.FindEnum(element) != nullptr ? "" : "type " + type->name();
    }
    if (oid < kFirstUserOid) return "";
    if (const TablePtr table = before_.Find(oid))
      return now_.Find(oid) != nullptr ? "" : Description(*table);
    if (const catalog::Index* const index = before_.FindIndex(oid).index)
      return now_.FindIndex(oid).index != nullptr ? "" : "index " + index->name();
    const auto function = before_.functions().find(oid);
    if (function == before_.functions().end() || now_.functions().contains(oid)) return "";
    return "function " + function->second->name();
  }

  std::string OfBindings(const catalog::Bindings& bound) const {
    for (const catalog::Bindings::Name& name : bound.names()) {
      if (std::string lost = OfObject(name.oid()); !lost.empty()) return lost;
      if (std::string lost = OfColumns(name.oid(), name.used()); !lost.empty()) return lost;
    }
    for (const catalog::Bindings::Literal& literal : bound.literals()) {
      if (std::string lost = OfObject(literal.oid()); !lost.empty()) return lost;
    }
    return "";
  }

  std::string OfKey(const catalog::ForeignKey& key) const {
    const TablePtr was = before_.Find(key.table());
    const TablePtr is = now_.Find(key.table());
    if (was == is || was == nullptr) return "";
    if (is == nullptr) return Description(*was);
    if (std::string lost = OfColumns(key.table(), key.references()); !lost.empty()) return lost;
    const std::vector<std::uint32_t> columns(key.references().begin(), key.references().end());
    const catalog::Index* const index = Definer::UniqueIndexOver(was->stored, columns);
    if (index == nullptr || Definer::UniqueIndexOver(is->stored, columns) != nullptr) return "";
    if (!index->constraint()) return "index " + index->name();
    return fmt::format("constraint {} on table {}", index->name(), was->name());
  }

  std::string OfSignature(const catalog::Function& function) const {
    for (const auto* list : {&function.arguments(), &function.columns()}) {
      for (const catalog::Argument& argument : *list) {
        if (std::string lost = OfObject(argument.type()); !lost.empty()) return lost;
      }
    }
    return OfObject(function.result());
  }

  static std::string Description(const Table& table) {
    const char kind = table.kind();
    return (kind == 'v'   ? "view "
            : kind == 'S' ? "sequence "
            : kind == 'm' ? "materialized view "
                          : "table ") +
           table.name();
  }

 private:
  std::string OfColumns(Oid oid, const google::protobuf::RepeatedField<std::uint32_t>& all) const {
    const TablePtr table = all.empty() ? nullptr : now_.Find(oid);
    if (table == nullptr || table == before_.Find(oid)) return "";
    for (const std::uint32_t number : all) {
      const catalog::Column& column = table->stored.columns(static_cast<int>(number) - 1);
      if (column.dropped())
        return fmt::format("column {} of table {}", column.name(), table->name());
    }
    return "";
  }

  const Catalog& before_;
  const Catalog& now_;
};

using Dependent = Definer::Dependent;

std::optional<Dependent> DependentIn(const Table& table, const Losses& losses) {
  const catalog::Relation& stored = table.stored;
  std::string lost;
  const auto is_lost = [&lost](std::string what) { return !(lost = std::move(what)).empty(); };
  const auto dependent = [&](Dependent::Kind kind, int at, std::string_view what) {
    return Dependent{.kind = kind,
                     .object = table.oid(),
                     .at = at,
                     .name = fmt::format("{}{}", what, Losses::Description(table)),
                     .needs = lost};
  };
  using enum Dependent::Kind;
  if (is_lost(losses.OfBindings(stored.bindings()))) return dependent(kObject, 0, "");
  for (int i = 0; i < stored.columns_size(); ++i) {
    const catalog::Column& column = stored.columns(i);
    const bool typeless = !column.dropped() && is_lost(losses.OfObject(column.type()));
    if (!typeless && !is_lost(losses.OfBindings(column.bindings()))) continue;
    const std::string what = fmt::format("column {} of ", column.name());
    if (!typeless && !column.generated())
      return dependent(kDefault, i, "default value for " + what);
    return dependent(table.kind() == 'r' ? kColumn : kObject, i, what);
  }
  for (int i = 0; i < stored.checks_size(); ++i) {
    if (is_lost(losses.OfBindings(stored.checks(i).bindings())))
      return dependent(kCheck, i, "constraint " + stored.checks(i).name() + " on ");
  }
  for (int i = 0; i < stored.indexes_size(); ++i) {
    if (is_lost(losses.OfBindings(stored.indexes(i).bindings())))
      return dependent(kIndex, i, "index " + stored.indexes(i).name() + " on ");
  }
  for (int i = 0; i < stored.foreign_keys_size(); ++i) {
    if (is_lost(losses.OfKey(stored.foreign_keys(i))))
      return dependent(kForeignKey, i, "constraint " + stored.foreign_keys(i).name() + " on ");
  }
  return std::nullopt;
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
std::optional<Dependent> Definer::FindUnboundDependent() {
  const auto is_broken = [this](const Table& table, int column) {
    return !IsSound(table, column, session_.catalog) && IsSound(table, column, before_);
  };
  for (const auto& [oid, table] : catalog_->tables()) {
    if (table->kind() == 'v' && !table->stored.has_bindings() && is_broken(*table, -1))
      return Dependent{.object = oid, .name = "view " + table->name(), .needs = "it"};
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      const catalog::Column& column = table->stored.columns(i);
      if (column.has_bindings() || !column.default_text().contains("nextval(") ||
          !is_broken(*table, i)) {
        continue;
      }
      return Dependent{
          .kind = Dependent::Kind::kDefault,
          .object = oid,
          .at = i,
          .name = fmt::format("the default of column {} of table {}", column.name(), table->name()),
          .needs = "it"};
    }
  }
  return std::nullopt;
}

std::optional<Dependent> Definer::FindDependent() {
  const Losses losses(*before_, *catalog_);
  for (const auto& [oid, table] : catalog_->tables()) {
    if (std::optional<Dependent> found = DependentIn(*table, losses)) return found;
  }
  for (const auto& [oid, function] : catalog_->functions()) {
    std::string lost = losses.OfSignature(*function);
    if (lost.empty()) continue;
    return Dependent{.object = oid, .name = "function " + function->name(), .needs = lost};
  }
  // GROUP BY a primary key lets a view read the table's other columns.
  const auto lost_its_key = [this](const catalog::Bindings::Name& name) {
    const TablePtr was = before_->Find(name.oid());
    const TablePtr is = catalog_->Find(name.oid());
    return was != nullptr && is != nullptr && was->primary() != nullptr &&
           (is->primary() == nullptr || is->primary()->oid() != was->primary()->oid());
  };
  for (const auto& [oid, view] : catalog_->tables()) {
    if (std::ranges::any_of(view->stored.bindings().names(), lost_its_key) &&
        !IsSound(*view, -1, session_.catalog)) {
      return Dependent{.object = oid, .name = "view " + view->name(), .needs = "a primary key"};
    }
  }
  return FindUnboundDependent();
}

Task<SqlStatus> Definer::DropDependents(bool cascade) {
  using enum Dependent::Kind;
  // Tables are rewritten last, when none of their expressions names anything that is gone.
  std::map<Oid, TablePtr> rewrites;
  for (;;) {
    Show();
    const std::optional<Dependent> found = FindDependent();
    if (!found) break;
    if (!cascade) co_return Depended(found->needs, found->name);
    session_.Notice("NOTICE", {.state = "00000", .message = "drop cascades to " + found->name});
    const TablePtr table = catalog_->Find(found->object);
    if (found->kind == kObject || found->kind == kIndex) {
      COT_CO_TRY(found->kind == kIndex ? DropIndex(table->stored.indexes(found->at).oid())
                 : table == nullptr    ? Forget(found->object)
                                       : DropRelation(found->object, true));
      continue;
    }
    Relation changed = table->stored;
    if (found->kind == kColumn) {
      Todo todo;
      COT_CO_TRY(RemoveColumn(found->at, true, &changed, &todo));
      if (todo.rebuild) rewrites.try_emplace(table->oid(), table);
    } else if (found->kind == kDefault) {
      changed.mutable_columns(found->at)->clear_default_text();
      changed.mutable_columns(found->at)->clear_bindings();
    } else if (found->kind == kCheck) {
      changed.mutable_checks()->DeleteSubrange(found->at, 1);
    } else {
      changed.mutable_foreign_keys()->DeleteSubrange(found->at, 1);
    }
    COT_CO_TRY(Save(std::move(changed)));
  }
  for (const auto& [oid, old] : rewrites) {
    const TablePtr now = catalog_->Find(oid);
    if (now != nullptr) COT_CO_TRY(co_await Finish(old, now->stored, Todo{.rebuild = true}));
  }
  co_return SqlStatus();
}

SqlStatus Definer::RefuseUsedColumn(const Relation& table, int column) const {
  const auto number = static_cast<std::uint32_t>(column) + 1;
  for (const auto& [oid, view] : catalog_->tables()) {
    for (const catalog::Bindings::Name& name : view->stored.bindings().names()) {
      if (name.oid() != table.oid() || std::ranges::count(name.used(), number) == 0) continue;
      SqlError error{.state = "0A000",
                     .message = "cannot alter type of a column used by a view or rule"};
      error.detail = fmt::format("view {} depends on column \"{}\"", view->name(),
                                 table.columns(column).name());
      return std::unexpected(std::move(error));
    }
  }
  return {};
}

}  // namespace coterie::sql
