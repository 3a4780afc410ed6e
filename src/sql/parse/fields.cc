#include "sql/parse/fields.h"

#include <fmt/format.h>

#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/status.h"

namespace coterie::sql {

namespace {

using NamePair = std::pair<std::string_view, std::string_view>;

/// What the binder consumes, by node type. A type that is missing here is refused as a whole.
constexpr NamePair kQueryFields[] = {
    {"A_ArrayExpr", "elements"},
    {"A_Const", "ival fval boolval sval bsval isnull"},
    {"A_Expr", "kind name lexpr rexpr"},
    {"A_Indices", "is_slice lidx uidx"},
    {"A_Indirection", "arg indirection"},
    {"A_Star", ""},
    {"Alias", "aliasname colnames"},
    {"BitString", "bsval"},
    {"BoolExpr", "boolop args"},
    {"Boolean", "boolval"},
    {"BooleanTest", "arg booltesttype"},
    {"CTECycleClause",
     "cycle_col_list cycle_mark_column cycle_mark_value cycle_mark_default cycle_path_column"},
    {"CTESearchClause", "search_col_list search_breadth_first search_seq_column"},
    {"CaseExpr", "arg args defresult"},
    {"CaseWhen", "expr result"},
    {"CoalesceExpr", "args"},
    {"CollateClause", "arg collname"},
    {"ColumnDef", "colname type_name is_local coll_clause"},
    {"ColumnRef", "fields"},
    {"CommonTableExpr",
     "ctename aliascolnames ctematerialized ctequery search_clause cycle_clause"},
    {"CurrentOfExpr", "cursor_name"},
    {"DeleteStmt", "relation using_clause where_clause returning_list with_clause"},
    {"Float", "fval"},
    {"FuncCall",
     "funcname args agg_order agg_filter over agg_star agg_distinct func_variadic funcformat "
     "agg_within_group"},
    {"GroupingFunc", "args"},
    {"GroupingSet", "kind content"},
    {"IndexElem", "name expr"},
    {"InferClause", "index_elems where_clause conname"},
    {"InsertStmt",
     "relation cols select_stmt on_conflict_clause returning_list with_clause override"},
    {"Integer", "ival"},
    // Parse has made a CREATE TABLE AS of a valid one, and the binder refuses the others.
    {"IntoClause", "rel on_commit"},
    {"JoinExpr", "jointype is_natural larg rarg using_clause join_using_alias quals alias"},
    {"List", "items"},
    {"LockingClause", "locked_rels strength wait_policy"},
    {"MergeStmt", "relation source_relation join_condition merge_when_clauses with_clause"},
    {"MergeWhenClause", "matched command_type override condition target_list values"},
    {"MinMaxExpr", "op args"},
    {"MultiAssignRef", "source colno ncolumns"},
    {"NamedArgExpr", "arg name argnumber"},
    {"NullTest", "arg nulltesttype"},
    {"OnConflictClause", "action infer target_list where_clause"},
    {"ParamRef", "number"},
    // A function in FROM is always lateral.
    {"RangeFunction", "lateral ordinality is_rowsfrom functions alias coldeflist"},
    {"RangeSubselect", "lateral subquery alias"},
    {"RangeTableSample", "relation method args repeatable"},
    {"RangeVar", "catalogname schemaname relname inh relpersistence alias"},
    {"ResTarget", "name indirection val"},
    {"RowExpr", "args row_format"},
    {"SQLValueFunction", "op typmod"},
    {"SelectStmt",
     "distinct_clause target_list from_clause where_clause group_clause group_distinct "
     "having_clause window_clause values_lists sort_clause limit_offset limit_count limit_option "
     "locking_clause with_clause op all larg rarg into_clause"},
    {"SetToDefault", ""},
    {"SortBy", "node sortby_dir sortby_nulls use_op"},
    {"String", "sval"},
    {"SubLink", "sub_link_type testexpr oper_name subselect"},
    {"TypeCast", "arg type_name"},
    {"TypeName", "names pct_type typmods typemod array_bounds"},
    {"UpdateStmt", "relation target_list where_clause from_clause returning_list with_clause"},
    {"WindowDef",
     "name refname partition_clause order_clause frame_options start_offset end_offset"},
    {"WithClause", "ctes recursive"},
};

/// The SQL for a node type or a field, where its name in the tree would not tell a user.
constexpr NamePair kClauseNames[] = {
    {"CreateTableAsStmt", "EXPLAIN of CREATE TABLE AS"},
    {"IndexElem.collation", "COLLATE on an index column"},
    {"IndexElem.nulls_ordering", "NULLS FIRST or LAST on an index column"},
    {"IndexElem.opclass", "an operator class"},
    {"IndexElem.ordering", "ASC or DESC on an index column"},
    {"RangeTableFunc", "XMLTABLE"},
    {"TypeName.setof", "SETOF"},
    {"XmlExpr", "XML"},
    {"XmlSerialize", "XML"},
};

/// As pg_query.proto spells it: the descriptor's `short_name` drops underscores.
std::string_view NodeTypeName(const ProtobufCMessageDescriptor& type) {
  const std::string_view name = type.name;
  return name.substr(name.find('.') + 1);
}

std::unexpected<SqlError> RefuseClause(std::string_view type, std::string_view field) {
  const std::string key = field.empty() ? std::string(type) : fmt::format("{}.{}", type, field);
  for (const auto& [known, words] : kClauseNames) {
    if (known == key) return Refuse("0A000", fmt::format("{} is not supported", words));
  }
  if (field.empty()) return Refuse("0A000", fmt::format("{} is not supported", type));
  return Refuse("0A000", fmt::format("clause \"{}\" of {} is not supported", field, type));
}

template <class T>
const T& MemberAt(const ProtobufCMessage& node, unsigned offset) {
  return *reinterpret_cast<const T*>(reinterpret_cast<const char*>(&node) + offset);
}

bool IsFieldSet(const ProtobufCMessage& node, const ProtobufCFieldDescriptor& field) {
  if (field.label == PROTOBUF_C_LABEL_REPEATED) {
    return MemberAt<std::size_t>(node, field.quantifier_offset) > 0;
  }
  if ((field.flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
    return MemberAt<std::uint32_t>(node, field.quantifier_offset) == field.id;
  }
  switch (field.type) {
    case PROTOBUF_C_TYPE_MESSAGE:
      return MemberAt<const ProtobufCMessage*>(node, field.offset) != nullptr;
    case PROTOBUF_C_TYPE_STRING:
      return *MemberAt<const char*>(node, field.offset) != '\0';
    case PROTOBUF_C_TYPE_ENUM:  // 0 is protobuf's "undefined"
      return MemberAt<std::int32_t>(node, field.offset) > 1;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_DOUBLE:
      return MemberAt<std::uint64_t>(node, field.offset) != 0;
    default:
      return MemberAt<std::uint32_t>(node, field.offset) != 0;
  }
}

bool IsListed(std::string_view words, std::string_view word) {
  for (std::size_t at = words.find(word); at != words.npos; at = words.find(word, at + 1)) {
    const std::size_t end = at + word.size();
    if ((at == 0 || words[at - 1] == ' ') && (end == words.size() || words[end] == ' ')) {
      return true;
    }
  }
  return false;
}

/// What a Node wraps, or `node` itself if it is of another type. Null: the Node is empty.
const ProtobufCMessage* Unwrapped(const ProtobufCMessage* node) {
  if (node->descriptor != &pg_query__node__descriptor) return node;
  const auto kind = static_cast<unsigned>(reinterpret_cast<const Node*>(node)->node_case);
  const ProtobufCFieldDescriptor* const field =
      protobuf_c_message_descriptor_get_field(node->descriptor, kind);
  return field == nullptr ? nullptr : MemberAt<const ProtobufCMessage*>(*node, field->offset);
}

void PushChildren(const ProtobufCMessage& node, std::vector<const ProtobufCMessage*>* out) {
  for (const auto& field : std::span(node.descriptor->fields, node.descriptor->n_fields)) {
    if (field.type != PROTOBUF_C_TYPE_MESSAGE || !IsFieldSet(node, field)) continue;
    if (field.label != PROTOBUF_C_LABEL_REPEATED) {
      out->push_back(MemberAt<const ProtobufCMessage*>(node, field.offset));
      continue;
    }
    const auto* const list = MemberAt<const ProtobufCMessage* const*>(node, field.offset);
    out->insert(out->end(), list, list + MemberAt<std::size_t>(node, field.quantifier_offset));
  }
}

}  // namespace

SqlStatus CheckFields(const ProtobufCMessage& node, std::string_view consumed) {
  for (const auto& field : std::span(node.descriptor->fields, node.descriptor->n_fields)) {
    if (!IsFieldSet(node, field)) continue;
    const std::string_view name = field.name;
    if (name == "location" || IsListed(consumed, name)) continue;
    return RefuseClause(NodeTypeName(*node.descriptor), name);
  }
  return {};
}

SqlStatus CheckQueryFields(const Node& root, const std::function<SqlStatus()>& step) {
  static const std::unordered_map<std::string_view, std::string_view> consumed_by_type(
      std::begin(kQueryFields), std::end(kQueryFields));
  std::vector<const ProtobufCMessage*> pending = {&root.base};
  while (!pending.empty()) {
    const ProtobufCMessage* const node = Unwrapped(pending.back());
    pending.pop_back();
    if (node == nullptr) continue;
    const std::string_view type = NodeTypeName(*node->descriptor);
    const auto consumed = consumed_by_type.find(type);
    if (consumed == consumed_by_type.end()) return RefuseClause(type, "");
    COT_TRY(CheckFields(*node, consumed->second));
    if (step) COT_TRY(step());
    PushChildren(*node, &pending);
  }
  return {};
}

std::set<std::string_view> NamesReadBy(const Node& root) {
  std::set<std::string_view> read, defined;
  std::vector<const ProtobufCMessage*> pending = {&root.base};
  while (!pending.empty()) {
    const ProtobufCMessage* const message = pending.back();
    pending.pop_back();
    if (message->descriptor == &pg_query__node__descriptor) {
      const auto& node = *reinterpret_cast<const Node*>(message);
      if (node.node_case == COT_NODE(LOCKING_CLAUSE)) continue;  // it names aliases
      if (node.node_case == COT_NODE(RANGE_VAR) && *node.range_var->schemaname == '\0')
        read.insert(node.range_var->relname);
      if (node.node_case == COT_NODE(COMMON_TABLE_EXPR))
        defined.insert(node.common_table_expr->ctename);
    }
    if (const ProtobufCMessage* const inner = Unwrapped(message)) PushChildren(*inner, &pending);
  }
  for (const std::string_view name : defined) read.erase(name);
  return read;
}

std::vector<const ProtobufCMessage*> NodesBelow(const Node& root) {
  std::vector<const ProtobufCMessage*> out, pending = {&root.base};
  while (!pending.empty()) {
    const ProtobufCMessage* const node = Unwrapped(pending.back());
    pending.pop_back();
    if (node == nullptr) continue;
    out.push_back(node);
    PushChildren(*node, &pending);
  }
  return out;
}

SqlStatus CheckCollation(Nodes name) {
  const std::string_view word = LastWord(name);
  if (name.empty() || word == "C" || word == "POSIX" || word == "default" || word == "ucs_basic") {
    return {};
  }
  return Refuse("0A000", fmt::format("collation \"{}\" is not supported", word));
}

}  // namespace coterie::sql
