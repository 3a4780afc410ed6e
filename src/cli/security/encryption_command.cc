// `coterie encryption`: the state of encryption at rest, key rotation, and decrypting files.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"
#include "encryption/decrypt.h"
#include "health/encryption_text.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

constexpr Duration kEncryptionFindTimeout = 2s;
constexpr Duration kEncryptionStatusTimeout = 10s;
/// Longer than a node waits for its key command.
constexpr Duration kRotationTimeout = 45s;
constexpr Duration kEncryptionPollInterval = 250ms;

struct EncryptionOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string node;
  bool wait = false;
};

using NodeAnswers = std::vector<Result<Json>>;

Result<std::vector<NodeView>> ChooseEncryptionNodes(const EncryptionOptions& options) {
  COT_ASSIGN(std::vector<NodeView> nodes,
             FindNodesWithRetry(options.cluster, kEncryptionFindTimeout));
  std::erase_if(nodes, [&options](const NodeView& node) {
    return node.standing == Standing::kOutside ||
           (!options.node.empty() && node.name != options.node);
  });
  if (nodes.empty()) return Fail(ErrorCode::kNoNode, options.node);
  return nodes;
}

NodeAnswers AskAboutEncryption(const std::vector<NodeView>& nodes, bool rotate) {
  std::vector<AdminRequest> requests;
  requests.reserve(nodes.size());
  for (const NodeView& node : nodes) {
    requests.push_back(rotate ? AdminRequest{node.admin, "POST", "/encryption/rotate", "", ""}
                              : AdminRequest{node.admin, "GET", "/encryption", "", ""});
  }
  return CallAdmin(std::move(requests), rotate ? kRotationTimeout : kEncryptionStatusTimeout);
}

/// Returns the exit code of the first node that failed.
int PrintEncryption(const std::vector<NodeView>& nodes, const NodeAnswers& answers,
                    OutputFormat format) {
  int code = kExitOk;
  Json list = Json::Array();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!answers[i]) {
      fmt::print(stderr, "coterie: {}: {}\n", nodes[i].name, Describe(answers[i].error()));
      if (code == kExitOk) code = ExitCodeFor(answers[i].error());
    } else if (format == OutputFormat::kJson) {
      Json item = *answers[i];
      list.Push(std::move(item.Set("node", nodes[i].name)));
    } else {
      fmt::print("{}: {}\n", nodes[i].name, EncryptionText(*answers[i]));
    }
  }
  if (format == OutputFormat::kJson) fmt::print("{}\n", list.ToText());
  return code;
}

int RunEncryptionAction(const EncryptionOptions& options, bool rotate) {
  const Result<std::vector<NodeView>> nodes = ChooseEncryptionNodes(options);
  if (!nodes) return Complain(nodes.error());
  NodeAnswers answers = AskAboutEncryption(*nodes, rotate);
  const auto any_is = [&answers](std::string_view state) {
    return std::ranges::any_of(answers, [state](const Result<Json>& answer) {
      return answer && (*answer)["state"].Text() == state;
    });
  };
  while (options.wait && std::ranges::all_of(answers, &Result<Json>::has_value) &&
         any_is("rewriting")) {
    SleepFor(kEncryptionPollInterval);
    answers = AskAboutEncryption(*nodes, /*rotate=*/false);
  }
  const int code = PrintEncryption(*nodes, answers, options.format);
  const bool unencrypted = options.wait && any_is("off");
  return code == kExitOk && unencrypted ? int{kExitCheckFailed} : code;
}

int RunDecrypt(const encryption::DecryptRequest& request) {
  if (request.keys.file.empty() == request.keys.command.empty()) {
    return Complain({ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                     "Pass either --key-file or --key-command."});
  }
  KeepFilesPrivate();
  const auto world = runtime::RealWorld::Create();
  if (!world) return Complain(world.error());
  const auto files = runtime::BlockOn(**world, encryption::DecryptFiles(world->get(), request));
  if (!files) return Complain(files.error());
  fmt::print("Wrote {} {} in plain text to {}.\n", *files, *files == 1 ? "file" : "files",
             request.destination);
  return kExitOk;
}

void AddDecrypt(Command& parent, Run& run) {
  Command* command = parent.AddSubcommand(
      "decrypt", "Copy a node's file or directory, such as its audit log, in plain text.");
  const auto request = std::make_shared<encryption::DecryptRequest>();
  command->AddOption("source", request->source, "file or directory of the node")->Required();
  command->AddOption("destination", request->destination, "copy to create")->Required();
  command->AddOption("--data-dir", request->data_dir, "the node's data directory")->Required();
  command->AddOption("--key-file", request->keys.file, "as the setting encryption_key_file");
  command->AddOption("--key-command", request->keys.command,
                     "as the setting encryption_key_command");
  command->OnChosen([&run, request] { run = [request] { return RunDecrypt(*request); }; });
}

}  // namespace

void AddEncryption(Command& app, Run& run) {
  Command* parent =
      app.AddSubcommand("encryption", "Show encryption at rest, and rotate its keys.");
  parent->RequireSubcommand();
  parent->SetFooter(
      "A node encrypts its files if it is started with encryption_key_file or "
      "encryption_key_command.");
  const auto add = [&](const std::string& name, const std::string& help, bool rotate) {
    const auto options = std::make_shared<EncryptionOptions>();
    Command* command = parent->AddSubcommand(name, help);
    MakeClusterCommand(*command, run, options->cluster, options->format,
                       [options, rotate] { return RunEncryptionAction(*options, rotate); });
    command->AddOption("--node", options->node, "only this node");
    command->AddFlag("--wait", options->wait,
                     "wait until all files are rewritten; exit with 8 if a node does not encrypt");
  };
  add("status", "Show each node's keys, and its progress in rewriting files.", /*rotate=*/false);
  add("rotate", "Make each node reload its master keys and rewrite its files with a new data key.",
      /*rotate=*/true);
  AddDecrypt(*parent, run);
}

}  // namespace coterie::cli
