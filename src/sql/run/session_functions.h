#pragma once

#include <span>
#include <string_view>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// Functions that look at the session, the catalog or the keyspace, and so are not in types/.
std::span<const SessionFunction> SessionFunctions();
std::span<const SessionFunction> CatalogFunctions();
std::span<const SessionFunction> SequenceFunctions();
/// Does a command of Redis on keys of the database's keyspace, as a part of the transaction.
inline constexpr std::string_view kRedisFunction = "redis";
/// Of what sessions say to each other, whichever nodes they are at.
std::span<const SessionFunction> SharedFunctions();

}  // namespace coterie::sql
