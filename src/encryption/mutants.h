#pragma once

// Bugs that are planted in encryption at rest, one at a time, to prove that the tests notice them.

#include "base/mutant.h"

namespace coterie::encryption {
enum class EncryptionMutant {
  kNone,
  kRenamesUnsyncedCopy,      ///< a rewritten file replaces the old one before it is synced
  kSkipsDirectorySync,       ///< writers continue before the rename is durable
  kIgnoresConcurrentWrites,  ///< what is written during a rewrite is not copied
  kKeepsOldHandle,           ///< a writer goes on with the file that was replaced
  kResurrectsRemovedFile,    ///< a removal does not cancel the rewrite of its file
  kUsesKeyBeforeStoringIt,   ///< a new data key is used before the key ring is durable
};
inline EncryptionMutant active_encryption_mutant = EncryptionMutant::kNone;
}  // namespace coterie::encryption
#define COT_ENCRYPTION_MUTANT(id)                                \
  COT_MUTANT_IS(::coterie::encryption::active_encryption_mutant, \
                ::coterie::encryption::EncryptionMutant::id)
