#pragma once

#include "model/redis/commands/objects.h"
#include "model/redis/words/words.h"

namespace coterie::redis::ordered {

/// Whether the command reads a whole collection that is large enough for RaftJobs::ReadInSteps.
bool ReadsLargeCollection(Objects& objects, const Command& command, Words words);

}  // namespace coterie::redis::ordered
