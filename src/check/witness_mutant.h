#pragma once

// Mistakes that are planted in the witness, one at a time, to prove that the tests would notice
// them. The library that ships is compiled without COTERIE_WITNESS_MUTANTS, and has none.

#ifdef COTERIE_WITNESS_MUTANTS
namespace coterie::check {
enum class WitnessMutant {
  kNone,
  kUsesTwice,         ///< an unknown write that was brought in may be brought in once more
  kTakesNothingBack,  ///< after another choice, what was done since the one before it stays
  kComesEarly,        ///< an unknown write may take effect before it was sent
  kChoosesOnce,       ///< the first unknown write that fits is kept, whatever follows
};
inline WitnessMutant active_witness_mutant = WitnessMutant::kNone;
}  // namespace coterie::check
#define COT_WITNESS_MUTANT(id) \
  (::coterie::check::active_witness_mutant == ::coterie::check::WitnessMutant::id)
#else
#define COT_WITNESS_MUTANT(id) false
#endif
