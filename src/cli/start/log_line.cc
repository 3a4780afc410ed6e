#include "cli/start/log_line.h"

#include <fmt/format.h>

#include "base/json_quote.h"
#include "client/version.h"

namespace coterie::cli {

std::string JsonLogLine(std::string_view date, LogLevel level, std::string_view room,
                        std::string_view message, std::string_view node) {
  return fmt::format(
      R"({{"time":"{}","level":"{}","room":{},"message":{},"node":{},"version":"{}"}})", date,
      NameOf(level), Quote(room), Quote(message), Quote(node), kVersion);
}

}  // namespace coterie::cli
