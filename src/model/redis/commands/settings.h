#pragma once

// The settings that a keyspace stores in its own records, so that all nodes have the same.

#include "model/redis/commands/cache_settings.h"

namespace coterie::redis::ordered {

class KvTransaction;
struct Call;

/// A record that CONFIG SET did not write counts as the default.
CacheSettings ReadCacheSettings(KvTransaction& kv);

/// CONFIG GET of names, without patterns, and CONFIG SET, which sets all of its settings or none.
void ConfigureKeyspace(const Call& call);

}  // namespace coterie::redis::ordered
