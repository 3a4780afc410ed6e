#pragma once

#include <string_view>

#include "access/users.h"
#include "door/s3/xml.h"
#include "model/files/rows.h"

namespace coterie::door::s3 {

/// Refuses a Deny statement of which a part can never match a request to `bucket`, since its author
/// would rely on a protection that does not exist. Error MalformedPolicy.
FileStatus CheckDenial(const PolicyStatement& statement, std::string_view bucket);

/// Refuses a new policy with a principal that its statement would not bind now, and that a later
/// user could take the name of. Error MalformedPolicy.
FileStatus CheckPrincipals(const Bucket& bucket, const access::Users& users);

}  // namespace coterie::door::s3
