#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "sql/types/datum.h"
#include "sql/types/error.h"

// pg_proc, regproc and regprocedure also know built-in functions that types/ cannot call: those of
// the session, and the types' input and output functions.

namespace coterie::sql {

/// Of the function at that position of AllSessionFunctions. It may differ between releases.
constexpr Oid OidOfSessionFunction(std::size_t position) {
  return 11'000 + static_cast<Oid>(position);
}

/// 0: none has that name and those arguments.
Oid FindListedFunction(std::string_view name, std::span<const Oid> arguments);
/// 0: no session function has that name. Error: 42725, several have.
SqlResult<Oid> FindListedFunction(std::string_view name);
/// Of a session function; empty: the OID is none.
std::string NameOfListedFunction(Oid function, bool with_arguments);

}  // namespace coterie::sql
