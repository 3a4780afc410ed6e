#pragma once

#include <string>
#include <string_view>

#include "access/grant.h"
#include "net/http.h"
#include "node/kind/ranges.h"
#include "runtime/world.h"

namespace coterie::door::admin {

/// The keys that {"prefix":P} names. Error kInvalidArgument.
Result<access::Range> KeysToRemove(std::string_view body);

/// Removes the keys of a keyspace partitioned by range that begin with {"prefix":P}, part by part,
/// and answers {"removed":N,"more":B}: whether some were left when half of the time was over. All
/// outlive the call.
runtime::Task<net::HttpResponse> RemoveKeys(runtime::World* world, node::Ranges* ranges,
                                            std::string name, std::string body, Instant deadline);

}  // namespace coterie::door::admin
