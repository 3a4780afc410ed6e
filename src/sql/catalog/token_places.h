#pragma once

#include <string_view>

#include "coterie/sql.pb.h"

namespace coterie::sql {

/// Adds to `name` where `text` uses it, which nodes of format version 11 need for pg_dump.
/// `location`: of the call's or the operator's parse node.
void NotePlaceOfUse(std::string_view text, int location, catalog::Bindings::Name* name);

}  // namespace coterie::sql
