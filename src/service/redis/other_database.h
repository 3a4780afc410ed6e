#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/task.h"
#include "service/redis/executor.h"

namespace coterie::redis::ordered {

class RangeJobs;

// The argument of an internal EXEC that has a KeyHold on its first key.
inline constexpr std::string_view kAcquireKeyWord = "acquire-key";
inline constexpr std::string_view kReleaseKeyWord = "release-key";

/// The database that a MOVE or COPY names; nullopt: none, or it is another command.
std::optional<std::int64_t> TargetDatabase(const Command& command, Words words);

/// Whether COPY or MOVE names another database than the one it is sent to.
bool NamesOtherDatabase(const Context& context, const OwnedWords& words);

/// Runs such a command: the encoded reply. The other database is another keyspace, so the key is
/// there first and gone here afterwards. `ranges` runs the source keyspace; null: that is not
/// partitioned by range.
///
/// Errors (unknown): the key may be in both.
runtime::Task<std::string> RunOnOtherDatabase(
    std::function<runtime::Task<std::string>(Context context, OwnedWords words)> run,
    RangeJobs* ranges, Context context, OwnedWords words);

}  // namespace coterie::redis::ordered
