#include "cli/start/log_line.h"

#include "base/release.h"
#include "json/writer.h"

namespace coterie::cli {

std::string JsonLogLine(std::string_view date, LogLevel level, std::string_view room,
                        std::string_view message, std::string_view node) {
  return json::Object{{"time", date},       {"level", NameOf(level)}, {"room", room},
                      {"message", message}, {"node", node},           {"version", kReleaseVersion}}
      .text();
}

}  // namespace coterie::cli
