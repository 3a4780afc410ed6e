#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "sql/error.h"

namespace coterie::sql {
class Encoding;
}

namespace coterie::door::postgres {

/// What of the cluster's own errors PostgreSQL's clients can tell apart: 40001 may be tried again,
/// 40003 may have happened, 57P01 is over here and not elsewhere. The message has the cluster's
/// code, the hint its hint.
sql::SqlError ToSqlError(const Error& error);

/// 22021 unless `text` is UTF-8 without a zero byte.
sql::SqlStatus CheckText(std::string_view text);

inline constexpr std::string_view kError = "ERROR";
inline constexpr std::string_view kFatal = "FATAL";  ///< the connection ends with it

/// Appends an ErrorResponse. `where`: what was being done, as PostgreSQL's CONTEXT; "": nothing.
/// `encoding`: the client's, with "?" for the characters that it lacks; null: UTF-8.
void AppendError(std::string& out, std::string_view severity, const sql::SqlError& error,
                 std::string_view where = {}, const sql::Encoding* encoding = nullptr);
/// The same for what is no error: "NOTICE", "WARNING", "INFO".
void AppendNotice(std::string& out, std::string_view severity, const sql::SqlError& what,
                  const sql::Encoding* encoding = nullptr);

}  // namespace coterie::door::postgres
