#pragma once

// Mistakes in file storage that the tests must notice. The library that ships is compiled without
// COTERIE_FILES_MUTANTS, and there COT_FILES_MUTANT(x) is the constant false.

#ifdef COTERIE_FILES_MUTANTS
namespace coterie::chunks {
enum class Mutant {
  kNone,
  kSealWithoutSync,   ///< a fragment is acknowledged before it is on disk
  kTrustDisk,         ///< a frame is served without checking it
  kNeverRebuild,      ///< lost fragments are not replaced
  kKeepGarbageRow,    ///< a committed blob is still listed for collection
  kListFilesLate,     ///< files are listed after the rows that they are compared with
  kRenameInTwoSteps,  ///< a rename commits the new name before it removes the old one
};
extern Mutant active_mutant;
}  // namespace coterie::chunks
#define COT_FILES_MUTANT(id) (::coterie::chunks::active_mutant == ::coterie::chunks::Mutant::id)
#else
#define COT_FILES_MUTANT(id) false
#endif
