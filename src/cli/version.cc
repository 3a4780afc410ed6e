#include "cli/version.h"

#include <fmt/format.h>

#include <memory>

#include "cli/command.h"
#include "cli/exit_code.h"
#include "cli/json.h"
#include "cli/output_format.h"

namespace coterie::cli {

void AddVersion(Command& app, Run& run) {
  Command* command = app.AddSubcommand("version", "Print the version.");
  const auto format = std::make_shared<OutputFormat>(OutputFormat::kText);
  AddOutput(*command, *format);
  command->OnChosen([&run, format] {
    run = [format] {
      if (*format == OutputFormat::kJson) {
        Json document = Json::Object();
        document.Set("version", kVersion).Set("compiler", __VERSION__);
        fmt::print("{}\n", document.ToText());
      } else {
        fmt::print("coterie {}\n", kVersion);
      }
      return kExitOk;
    };
  });
}

}  // namespace coterie::cli
