#include <fmt/format.h>

#include <memory>

#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "client/json.h"
#include "client/version.h"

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
