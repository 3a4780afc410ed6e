// `coterie etcd`: starts a node as scripts that were written for etcd say it.
#include "cli/start/start_etcd.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/release.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/config/etcd_flags.h"
#include "cli/start/run_node.h"
#include "client/process.h"
#include "door/etcd/etcd_door.h"

namespace coterie::cli {
namespace {

int StartEtcd(const std::vector<std::string>& words) {
  if (words == std::vector<std::string>{"--version"}) {
    fmt::print("etcd Version: {}\ncoterie {}\n", door::etcd::EtcdDoorOptions().version,
               kReleaseVersion);
    return kExitOk;
  }
  const Result<EtcdFlags> flags = FromEtcd(words, EnvironmentWith("ETCD_"));
  if (!flags) return Complain(flags.error());
  for (const std::string& one : flags->heedless) fmt::print(stderr, "coterie: {}.\n", one);
  return StartNode(flags->settings);
}

}  // namespace

void AddStartEtcd(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "etcd", "Run one node with etcd's flags and ETCD_ variables; see `coterie start`.");
  command->SetFooter(R"(Example:
  coterie etcd --name n1 --initial-cluster n1=http://127.0.0.1:2380
A link to this program that is named etcd does the same. You can combine etcd's flags with the
settings that `coterie start --show-config` lists.)");
  command->KeepUnparsed();
  command->OnChosen(
      [&run, command] { run = [words = command->Unparsed()] { return StartEtcd(words); }; });
}

}  // namespace coterie::cli
