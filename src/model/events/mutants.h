#pragma once

// Classic mistakes of event stores, planted one at a time to prove that the tests would notice
// them.

#include "base/mutant.h"

namespace coterie::events {
enum class Mutant {
  kNone,
  kTakeAnyRevision,  ///< an append is applied, whatever it expected
  kStoreRepeated,    ///< what is sent again is stored again
  kApplyPart,        ///< one of several streams need not be as expected
  kReuseRevisions,   ///< a stream that begins anew counts from 0
  kSkipPositions,    ///< a position is left out now and then
  kForgetIndex,      ///< an event is not in the index of its type now and then
  kKeepRemoved,      ///< readers see what was trimmed
  kUnchained,        ///< a sum leaves out what came before
  kKeepSnapshot,     ///< a stream that begins anew has the snapshot of the one before
  kTakeUnsealed,     ///< a stream that is encrypted takes events as they come
  kDropWholeRun,     ///< removing the first events of a run removes the places of all
  kRemoveWholePack,  ///< removing an event removes the later ones of its pack
  kEndAtKey,         ///< a read that ends inside a record misses that record
  kRepeatRunEnd,     ///< a repeated part of an append gets the position of the run's last event
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::events
#define COT_EVENTS_MUTANT(id) \
  COT_MUTANT_IS(::coterie::events::active_mutant, ::coterie::events::Mutant::id)
