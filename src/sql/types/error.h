#pragma once

#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/expected.h"

namespace coterie::sql {

/// A statement that failed, in the terms that PostgreSQL's clients understand [PG15 §55.8, App. A].
struct SqlError {
  /// SQLSTATE: "42P01". It is of static storage, unless SetRaisedState has set it.
  std::string_view state;
  std::string message;
  std::string detail{};
  std::string hint{};
  int position = 0;  ///< in the statement's text, in characters from 1; 0: it is about none
  // What it is about, where that is one thing; else empty.
  std::string schema{};
  std::string table{};
  std::string column{};
  std::string constraint{};
  std::string datatype{};

  /// What only errors in routines have. It is apart so that results stay small.
  struct Origin {
    std::string state;    ///< chosen by RAISE; empty: the server raised the error
    std::string context;  ///< one line for each routine and statement, the innermost first
    std::string query;    ///< the nested statement that `position` is in; empty: the client's
  };
  std::shared_ptr<Origin> origin{};

  std::string_view context() const { return origin ? origin->context : std::string_view(); }
  std::string_view query() const { return origin ? origin->query : std::string_view(); }
  /// Whether a routine chose the state. Such a 40001 is no conflict, and is not retried.
  bool is_raised() const { return origin && !origin->state.empty(); }
  /// Whether the server raised it with that state.
  bool Is(std::string_view wanted) const { return state == wanted && !is_raised(); }

  void SetRaisedState(std::string text) { state = OwnOrigin().state = std::move(text); }
  void AddContext(std::string_view line) {
    std::string& lines = OwnOrigin().context;
    lines.append(lines.empty() ? "" : "\n").append(line);
  }
  /// Says that the position, if there is one, is in a nested statement with this text.
  void SetQuery(std::string_view text) {
    if (position > 0 && query().empty()) OwnOrigin().query = text;
  }
  Origin& OwnOrigin() {
    if (origin.use_count() == 1) return *origin;
    origin = origin ? std::make_shared<Origin>(*origin) : std::make_shared<Origin>();
    if (is_raised()) state = origin->state;
    return *origin;
  }
};

}  // namespace coterie::sql

COT_BOXED_ERROR(coterie::sql::SqlError);

namespace coterie::sql {

template <class T>
using SqlResult = Expected<T, SqlError>;
using SqlStatus = Expected<void, SqlError>;

[[gnu::cold]] std::unexpected<SqlError> Refuse(std::string_view state,
                                               std::string message) noexcept;
[[gnu::cold]] std::unexpected<SqlError> Refuse(std::string_view state,
                                               const char* message) noexcept;

}  // namespace coterie::sql
