#pragma once

#include "cql/call.h"

namespace coterie::cql {

/// Changes the schema, and returns once the nodes that can be reached know the change. Both outlive
/// the task.
runtime::Task<CqlResult<Response>> RunDefinition(const Call* call,
                                                 const ast::Definition* definition);

}  // namespace coterie::cql
