#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cql/modify.h"
#include "cql/select.h"

namespace coterie::cql {

struct BatchPlan {
  ast::BatchType type = ast::BatchType::kLogged;
  std::optional<Expression> timestamp;
  std::vector<ModifyPlan> statements;
};

/// A statement that is ready to run with the schema that it was bound to.
struct Prepared {
  std::string text;
  std::string keyspace;  ///< for its names without one; "": it has none of those
  std::variant<SelectPlan, ModifyPlan, BatchPlan, ast::Use, ast::Definition, ast::Access,
               ast::Describe>
      plan;
  std::vector<KeyspacePtr> bound_to;
  ColumnSpecs variables;
  std::vector<std::uint16_t> partition_key;    ///< its markers, if they are all of it; for routing
  std::shared_ptr<const ColumnSpecs> columns;  ///< null: it has no rows, or they vary

  // Set by Identify.
  std::string id;
  std::string columns_id;
  std::size_t bytes = 0;  ///< of memory, roughly

  bool IsCurrent(const Catalog& catalog) const;
  /// For metrics: "SELECT", "INSERT", "UPDATE", "DELETE", "BATCH" or "other".
  std::string_view verb() const;
};

CqlResult<std::shared_ptr<Prepared>> PrepareStatement(const Catalog& catalog,
                                                      std::string_view keyspace, std::string text);
/// An estimate of the memory of the syntax tree and the plan of a statement.
std::size_t PlanBytesOf(std::string_view text);
/// Gives it the IDs that clients know it by. They are the same on every node.
void Identify(Prepared& prepared);

}  // namespace coterie::cql
