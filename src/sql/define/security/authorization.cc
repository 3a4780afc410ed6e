// Which privilege each kind of definition needs on the objects that it names.
#include <algorithm>
#include <string>
#include <vector>

#include "sql/define/security/definition_guard.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

class NameAuthorizer {
 public:
  explicit NameAuthorizer(SessionState& session)
      : session_(session), catalog_(*session.catalog), names_(session.names()) {}

  SqlResult<bool> Authorize(const Node& node) {
    switch (node.node_case) {
      case COT_NODE(ALTER_TABLE_STMT):
        return AlterTable(*node.alter_table_stmt);
      case COT_NODE(INDEX_STMT):
        return CreateIndex(*node.index_stmt);
      case COT_NODE(RENAME_STMT):
        return Owns(node.rename_stmt->relation);
      case COT_NODE(ALTER_OBJECT_SCHEMA_STMT):
        return Owns(node.alter_object_schema_stmt->relation);
      case COT_NODE(ALTER_SEQ_STMT):
        return Owns(node.alter_seq_stmt->sequence);
      case COT_NODE(REFRESH_MAT_VIEW_STMT):
        return Owns(node.refresh_mat_view_stmt->relation);
      case COT_NODE(CREATE_TRIG_STMT):
        return Has(*node.create_trig_stmt->relation, privilege::kTrigger);
      case COT_NODE(CREATE_STMT):
        return CreateTable(*node.create_stmt);
      case COT_NODE(DROP_STMT):
        return Drop(*node.drop_stmt);
      case COT_NODE(ALTER_DOMAIN_STMT):
        return OwnsType(DottedNameOf(COT_NODES(node.alter_domain_stmt, type_name)));
      case COT_NODE(ALTER_ENUM_STMT):
        return OwnsType(DottedNameOf(COT_NODES(node.alter_enum_stmt, type_name)));
      case COT_NODE(TRUNCATE_STMT):
        return true;  // it checks each table, with those that it cascades to
      default:
        return false;
    }
  }

 private:
  /// An index may hide a table of a later schema from some statements and not from others, so a
  /// name can mean two relations. An index stands for its table.
  SqlResult<std::vector<TablePtr>> RelationsNamed(const DottedName& name) const {
    COT_ASSIGN(TablePtr table, ResolveTable(names_, name));
    std::vector<TablePtr> out = {catalog_.FindIndex(names_.FindRelation(name)).table,
                                 std::move(table)};
    std::erase_if(out,
                  [](const TablePtr& one) { return one == nullptr || one->oid() < kFirstUserOid; });
    return out;
  }

  SqlResult<bool> Owns(const PgQuery__RangeVar* name) const {
    if (name == nullptr) return false;
    COT_ASSIGN(const std::vector<TablePtr> relations, RelationsNamed(DottedNameOf(*name)));
    for (const TablePtr& relation : relations) COT_TRY(CheckOwner(session_, *relation));
    return !relations.empty();
  }

  SqlResult<bool> Has(const PgQuery__RangeVar& name, Privileges privilege) const {
    COT_ASSIGN(const TablePtr relation, ResolveTable(names_, DottedNameOf(name)));
    if (relation == nullptr || relation->oid() < kFirstUserOid) return false;
    COT_TRY(relation->kind() == 'c'
                ? CheckTypeUsage(session_, catalog_, relation->stored.row_type())
                : CheckAnyPrivilege(session_, *relation, privilege));
    return true;
  }

  SqlResult<bool> OwnsType(const DottedName& name) const {
    const std::optional<SecuredEntry> type = FindSecuredType(catalog_, names_.FindType(name));
    if (type && !IsOwner(session_, type->security)) return DenyOwnership("type", type->name);
    return type.has_value();
  }

  SqlResult<bool> AlterTable(const PgQuery__AlterTableStmt& s) const {
    if (s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TYPE)
      COT_TRY(OwnsType(DottedNameOf(*s.relation)));
    COT_ASSIGN(const bool found, Owns(s.relation));
    for (const Node* node : COT_NODES(&s, cmds)) {
      const PgQuery__AlterTableCmd& command = *node->alter_table_cmd;
      if (command.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AttachPartition)
        COT_TRY(Owns(command.def->partition_cmd->name));
      if (command.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AddInherit)
        COT_TRY(Owns(command.def->range_var));
    }
    return found;
  }

  SqlResult<bool> CreateIndex(const PgQuery__IndexStmt& s) const {
    COT_ASSIGN(const bool found, Owns(s.relation));
    const TablePtr table = session_.FindTable(s.relation->schemaname, s.relation->relname);
    if (found && table != nullptr && !table->is_temporary())
      COT_TRY(CheckMayCreateIn(session_, catalog_, table->stored.schema()));
    return found;
  }

  SqlResult<bool> CreateTable(const PgQuery__CreateStmt& s) const {
    bool has_parents = false;
    for (const Node* parent : COT_NODES(&s, inh_relations)) {
      COT_ASSIGN(has_parents, Owns(parent->range_var));
    }
    for (const Node* element : COT_NODES(&s, table_elts)) {
      if (element->node_case == COT_NODE(TABLE_LIKE_CLAUSE))
        COT_TRY(Has(*element->table_like_clause->relation, privilege::kSelect));
    }
    return has_parents;
  }

  SqlResult<bool> Drop(const PgQuery__DropStmt& s) const {
    const bool schemas = s.remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA;
    if (!schemas && s.remove_type != PG_QUERY__OBJECT_TYPE__OBJECT_TABLE &&
        s.remove_type != PG_QUERY__OBJECT_TYPE__OBJECT_INDEX &&
        s.remove_type != PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW &&
        s.remove_type != PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE) {
      return false;
    }
    for (const Node* object : COT_NODES(&s, objects)) {
      if (schemas) {
        const auto schema = FindSecured(catalog_, catalog_.SchemaOf(WordOf(object)));
        if (schema && !IsOwner(session_, schema->security))
          return DenyOwnership("schema", schema->name);
        continue;
      }
      COT_ASSIGN(const std::vector<TablePtr> relations,
                 RelationsNamed(DottedNameOf(COT_NODES(object->list, items))));
      for (const TablePtr& one : relations) {
        const auto schema = FindSecured(catalog_, one->stored.schema());
        if (!schema || !IsOwner(session_, schema->security)) COT_TRY(CheckOwner(session_, *one));
      }
    }
    return true;
  }

  SessionState& session_;
  const Catalog& catalog_;
  const CatalogNames names_;
};

}  // namespace

SqlResult<bool> AuthorizeByName(SessionState& session, const Node& statement) {
  return NameAuthorizer(session).Authorize(statement);
}

}  // namespace coterie::sql
