#pragma once

#include <memory>

#include "sql/state/nested.h"

namespace coterie::sql {

class SqlSession;

/// For SessionState::nested. The session outlives it.
std::unique_ptr<NestedStatements> MakeNestedStatements(SqlSession& session);

}  // namespace coterie::sql
