#pragma once

#include <string>
#include <utility>

#include "base/status.h"
#include "sql/types/calls.h"

namespace coterie::sql::fts {

inline SqlResult<Datum> DatumOf(SqlResult<std::string> value) {
  return Then(std::move(value), [](std::string held) { return Datum(std::move(held)); });
}

}  // namespace coterie::sql::fts
