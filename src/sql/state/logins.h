#pragma once

#include <string_view>

#include "access/membership.h"
#include "sql/types/error.h"

// Who may connect to a database. Any grant in its keyspace allows that (key_grants.h). So does the
// CONNECT that PUBLIC has by default, but only for the roles that SQL has created: a user of
// another protocol gets no access to a database unless it is granted some.

namespace coterie::sql {

struct SessionState;

/// Whether the principal or one of its roles has SqlRole::kSqlLogin.
bool IsSqlLogin(const access::Users& users, const access::Principal& principal);
/// Whether every SQL login may connect to the database.
bool AdmitsSqlLogins(const access::Users& users, std::string_view database);
/// Whether both hold, for a user that may log in. It takes time linear in the number of roles.
bool MayConnectAsPublic(const access::Users& users, std::string_view user,
                        std::string_view database);

/// Binds a new session to the role of its login's name, and checks LOGIN and CONNECT. Without
/// authentication, `postgres` and a name that is no role's get full access. Errors: 28000, 42501.
SqlStatus AdmitLogin(SessionState& session);

}  // namespace coterie::sql
