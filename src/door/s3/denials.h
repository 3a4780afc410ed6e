#pragma once

#include <string_view>

#include "door/s3/xml.h"
#include "model/files/rows.h"

namespace coterie::door::s3 {

/// Refuses a Deny statement of which a part can never match a request to `bucket`, since its author
/// would rely on a protection that does not exist. Error MalformedPolicy.
FileStatus CheckDenial(const PolicyStatement& statement, std::string_view bucket);

}  // namespace coterie::door::s3
