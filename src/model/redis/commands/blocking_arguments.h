#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "model/redis/words/words.h"

// The arguments of commands that may wait for keys.
namespace coterie::redis::ordered {

/// Whether the command is BLPOP or one like it, or XREAD or XREADGROUP.
bool MayWait(const Command& command);
bool ReadsStreams(const Command& command);
/// Whether these words of such a command ask for it: what reads streams waits if it is told to.
bool AsksToWait(const Command& command, const OwnedWords& words);
/// XREAD's BLOCK in milliseconds; 0: forever.
std::int64_t BlockOf(const OwnedWords& words);
/// The milliseconds behind the CLAIM of an XREADGROUP; nullopt: it has none.
std::optional<std::int64_t> ClaimOf(const OwnedWords& words);
/// Of words that read streams: those that read the one stream, from where it was asked for, as a
/// client that has waited for it is answered.
OwnedWords ReadOf(const OwnedWords& words, std::string_view key);
/// Where the keys that it takes from are among its words. Requires: words that it accepts.
std::vector<std::size_t> SourcesOf(const Command& command, Words words);

}  // namespace coterie::redis::ordered
