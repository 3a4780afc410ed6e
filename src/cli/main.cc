#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backup/worker.h"
#include "base/release.h"
#include "cli/bft/bft_command.h"
#include "cli/cluster/debug_command.h"
#include "cli/common/command.h"
#include "cli/common/command_help.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "cli/data/stream_command.h"
#include "cli/files/fs_command.h"
#include "cli/keyspace/shard_command.h"
#include "cli/mesh/commands.h"
#include "cli/start/start_etcd.h"
#include "cli/verify/verify_command.h"
#include "client/items.h"
#include "client/process.h"
#include "runtime/real/process_limits.h"

// jemalloc reads this name. What was freed goes back to the system after a second, not after ten: a
// busy node frees as much as it holds within seconds, and faulting it in again costs next to
// nothing. Buffers of 2 MiB or more are returned at once, so that they do not stay with a thread
// that has become idle. I/O buffers are reused through runtime/real/buffer_pool.h instead.
extern "C" const char* malloc_conf;
const char* malloc_conf = "dirty_decay_ms:1000,muzzy_decay_ms:0,oversize_threshold:2097152";

// Under a low `ulimit -v`, the static constructors of shared libraries are the first to run out of
// memory. Only this section runs before them.
[[gnu::used, gnu::section(".preinit_array")]] static void (*const kBeforeConstructors)() =
    coterie::runtime::ExitOnAllocationFailure;

namespace coterie::cli {
namespace {

constexpr const char* kFooter = R"(
Exit codes: 0 success, 1 usage error, 2 cannot connect, 3 permission denied, 4 request refused,
5 server error, 6 temporarily unavailable, 7 outcome unknown, 8 check failed,
9 node removed from the cluster.
)";

/// The mistake people make most: a subcommand that is nearly one.
void SuggestCommand(const Command& app, std::span<char*> arguments) {
  const Command* parent = &app;
  for (const std::string_view word : arguments.subspan(1)) {
    if (word.starts_with('-')) return;
    if (const Command* next = parent->FindSubcommand(std::string(word))) {
      parent = next;
      continue;
    }
    std::vector<std::string> names;
    for (const Command* command : parent->Subcommands()) {
      std::ranges::move(command->names(), std::back_inserter(names));
    }
    const std::vector<std::string_view> views(names.begin(), names.end());
    const std::string_view nearest = NearestName(word, views);
    if (!nearest.empty()) fmt::print(stderr, "Did you mean `{} {}`?\n", parent->path(), nearest);
    return;
  }
}

/// The same for a flag of the subcommand that was named.
void SuggestFlag(const Command& app, std::span<char*> arguments) {
  const Command* command = &app;
  for (const std::string_view word : arguments.subspan(1)) {
    if (!word.starts_with("--")) {
      if (const Command* next = command->FindSubcommand(std::string(word))) command = next;
      continue;
    }
    std::vector<std::string> names;
    for (const OptionHelp& option : command->Options()) {
      for (const std::string& name : option.long_names) names.push_back(name);
    }
    const std::vector<std::string_view> views(names.begin(), names.end());
    const std::string_view flag = word.substr(2, word.find('=') - 2);
    if (std::find(views.begin(), views.end(), flag) != views.end()) continue;
    const std::string_view nearest = NearestName(flag, views);
    if (!nearest.empty()) fmt::print(stderr, "Did you mean --{}?\n", nearest);
  }
}

/// `coterie help`, `coterie help keyspace create`.
void AddHelp(Command& app, Run& run) {
  Command* command = app.AddSubcommand("help", "Show the help of a command.");
  const auto words = std::make_shared<std::vector<std::string>>();
  const auto format = std::make_shared<OutputFormat>(OutputFormat::kText);
  command->AddOption("command", *words, "command name, such as keyspace create");
  AddOutput(*command, *format);
  command->OnChosen([&app, &run, words, format] {
    run = [&app, words, format] {
      const Command* about = &app;
      for (const std::string& word : *words) {
        const Command* next = about->FindSubcommand(word);
        if (next == nullptr) {
          return static_cast<int>(Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                                                 fmt::format("There is no command '{}'.", word)}));
        }
        about = next;
      }
      fmt::print("{}", *format == OutputFormat::kJson ? HelpDocument(*about).ToText() + "\n"
                                                      : HelpText(*about));
      return static_cast<int>(kExitOk);
    };
  });
}

struct CommandFamily {
  void (*add)(Command& app, Run& run);
  /// The top-level commands that it adds, except those that describe the other commands.
  std::string_view names;
};

constexpr CommandFamily kCommandFamilies[] = {
    {AddDemo, "demo"},
    {AddStatus, "status"},
    {AddKeyspace, "keyspace"},
    {AddKv, "kv"},
    {AddTxn, "txn"},
    {AddSagas, "saga"},
    {AddBreakers, "breakers"},
    {AddJobs, "jobs"},
    {AddUpgrade, "upgrade"},
    {AddBft, "bft"},
    {AddNode, "node"},
    {AddFault, "fault"},
#ifdef COTERIE_RUNS_NODES
    {AddStart, "start"},
    {AddStartEtcd, "etcd"},
    {AddSim, "sim"},
#endif
    {AddCert, "cert"},
    {AddBackup, "backup"},
    {AddRecover, "recover"},
    {AddShards, "shard"},
    {AddStreams, "stream"},
    {AddGroups, "group"},
    {AddQueues, "queue"},
    {AddEvents, "events"},
    {AddFeed, "feed"},
    {AddFiles, "fs"},
    {AddMesh, "mesh"},
    {AddVerify, "verify"},
    {AddViews, "view"},
    {AddSettings, "settings,set"},
    {AddContexts, "context"},
    {AddDoctor, "doctor"},
    {AddDebug, "debug"},
    {AddUsers, "user,role,login,logout,auth,audit"},
    {AddEncryption, "encryption"},
    {AddBench, "bench"},
    {AddImport, "import"},
    {AddErrors, "errors"},
    {AddVersion, "version"},
    {AddCommandPages, ""},
    {AddHelp, ""},
};

/// Declaring the options of all commands would slow every start, so a known command gets only its
/// own family. Help, completion and the suggestion for a mistyped command need them all.
void AddNeededCommands(Command& app, Run& run, std::string_view first_argument) {
  for (const CommandFamily& family : kCommandFamilies) {
    if (std::ranges::count(ItemsIn(family.names), first_argument) == 0) continue;
    family.add(app, run);
    return;
  }
  for (const CommandFamily& family : kCommandFamilies) family.add(app, run);
}

/// Every user of the machine can read a process's arguments, and an import may run for days. A
/// password can be anywhere in a URL or a connection string, so all of it is overwritten.
void HideConnectionStrings(std::span<char*> arguments) {
  for (char* const argument : arguments) {
    const std::string_view text = argument;
    const bool is_url = text.contains("://") && (text.contains('@') || text.contains('?'));
    const bool names_secret =
        text.contains("password") || text.contains("secret") || text.contains("scram_");
    if (is_url || (names_secret && text.contains('='))) std::fill_n(argument, text.size(), '*');
  }
}

int Main(std::span<char*> arguments) {
  KeepFilesPrivate();
  Command app("coterie",
              "Coterie: a distributed database for etcd, Redis, PostgreSQL, Kafka and SQS clients.",
              fmt::format("coterie {}", kReleaseVersion));
  app.RequireSubcommand();
  app.SetFooter(kFooter);
  Run run;
  AddNeededCommands(app, run, arguments.size() > 1 ? arguments[1] : "");
  const Command::Parsed parsed = app.Parse(arguments);
  if (parsed == Command::Parsed::kHelpShown) return kExitOk;
  if (parsed == Command::Parsed::kUsageError) {
    SuggestCommand(app, arguments);
    SuggestFlag(app, arguments);
    return kExitUsage;
  }
  if (arguments.size() > 1 && std::string_view(arguments[1]) == "import")
    HideConnectionStrings(arguments.subspan(2));
  return run();
}

}  // namespace
}  // namespace coterie::cli

int main(int argc, char** argv) {
  std::vector<char*> words(argv, argv + argc);
  if (argc == 2 && words[1] == coterie::cli::kBackupWorkerArgument)
    return coterie::cli::RunBackupWorker();
  // A link of that name is what scripts start that were written for etcd.
  static char etcd[] = "etcd";
  const std::string_view program = argc > 0 ? argv[0] : "";
  if (program == etcd || program.ends_with("/etcd")) words.insert(words.begin() + 1, etcd);
  return coterie::cli::Main(words);
}
