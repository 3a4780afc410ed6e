#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/kv/key_ranges.h"

// Clearing a store of the Redis model, in a time that does not depend on what is deleted.
namespace coterie::kv {

class Store;

/// Whether the store keeps no history. With history the command does nothing, and answers
/// that it has not succeeded.
bool MayClear(const Store& store);

/// The command that checks the comparisons of `minitransaction`, deletes all records outside
/// `kept`, and then makes its writes, all at one revision. Options are appended to the result.
std::string EncodeClear(const KeyRanges& kept, std::string_view minitransaction);

struct ClearCommand {
  KeyRanges kept;
  std::string_view minitransaction;
};
/// nullopt: the command is another.
std::optional<ClearCommand> DecodeClear(std::string_view command);

}  // namespace coterie::kv
