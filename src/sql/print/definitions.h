#pragma once

#include <string>

#include "sql/catalog/catalog.h"

// Stored definitions in PostgreSQL's wording. Each text means along the session's search_path what
// the definition meant when it was created. One that cannot be printed is returned as it is stored,
// and the session gets a warning.

namespace coterie::sql {

struct SessionState;

struct PrintStyle {
  bool pretty = false;  ///< without the parentheses that precedence makes needless
  bool lines = true;    ///< clauses and the parts of CASE begin new lines
  /// A select list or FROM list goes on in a new line beyond this column; negative: never.
  int wrap_column = 0;
};

/// The query of a view or a materialized view, without a semicolon.
std::string ShownQuery(const Table& view, SessionState& session, PrintStyle style = {});
/// Whether that query can be bound in the session's catalog, whatever the user's privileges are.
bool IsPrintable(const Table& view, SessionState& session);
/// A column's default or generation expression.
std::string ShownDefault(const TablePtr& table, const catalog::Column& column,
                         SessionState& session);
std::string ShownDefault(const catalog::Domain& domain, SessionState& session);
std::string ShownCheck(const TablePtr& table, const catalog::Check& check, SessionState& session,
                       PrintStyle style = {});
std::string ShownCheck(const catalog::Domain& domain, const catalog::Check& check,
                       SessionState& session, PrintStyle style = {});
std::string ShownPolicy(const TablePtr& table, const catalog::PolicyExpression& expression,
                        SessionState& session);
std::string ShownCondition(const TablePtr& table, const catalog::Trigger& trigger,
                           SessionState& session, PrintStyle style);

// These return a copy with all its texts replaced.

/// A build in progress does not show in the predicate.
catalog::Index ShownIndex(const TablePtr& table, catalog::Index index, SessionState& session,
                          PrintStyle style = {});
catalog::PartitionKey ShownPartitionKey(const Table& table, SessionState& session);
/// The only statement of a RETURN body becomes its expression.
catalog::Function ShownFunction(catalog::Function function, SessionState& session);

/// The pretty form of an expression, or a list of them, that one of the above has returned. `table`
/// may be null. Any other text is returned as it is.
std::string PrettyExpressions(const std::string& text, const TablePtr& table,
                              SessionState& session);

}  // namespace coterie::sql
