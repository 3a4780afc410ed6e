#pragma once

#include <memory>
#include <string>

#include "sql/catalog/privileges.h"
#include "sql/parse/parser.h"
#include "sql/plan/write.h"
#include "sql/session.h"

namespace coterie::sql {

/// A statement that was parsed, and planned if it is a query or changes rows.
struct Statement final : Prepared {
  Parsed parsed{};
  PlanPtr plan{};        ///< null: it is a command
  CatalogPtr catalog{};  ///< that the plan is of
  std::string tag{};     ///< before the number of rows: "INSERT 0"
  bool writes = false;
  bool calls_redis = false;
  bool locks = false;              ///< FOR UPDATE and its like
  TableUses uses{};                ///< Binder::uses
  std::string search_path{};       ///< along which its names were looked up
  std::string user{};              ///< what "$user" meant in that path
  bool begins_by_key = false;      ///< see plan/by_key.h
  bool changes_one_table = false;  ///< see there
  /// A column that clients are given as text: regclass and its like are names to people.
  std::shared_ptr<const CopyOrder> copy{};
  std::shared_ptr<const Insert> copy_plan{};  ///< COPY FROM

  const Node* node() const { return parsed.statement; }
};
using StatementPtr = std::shared_ptr<const Statement>;

}  // namespace coterie::sql
