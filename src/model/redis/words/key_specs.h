#pragma once

#include <span>
#include <string_view>

#include "model/redis/words/words.h"

namespace coterie::redis {

/// One way in which a command names keys (key_specs.inc), as COMMAND INFO tells it.
struct KeySpec {
  static constexpr int kCounted = 1000;  ///< the first word says how many follow
  CommandId command;
  std::string_view flags;    ///< "RO access": what is done to them
  std::string_view keyword;  ///< behind which they come; "": they are at `first`
  int first;                 ///< word, or from where on the keyword is looked for
  int last;                  ///< from the first key on; negative: from the end of the words
  int step;
  int limit;  ///< above 1: a part of the rest that is so much smaller
};
/// Those of a command, in order.
std::span<const KeySpec> KeySpecsOf(CommandId command);
/// What the command does to the key that its word `place` is; "": it is none by its specifications.
std::string_view KeyFlags(CommandId command, Words words, std::size_t place);

}  // namespace coterie::redis
