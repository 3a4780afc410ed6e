#pragma once

// Classic mistakes of event stores, planted one at a time to prove that the tests would notice
// them. The libraries that ship are compiled without COTERIE_EVENTS_MUTANTS: there
// COT_EVENTS_MUTANT(x) is the constant false.

#ifdef COTERIE_EVENTS_MUTANTS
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
};
extern Mutant active_mutant;
}  // namespace coterie::events
#define COT_EVENTS_MUTANT(id) (::coterie::events::active_mutant == ::coterie::events::Mutant::id)
#else
#define COT_EVENTS_MUTANT(id) false
#endif
