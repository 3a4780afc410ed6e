#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/object_descriptions.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/statements.h"
#include "sql/guard.h"
#include "sql/state/rights.h"
#include "sql/types/extensions/extension.h"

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

/// Also those that reference a partitioned table above it.
std::vector<TablePtr> TablesReferencingRowsOf(const Catalog& catalog, const TablePtr& table) {
  std::vector<TablePtr> out = catalog.ReferencingTables(table->oid());
  for (const TablePtr& above : PartitionAncestors(catalog, *table))
    std::ranges::copy(catalog.ReferencingTables(above->oid()), std::back_inserter(out));
  return out;
}

}  // namespace

Task<SqlStatus> Definer::Drop(const PgQuery__DropStmt* s) {
  const std::string_view word = WordFor(s->remove_type);
  if (word.empty()) co_return RefuseObjectType("DROP", s->remove_type);
  tag_ = "DROP ";
  for (const char c : word) tag_ += c == ' ' ? c : static_cast<char>(c - 'a' + 'A');
  const bool cascade = s->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  if (s->concurrent && (cascade || s->n_objects > 1))
    co_return Refuse("0A000", "DROP INDEX CONCURRENTLY takes one index, and no CASCADE");
  const CatalogNames old_names(before_, session_.SearchPath(), session_.names().rules);
  for (const Node* node : COT_NODES(s, objects)) {
    std::vector<std::string> name;
    if (node->node_case == COT_NODE(STRING)) name.emplace_back(WordOf(node));
    if (node->node_case == COT_NODE(LIST)) {
      for (const Node* part : COT_NODES(node->list, items)) name.emplace_back(WordOf(part));
    }
    const bool schema = word == "schema";
    SqlStatus allowed = CheckQualifier(old_names, name);
    if (!allowed && !(s->missing_ok && allowed.error().Is("3F000"))) co_return allowed;
    // All names mean what they did before: one that comes twice must not find a second table.
    const Oid oid = schema ? before_->SchemaOf(name.back()) : old_names.FindRelation(name);
    if (oid == 0) {
      const std::string message = fmt::format("{} \"{}\" does not exist", word, name.back());
      if (!s->missing_ok)
        co_return Refuse(schema ? "3F000" : word == "index" ? "42704" : "42P01", message);
      session_.Notice("NOTICE", {.state = "00000", .message = message + ", skipping"});
      continue;
    }
    if (oid < kFirstExtensionMember && oid != kPublic)
      co_return Refuse("42501", fmt::format("permission denied for {} {}", word, name.back()));
    const TablePtr table = schema ? nullptr : before_->Find(oid);
    const char wanted = word == "table" ? 'r' : word == "sequence" ? 'S' : word[0];
    if (!schema && wanted != (table == nullptr ? 'i' : table->kind())) {
      co_return Refuse("42809", fmt::format("\"{}\" is not a {}", name.back(), word));
    }
    if (schema) {
      COT_CO_TRY(co_await DropSchema(name.back(), cascade));
    } else if (table == nullptr) {
      const TablePtr indexed = before_->FindIndex(oid).table;
      if (s->concurrent && indexed->is_partitioned() && !indexed->is_temporary()) {
        co_return Refuse(
            "0A000", fmt::format("cannot drop partitioned index \"{}\" concurrently", name.back()));
      }
      COT_CO_TRY(DropIndex(oid));
    } else {
      COT_CO_TRY(DropRelation(oid, cascade));
    }
  }
  co_return SqlStatus();
}

SqlStatus Definer::DropIndex(Oid oid) {
  const Catalog::Index found = catalog_->FindIndex(oid);
  if (found.index == nullptr) return {};
  if (const catalog::Index* const parent = catalog_->FindIndex(found.index->parent()).index) {
    return Refuse("2BP01", fmt::format("cannot drop index {} because index {} requires it",
                                       found.index->name(), parent->name()));
  }
  if (found.index->constraint()) {
    SqlError error{.state = "2BP01"};
    error.message =
        fmt::format("cannot drop index {} because constraint {} on table {} requires it",
                    found.index->name(), found.index->name(), found.table->name());
    return std::unexpected(std::move(error));
  }
  return RemoveIndex(oid);
}

SqlStatus Definer::RemoveIndex(Oid oid) {
  COT_TRY(CheckStack());
  const Catalog::Index found = catalog_->FindIndex(oid);
  for (const Oid child : catalog_->ChildrenOf(found.table->oid())) {
    const TablePtr partition = catalog_->Find(child);
    for (const catalog::Index& index : partition->stored.indexes()) {
      if (index.parent() == oid) COT_TRY(RemoveIndex(index.oid()));
    }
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
    COT_TRY(CheckStack());
    if (table->is_partitioned()) {
      for (const Oid partition : catalog_->ChildrenOf(oid))
        COT_TRY(DropRelation(partition, cascade));
    }
    COT_TRY(DropInlineViews(*table));
    COT_TRY(work_.EndStorage(table->stored.storage()));
    for (const catalog::Index& index : table->stored.indexes()) {
      if (!index.primary()) COT_TRY(work_.EndStorage(index.storage()));
    }
    for (const TablePtr& sequence : SequencesOf(*catalog_, oid)) COT_TRY(ForgetSequence(*sequence));
  }
  if (table->kind() != 'S') return Forget(oid);
  const TablePtr owner = catalog_->Find(table->stored.sequence().owner_table());
  const int at = static_cast<int>(table->stored.sequence().owner_column()) - 1;
  if (owner != nullptr && owner->stored.columns(at).sequence() == oid) {
    Relation changed = owner->stored;
    catalog::Column& column = *changed.mutable_columns(at);
    const std::string whose = fmt::format("column {} of table {}", column.name(), owner->name());
    if (!column.identity().empty()) {
      return Refuse("2BP01", fmt::format("cannot drop sequence {} because {} requires it",
                                         table->name(), whose));
    }
    if (IsSerial(*catalog_, column)) {
      if (!cascade) return Depended("sequence " + table->name(), "default value for " + whose);
      column.clear_default_text();
    }
    column.clear_sequence();
    COT_TRY(Save(std::move(changed)));
  }
  return ForgetSequence(*table);
}

SqlStatus Definer::ForgetSequence(const Table& sequence) {
  COT_TRY(work_.Remove(sequence.prefix));
  return Forget(sequence.oid());
}

Task<SqlStatus> Definer::DropSchema(std::string name, bool cascade) {
  const Oid schema = catalog_->SchemaOf(name);
  if (schema == 0) co_return SqlStatus();
  for (const Oid oid : catalog_->MembersOf(schema)) {
    const ObjectPtr object = catalog_->FindObject(oid);
    if (!cascade && (object == nullptr || !object->has_publication_member()))
      co_return Depended("schema " + name, DescribeObject(oid, *catalog_, names()));
    COT_CO_TRY(DropMember(oid, true));
  }
  COT_CO_TRY(Forget(schema));
  if (schema != kPublic) co_return SqlStatus();
  // It exists without an entry, so an entry without a name says that it is gone.
  catalog::Entry gone;
  gone.mutable_schema()->set_oid(kPublic);
  co_return work_.Put(EntryKey(kPublic), gone.SerializeAsString());
}

SqlStatus Definer::DropMember(Oid oid, bool cascade) {
  if (IsExtensionMember(oid)) return {};  // only its extension takes it along
  if (catalog_->tables().contains(oid)) return DropRelation(oid, cascade);
  if (const catalog::Extension* const extension = catalog_->extensions().Get(oid))
    return DropExtension(std::string(extension->name()), false);
  // A range cannot stay without its multirange, which may be in another schema.
  if (IsUserMultirange(oid)) COT_TRY(DropMember(RangeOf(oid), cascade));
  return HasObject(*catalog_, oid) ? Forget(oid) : SqlStatus();
}

Task<SqlStatus> Definer::DropObjects(std::vector<Oid> entries, bool cascade) {
  // Tables come first, which takes their sequences along, and schemas last.
  const auto rank = [this](Oid oid) {
    const TablePtr table = catalog_->Find(oid);
    if (table != nullptr && table->is_inline_view()) return 0;
    return table != nullptr && table->is_table() ? 1 : catalog_->schemas().contains(oid) ? 3 : 2;
  };
  std::ranges::sort(entries, {}, [&rank](Oid oid) { return std::pair(rank(oid), oid); });
  for (const Oid oid : entries) {
    if (catalog_->schemas().contains(oid)) {
      COT_CO_TRY(co_await DropSchema(std::string(catalog_->SchemaName(oid)), cascade));
    } else {
      COT_CO_TRY(DropMember(oid, cascade));
    }
  }
  co_return co_await DropDependents(cascade);
}

SqlResult<std::vector<Oid>> Definer::TruncatedTables(const PgQuery__TruncateStmt& s) {
  std::vector<Oid> out;
  std::set<Oid> seen;
  const auto add = [&](const TablePtr& table, bool descends) -> SqlStatus {
    COT_TRY(CheckAnyPrivilege(session_, *table, privilege::kTruncate));
    for (const TablePtr& one :
         descends ? TableAndDescendants(*catalog_, table) : std::vector{table}) {
      if (seen.insert(one->oid()).second) out.push_back(one->oid());
    }
    return {};
  };
  for (const Node* node : COT_NODES(&s, relations)) {
    COT_ASSIGN(const TablePtr table, Find(*node->range_var, "r"));
    if (!node->range_var->inh && table->is_partitioned())
      return Refuse("42809", "cannot truncate only a partitioned table");
    COT_TRY(add(table, node->range_var->inh));
  }
  for (std::size_t next = 0; next < out.size(); ++next) {
    for (const TablePtr& other : TablesReferencingRowsOf(*catalog_, catalog_->Find(out[next]))) {
      if (seen.contains(other->oid())) continue;
      if (s.behavior != PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE) {
        SqlError error{.state = "0A000",
                       .message = "cannot truncate a table referenced in a foreign key constraint"};
        error.detail = fmt::format("Table \"{}\" references it.", other->name());
        error.hint = "Truncate it at the same time, or use TRUNCATE ... CASCADE.";
        return std::unexpected(std::move(error));
      }
      COT_TRY(add(other, other->is_partitioned()));
    }
  }
  return out;
}

Task<SqlStatus> Definer::Truncate(const PgQuery__TruncateStmt* s) {
  tag_ = "TRUNCATE TABLE";
  COT_CO_ASSIGN(const std::vector<Oid> tables, TruncatedTables(*s));
  for (const Oid oid : tables) {
    Relation table = catalog_->Find(oid)->stored;
    COT_CO_TRY(co_await PlaceAnew(&table));
    const std::vector<TablePtr> restarted =
        s->restart_seqs ? SequencesOf(*catalog_, oid) : std::vector<TablePtr>();
    for (const TablePtr& sequence : restarted) {
      COT_CO_TRY(CheckOwner(session_, *sequence));
      COT_CO_TRY(work_.Remove(sequence->prefix));
      COT_CO_TRY(co_await Restart(sequence->stored, std::nullopt));
    }
    COT_CO_TRY(Save(std::move(table)));
    COT_CO_TRY(co_await EmptyInlineViews(oid));
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
