// Rebuilds the indexes that earlier releases have filled by other rules.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "sql/bind/index_entry.h"
#include "sql/catalog/building.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/old_definitions.h"
#include "sql/catalog/stored_text.h"
#include "sql/define/tables/table_drafts.h"
#include "sql/serve/online_index.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/names.h"
#include "sql/types/type.h"
#include "sql/upgrade/definitions.h"

namespace coterie::sql {

using runtime::Task;

namespace {

enum class RebuildMode : std::uint8_t {
  kAtOnce,         ///< in one transaction, while writers wait
  kAtOnceInAscii,  ///< the same with the letter case of version 9
  kOnline,         ///< only begins it
};

bool EnforcesConstraint(const catalog::Index& index) {
  return index.unique() || index.deferrable() || IsExclusion(index);
}

/// While such an index lacked entries, writers could break its constraint. That of a partitioned
/// table has no entries to wait for.
bool MustRebuildAtOnce(const Table& table, const catalog::Index& index) {
  return EnforcesConstraint(index) || table.is_partitioned();
}

bool NeedsRebuild(SessionState& session, const Catalog::Index& found) {
  if (found.index == nullptr) return false;
  const catalog::Index& index = *found.index;
  if (HasOldKeys(*found.table, index) || IsOutdated(*session.catalog, *found.table, index))
    return true;
  if (!IsComputedIndex(index) || index.bindings().exact_text_rules()) return false;
  const SqlResult<TableRules::Entry> rule = BindStoredIndex(session, found.table, index);
  return rule && rule->is_outdated;
}

catalog::Index& IndexWithOid(catalog::Relation* table, Oid oid) {
  return *std::ranges::find(*table->mutable_indexes(), oid, &catalog::Index::oid);
}

/// Gives each column of a string type the collation "C", in which only ASCII letters have a case.
void CollateColumnsAsC(const Table& table, std::string* text) {
  const ParsedText parsed(*text);
  std::map<std::size_t, std::size_t, std::greater<>> sizes;  // by offset
  for (const ProtobufCMessage* const node : parsed.nodes()) {
    if (node->descriptor != &pg_query__column_ref__descriptor) continue;
    const auto& reference = *reinterpret_cast<const PgQuery__ColumnRef*>(node);
    const std::string_view name = LastWord(COT_NODES(&reference, fields));
    const int column = table.ColumnOf(name);
    const std::size_t at = parsed.OffsetOf(reference.location);
    if (column < 0 || reference.n_fields != 1 || at >= text->size()) continue;
    if (CategoryOf(table.types[static_cast<std::size_t>(column)]) == 'S')
      sizes[at] = (*text)[at] == '"' ? Quoted(name).size() : name.size();
  }
  for (const auto& [at, size] : sizes)
    text->replace(at, size, "(" + text->substr(at, size) + " COLLATE \"C\")");
}

/// Gives it today's definition, and no storage.
SqlStatus RenewIndex(Definer& definer, const Table& table, catalog::Index* index) {
  COT_TRY(definer.work().EndStorage(index->storage()));
  index->clear_storage();
  index->clear_migration();
  index->set_predicate(PredicateOf(*index));
  if (IsComputedIndex(*index)) MarkCurrent(index);
  for (catalog::IndexPart& part : *index->mutable_parts()) {
    const OperatorClass* const named = FindOperatorClass(part.operator_class());
    if (named == nullptr) continue;
    if (KeySchemeOf(part) == &kTrigramKeys) part.set_both_word_rules(true);
    if (index->unique()) part.set_key_type(KeyTypeForClass(*named, TypeOfIndexPart(table, part)));
  }
  return {};
}

/// From its commit on, both releases write the index by today's rules, and neither reads it.
Task<SqlStatus> BeginOnlineRebuild(Definer* definer, Oid oid) {
  const TablePtr table = definer->current().FindIndex(oid).table;
  COT_CO_TRY(co_await CheckNoPreparedWriter(definer, table->oid()));
  catalog::Relation copy = table->stored;
  catalog::Index& index = IndexWithOid(&copy, oid);
  COT_CO_TRY(RenewIndex(*definer, *table, &index));
  if (!table->is_partitioned()) {
    BeginBuilding(&index);
    // An online build checks no deferrable or exclusion constraint.
    const bool can_fill = !index.deferrable() && !IsExclusion(index);
    index.set_migration(can_fill ? catalog::Index::REBUILDING : catalog::Index::REBUILD_FAILED);
  }
  COT_CO_TRY(co_await definer->Place(&copy));
  co_return definer->Save(std::move(copy));
}

Task<SqlStatus> RebuildOldIndex(Definer* definer, Oid oid, RebuildMode mode) {
  const Catalog::Index found = definer->current().FindIndex(oid);
  if (!NeedsRebuild(definer->session(), found)) co_return SqlStatus();
  if (mode == RebuildMode::kOnline) co_return co_await BeginOnlineRebuild(definer, oid);
  COT_CO_TRY(co_await CheckNoPreparedWriter(definer, found.table->oid()));
  TableDrafts drafts(*definer);
  TableDraft& draft = drafts.Open(found.table->oid());
  catalog::Index& index = IndexWithOid(&draft.table, oid);
  COT_CO_TRY(RenewIndex(*definer, *found.table, &index));
  if (mode == RebuildMode::kAtOnceInAscii) {
    index.mutable_bindings()->set_collates(true);
    CollateColumnsAsC(*found.table, index.mutable_predicate());
    for (catalog::IndexPart& part : *index.mutable_parts())
      CollateColumnsAsC(*found.table, part.mutable_expression());
  }
  draft.todo.indexes.insert(oid);
  co_return co_await drafts.Finish();
}

Task<SqlStatus> EndOnlineRebuild(Definer* definer, Oid oid, std::uint32_t storage,
                                 bool is_complete) {
  const Catalog::Index found = definer->current().FindIndex(oid);
  if (found.index == nullptr || !IsBeingRebuilt(*found.index)) co_return SqlStatus();
  if (found.index->storage() != storage) co_return TableHasChanged();
  catalog::Relation copy = found.table->stored;
  catalog::Index& index = IndexWithOid(&copy, oid);
  if (is_complete) index.set_predicate(PredicateOf(index));
  index.set_migration(is_complete ? catalog::Index::NOT_MIGRATING : catalog::Index::REBUILD_FAILED);
  co_return definer->Save(std::move(copy));
}

/// Tries the modes in their order, until one fits the rows. False: the index is as it was.
Task<SqlResult<bool>> RebuildInSomeMode(MigratedDatabase* database, Catalog::Index found) {
  const catalog::Index& index = *found.index;
  bool is_violated = false;
  for (const RebuildMode mode :
       {RebuildMode::kAtOnce, RebuildMode::kAtOnceInAscii, RebuildMode::kOnline}) {
    if (mode != RebuildMode::kOnline && !MustRebuildAtOnce(*found.table, index)) continue;
    if (mode == RebuildMode::kAtOnceInAscii && (index.unicode_case() || !IsComputedIndex(index)))
      continue;
    // An expression that fails would leave the index without the entries that refuse duplicates.
    if (mode == RebuildMode::kOnline && EnforcesConstraint(index) && !is_violated) break;
    const auto rebuild = [oid = index.oid(), mode](Definer* definer) {
      return RebuildOldIndex(definer, oid, mode);
    };
    const SqlStatus done = co_await database->Change(rebuild);
    if (done) co_return true;
    if (!IsPermanentFailure(done.error())) co_return std::unexpected(done.error());
    is_violated = done.error().Is("23505") || done.error().Is("23P01");
  }
  co_return false;
}

/// Leaves the inline view, or the generated columns, that may have other words to the later steps.
SqlStatus MarkStoredWords(Definer& definer, const Table& table) {
  catalog::Relation copy = table.stored;
  bool has_any = copy.exact_text_rules() && IsOutdatedInlineView(*definer.before(), table);
  if (has_any) copy.set_exact_text_rules(false);
  for (catalog::Column& column : *copy.mutable_columns()) {
    const StoredRules rules{.postgres_words = false, .bindings = &column.bindings()};
    if (!column.generated() || !column.bindings().exact_text_rules() ||
        !MayGiveOtherResults(column.default_text(), rules)) {
      continue;
    }
    column.mutable_bindings()->set_exact_text_rules(false);
    has_any = true;
  }
  return has_any ? definer.Save(std::move(copy)) : SqlStatus();
}

}  // namespace

Task<SqlResult<bool>> RenewOldIndex(MigratedDatabase* database, Oid index) {
  SqlSession& session = database->session();
  COT_CO_TRY(co_await session.ReadCatalog());
  const Catalog::Index old = session.state().catalog->FindIndex(index);
  if (!NeedsRebuild(session.state(), old)) co_return false;
  // It would stay outdated.
  if (!session.state().catalog->has_postgres_words() && DependsOnWords(*old.index)) co_return false;
  co_return co_await RebuildInSomeMode(database, old);
}

Task<SqlStatus> FillRenewedIndex(MigratedDatabase* database, Oid index, std::uint32_t storage) {
  const SqlStatus filled = co_await FillMigratedIndex(&database->session(), index);
  if (!filled && !IsPermanentFailure(filled.error())) co_return filled;
  const auto end = [&](Definer* definer) {
    return EndOnlineRebuild(definer, index, storage, filled.has_value());
  };
  co_return co_await database->Change(end);
}

// The previous release follows the database's mark at once, so the same commit has to stop its
// reads of the indexes that have other words. A prepared writer of one such table therefore holds
// up all of them: no commit may change its table's definition.
Task<SqlStatus> AdoptPostgresWords(Definer* definer) {
  const CatalogPtr before = definer->before();
  if (before->has_postgres_words()) co_return SqlStatus();
  for (const auto& entry : before->tables()) {
    const TablePtr table = entry.second;
    // Without its mark, it would lose those clauses at the next decoding.
    if (table->stored.exact_text_rules() && table->stored.query().contains("COLLATE")) {
      COT_CO_TRY(co_await RefillInlineView(definer, table->oid()));
    } else {
      COT_CO_TRY(MarkStoredWords(*definer, *table));
    }
    for (const catalog::Index& index : table->stored.indexes()) {
      if (!index.has_bindings() || !DependsOnWords(index)) continue;
      if (!MustRebuildAtOnce(*table, index)) {
        COT_CO_TRY(co_await BeginOnlineRebuild(definer, index.oid()));
      } else if (index.bindings().exact_text_rules()) {
        catalog::Relation copy = definer->current().Find(table->oid())->stored;
        IndexWithOid(&copy, index.oid()).mutable_bindings()->set_exact_text_rules(false);
        COT_CO_TRY(definer->Save(std::move(copy)));
      }
    }
  }
  // A new version of the catalog needs a changed entry.
  COT_CO_TRY(definer->Store(before->schemas().at(kPgCatalog)));
  definer->current().SetPostgresWords(true);
  co_return SqlStatus();
}

}  // namespace coterie::sql
