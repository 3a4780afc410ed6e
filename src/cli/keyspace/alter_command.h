#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

inline constexpr const char* kReadLevelHelp =
    "the default consistency of reads: linearizable, sequential, causal, session, "
    "bounded(<ms>), bounded(<n>versions) or eventual";

/// `coterie keyspace alter` and `lead`: keyspaces that change while they serve.
void AddAlterations(Command& keyspace, Run& run);

}  // namespace coterie::cli
