#pragma once

#include <string>

#include "base/status.h"

namespace coterie {

/// The specific cause: the message if it is a sentence or its code is a general one such as
/// kInvalidArgument, and otherwise "Title: message". A message that begins with "It " or a quoted
/// name continues the title.
std::string CauseOf(const Error& error);

/// Advice for an unknown outcome, then the code's hint unless that is too general to add to the
/// message. May be empty. The table's hints are worded so that they hold for either outcome.
std::string HintFor(const Error& error);

}  // namespace coterie
