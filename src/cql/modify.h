#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cql/call.h"
#include "cql/where.h"

namespace coterie::cql {

/// What an INSERT, UPDATE or DELETE does to one column.
struct Operation {
  ast::Assignment::Kind kind = ast::Assignment::Kind::kSet;
  const Column* column = nullptr;
  std::optional<Expression> key{};  ///< of a map or set, or the index in a list
  std::optional<std::size_t> field{};
  Expression value{};

  /// Whether it needs the list as it is.
  bool reads() const {
    return column->type.id == TypeId::kList && (key || kind == ast::Assignment::Kind::kSubtract);
  }
};

struct ModifyPlan {
  KeyspacePtr keyspace;
  const Table* table = nullptr;
  ast::Modify::Kind kind = ast::Modify::Kind::kInsert;
  Where where;
  std::vector<Operation> operations;
  ast::Modify::If precondition = ast::Modify::If::kAlways;
  std::vector<Restriction> conditions;
  std::optional<Expression> timestamp;
  std::optional<Expression> ttl;
  std::int64_t default_ttl = 0;
  /// Of INSERT JSON, which has no `where` and `operations` until ExpandJson.
  std::optional<Expression> json;
  bool default_unset = false;

  bool is_conditional() const { return precondition != ast::Modify::If::kAlways; }
  /// Whether it changes static columns and no row.
  bool is_static_only() const;
  /// Whether it deletes ranges of rows, or whole partitions.
  bool deletes_ranges() const;
};

CqlResult<ModifyPlan> BindModify(KeyspacePtr keyspace, const ast::Modify& modify,
                                 ColumnSpecs& variables);
/// The plan of an INSERT JSON for the document of one request.
CqlResult<ModifyPlan> ExpandJson(const ModifyPlan& plan, const Context& context);

/// One statement of a request. Both outlive the request.
struct BoundModify {
  const ModifyPlan* plan = nullptr;
  const Bindings* bindings = nullptr;
};
struct WriteBatch {
  std::vector<BoundModify> statements;
  std::optional<ast::BatchType> type;  ///< nullopt: one statement, outside of a batch
  std::optional<tables::Timestamp> timestamp;
};
/// The write to the initial shard of `partition`, which is added if there is none yet. TableClient
/// divides it if that shard has been split.
node::TableWrite& WriteFor(std::vector<node::TableWrite>& writes, const Keyspace& keyspace,
                           const std::string& partition);
/// Both outlive the task.
runtime::Task<CqlResult<Response>> RunWrites(const Call* call, const WriteBatch* batch);

}  // namespace coterie::cql
