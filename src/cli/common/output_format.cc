#include "cli/common/output_format.h"

#include <map>

#include "cli/common/command_line.h"

namespace coterie::cli {

void AddOutput(Command& command, OutputFormat& format, const std::string& what) {
  static const std::map<std::string, OutputFormat> kFormats = {{"text", OutputFormat::kText},
                                                               {"json", OutputFormat::kJson}};
  command.AddChoice("--output", format, kFormats, "output format" + what + " (default: text)");
}

}  // namespace coterie::cli
