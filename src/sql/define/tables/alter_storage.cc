// The commands of ALTER TABLE that tune PostgreSQL's storage. Except for a table's placement they
// have no effect here, but are kept, so that a dump has them and tools that compare schemas find
// them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/publications.h"
#include "sql/catalog/tablespaces.h"
#include "sql/define/clauses.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/tables/table_placement.h"
#include "sql/define/view_options.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

constexpr int kStatisticsTargetMax = 10'000;

std::string StoredOptionName(const PgQuery__DefElem& option) {
  if (*option.defnamespace == '\0') return option.defname;
  return fmt::format("{}.{}", option.defnamespace, option.defname);
}

std::string StoredOptionValue(const Node* value) {
  if (value == nullptr) return "true";
  switch (value->node_case) {
    case COT_NODE(INTEGER):
      return std::to_string(value->integer->ival);
    case COT_NODE(FLOAT):
      return value->float_->fval;
    case COT_NODE(TYPE_NAME):
      return std::string(LastWord(COT_NODES(value->type_name, names)));
    default:
      return std::string(WordOf(value));
  }
}

SqlStatus CheckVariableLength(const Definer& definer, const catalog::Column& column) {
  if (HasVariableLength(column.type())) return {};
  return Refuse("0A000", fmt::format("column data type {} can only have storage PLAIN",
                                     definer.NameOf(column.type())));
}

SqlStatus SetColumnStorage(const AlterCommand& c, catalog::Column* column) {
  const Node* const given = c.written.def;
  switch (c.written.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics: {
      const int target = given->integer->ival;
      if (target < -1)
        return Refuse("22023", fmt::format("statistics target {} is too low", target));
      column->set_statistics(
          static_cast<std::uint32_t>(std::min(target, kStatisticsTargetMax) + 1));
      return {};
    }
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStorage: {
      const std::string word = ToLower(WordOf(given));
      if (word != "plain" && word != "main" && word != "external" && word != "extended")
        return Refuse("22023", fmt::format("invalid storage type \"{}\"", WordOf(given)));
      if (word != "plain") COT_TRY(CheckVariableLength(c.definer(), *column));
      column->set_storage(word == "extended" ? "x" : word.substr(0, 1));
      return {};
    }
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetCompression: {
      COT_ASSIGN(std::string method, CompressionOf(WordOf(given)));
      if (!method.empty()) COT_TRY(CheckVariableLength(c.definer(), *column));
      column->set_compression(std::move(method));
      return {};
    }
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ResetOptions:
      ResetStoredOptions(COT_NODES(given->list, items), column->mutable_options());
      return {};
    default:
      for (const Node* node : COT_NODES(given->list, items)) {
        const std::string name = StoredOptionName(*node->def_elem);
        if (name != "n_distinct" && name != "n_distinct_inherited")
          return Refuse("22023", fmt::format("unrecognized parameter \"{}\"", name));
      }
      SetStoredOptions(COT_NODES(given->list, items), column->mutable_options());
      return {};
  }
}

/// Errors: 42704, 42809.
SqlResult<catalog::Index*> IndexOfTable(const Catalog& catalog, std::string_view name,
                                        catalog::Relation* table) {
  const auto found = std::ranges::find(*table->mutable_indexes(), name, &catalog::Index::name);
  if (found != table->mutable_indexes()->end()) return &*found;
  if (catalog.IsTaken(table->schema(), name))
    return Refuse("42809",
                  fmt::format("\"{}\" is not an index for table \"{}\"", name, table->name()));
  return Refuse("42704",
                fmt::format("index \"{}\" for table \"{}\" does not exist", name, table->name()));
}

SqlStatus CheckIdentifiesRows(const catalog::Index& index, const catalog::Relation& table) {
  const auto refuse = [&](std::string_view state, std::string_view kind) {
    return Refuse(
        state, fmt::format("cannot use {} index \"{}\" as replica identity", kind, index.name()));
  };
  if (!IsUniqueKey(index)) return refuse("42809", "non-unique");
  if (index.deferrable()) return refuse("0A000", "non-immediate");
  if (!index.predicate().empty()) return refuse("0A000", "partial");
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() == 0) return refuse("0A000", "expression");
    const catalog::Column& column = table.columns(static_cast<int>(part.column()) - 1);
    if (column.not_null()) continue;
    return Refuse("42809", fmt::format("index \"{}\" cannot be used as replica identity because "
                                       "column \"{}\" is nullable",
                                       index.name(), column.name()));
  }
  return {};
}

/// PostgreSQL could not restore a dump in which a logged table references an unlogged one.
SqlStatus CheckPersistenceOfKeys(const AlterCommand& c, bool unlogged) {
  const catalog::Relation& table = c.draft().table;
  const auto refuse = [&](const catalog::Relation& other) {
    return Refuse("42P16",
                  fmt::format("could not change table \"{}\" to {} because it references {} table "
                              "\"{}\"",
                              table.name(), unlogged ? "unlogged" : "logged",
                              unlogged ? "logged" : "unlogged", other.name()));
  };
  for (const catalog::ForeignKey& key : table.foreign_keys()) {
    const catalog::Relation& other = c.drafts.Peek(key.table());
    if (!unlogged && other.oid() != table.oid() && other.unlogged()) return refuse(other);
  }
  for (const TablePtr& other : c.definer().current().ReferencingTables(table.oid())) {
    if (unlogged && other->oid() != table.oid() && !other->stored.unlogged())
      return refuse(other->stored);
  }
  return {};
}

}  // namespace

bool HasVariableLength(Oid type) {
  const Oid stored = RepresentationOf(type);
  const Type* const info = FindType(stored);
  return !IsEnum(stored) && (info == nullptr || info->length == -1);
}

void ResetStoredOptions(Nodes options, google::protobuf::RepeatedPtrField<std::string>* stored) {
  for (const Node* node : options) {
    const std::string start = StoredOptionName(*node->def_elem) + "=";
    EraseFrom(stored, [&](const std::string& one) { return one.starts_with(start); });
  }
}

void SetStoredOptions(Nodes options, google::protobuf::RepeatedPtrField<std::string>* stored) {
  ResetStoredOptions(options, stored);
  for (const Node* node : options) {
    const std::string name = StoredOptionName(*node->def_elem);
    if (name != "oids") stored->Add(name + "=" + StoredOptionValue(node->def_elem->arg));
  }
}

SqlResult<std::string> CompressionOf(std::string_view method) {
  if (method.empty() || method == "default") return std::string();
  if (method == "pglz" || method == "lz4") return std::string(method.substr(0, 1));
  return Refuse("22023", fmt::format("invalid compression method \"{}\"", method));
}

SqlStatus AlterRelationOptions(const AlterCommand& c) {
  catalog::Relation& table = c.draft().table;
  SessionState& session = c.definer().session();
  const Nodes options = COT_NODES(c.written.def->list, items);
  const bool is_view = table.kind() == "v";
  COT_ASSIGN(const keyspace::Placement before, PlacementOfOptions(table));
  if (c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions) {
    if (is_view) ResetViewOptions(options, &table);
    if (!is_view) ResetStoredOptions(options, table.mutable_options());
    return ApplyNewPlacement(c, before);
  }
  COT_TRY(CheckStorageOptions(options, is_view ? 'v' : table.has_partition_key() ? 'p' : 'r'));
  if (!is_view) {
    SetStoredOptions(options, table.mutable_options());
    return ApplyNewPlacement(c, before);
  }
  COT_TRY(SetViewOptions(options, &table));
  return CheckCheckOption(session, table);
}

SqlStatus AlterColumnStorage(const AlterCommand& c) {
  if (*c.written.name == '\0') return Refuse("0A000", "cannot refer to non-index column by number");
  const bool is_passed_on = c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics ||
                            c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_SetStorage;
  for (const Oid oid : c.drafts.TreeOf(c.table, c.recurses && is_passed_on)) {
    catalog::Relation& table = c.drafts.Open(oid).table;
    COT_ASSIGN(const int at, FindAlteredColumn(table, c.written.name));
    COT_TRY(SetColumnStorage(c, table.mutable_columns(at)));
  }
  return {};
}

SqlStatus AlterPersistence(const AlterCommand& c) {
  catalog::Relation& table = c.draft().table;
  const bool unlogged = c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_SetUnLogged;
  if (table.schema() == kTemporary) {
    return Refuse("42P16", fmt::format("cannot change logged status of table \"{}\" because it is "
                                       "temporary",
                                       table.name()));
  }
  if (table.unlogged() == unlogged || table.has_partition_key()) return {};
  if (unlogged && !PublicationMembersOf(c.definer().current(), c.table).empty()) {
    return Refuse("55000", fmt::format("cannot change table \"{}\" to unlogged because it is part "
                                       "of a publication",
                                       table.name()));
  }
  COT_TRY(CheckPersistenceOfKeys(c, unlogged));
  table.set_unlogged(unlogged);
  for (const TablePtr& sequence : SequencesOf(c.definer().current(), c.table))
    c.drafts.Open(sequence->oid()).table.set_unlogged(unlogged);
  return {};
}

SqlStatus AlterReplicaIdentity(const AlterCommand& c) {
  const PgQuery__ReplicaIdentityStmt& wanted = *c.written.def->replica_identity_stmt;
  catalog::Relation& table = c.draft().table;
  for (catalog::Index& index : *table.mutable_indexes()) index.clear_replica_identity();
  table.set_replica_identity(wanted.identity_type);
  if (table.replica_identity() == "d") table.clear_replica_identity();
  if (table.replica_identity() != "i") return {};
  COT_ASSIGN(catalog::Index* const index, IndexOfTable(c.definer().current(), wanted.name, &table));
  index->set_replica_identity(true);
  return CheckIdentifiesRows(*index, table);
}

SqlStatus MarkClustered(const Catalog& catalog, std::string_view name, catalog::Relation* table) {
  if (table->has_partition_key())
    return Refuse("0A000", "cannot mark index clustered in partitioned table");
  for (catalog::Index& index : *table->mutable_indexes()) index.clear_clustered();
  if (name.empty()) return {};
  COT_ASSIGN(catalog::Index* const index, IndexOfTable(catalog, name, table));
  if (!index->predicate().empty())
    return Refuse("0A000", fmt::format("cannot cluster on partial index \"{}\"", name));
  if (!AccessMethodOf(*index).can_cluster) {
    return Refuse("0A000", fmt::format("cannot cluster on index \"{}\" because access method does "
                                       "not support clustering",
                                       name));
  }
  index->set_clustered(true);
  return {};
}

}  // namespace coterie::sql
