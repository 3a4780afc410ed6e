#pragma once

#include <string>
#include "client/json.h"
#include "net/http.h"
#include "verify/run/target.h"

namespace coterie::verify {

/// The value of the header Authorization for the target's login; empty if it has none.
std::string BasicLogin(const Target& target);

/// One request to Coterie's admin API. An error has the code and the outcome that the node gave.
Task<Result<cli::Json>> CallAdminApi(const Target* target, runtime::Address node,
                                     net::HttpRequest request);

}  // namespace coterie::verify
