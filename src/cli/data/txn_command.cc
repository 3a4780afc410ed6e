// `coterie txn`: transactions whose participants are services outside of the cluster.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/keyspace/keyspace_request.h"
#include "client/cluster_nodes.h"
#include "client/json_file.h"
#include "security/scram.h"

namespace coterie::cli {
namespace {

struct TxnOptions : KeyspaceRequest {
  std::string id;
  std::string file;
  bool ended = false;
};

AdminRequest RequestAbout(const TxnOptions& options, std::string method, std::string body = {}) {
  std::string path = fmt::format("/keyspaces/{}/transactions", options.keyspace);
  if (!options.id.empty()) path += "/" + options.id;
  return {
      .method = std::move(method), .path = std::move(path), .query = {}, .body = std::move(body)};
}

void PrintTransaction(const Json& transaction) {
  const bool ended = transaction["ended"].Bool();
  fmt::print("{} {}{} ({}, coordinated by {})\n", transaction["id"].Text(),
             transaction["outcome"].Text(), ended ? "" : ", not ended",
             transaction["protocol"].Text(), transaction["coordinator"].Text());
  if (!transaction["reason"].IsNull()) fmt::print("  because {}\n", transaction["reason"].Text());
  for (const Json& participant : transaction["participants"].items()) {
    fmt::print("  {} {}{}{}{}\n", participant["url"].Text(), participant["state"].Text(),
               participant["contradicts"].Bool() ? " AGAINST THE DECISION" : "",
               participant["trouble"].IsNull() ? "" : ": ", participant["trouble"].Text());
  }
}

int Show(const TxnOptions& options, const Json& transaction) {
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", transaction.ToText());
  } else {
    PrintTransaction(transaction);
  }
  const std::string& outcome = transaction["outcome"].Text();
  if (outcome == "committed") return kExitOk;
  return outcome == "aborted" ? kExitRefused : kExitOutcomeUnknown;
}

int Begin(TxnOptions options) {
  if (options.id.empty()) options.id = NewTransactionId();
  Result<std::string> request = ReadDefinitionFile(options.file);
  if (!request) return Complain(request.error());
  const Result<Json> parsed = Json::Parse(*request);
  if (!parsed) return Complain(InFile(options.file, parsed.error()));
  const Result<Json> begun = AskCluster(
      options.cluster, RequestAbout(options, "POST", std::move(*request)), kChangePatience);
  if (begun) return Show(options, *begun);
  if (begun.error().outcome == Outcome::kUnknown) SayHowToAsk(options.keyspace, options.id);
  return Complain(begun.error());
}

int Tell(const TxnOptions& options) {
  const Result<Json> found =
      AskCluster(options.cluster, RequestAbout(options, "GET"), kChangePatience);
  if (!found) return Complain(found.error());
  Show(options, *found);
  return kExitOk;
}

int GiveUp(const TxnOptions& options) {
  const Result<Json> ended =
      AskCluster(options.cluster, RequestAbout(options, "DELETE"), kChangePatience);
  if (!ended) return Complain(ended.error());
  Show(options, *ended);
  return kExitOk;
}

int ListTransactions(const TxnOptions& options) {
  Json all = Json::Array();
  for (std::string after;;) {
    AdminRequest request = RequestAbout(options, "GET");
    request.query = fmt::format("ended={}&after={}", options.ended ? 1 : 0, after);
    const Result<Json> page = AskCluster(options.cluster, std::move(request), kChangePatience);
    if (!page) return Complain(page.error());
    for (const Json& transaction : (*page)["transactions"].items()) {
      if (options.format == OutputFormat::kText) PrintTransaction(transaction);
      if (options.format == OutputFormat::kJson) all.Push(transaction);
      after = transaction["id"].Text();
    }
    if (!(*page)["more"].Bool()) break;
  }
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", all.ToText());
  return kExitOk;
}

Command& AddTxnAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                      std::function<int(const TxnOptions&)> perform,
                      const std::shared_ptr<TxnOptions>& options) {
  return AddKeyspaceRequest(
      parent, run, name, help, *options,
      "range-partitioned or paxos keyspace that stores the transaction record",
      [options, perform = std::move(perform)] { return perform(*options); });
}

}  // namespace

std::string NewTransactionId() {
  std::string id;
  for (const char byte : security::RandomBytes(8)) {
    id += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  }
  return id;
}

void SayHowToAsk(const std::string& keyspace, const std::string& id) {
  fmt::print(stderr,
             "`coterie txn status {0} {1}` shows the outcome. If the transaction is not found, "
             "`coterie txn "
             "give-up {0} {1}` ensures that it never commits.\n",
             keyspace, id);
}

void AddTxn(Command& app, Run& run) {
  Command* command = app.AddSubcommand("txn", "Run atomic transactions across external services.");
  command->RequireSubcommand();
  const auto options = std::make_shared<TxnOptions>();
  const auto id = [&options](Command& c) {
    c.AddOption("id", options->id, "transaction ID")->Required();
  };
  Command& begin =
      AddTxnAction(*command, run, "begin",
                   "Run a transaction. The exit code is 0 if it committed, 4 if it aborted, "
                   "and 7 if it is undecided.",
                   Begin, options);
  begin
      .AddOption(
          "file", options->file,
          "JSON file with the participants (docs/use/transactions.md), or - for standard input")
      ->Required();
  begin.AddOption("--id", options->id,
                  "transaction ID; a retry with the same ID runs only once (default: random)");
  id(AddTxnAction(*command, run, "status", "Show a transaction's outcome.", Tell, options));
  AddTxnAction(*command, run, "list", "List open transactions.", ListTransactions, options)
      .AddFlag("--ended", options->ended, "list transactions that ended in the last hour instead");
  id(AddTxnAction(*command, run, "give-up",
                  "Stop waiting for a transaction's participants, or abort one that has not begun.",
                  GiveUp, options));
}

}  // namespace coterie::cli
