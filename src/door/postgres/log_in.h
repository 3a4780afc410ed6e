#pragma once

#include <optional>
#include <string>

#include "door/postgres/wire.h"
#include "node/access/access_control.h"
#include "runtime/task.h"
#include "sql/error.h"

namespace coterie::door::postgres {

/// Finds out whether a client is the user that it names, and tells it so: by its certificate, by
/// SCRAM-SHA-256 [PG15 §55.3], or by an OpenID Connect token. A local user's password is never
/// asked for in clear text. nullopt: users are not asked for. `access` null: there are none.
/// Errors, all of which end the connection: 28P01, 28000, 08P01, 57P03.
runtime::Task<sql::SqlResult<std::optional<node::Identity>>> LogIn(node::AccessControl* access,
                                                                   Wire* wire, std::string user);

}  // namespace coterie::door::postgres
