#include <fmt/format.h>

#include <memory>

#include "base/release.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "client/json.h"
#include "node/host/config.h"

namespace coterie::cli {

void AddVersion(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("version", "Print the version, the commit and the format version.");
  const auto format = std::make_shared<OutputFormat>(OutputFormat::kText);
  AddOutput(*command, *format);
  command->OnChosen([&run, format] {
    run = [format] {
      if (*format == OutputFormat::kJson) {
        Json document = Json::Object();
        document.Set("version", kReleaseVersion).Set("commit", kReleaseCommit);
        document.Set("format_version", node::kNewestVersion).Set("compiler", __VERSION__);
        fmt::print("{}\n", document.ToText());
      } else {
        fmt::print("coterie {} (commit {}, format version {})\n", kReleaseVersion, kReleaseCommit,
                   node::kNewestVersion);
      }
      return kExitOk;
    };
  });
}

}  // namespace coterie::cli
