#include "cli/bft/bft_asking.h"

#include <fmt/format.h>

#include <utility>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"

namespace coterie::cli {
namespace {

using proven::Verdict;

Error ErrorOf(Verdict verdict) {
  const auto refused = [](ErrorCode code, std::string message) {
    return Error{code, Outcome::kNotApplied, std::move(message)};
  };
  if (verdict == Verdict::kNotAllowed) {
    return refused(ErrorCode::kPermissionDenied, "Only the keyspace's owner may do that.");
  }
  if (verdict == Verdict::kFull) {
    return refused(ErrorCode::kTooLarge,
                   "The keyspace is full: the limits are 64 MiB and 10,000 clients.");
  }
  return refused(ErrorCode::kCancelled,
                 "The key does not have the expected value; nothing was changed.");
}

}  // namespace

Result<ProofFile> AskFor(const BftOptions& options, proven::Op op, std::string key,
                         std::optional<std::string> value) {
  COT_ASSIGN(BftClient client, BftClient::Open(options.cluster, options.keys));
  proven::Request request{.group = {}, .client = {}, .op = op, .key = std::move(key)};
  if (request.key.size() > proven::kKeyBytesMax ||
      (value && value->size() > proven::kValueBytesMax)) {
    return Fail(
        ErrorCode::kTooLarge,
        "The key or value is too large: the limits are 1 KiB for a key and 256 KiB for a value.");
  }
  request.value = std::move(value);
  request.expected = options.expected;
  COT_ASSIGN(BftClient::Outcome outcome, client.Ask(options.keyspace, std::move(request)));
  if (outcome.verdict != Verdict::kDone) return std::unexpected(ErrorOf(outcome.verdict));
  if (!options.file.empty()) COT_TRY(WriteProof(options.file, outcome.proof));
  return std::move(outcome.proof);
}

Command& AddBftCommand(Command& parent, Run& run, const std::string& name, const std::string& help,
                       PerformBft perform, const std::shared_ptr<BftOptions>& options) {
  Command* command = parent.AddSubcommand(name, help);
  command
      ->AddOption("--keys", options->keys,
                  "directory with this client's key and the known replica keys")
      ->TypeName("DIR")
      ->ShowDefault();
  command->OnChosen(
      [&run, options, perform] { run = [options, perform] { return perform(*options); }; });
  return *command;
}

Command& AddAsking(Command& parent, Run& run, const std::string& name, const std::string& help,
                   PerformBft perform, const std::shared_ptr<BftOptions>& options) {
  Command& command = AddBftCommand(parent, run, name, help, perform, options);
  command.AddOption("keyspace", options->keyspace, "name of a pbft keyspace")->Required();
  AddClusterChoice(command, options->cluster);
  AddOutput(command, options->format);
  return command;
}

}  // namespace coterie::cli
