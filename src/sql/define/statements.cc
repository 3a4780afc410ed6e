#include "sql/define/statements.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

namespace coterie::sql {

namespace {

PgQuery__ObjectType DefinedObjectType(const Node& statement) {
  switch (statement.node_case) {
    case COT_NODE(DROP_STMT):
      return statement.drop_stmt->remove_type;
    case COT_NODE(RENAME_STMT):
      return statement.rename_stmt->rename_type;
    case COT_NODE(COMMENT_STMT):
      return statement.comment_stmt->objtype;
    case COT_NODE(ALTER_OWNER_STMT):
      return statement.alter_owner_stmt->object_type;
    case COT_NODE(ALTER_OBJECT_SCHEMA_STMT):
      return statement.alter_object_schema_stmt->object_type;
    case COT_NODE(ALTER_TABLE_STMT):
      return statement.alter_table_stmt->objtype;
    case COT_NODE(GRANT_STMT):
      return statement.grant_stmt->objtype;
    case COT_NODE(DEFINE_STMT):
      return statement.define_stmt->kind;
    default:
      return PG_QUERY__OBJECT_TYPE__OBJECT_TYPE_UNDEFINED;
  }
}

}  // namespace

std::unexpected<SqlError> RefuseObjectType(std::string_view command, PgQuery__ObjectType type) {
  constexpr std::pair<std::string_view, std::string_view> kAbbreviated[] = {
      {"FDW", "FOREIGN DATA WRAPPER"},
      {"FOREIGN_SERVER", "SERVER"},
      {"LARGEOBJECT", "LARGE OBJECT"},
      {"OPCLASS", "OPERATOR CLASS"},
      {"OPFAMILY", "OPERATOR FAMILY"},
      {"STATISTIC_EXT", "STATISTICS"},
      {"TSCONFIGURATION", "TEXT SEARCH CONFIGURATION"},
      {"TSDICTIONARY", "TEXT SEARCH DICTIONARY"},
      {"TSPARSER", "TEXT SEARCH PARSER"},
      {"TSTEMPLATE", "TEXT SEARCH TEMPLATE"}};
  const ProtobufCEnumValue* const value =
      protobuf_c_enum_descriptor_get_value(&pg_query__object_type__descriptor, type);
  std::string kind = value == nullptr ? "OBJECT" : value->name;
  if (kind.starts_with("OBJECT_")) kind.erase(0, kind.find('_') + 1);
  for (const auto& [abbreviation, words] : kAbbreviated) {
    if (kind == abbreviation) kind = words;
  }
  std::ranges::replace(kind, '_', ' ');
  return Refuse("0A000", fmt::format("{} {} is not supported", command, kind));
}

const DefinitionStatement* FindDefinitionStatement(const Node& statement) {
  for (const auto list : {CollationStatements, IndexStatements, PublicationStatements,
                          RangeStatements, SearchStatements, StatisticsStatements,
                          ExtensionStatements, ObjectStatements, PrivilegeStatements,
                          RoutineStatements, TableStatements, TriggerStatements, TypeStatements}) {
    for (const DefinitionStatement& one : list()) {
      if (one.node != statement.node_case) continue;
      if (one.object == PG_QUERY__OBJECT_TYPE__OBJECT_TYPE_UNDEFINED ||
          one.object == DefinedObjectType(statement)) {
        return &one;
      }
    }
  }
  return nullptr;
}

}  // namespace coterie::sql
