#include "sql/define/definition_locks.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/inheritance.h"
#include "sql/catalog/partition_map.h"
#include "sql/define/indexes/reindex.h"
#include "sql/parse/fields.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

#define COT_ALTER(form) PG_QUERY__ALTER_TABLE_TYPE__AT_##form
#define COT_OBJECT(kind) PG_QUERY__OBJECT_TYPE__OBJECT_##kind

enum class LockReach : std::uint8_t { kTable, kPartitions, kDescendants };

bool IsForeignKeyClause(const Node* node) {
  return node != nullptr && node->node_case == COT_NODE(CONSTRAINT) &&
         node->constraint->contype == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN;
}

std::pair<TableLockMode, LockReach> LockOfAlterCommand(const PgQuery__AlterTableCmd& command) {
  using enum TableLockMode;
  switch (command.subtype) {
    case COT_ALTER(SetStatistics):
    case COT_ALTER(ValidateConstraint):
      return {kShareUpdateExclusive, LockReach::kDescendants};
    case COT_ALTER(SetOptions):
    case COT_ALTER(ResetOptions):
    case COT_ALTER(SetRelOptions):
    case COT_ALTER(ResetRelOptions):
    case COT_ALTER(ClusterOn):
    case COT_ALTER(DropCluster):
    case COT_ALTER(AttachPartition):
    case COT_ALTER(DetachPartitionFinalize):
      return {kShareUpdateExclusive, LockReach::kTable};
    case COT_ALTER(EnableTrig):
    case COT_ALTER(EnableAlwaysTrig):
    case COT_ALTER(EnableReplicaTrig):
    case COT_ALTER(EnableTrigAll):
    case COT_ALTER(EnableTrigUser):
    case COT_ALTER(DisableTrig):
    case COT_ALTER(DisableTrigAll):
    case COT_ALTER(DisableTrigUser):
      return {kShareRowExclusive, LockReach::kPartitions};
    case COT_ALTER(AddConstraint):
      if (IsForeignKeyClause(command.def)) return {kShareRowExclusive, LockReach::kPartitions};
      return {kAccessExclusive, LockReach::kDescendants};
    case COT_ALTER(AddColumn):
    case COT_ALTER(DropColumn):
    case COT_ALTER(AlterColumnType):
    case COT_ALTER(ColumnDefault):
    case COT_ALTER(SetNotNull):
    case COT_ALTER(DropNotNull):
    case COT_ALTER(DropConstraint):
    case COT_ALTER(DropExpression):
    case COT_ALTER(SetStorage):
      return {kAccessExclusive, LockReach::kDescendants};
    default:
      return {kAccessExclusive, LockReach::kTable};
  }
}

class DefinitionLockList {
 public:
  explicit DefinitionLockList(SessionState& session)
      : session_(session),
        catalog_(*session.catalog),
        names_(session.catalog, session.SearchPath()) {}

  LockList Take() { return std::move(locks_); }

  void AddStatement(const Node& node) {
    switch (node.node_case) {
      case COT_NODE(ALTER_TABLE_STMT):
        return AlterTable(*node.alter_table_stmt);
      case COT_NODE(CREATE_STMT):
        return CreateTable(*node.create_stmt);
      case COT_NODE(CREATE_TABLE_AS_STMT):
        return AddQuery(*node.create_table_as_stmt->query);
      case COT_NODE(VIEW_STMT):
        return AddQuery(*node.view_stmt->query);
      case COT_NODE(DROP_STMT):
        return Drop(*node.drop_stmt);
      case COT_NODE(TRUNCATE_STMT):
        return Truncate(*node.truncate_stmt);
      case COT_NODE(INDEX_STMT): {
        const PgQuery__IndexStmt& s = *node.index_stmt;
        if (s.concurrent) return Add(Owned(s.relation), kShareUpdateExclusive);
        return Change(Owned(s.relation), kShare, s.relation->inh ? kPartitions : kTable);
      }
      case COT_NODE(REINDEX_STMT):
        // PostgreSQL locks the index, which keeps the planner of any query on the table waiting.
        return Add(Owned(node.reindex_stmt->relation),
                   IsConcurrentReindex(node) ? kShareUpdateExclusive : kAccessExclusive,
                   kPartitions);
      case COT_NODE(RENAME_STMT): {
        const PgQuery__RenameStmt& s = *node.rename_stmt;
        return Change(Owned(s.relation),
                      NamesIndex(s.relation) ? kShareUpdateExclusive : kAccessExclusive,
                      s.rename_type == COT_OBJECT(COLUMN) ? kDescendants : kTable);
      }
      case COT_NODE(CREATE_TRIG_STMT): {
        const PgQuery__CreateTrigStmt& s = *node.create_trig_stmt;
        return Change(Allowed(s.relation, privilege::kTrigger), kShareRowExclusive,
                      s.row ? kPartitions : kTable);
      }
      case COT_NODE(REFRESH_MAT_VIEW_STMT):
        return Change(Owned(node.refresh_mat_view_stmt->relation),
                      node.refresh_mat_view_stmt->concurrent ? kExclusive : kAccessExclusive);
      case COT_NODE(ALTER_SEQ_STMT):
        return Change(Owned(node.alter_seq_stmt->sequence), kShareRowExclusive);
      case COT_NODE(ALTER_OBJECT_SCHEMA_STMT):
        return Change(Owned(node.alter_object_schema_stmt->relation), kAccessExclusive);
      case COT_NODE(CREATE_STATS_STMT): {
        const Node& from = *node.create_stats_stmt->relations[0];
        if (from.node_case == COT_NODE(RANGE_VAR))
          Add(Owned(from.range_var), kShareUpdateExclusive);
        return;
      }
      case COT_NODE(CLUSTER_STMT):
        return Change(Owned(node.cluster_stmt->relation), kAccessExclusive);
      case COT_NODE(CREATE_POLICY_STMT):
        return Change(Owned(node.create_policy_stmt->table), kAccessExclusive);
      case COT_NODE(ALTER_POLICY_STMT):
        return Change(Owned(node.alter_policy_stmt->table), kAccessExclusive);
      default:
        return;
    }
  }

 private:
  using enum TableLockMode;
  using enum LockReach;

  Oid OidOf(const PgQuery__RangeVar* name) const {
    if (name == nullptr) return 0;
    std::vector<std::string> words = {name->relname};
    if (*name->schemaname != '\0') words.insert(words.begin(), name->schemaname);
    return names_.FindRelation(words);
  }
  bool NamesIndex(const PgQuery__RangeVar* name) const {
    return catalog_.FindIndex(OidOf(name)).index != nullptr;
  }
  /// An index stands for its table.
  TablePtr TableOf(Oid oid) const {
    if (oid < kFirstUserOid) return nullptr;
    const TablePtr table = catalog_.Find(oid);
    return table != nullptr ? table : catalog_.FindIndex(oid).table;
  }
  TablePtr IfOwned(const TablePtr& table) const {
    return table != nullptr && CheckOwner(session_, *table) ? table : nullptr;
  }
  TablePtr Owned(const PgQuery__RangeVar* name) const { return IfOwned(TableOf(OidOf(name))); }
  TablePtr Allowed(const PgQuery__RangeVar* name, Privileges needed) const {
    const TablePtr table = TableOf(OidOf(name));
    return table != nullptr && CheckAnyPrivilege(session_, *table, needed) ? table : nullptr;
  }

  void Add(const TablePtr& table, TableLockMode mode, LockReach reach = kTable) {
    if (table == nullptr) return;
    if (reach == kTable || (reach == kPartitions && !table->is_partitioned()))
      return locks_.push_back(RelationLock(table->oid(), mode));
    for (const TablePtr& one : TableAndDescendants(catalog_, table))
      locks_.push_back(RelationLock(one->oid(), mode));
  }
  /// The statement will write the table's entry.
  void Change(const TablePtr& table, TableLockMode mode, LockReach reach = kTable) {
    Add(table, mode, reach);
    if (table != nullptr) locks_.push_back(ExclusiveLock(LockTag::Kind::kEntry, table->oid()));
  }

  void AddQuery(const Node& query) {
    for (const ProtobufCMessage* const one : NodesBelow(query)) {
      if (one->descriptor == &pg_query__range_var__descriptor)
        Add(TableOf(OidOf(reinterpret_cast<const PgQuery__RangeVar*>(one))), kAccessShare);
    }
  }

  void AddDefaultPartition(const TablePtr& parent) {
    if (parent == nullptr || !parent->is_partitioned()) return;
    const auto map = PartitionMap::Of(catalog_, *parent);
    if (map->default_partition() >= 0) Add(map->partitions().back(), kAccessExclusive, kPartitions);
  }

  /// Of a column's definition or of a constraint.
  void AddReferenced(const Node* element) {
    if (IsForeignKeyClause(element)) {
      Add(Allowed(element->constraint->pktable, privilege::kReferences), kShareRowExclusive,
          kPartitions);
    }
    if (element == nullptr || element->node_case != COT_NODE(COLUMN_DEF)) return;
    for (const Node* one : COT_NODES(element->column_def, constraints)) AddReferenced(one);
  }

  void AlterTable(const PgQuery__AlterTableStmt& s) {
    const TablePtr table = Owned(s.relation);
    if (table == nullptr) return;
    TableLockMode mode = kShareUpdateExclusive;
    LockReach reach = kTable;
    if (NamesIndex(s.relation)) return Change(table, mode);
    for (const Node* node : COT_NODES(&s, cmds)) {
      const auto [its_mode, its_reach] = LockOfAlterCommand(*node->alter_table_cmd);
      mode = std::max(mode, its_mode);
      if (s.relation->inh) reach = std::max(reach, its_reach);
    }
    Change(table, mode, reach);
    for (const Node* node : COT_NODES(&s, cmds)) {
      const PgQuery__AlterTableCmd& command = *node->alter_table_cmd;
      AddReferenced(command.def);
      if (command.subtype == COT_ALTER(AddInherit)) {
        Add(Owned(command.def->range_var), kShareUpdateExclusive);
        Add(table, kShareUpdateExclusive, kDescendants);  // or two changes could close a cycle
      }
      if (command.subtype == COT_ALTER(AttachPartition)) {
        AddDefaultPartition(table);
        Change(Owned(command.def->partition_cmd->name), kAccessExclusive, kPartitions);
      }
      if (command.subtype == COT_ALTER(DetachPartition))
        Detach(table, TableOf(OidOf(command.def->partition_cmd->name)));
    }
  }

  void Detach(const TablePtr& parent, const TablePtr& partition) {
    if (partition == nullptr || std::ranges::count(partition->stored.parents(), parent->oid()) == 0)
      return;
    AddDefaultPartition(parent);
    Change(partition, kAccessExclusive, kPartitions);
    for (const TablePtr& above : PartitionAncestors(catalog_, *partition)) {
      for (const TablePtr& other : catalog_.ReferencingTables(above->oid())) Add(other, kShare);
    }
  }

  void CreateTable(const PgQuery__CreateStmt& s) {
    if (s.if_not_exists && OidOf(s.relation) != 0) return;
    for (const Node* name : COT_NODES(&s, inh_relations)) {
      const TablePtr parent = Owned(name->range_var);
      Add(parent, s.partbound != nullptr ? kAccessExclusive : kShareUpdateExclusive);
      if (s.partbound != nullptr) AddDefaultPartition(parent);
    }
    for (const Node* element : COT_NODES(&s, table_elts)) {
      AddReferenced(element);
      if (element->node_case == COT_NODE(TABLE_LIKE_CLAUSE))
        Add(TableOf(OidOf(element->table_like_clause->relation)), kAccessShare);
    }
  }

  void Drop(const PgQuery__DropStmt& s) {
    const PgQuery__ObjectType type = s.remove_type;
    const bool is_part = type == COT_OBJECT(TRIGGER) || type == COT_OBJECT(POLICY);
    if (!is_part && type != COT_OBJECT(TABLE) && type != COT_OBJECT(VIEW) &&
        type != COT_OBJECT(MATVIEW) && type != COT_OBJECT(SEQUENCE) && type != COT_OBJECT(INDEX)) {
      return;
    }
    for (const Node* object : COT_NODES(&s, objects)) {
      std::vector<std::string> words;
      for (const Node* word : COT_NODES(object->list, items)) words.emplace_back(WordOf(word));
      if (is_part) words.pop_back();
      const TablePtr table = IfOwned(TableOf(names_.FindRelation(words)));
      if (table == nullptr) continue;
      if (type == COT_OBJECT(TABLE) && table->is_partition())
        Add(catalog_.Find(table->stored.parents(0)), kAccessExclusive);
      if (s.concurrent) Add(table, kShareUpdateExclusive);
      Change(table, kAccessExclusive, kPartitions);
    }
  }

  void Truncate(const PgQuery__TruncateStmt& s) {
    for (const Node* name : COT_NODES(&s, relations)) {
      Change(Allowed(name->range_var, privilege::kTruncate), kAccessExclusive,
             name->range_var->inh ? kDescendants : kTable);
    }
    if (s.behavior != PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE) return;
    // The triggers of the referencing tables must not run before their writers have ended.
    std::set<Oid> seen;
    for (std::size_t next = 0; next < locks_.size(); ++next) {
      const TablePtr table = catalog_.Find(locks_[next].oid());
      if (!seen.insert(table->oid()).second) continue;
      std::vector<TablePtr> referenced = PartitionAncestors(catalog_, *table);
      referenced.push_back(table);
      for (const TablePtr& one : referenced) {
        for (const TablePtr& other : catalog_.ReferencingTables(one->oid())) {
          if (CheckAnyPrivilege(session_, *other, privilege::kTruncate))
            Change(other, kAccessExclusive, kPartitions);
        }
      }
    }
  }

  SessionState& session_;
  const Catalog& catalog_;
  const CatalogNames names_;
  LockList locks_;
};

}  // namespace

LockList LocksOfDefinition(SessionState& session, const Node& statement) {
  DefinitionLockList list(session);
  list.AddStatement(statement);
  return list.Take();
}

bool IsConcurrentDefinition(const Node& statement) {
  if (statement.node_case == COT_NODE(INDEX_STMT)) return statement.index_stmt->concurrent != 0;
  if (statement.node_case == COT_NODE(DROP_STMT)) return statement.drop_stmt->concurrent != 0;
  if (statement.node_case != COT_NODE(ALTER_TABLE_STMT)) return IsConcurrentReindex(statement);
  const PgQuery__AlterTableCmd& first = *statement.alter_table_stmt->cmds[0]->alter_table_cmd;
  return first.subtype == COT_ALTER(DetachPartition) && first.def->partition_cmd->concurrent != 0;
}

#undef COT_OBJECT
#undef COT_ALTER

}  // namespace coterie::sql
