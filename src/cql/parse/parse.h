#pragma once

#include <string_view>

#include "cql/parse/ast.h"
#include "cql/types/error.h"

namespace coterie::cql {

/// One statement. Errors: kSyntax; kInvalid for what is not supported or exceeds a limit. Total on
/// any input.
CqlResult<ast::Statement> Parse(std::string_view text);
CqlResult<ast::ViewFilter> ParseViewFilter(std::string_view text);
CqlResult<ast::TypeName> ParseTypeName(std::string_view text);

}  // namespace coterie::cql
