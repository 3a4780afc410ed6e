#pragma once

#include <span>

#include "coterie/sql.pb.h"
#include "sql/catalog/session_function.h"

// The functions of extensions that need the session.

namespace coterie::sql {

/// All of uuid-ossp but uuid_generate_v4, which is gen_random_uuid.
std::span<const SessionFunction> UuidOsspFunctions();

}  // namespace coterie::sql
