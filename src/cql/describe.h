#pragma once

#include "cql/call.h"

namespace coterie::cql {

CqlResult<Response> RunDescribe(const Call& call, const ast::Describe& describe);

}  // namespace coterie::cql
