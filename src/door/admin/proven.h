#pragma once

#include <string>
#include <vector>

#include "net/http.h"
#include "node/route/directory.h"
#include "runtime/task.h"
#include "service/commit/operations.h"

namespace coterie::node {
class ProvenRegisters;
}

namespace coterie::door::admin {

struct Call;

/// POST /keyspaces/NAME/txn for users who sign nothing: as of a keyspace partitioned by range, at
/// most 64 keys, or one scan alone.
runtime::Task<net::HttpResponse> TransactProven(node::ProvenRegisters* registers,
                                                std::vector<node::RangeOperation> operations,
                                                Instant deadline);

/// The same, on the reactor that has this node's replica of the call's keyspace.
runtime::Task<Result<net::HttpResponse>> TransactAtReplica(
    Call* call, std::vector<node::RangeOperation> operations);

/// Breaks this node's replicas of all such keyspaces: node::ProvenRegisters::Misbehave. Errors: and
/// kNotReplica if it has none.
Status Misbehave(const node::Directory& directory, std::string_view behaviour);

}  // namespace coterie::door::admin
