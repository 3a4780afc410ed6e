#include "sql/serve/do_block.h"

#include <re2/re2.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sql/define/definer.h"
#include "sql/serve/commands.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The conditions that a handler may name, and their SQLSTATEs [PG15 Appendix A].
constexpr std::pair<std::string_view, std::string_view> kDoConditions[] = {
    {"duplicate_column", "42701"},   {"duplicate_function", "42723"}, {"duplicate_object", "42710"},
    {"duplicate_schema", "42P06"},   {"duplicate_table", "42P07"},    {"undefined_column", "42703"},
    {"undefined_function", "42883"}, {"undefined_object", "42704"},   {"undefined_table", "42P01"},
};

struct DoBlock {
  std::vector<StatementPtr> definitions;
  std::vector<std::string_view> ignored;  ///< SQLSTATEs
};

std::unexpected<SqlError> RefuseBlock() {
  SqlError error{.state = "0A000", .message = "PL/pgSQL is not supported"};
  error.hint =
      "A DO block can have only CREATE, ALTER and DROP statements, and a handler such as "
      "EXCEPTION WHEN duplicate_object THEN NULL.";
  return std::unexpected(std::move(error));
}

SqlResult<DoBlock> ParseDoBlock(const PgQuery__DoStmt& s) {
  static const RE2 block_pattern(
      R"((?is)\s*begin\s(.*?;)\s*)"
      R"((?:exception\s+when\s([\w\s]+)\sthen\s+null\s*;\s*)?end\s*;?\s*)");
  static const RE2 condition_pattern(R"(\s*(\w+)\s*(?:or\s|$))");
  std::string source;
  for (const Node* node : COT_NODES(&s, args)) {
    const std::string_view value = WordOf(node->def_elem->arg);
    if (std::string_view(node->def_elem->defname) == "as") {
      source = value;
    } else if (value != "plpgsql") {
      return RefuseBlock();
    }
  }
  std::string body, conditions;
  if (!RE2::FullMatch(source, block_pattern, &body, &conditions)) return RefuseBlock();
  DoBlock block;
  conditions = ToLower(conditions);
  for (re2::StringPiece rest(conditions); !rest.empty();) {
    std::string name;
    if (!RE2::Consume(&rest, condition_pattern, &name)) return RefuseBlock();
    const auto* const known =
        std::ranges::find_if(kDoConditions, [&](const auto& one) { return one.first == name; });
    if (known == std::end(kDoConditions)) return RefuseBlock();
    block.ignored.push_back(known->second);
  }
  SqlResult<std::vector<std::string>> texts = SplitStatements(body);
  if (!texts) return RefuseBlock();
  for (std::string& text : *texts) {
    auto definition = std::make_shared<Statement>();
    COT_ASSIGN(definition->parsed, Parse(text));
    const Node* const node = definition->node();
    if (node == nullptr || !Definer::Takes(node)) return RefuseBlock();
    if (node->node_case == COT_NODE(INDEX_STMT) && node->index_stmt->concurrent)
      return Refuse("25001", "CREATE INDEX CONCURRENTLY cannot run inside a DO block");
    definition->text = std::move(text);
    block.definitions.push_back(std::move(definition));
  }
  return block;
}

Task<SqlStatus> RunDefinitions(SqlSession* session, const DoBlock* block) {
  for (const StatementPtr& definition : block->definitions) {
    SqlResult<CommandAnswer> done = co_await RunCommand(session, definition, {});
    if (done) continue;
    done.error().position = 0;  // it is not one in the client's text
    co_return std::unexpected(std::move(done.error()));
  }
  co_return SqlStatus();
}

}  // namespace

Task<SqlStatus> RunDoBlock(SqlSession* session, const PgQuery__DoStmt* statement) {
  COT_CO_ASSIGN(const DoBlock block, ParseDoBlock(*statement));
  if (block.ignored.empty()) co_return co_await RunDefinitions(session, &block);
  COT_CO_TRY(co_await session->Enter(SqlSession::Manner::kDefines));
  COT_CO_TRY(co_await session->MoveInternalSavepoint(
      PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT));
  SqlStatus done = co_await RunDefinitions(session, &block);
  if (!done && std::ranges::count(block.ignored, done.error().state) > 0) {
    done = co_await session->MoveInternalSavepoint(
        PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_TO);
  }
  COT_CO_TRY(
      co_await session->MoveInternalSavepoint(PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_RELEASE));
  co_return done;
}

}  // namespace coterie::sql
