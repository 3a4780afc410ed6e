#pragma once

#include <string>

namespace coterie::cli {

class Command;

enum class OutputFormat { kText, kJson };

/// Adds `--output {json,text}`; `what` follows the purpose in its help.
void AddOutput(Command& command, OutputFormat& format, const std::string& what = "");

}  // namespace coterie::cli
