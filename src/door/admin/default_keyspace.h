#pragma once

// A new cluster's keyspace `redis` has Redis database 0. While it is empty, it gives that number up
// to a keyspace that asks for it, since scripts that are older than the default do so.

#include "door/admin/call.h"
#include "keyspace/promise.h"

namespace coterie::door::admin {

/// Whether `redis_database` is 0, the default keyspace has it, and the client administers that.
bool MayTakeFromDefault(const Call& call, std::uint32_t redis_database);

// Both require MayTakeFromDefault. After an error the default keyspace has its number, unless the
// message says otherwise. Errors: kPromiseContradiction (it has keys), kTimedOut (a node does not
// confirm the change), kStaleEpoch, and those of the change itself.

/// As Control::CreateKeyspace. A keyspace that is itself named `redis` is the default one, altered.
runtime::Task<Status> CreateWithDatabaseZero(Call* call, keyspace::Promise promise);
/// As node::AlterKeyspace.
runtime::Task<Status> AlterToDatabaseZero(Call* call, keyspace::Promise to);

}  // namespace coterie::door::admin
