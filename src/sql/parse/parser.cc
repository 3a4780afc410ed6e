#include "sql/parse/parser.h"

#include <pg_query.h>

#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/parse/library.h"

namespace coterie::sql {

namespace {

SqlStatus CheckText(std::string_view text) {
  if (text.size() > kStatementBytesMax) return Refuse("54000", "statement is too long");
  if (text.find('\0') != std::string_view::npos) {
    return Refuse("22021", "invalid byte sequence for encoding \"UTF8\": 0x00");
  }
  return {};
}

PgQuery__RawStmt* Only(PgQuery__RawStmt& statement, PgQuery__ParseResult& result,
                       PgQuery__RawStmt** list) {
  *list = &statement;
  result.version = PG_VERSION_NUM;
  result.n_stmts = 1;
  result.stmts = list;
  return &statement;
}

SqlResult<std::string> Deparse(const PgQuery__ParseResult& tree) {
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

}  // namespace

SqlResult<Parsed> Parse(const std::string& text) {
  COT_TRY(CheckText(text));
  Parsed out;
  COT_ASSIGN(out.tree, ParseTree(text));
  if (out.tree->n_stmts > 1) {
    return Refuse("42601", "cannot insert multiple commands into a prepared statement");
  }
  if (out.tree->n_stmts == 1) out.statement = out.tree->stmts[0]->stmt;
  return out;
}

SqlResult<std::vector<std::string>> SplitStatements(std::string_view text) {
  const std::size_t last = text.find_last_not_of(" \t\r\n;");
  if (last == std::string_view::npos) return std::vector<std::string>();
  // Whatever has no semicolon inside is one statement, if it is one at all.
  if (text.substr(0, last).find(';') == std::string_view::npos) {
    return std::vector<std::string>{std::string(text)};
  }
  COT_TRY(CheckText(text));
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

SqlResult<std::string> TextOfStatement(const Node* statement) {
  PgQuery__RawStmt raw = PG_QUERY__RAW_STMT__INIT;
  raw.stmt = const_cast<Node*>(statement);
  PgQuery__ParseResult tree = PG_QUERY__PARSE_RESULT__INIT;
  PgQuery__RawStmt* list = nullptr;
  Only(raw, tree, &list);
  return Deparse(tree);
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
