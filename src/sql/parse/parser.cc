#include "sql/parse/parser.h"

#include <pg_query.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <memory_resource>
#include <span>
#include <utility>

#include "base/status.h"
#include "sql/guard.h"
#include "sql/parse/library.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

SqlStatus CheckStatementText(std::string_view text) {
  if (text.size() > kStatementBytesMax) return Refuse("54000", "statement is too long");
  if (text.find('\0') != std::string_view::npos) {
    return Refuse("22021", "invalid byte sequence for encoding \"UTF8\": 0x00");
  }
  return {};
}

SqlResult<std::string> Deparse(const Node* statement) {
  PgQuery__RawStmt raw = PG_QUERY__RAW_STMT__INIT;
  raw.stmt = const_cast<Node*>(statement);
  PgQuery__RawStmt* list = &raw;
  PgQuery__ParseResult tree = PG_QUERY__PARSE_RESULT__INIT;
  tree.version = PG_VERSION_NUM;
  tree.n_stmts = 1;
  tree.stmts = &list;
  std::string packed(pg_query__parse_result__get_packed_size(&tree), '\0');
  pg_query__parse_result__pack(&tree, reinterpret_cast<std::uint8_t*>(packed.data()));
  const PgQueryDeparseResult result =
      pg_query_deparse_protobuf({.len = packed.size(), .data = packed.data()});
  SqlResult<std::string> out;
  if (result.error != nullptr) {
    out = std::unexpected(GrammarError(*result.error));
  } else {
    out = result.query;
  }
  pg_query_free_deparse_result(result);
  return out;
}

std::string PackedNode(const Node& node) {
  std::string packed(protobuf_c_message_get_packed_size(&node.base), '\0');
  protobuf_c_message_pack(&node.base, reinterpret_cast<std::uint8_t*>(packed.data()));
  return packed;
}

/// Whether it is written with an operator, and so may need parentheses as an operand.
bool IsOperation(const Node& node) {
  switch (node.node_case) {
    case COT_NODE(A_EXPR):
    case COT_NODE(BOOL_EXPR):
    case COT_NODE(NULL_TEST):
    case COT_NODE(BOOLEAN_TEST):
    case COT_NODE(COLLATE_CLAUSE):
      return true;
    case COT_NODE(SUB_LINK):
      return node.sub_link->testexpr != nullptr;
    case COT_NODE(A_CONST):
      return (node.a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL &&
              node.a_const->ival->ival < 0) ||
             (node.a_const->val_case == PG_QUERY__A__CONST__VAL_FVAL &&
              *node.a_const->fval->fval == '-');
    case COT_NODE(FUNC_CALL): {
      const std::string_view name = LastWord(COT_NODES(node.func_call, funcname));
      return node.func_call->funcformat == PG_QUERY__COERCION_FORM__COERCE_SQL_SYNTAX &&
             (name == "timezone" || name == "overlaps" || name == "is_normalized");
    }
    default:
      return false;
  }
}

/// A copy of a statement's tree, without the positions in its text.
class BareTree {
 public:
  explicit BareTree(const Node& statement) {
    const std::string packed = PackedNode(statement);
    ProtobufCAllocator allocator{
        [](void* memory, std::size_t bytes) {
          return static_cast<std::pmr::memory_resource*>(memory)->allocate(bytes, 8);
        },
        [](void*, void*) {}, static_cast<std::pmr::memory_resource*>(&memory_)};
    messages_.push_back({.message = protobuf_c_message_unpack(
                             &pg_query__node__descriptor, &allocator, packed.size(),
                             reinterpret_cast<const std::uint8_t*>(packed.data()))});
    for (std::size_t i = 0; i < messages_.size(); ++i) Visit(messages_[i]);
  }

  const Node& root() const { return *reinterpret_cast<const Node*>(messages_[0].message); }
  std::size_t depth() const { return messages_.back().depth; }

  /// Adds what the deparser leaves out: parentheses around operands, quotes around window names.
  void MakeExplicit() {
    for (const Entry& entry : messages_) {
      if (entry.message->descriptor == &pg_query__window_def__descriptor) {
        char*& name = reinterpret_cast<PgQuery__WindowDef*>(entry.message)->name;
        if (*name != '\0') name = names_.emplace_back(QuoteIdentifier(name)).data();
      }
      if (entry.message->descriptor != &pg_query__node__descriptor) continue;
      Node& node = *reinterpret_cast<Node*>(entry.message);
      if (IsOperation(node) && entry.parent != &pg_query__res_target__descriptor) Enclose(&node);
      AddPlaceholders(node);
      if (node.node_case == COT_NODE(A_INDIRECTION)) Enclose(node.a_indirection->arg);
      // It would write 't'::boolean as true.
      if (node.node_case == COT_NODE(TYPE_CAST) &&
          LastWord(COT_NODES(node.type_cast->type_name, names)) == "bool" &&
          node.type_cast->arg->node_case != COT_NODE(A_EXPR)) {
        Enclose(node.type_cast->arg);
      }
    }
  }

  /// Removes what MakeExplicit has added only to steer the deparser.
  static std::string WithoutPlaceholders(std::string text) {
    for (const std::string_view added : {" + \"\1\"", "\"\1\""}) {
      for (std::size_t at = 0; (at = text.find(added, at)) != std::string::npos;)
        text.erase(at, added.size());
    }
    return text;
  }

 private:
  struct Entry {
    ProtobufCMessage* message = nullptr;
    const ProtobufCMessageDescriptor* parent = nullptr;
    std::size_t depth = 0;
  };
  struct Enclosure {
    Node inner;
    Node* list = nullptr;
    PgQuery__RowExpr row = PG_QUERY__ROW_EXPR__INIT;
  };

  template <class T>
  static T& Member(ProtobufCMessage* message, unsigned offset) {
    return *reinterpret_cast<T*>(reinterpret_cast<char*>(message) + offset);
  }

  void Visit(Entry entry) {
    ProtobufCMessage* const message = entry.message;
    const ProtobufCMessageDescriptor* const type = message->descriptor;
    for (const auto& field : std::span(type->fields, type->n_fields)) {
      if (field.type == PROTOBUF_C_TYPE_INT32 && std::strcmp(field.name, "location") == 0)
        Member<std::int32_t>(message, field.offset) = 0;
      if (field.type != PROTOBUF_C_TYPE_MESSAGE) continue;
      if ((field.flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
          Member<std::uint32_t>(message, field.quantifier_offset) != field.id) {
        continue;
      }
      const std::span<ProtobufCMessage*> children =
          field.label == PROTOBUF_C_LABEL_REPEATED
              ? std::span(Member<ProtobufCMessage**>(message, field.offset),
                          Member<std::size_t>(message, field.quantifier_offset))
              : std::span(&Member<ProtobufCMessage*>(message, field.offset), 1);
      for (ProtobufCMessage* const child : children) {
        if (child != nullptr)
          messages_.push_back({.message = child, .parent = type, .depth = entry.depth + 1});
      }
    }
  }

  // The deparser omits the blank in `OF t NOWAIT` unless t has an alias. It writes a cast in FROM
  // with ::, which is not allowed there, unless the operand is an operation.
  void AddPlaceholders(const Node& node) {
    if (node.node_case == COT_NODE(LOCKING_CLAUSE) && node.locking_clause->n_locked_rels > 0) {
      COT_NODES(node.locking_clause, locked_rels).back()->range_var->alias =
          NewPlaceholders().from_clause[0]->range_var->alias;
    }
    if (node.node_case != COT_NODE(RANGE_FUNCTION)) return;
    for (const Node* item : COT_NODES(node.range_function, functions)) {
      const Node* const call = item->list->items[0];
      if (call->node_case != COT_NODE(TYPE_CAST)) continue;
      Node* const sum = NewPlaceholders().where_clause;
      sum->a_expr->lexpr = std::exchange(call->type_cast->arg, sum);
    }
  }

  const PgQuery__SelectStmt& NewPlaceholders() {
    placeholders_.push_back(Parse("SELECT FROM t \"\1\" WHERE 0 + \"\1\"").value());
    return *placeholders_.back().statement->select_stmt;
  }

  // A row of one field without the word ROW is written as parentheses, and read back as the field.
  void Enclose(Node* node) {
    Enclosure& one = enclosures_.emplace_back(Enclosure{.inner = *node});
    one.list = &one.inner;
    one.row.n_args = 1;
    one.row.args = &one.list;
    one.row.row_format = PG_QUERY__COERCION_FORM__COERCE_IMPLICIT_CAST;
    node->node_case = COT_NODE(ROW_EXPR);
    node->row_expr = &one.row;
  }

  std::pmr::monotonic_buffer_resource memory_;
  std::vector<Entry> messages_;  // breadth first
  std::deque<Enclosure> enclosures_;
  std::deque<std::string> names_;
  std::vector<Parsed> placeholders_;
};

/// Makes a statement that is a SELECT INTO, or prepares one, a CREATE TABLE AS.
void ReplaceSelectInto(Parsed* parsed) {
  auto* node = const_cast<Node*>(parsed->statement);
  if (node->node_case == COT_NODE(PREPARE_STMT)) node = node->prepare_stmt->query;
  if (node->node_case == COT_NODE(EXPLAIN_STMT)) node = node->explain_stmt->query;
  if (node->node_case != COT_NODE(SELECT_STMT)) return;
  PgQuery__SelectStmt* first = node->select_stmt;
  while (first->larg != nullptr) first = first->larg;
  if (first->into_clause == nullptr) return;
  struct AddedNodes {
    std::shared_ptr<const PgQuery__ParseResult> tree;
    Node query;
    PgQuery__CreateTableAsStmt create = PG_QUERY__CREATE_TABLE_AS_STMT__INIT;
  };
  const auto added = std::make_shared<AddedNodes>(parsed->tree, *node);
  added->create.query = &added->query;
  added->create.into = std::exchange(first->into_clause, nullptr);
  added->create.objtype = PG_QUERY__OBJECT_TYPE__OBJECT_TABLE;
  node->node_case = COT_NODE(CREATE_TABLE_AS_STMT);
  node->create_table_as_stmt = &added->create;
  parsed->tree = {added, added->tree.get()};
}

bool ParsesTo(const SqlResult<std::string>& text, const std::string& packed) {
  if (!text) return false;
  const SqlResult<Parsed> parsed = Parse(*text);
  return parsed && parsed->statement != nullptr &&
         PackedNode(BareTree(*parsed->statement).root()) == packed;
}

}  // namespace

SqlResult<Parsed> Parse(const std::string& text) {
  COT_TRY(CheckStatementText(text));
  Parsed out;
  COT_ASSIGN(out.tree, ParseTree(text));
  if (out.tree->n_stmts > 1) {
    return Refuse("42601", "cannot insert multiple commands into a prepared statement");
  }
  if (out.tree->n_stmts == 1) {
    out.statement = out.tree->stmts[0]->stmt;
    ReplaceSelectInto(&out);
  }
  return out;
}

SqlResult<std::vector<std::string>> SplitStatements(std::string_view text) {
  const std::size_t last = text.find_last_not_of(" \t\r\n;");
  if (last == std::string_view::npos) return std::vector<std::string>();
  // Whatever has no semicolon inside is one statement, if it is one at all.
  if (text.substr(0, last).find(';') == std::string_view::npos) {
    return std::vector<std::string>{std::string(text)};
  }
  COT_TRY(CheckStatementText(text));
  const std::string whole(text);
  COT_ASSIGN(const PgQuerySplitResult result, SplitWithGrammar(whole));
  SqlResult<std::vector<std::string>> out;
  if (result.error != nullptr) {
    out = std::unexpected(GrammarError(*result.error));
  } else {
    for (int i = 0; i < result.n_stmts; ++i) {
      const PgQuerySplitStmt& one = *result.stmts[i];
      out->push_back(whole.substr(static_cast<std::size_t>(one.stmt_location),
                                  static_cast<std::size_t>(one.stmt_len)));
    }
  }
  pg_query_free_split_result(result);
  return out;
}

// The library's deparser writes `(a OR b) IS NULL` without its parentheses, among other mistakes.
// So its text counts only if that parses to the same tree.
SqlResult<std::string> TextOfStatement(const Node* statement) {
  constexpr std::size_t kStackBytesPerLevel = 2048;
  BareTree tree(*statement);
  COT_TRY(CheckStack(tree.depth() * kStackBytesPerLevel));
  const std::string packed = PackedNode(tree.root());
  if (auto text = Deparse(&tree.root()); ParsesTo(text, packed)) return text;
  tree.MakeExplicit();
  std::string text = BareTree::WithoutPlaceholders(Deparse(&tree.root()).value_or(""));
  if (ParsesTo(text, packed)) return text;
  return Refuse("0A000", "this form of query or expression is not supported in a definition");
}

SqlResult<std::string> TextOfExpression(const Node* expression) {
  PgQuery__ResTarget target = PG_QUERY__RES_TARGET__INIT;
  target.val = const_cast<Node*>(expression);
  Node target_node = PG_QUERY__NODE__INIT;
  target_node.node_case = COT_NODE(RES_TARGET);
  target_node.res_target = &target;
  Node* targets = &target_node;
  PgQuery__SelectStmt select = PG_QUERY__SELECT_STMT__INIT;
  select.n_target_list = 1;
  select.target_list = &targets;
  select.limit_option = PG_QUERY__LIMIT_OPTION__LIMIT_OPTION_DEFAULT;
  select.op = PG_QUERY__SET_OPERATION__SETOP_NONE;
  Node node = PG_QUERY__NODE__INIT;
  node.node_case = COT_NODE(SELECT_STMT);
  node.select_stmt = &select;
  COT_ASSIGN(std::string text, TextOfStatement(&node));
  return text.substr(std::string_view("SELECT ").size());
}

SqlResult<Parsed> ParseExpression(const std::string& text) {
  COT_ASSIGN(Parsed parsed, Parse("SELECT " + text));
  parsed.statement = parsed.statement->select_stmt->target_list[0]->res_target->val;
  return parsed;
}

int PositionOf(std::string_view text, int offset) {
  if (offset < 0) return 0;
  const std::string_view before = text.substr(0, static_cast<std::size_t>(offset));
  return 1 + static_cast<int>(std::ranges::count_if(
                 before, [](char c) { return (static_cast<unsigned char>(c) & 0xC0) != 0x80; }));
}

}  // namespace coterie::sql
