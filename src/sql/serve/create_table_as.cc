#include "sql/serve/create_table_as.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/parse/fields.h"
#include "sql/serve/commands.h"

namespace coterie::sql {

namespace {

/// A CREATE TABLE AS with another query, and the values of that query's parameters.
class ResolvedTableAs final : public Variables {
 public:
  /// `source` has the query's text and the types of its parameters.
  ResolvedTableAs(StatementPtr written, StatementPtr source, const Node* query, Row values)
      : written_(std::move(written)),
        source_(std::move(source)),
        values_(std::move(values)),
        create_(*written_->node()->create_table_as_stmt),
        node_(*written_->node()) {
    create_.query = const_cast<Node*>(query);
    node_.create_table_as_stmt = &create_;
    statement_.text = source_->text;
    statement_.parsed = {.tree = written_->parsed.tree, .statement = &node_};
    statement_.variables = this;
  }
  ResolvedTableAs(const ResolvedTableAs&) = delete;
  ResolvedTableAs& operator=(const ResolvedTableAs&) = delete;

  const Statement& statement() const { return statement_; }

  SqlResult<Found> Find(std::span<const std::string_view> /*words*/) override { return Found(); }
  SqlResult<ExprPtr> FindNumbered(int number) override {
    const auto at = static_cast<std::size_t>(number) - 1;
    if (at >= std::min(values_.size(), source_->parameters.size())) return ExprPtr();
    return Expr::Constant(source_->parameters[at], values_[at]);
  }
  Conflict conflict() const override { return Conflict::kUseColumn; }

 private:
  const StatementPtr written_;
  const StatementPtr source_;
  const Row values_;
  PgQuery__CreateTableAsStmt create_;
  Node node_;
  Statement statement_;
};

}  // namespace

SqlStatus PrepareCreateTableAs(SqlSession& session, Statement* statement) {
  const Node& node = *statement->node();
  if (node.node_case != COT_NODE(CREATE_TABLE_AS_STMT) || statement->variables != nullptr)
    return {};
  const PgQuery__CreateTableAsStmt& s = *node.create_table_as_stmt;
  const auto is_parameter = [](const ProtobufCMessage* one) {
    return one->descriptor == &pg_query__param_ref__descriptor;
  };
  if (s.objtype != PG_QUERY__OBJECT_TYPE__OBJECT_TABLE ||
      s.query->node_case != COT_NODE(SELECT_STMT) ||
      std::ranges::none_of(NodesBelow(*s.query), is_parameter)) {
    return {};
  }
  Binder binder(session.state(), statement->text, statement->parameters);
  COT_TRY(binder.BindStatement(s.query));
  COT_ASSIGN(statement->parameters, binder.Parameters());
  return {};
}

runtime::Task<SqlResult<StatementPtr>> ResolveCreateTableAs(SqlSession* session,
                                                            StatementPtr statement,
                                                            Row parameters) {
  const PgQuery__CreateTableAsStmt& s = *statement->node()->create_table_as_stmt;
  StatementPtr source = statement;
  const Node* query = s.query;
  if (query->node_case == COT_NODE(EXECUTE_STMT)) {
    const PgQuery__ExecuteStmt* const execute = query->execute_stmt;
    COT_CO_ASSIGN(source, FindPrepared(*session, execute->name));
    query = source->node();
    if (query == nullptr || query->node_case != COT_NODE(SELECT_STMT))
      co_return Refuse("42809", "prepared statement is not a SELECT");
    if (execute->n_params > 0 || !source->parameters.empty()) {
      COT_CO_ASSIGN(parameters, co_await ArgumentsOfExecute(session, statement, execute, source));
    }
  } else if (parameters.empty() || statement->variables != nullptr ||
             s.objtype != PG_QUERY__OBJECT_TYPE__OBJECT_TABLE) {
    co_return statement;
  }
  const auto resolved = std::make_shared<ResolvedTableAs>(std::move(statement), std::move(source),
                                                          query, std::move(parameters));
  co_return StatementPtr(resolved, &resolved->statement());
}

}  // namespace coterie::sql
