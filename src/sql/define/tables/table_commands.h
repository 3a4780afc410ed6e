#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/exclusion.h"
#include "sql/define/tables/table_drafts.h"

/// The parts of CREATE TABLE and ALTER TABLE.
namespace coterie::sql {

/// One command of ALTER TABLE.
struct AlterCommand {
  TableDrafts& drafts;
  Oid table;
  const PgQuery__AlterTableCmd& written;
  bool recurses;  ///< false: ONLY

  Definer& definer() const { return drafts.definer(); }
  TableDraft& draft() const { return drafts.Open(table); }
  /// Whether ONLY leaves out children.
  bool skips_children() const { return !recurses && definer().current().HasChildren(table); }
};

/// Removes the elements for which `which` holds, and returns whether there were any.
template <class All, class Which>
bool EraseFrom(All* all, Which which) {
  const int before = all->size();
  all->erase(std::remove_if(all->begin(), all->end(), which), all->end());
  return all->size() < before;
}

inline bool IsPrimaryKey(const catalog::Index& index) {
  return index.primary() || index.deferrable_primary();
}
inline bool IsUniqueKey(const catalog::Index& index) {
  return index.unique() || (index.deferrable() && !IsExclusion(index));
}

// binding.cc
/// Whether it gives the same for the same row, whenever and by whichever session it is computed.
bool IsImmutable(const Expr& expression);
/// Such a value changes with ADD COLUMN, so no stored key may depend on it.
bool HasWholeRow(const Expr& expression);
bool HasVariableLength(Oid type);

// alter_columns.cc
/// From 0. Errors: 42703; 0A000, it is a system column.
SqlResult<int> FindAlteredColumn(const catalog::Relation& table, std::string_view name);
SqlStatus AlterAddColumn(const AlterCommand& command);
SqlStatus AlterDropColumn(const AlterCommand& command);
SqlStatus AlterDefault(const AlterCommand& command);
SqlStatus AlterDropNotNull(const AlterCommand& command);
/// With `recurses` false, the partitions' columns must be NOT NULL already.
SqlStatus SetNotNull(TableDrafts& drafts, Oid table, const std::string& column, bool recurses);
SqlStatus AlterDropExpression(const AlterCommand& command);
SqlStatus AlterAddOrDropIdentity(const AlterCommand& command);
Definer::Done AlterSetIdentity(const AlterCommand* command);

// alter_types.cc
SqlStatus AlterColumnType(const AlterCommand& command);
/// Once all commands are applied, checks that defaults and foreign keys fit the new types, and
/// decides which indexes and checks must follow them.
SqlStatus FinishNewTypes(TableDrafts& drafts, Oid table);

// alter_constraints.cc
/// Has the existing rows tested when the drafts are finished.
void ValidateCheck(Definer& definer, const catalog::Check& check, TableDraft* draft);
/// The OIDs of its indexes, checks and foreign keys.
std::set<Oid> ConstraintOidsOf(const catalog::Relation& table);
/// Gives the descendants the constraints and indexes that are not among `before`.
SqlStatus PassOnConstraints(TableDrafts& drafts, Oid table, const std::set<Oid>& before,
                            bool recurses);
SqlStatus AlterAddConstraint(const AlterCommand& command);
SqlStatus AlterDropConstraint(const AlterCommand& command);
SqlStatus AlterValidateConstraint(const AlterCommand& command);
SqlStatus AlterDeferral(const AlterCommand& command);

// alter_storage.cc: what is stored and shown, but has no effect here.
/// WITH (...) or SET (...) of a table, an index or a column.
void SetStoredOptions(Nodes options, google::protobuf::RepeatedPtrField<std::string>* stored);
void ResetStoredOptions(Nodes options, google::protobuf::RepeatedPtrField<std::string>* stored);
/// As attcompression; "": the default. Error: 22023.
SqlResult<std::string> CompressionOf(std::string_view method);
SqlStatus AlterRelationOptions(const AlterCommand& command);
/// SET STATISTICS, STORAGE and COMPRESSION, and the options of a column.
SqlStatus AlterColumnStorage(const AlterCommand& command);
SqlStatus AlterPersistence(const AlterCommand& command);
SqlStatus AlterReplicaIdentity(const AlterCommand& command);
/// `index` "": SET WITHOUT CLUSTER.
SqlStatus MarkClustered(const Catalog& catalog, std::string_view index, catalog::Relation* table);

// inheritance.cc
/// How many of the table's parents have the column, or pass on the check, by now.
int ParentsWithColumn(const TableDrafts& drafts, const catalog::Relation& table,
                      std::string_view column);
int ParentsWithCheck(const TableDrafts& drafts, const catalog::Relation& table,
                     std::string_view check);
/// Whether one of the tables has that column from a parent that is not among them.
bool InheritsFromOutside(const TableDrafts& drafts, const std::vector<Oid>& tree,
                         std::string_view column);
/// A column as a child inherits it.
catalog::Column InheritedColumn(const Definer& definer, const catalog::Column& column);
/// Copies a default or generation expression. The copy draws from the same sequence, but does not
/// own it.
void CopyDefault(const Definer& definer, const catalog::Column& from, catalog::Column* to);
/// Adds a check to a table, or merges it with the one of its name, which must be the same. Returns
/// whether it was added. `check.only_inherited()`: it comes from a parent. Errors: 42710, 42P17.
SqlResult<bool> AddOrMergeCheck(Definer& definer, catalog::Check check, catalog::Relation* table);
/// Whether INHERITS may name it. Errors: 42809, 0A000.
SqlStatus CheckParent(const Table& parent, const catalog::Relation& child);
/// Makes an existing table a child or a partition. Errors: 42804, 42P17.
SqlStatus LinkToParent(TableDrafts& drafts, const Table& parent, Oid child);
void UnlinkFromParent(TableDrafts& drafts, Oid parent, Oid child);
/// The temporary children of a table with ON COMMIT DROP go with it.
void FollowOnCommit(TableDrafts& drafts, Oid parent, Oid child);
SqlStatus AlterInherit(const AlterCommand& command);
/// The composite type that OF names. Error: 42809.
SqlResult<TablePtr> FindTableType(Definer& definer, const PgQuery__TypeName& name);
SqlStatus AlterOfType(const AlterCommand& command);

// partition_keys.cc
SqlResult<catalog::PartitionKey> ReadPartitionKey(Definer& definer,
                                                  const PgQuery__PartitionSpec& written,
                                                  const catalog::Relation& table);
bool IsInPartitionKey(const catalog::Relation& table, int column);
runtime::Task<SqlResult<catalog::PartitionBound>> ReadPartitionBound(
    Definer* definer, const PgQuery__PartitionBoundSpec* written, TablePtr parent);
/// Error: 42P17, it is empty or overlaps that of another partition.
SqlStatus CheckPartitionBound(const Catalog& catalog, const Table& parent,
                              const catalog::PartitionBound& bound, std::string_view name);

// partitions.cc
/// Gives a new partition, and those below it, the parent's indexes, foreign keys and triggers, and
/// has the rows checked that the new bound may exclude.
SqlStatus CompletePartition(TableDrafts& drafts, const Table& parent, Oid partition);
/// Gives a partition, and those below it, a foreign key of its parent.
SqlStatus PassOnForeignKey(TableDrafts& drafts, Oid parent, const catalog::ForeignKey& key,
                           Oid partition);
Definer::Done AlterAttachPartition(const AlterCommand* command);
SqlStatus AlterDetachPartition(const AlterCommand& command);

// partitioned_indexes.cc
/// Adds to `to` an index like one of `from`, with a generated name, and returns its OID.
SqlResult<Oid> CopyIndex(Definer& definer, const catalog::Relation& from,
                         const catalog::Index& index, TableDraft* to);
/// Uniqueness is checked in each partition, so equal keys must be in the same one. Error: 0A000.
SqlStatus CheckCoversPartitionKey(const catalog::Relation& table, const catalog::Index& index);
/// Attaches a partition's index that is like the parent's, or makes one. Returns whether it is
/// valid. `takes_invalid`: one that is not valid may be attached.
SqlResult<bool> PassOnIndex(TableDrafts& drafts, Oid parent, const catalog::Index& index,
                            Oid partition, bool takes_invalid);
/// ALTER INDEX ... ATTACH PARTITION.
SqlStatus AttachIndex(TableDrafts& drafts, const Catalog::Index& parent,
                      const PgQuery__RangeVar& name);

// alter_index.cc
Definer::Done AlterIndex(Definer* definer, const PgQuery__AlterTableStmt* statement);
SqlStatus Cluster(Definer& definer, const Node& statement);

}  // namespace coterie::sql
