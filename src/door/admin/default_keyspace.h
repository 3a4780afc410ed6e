#pragma once

// A new cluster's keyspace `redis` has Redis database 0, and SELECT n creates `redisN`. While such
// a default keyspace is empty, it gives its number up to a keyspace that asks for it, since scripts
// that are older than the defaults do so.

#include "door/admin/call.h"
#include "keyspace/promise.h"

namespace coterie::door::admin {

/// Whether `redis_database` belongs to its default keyspace, and the client administers that.
bool MayTakeFromDefault(const Call& call, std::uint32_t redis_database);

// Both require MayTakeFromDefault. After an error the default keyspace has its number, unless the
// message says otherwise. Errors: kPromiseContradiction (it has keys), kTimedOut (a node does not
// confirm the change), kStaleEpoch, and those of the change itself.

/// As Control::CreateKeyspace. A keyspace with the name of the default one is that one, altered.
runtime::Task<Status> CreateWithDefaultDatabase(Call* call, keyspace::Promise promise);
/// As node::AlterKeyspace.
runtime::Task<Status> AlterToDefaultDatabase(Call* call, keyspace::Promise to);

}  // namespace coterie::door::admin
