#include "cql/types/error.h"

template class coterie::ErrorBox<coterie::cql::CqlError>;

namespace coterie::cql {

std::unexpected<CqlError> MakeError(Code code, fmt::string_view format,
                                    fmt::format_args arguments) {
  return std::unexpected(CqlError{.code = code, .message = fmt::vformat(format, arguments)});
}

}  // namespace coterie::cql
