#pragma once

#include <span>

#include "coterie/sql.pb.h"
#include "sql/run/session_function.h"

// The functions of extensions that need the session.

namespace coterie::sql {

/// All of uuid-ossp but uuid_generate_v4, which is gen_random_uuid.
std::span<const SessionFunction> UuidOsspFunctions();

/// What runs an extension's function that types/ does not have. Null: it is gen_random_uuid.
const SessionFunction* FindExtensionSessionFunction(const catalog::Function& entry);

}  // namespace coterie::sql
