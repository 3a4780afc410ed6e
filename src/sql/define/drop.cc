#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/define/definer.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

using runtime::Task;

namespace {

std::string_view WordFor(PgQuery__ObjectType type) {
  switch (type) {
    case PG_QUERY__OBJECT_TYPE__OBJECT_TABLE:
      return "table";
    case PG_QUERY__OBJECT_TYPE__OBJECT_VIEW:
      return "view";
    case PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW:
      return "materialized view";
    case PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE:
      return "sequence";
    case PG_QUERY__OBJECT_TYPE__OBJECT_INDEX:
      return "index";
    case PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA:
      return "schema";
    default:
      return "";
  }
}

std::unexpected<SqlError> Depended(std::string what, std::string by) {
  SqlError error{.state = "2BP01",
                 .message = fmt::format("cannot drop {} because other objects depend on it", what)};
  error.detail = fmt::format("{} depends on {}", by, what);
  error.hint = "Use DROP ... CASCADE to drop the dependent objects too.";
  return std::unexpected(std::move(error));
}

}  // namespace

Task<SqlStatus> Definer::Drop(const PgQuery__DropStmt* s) {
  const std::string_view word = WordFor(s->remove_type);
  if (word.empty()) {
    COT_CO_TRY(DropOther(*s));
    co_return DropBroken(s->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE);
  }
  tag_ = "DROP ";
  for (const char c : word) tag_ += c == ' ' ? c : static_cast<char>(c - 'a' + 'A');
  const bool cascade = s->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  for (const Node* node : COT_NODES(s, objects)) {
    std::vector<std::string> name;
    if (node->node_case == COT_NODE(STRING)) name.emplace_back(WordOf(node));
    if (node->node_case == COT_NODE(LIST)) {
      for (const Node* part : COT_NODES(node->list, items)) name.emplace_back(WordOf(part));
    }
    const bool schema = word == "schema";
    const CatalogNames names(catalog_, session_.SearchPath());
    const Oid oid = schema ? catalog_->SchemaOf(name.back()) : names.FindRelation(name);
    if (oid == 0) {
      const std::string message = fmt::format("{} \"{}\" does not exist", word, name.back());
      if (!s->missing_ok)
        co_return Refuse(schema ? "3F000" : word == "index" ? "42704" : "42P01", message);
      session_.Notice("NOTICE", {.state = "00000", .message = message + ", skipping"});
      continue;
    }
    if (oid < kFirstUserOid && oid != kPublic)
      co_return Refuse("42501", fmt::format("permission denied for {} {}", word, name.back()));
    const TablePtr table = schema ? nullptr : catalog_->Find(oid);
    const char wanted = word == "table" ? 'r' : word == "sequence" ? 'S' : word[0];
    if (!schema && wanted != (table == nullptr ? 'i' : table->kind())) {
      co_return Refuse("42809", fmt::format("\"{}\" is not a {}", name.back(), word));
    }
    if (schema) {
      COT_CO_TRY(co_await DropSchema(name.back(), cascade));
    } else if (table == nullptr) {
      COT_CO_TRY(DropIndex(oid));
    } else {
      COT_CO_TRY(DropRelation(oid, cascade));
    }
  }
  co_return DropBroken(cascade);
}

SqlStatus Definer::DropOther(const PgQuery__DropStmt& s) {
  const bool types = s.remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_TYPE;
  if (!types && s.remove_type != PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION)
    return Refuse("0A000", "dropping this kind of object is not supported");
  tag_ = types ? "DROP TYPE" : "DROP FUNCTION";
  for (const Node* node : COT_NODES(&s, objects)) {
    COT_TRY(types ? DropType(COT_NODES(node->type_name, names), s.missing_ok)
                  : DropFunction(*node->object_with_args, s.missing_ok));
  }
  return {};
}

SqlStatus Definer::DropIndex(Oid oid) {
  const Catalog::Index found = catalog_->FindIndex(oid);
  if (found.index->constraint()) {
    SqlError error{.state = "2BP01"};
    error.message =
        fmt::format("cannot drop index {} because constraint {} on table {} requires it",
                    found.index->name(), found.index->name(), found.table->name());
    return std::unexpected(std::move(error));
  }
  COT_TRY(work_.EndStorage(found.index->storage()));
  Relation table = found.table->stored;
  auto& all = *table.mutable_indexes();
  all.erase(std::ranges::find(all, oid, &catalog::Index::oid));
  return Save(std::move(table));
}

SqlStatus Definer::DropRelation(Oid oid, bool cascade) {
  const TablePtr table = catalog_->Find(oid);
  if (table == nullptr) return {};
  if (table->is_table()) {
    if (!cascade && !table->stored.inline_views().empty()) {
      const TablePtr view = catalog_->Find(table->stored.inline_views(0));
      return Depended("table " + table->name(), "materialized view " + view->name());
    }
    COT_TRY(DropInlineViews(*table));
    COT_TRY(DropReferences(table, cascade));
    COT_TRY(work_.EndStorage(table->stored.storage()));
    for (const catalog::Index& index : table->stored.indexes()) {
      if (!index.primary()) COT_TRY(work_.EndStorage(index.storage()));
    }
    for (const catalog::Column& column : table->stored.columns()) {
      if (column.sequence() == 0) continue;
      COT_TRY(work_.Remove(catalog_->Find(column.sequence())->prefix));
      COT_TRY(Forget(column.sequence()));
    }
  } else if (table->stored.kind() == "S") {
    const TablePtr owner = catalog_->Find(table->stored.sequence().owner_table());
    if (owner != nullptr) {
      const int column = static_cast<int>(table->stored.sequence().owner_column()) - 1;
      if (!cascade) {
        return Depended("sequence " + table->name(),
                        fmt::format("default value for column {} of table {}",
                                    owner->stored.columns(column).name(), owner->name()));
      }
      Relation changed = owner->stored;
      changed.mutable_columns(column)->clear_sequence();
      changed.mutable_columns(column)->clear_default_text();
      changed.mutable_columns(column)->clear_identity();
      COT_TRY(Save(std::move(changed)));
    }
    COT_TRY(work_.Remove(table->prefix));
  }
  return Forget(oid);
}

/// Foreign keys of other tables that refer to this one.
SqlStatus Definer::DropReferences(const TablePtr& table, bool cascade) {
  const std::map<Oid, TablePtr> all = catalog_->tables();
  for (const auto& [oid, other] : all) {
    if (oid == table->oid()) continue;
    Relation changed = other->stored;
    auto& keys = *changed.mutable_foreign_keys();
    const auto refers = [&](const catalog::ForeignKey& key) { return key.table() == table->oid(); };
    const auto first = std::ranges::find_if(keys, refers);
    if (first == keys.end()) continue;
    if (!cascade) {
      return Depended("table " + table->name(),
                      fmt::format("constraint {} on table {}", first->name(), other->name()));
    }
    keys.erase(std::remove_if(keys.begin(), keys.end(), refers), keys.end());
    COT_TRY(Save(std::move(changed)));
  }
  return {};
}

/// Whether all is there in a catalog that a view names, or (column >= 0) a column's default.
bool Definer::IsSound(const Table& table, int column, CatalogPtr catalog) {
  const CatalogPtr seen = std::exchange(session_.catalog, std::move(catalog));
  bool sound = false;
  if (column >= 0) {
    sound = NewBinder().DefaultOf(table, column).has_value();
  } else if (const auto parsed = Parse(table.stored.query())) {
    Binder binder(session_, table.stored.query(), {});
    sound = binder.BindStatement(parsed->statement).has_value();
  }
  session_.catalog = seen;
  return sound;
}

/// The first view or default whose text this statement has taken its meaning from, as the session
/// sees the catalog. Those that have none along its search path had none before.
std::optional<Definer::Broken> Definer::FindBroken() {
  const auto is_broken = [this](const Table& table, int column) {
    return !IsSound(table, column, session_.catalog) && IsSound(table, column, before_);
  };
  for (const auto& [oid, table] : catalog_->tables()) {
    if (table->stored.kind() == "v" && is_broken(*table, -1))
      return Broken{.name = "view " + table->name(), .relation = oid};
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      const catalog::Column& column = table->stored.columns(i);
      if (!column.default_text().contains("nextval(") || !is_broken(*table, i)) continue;
      return Broken{
          .name = fmt::format("the default of column {} of table {}", column.name(), table->name()),
          .relation = oid,
          .column = i};
    }
  }
  return std::nullopt;
}

SqlStatus Definer::DropBroken(bool cascade) {
  for (;;) {
    Show();
    const std::optional<Broken> broken = FindBroken();
    if (!broken) return {};
    if (!cascade) return Depended("it", broken->name);
    if (broken->column < 0) {
      COT_TRY(Forget(broken->relation));
      continue;
    }
    Relation changed = catalog_->Find(broken->relation)->stored;
    changed.mutable_columns(broken->column)->clear_default_text();
    COT_TRY(Save(std::move(changed)));
  }
}

Task<SqlStatus> Definer::DropSchema(std::string name, bool cascade) {
  const Oid schema = catalog_->SchemaOf(name);
  if (schema == kPublic) co_return Refuse("0A000", "schema \"public\" cannot be dropped");
  const std::map<Oid, TablePtr> all = catalog_->tables();
  for (const auto& [oid, table] : all) {
    if (table->stored.schema() != schema) continue;
    if (!cascade) co_return Depended("schema " + name, "table " + table->name());
    COT_CO_TRY(DropRelation(oid, true));
  }
  co_return Forget(schema);
}

Task<SqlStatus> Definer::Truncate(const PgQuery__TruncateStmt* s) {
  tag_ = "TRUNCATE TABLE";
  std::set<Oid> tables;
  for (const Node* node : COT_NODES(s, relations)) {
    COT_CO_ASSIGN(const TablePtr table, Find(*node->range_var, "r"));
    tables.insert(table->oid());
  }
  for (bool again = true; again;) {
    again = false;
    for (const auto& [oid, other] : catalog_->tables()) {
      for (const catalog::ForeignKey& key : other->stored.foreign_keys()) {
        if (!tables.contains(key.table()) || tables.contains(oid)) continue;
        if (s->behavior != PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE) {
          SqlError error{
              .state = "0A000",
              .message = "cannot truncate a table referenced in a foreign key constraint"};
          error.detail = fmt::format("Table \"{}\" references it.", other->name());
          error.hint = "Truncate it at the same time, or use TRUNCATE ... CASCADE.";
          co_return std::unexpected(std::move(error));
        }
        tables.insert(oid);
        again = true;
      }
    }
  }
  for (const Oid oid : tables) {
    Relation table = catalog_->Find(oid)->stored;
    COT_CO_TRY(co_await PlaceAnew(&table));
    for (const catalog::Column& column : table.columns()) {
      if (!s->restart_seqs || column.sequence() == 0) continue;
      const TablePtr sequence = catalog_->Find(column.sequence());
      COT_CO_TRY(work_.Remove(sequence->prefix));
      COT_CO_TRY(co_await Restart(sequence->stored, std::nullopt));
    }
    COT_CO_TRY(Save(std::move(table)));
    COT_CO_TRY(co_await EmptyInlineViews(oid));
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
