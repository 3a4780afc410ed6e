#include "sql/types/error.h"

template class coterie::ErrorBox<coterie::sql::SqlError>;

namespace coterie::sql {

std::unexpected<SqlError> Refuse(std::string_view state, std::string message) noexcept {
  return std::unexpected(SqlError{.state = state, .message = std::move(message)});
}

std::unexpected<SqlError> Refuse(std::string_view state, const char* message) noexcept {
  return Refuse(state, std::string(message != nullptr ? message : ""));  // `{}` is null
}

}  // namespace coterie::sql
