#pragma once

#include <memory>

#include "runtime/task.h"

namespace coterie::relay {
class EffectBuffer;
}

namespace coterie::sql {

class Database;
struct SessionState;

/// Waits a few seconds for the effects of a committed transaction, and warns the client unless all
/// have arrived.
runtime::Task<void> AwaitEffects(SessionState* session,
                                 std::shared_ptr<const relay::EffectBuffer> effects);

/// A prepared transaction may have committed, and it may have had effects.
void NotePreparedCommit(Database& database);

}  // namespace coterie::sql
