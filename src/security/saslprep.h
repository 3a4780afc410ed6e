#pragma once

#include <string>
#include <string_view>

#include "access/users.h"

namespace coterie::security {

/// The password as PostgreSQL's clients normalize it before SCRAM [RFC 4013]. Like them, it returns
/// the password unchanged if that is not UTF-8 or has a prohibited character.
std::string SaslPrep(std::string_view password);

/// A verifier that accepts the password both normalized and as it is, because the clients of the
/// other protocols do not normalize. As slow as two calls of MakePassword.
access::Password MakeSaslPassword(std::string_view password);

}  // namespace coterie::security
