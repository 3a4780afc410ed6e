#pragma once

#include <memory>

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// A COPY from or to an object. To its client it is a command without rows, which its first Fetch
/// runs. The session outlives it.
std::unique_ptr<Portal> NewObjectCopyPortal(SqlSession& session, StatementPtr statement);

}  // namespace coterie::sql
