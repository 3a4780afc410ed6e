// `coterie queue`: consumers that share a stream record by record.
#include <fmt/format.h>

#include <memory>
#include <utility>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/data/stream_command.h"

namespace coterie::cli {
namespace {

struct QueueOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string stream;
  std::string name;
  std::uint32_t max = 1;
  std::uint32_t lock_s = 30;
  bool accept = false;
};

Result<Json> Ask(const QueueOptions& options, std::string method, std::string_view what,
                 std::string query = "", std::string body = "") {
  std::string path = "/queues/" + options.stream;
  if (!what.empty()) path += fmt::format("/{}/{}", options.name, what);
  AdminRequest request{.method = std::move(method),
                       .path = std::move(path),
                       .query = std::move(query),
                       .body = std::move(body)};
  return AskCluster(options.cluster, std::move(request), kChangePatience);
}

void PrintMessages(const QueueOptions& options, const Json& answer) {
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", answer.ToText());
    return;
  }
  for (const Json& one : answer["messages"].items()) {
    const std::string& reason = one["reason"].Text();
    fmt::print("{}/{}\t{}\t{}{}\n", one["partition"].Int(), one["offset"].Int(),
               one["deliveries"].Int(), one["record"]["value"].Text(),
               reason.empty() ? "" : fmt::format("\t({})", reason));
  }
}

int ListQueues(const QueueOptions& options) {
  const Result<Json> all = Ask(options, "GET", "");
  if (!all) return Complain(all.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", all->ToText());
    return kExitOk;
  }
  fmt::print("{:<24} {:>12} {:>10} {:>10}\n", "queue", "waiting", "given", "dead");
  for (const Json& one : (*all)["queues"].items()) {
    fmt::print("{:<24} {:>12} {:>10} {:>10}\n", one["name"].Text(), one["waiting"].Int(),
               one["given"].Int(), one["dead"].Int());
  }
  return kExitOk;
}

int Receive(const QueueOptions& options) {
  const Result<Json> answer =
      Ask(options, "POST", "receive",
          fmt::format("max={}&lock_ms={}&wait_ms=1000", options.max, options.lock_s * 1000ull));
  if (!answer) return Complain(answer.error());
  PrintMessages(options, *answer);
  if (!options.accept || (*answer)["messages"].items().empty()) return kExitOk;
  Json messages = Json::Array();
  for (const Json& one : (*answer)["messages"].items()) {
    Json done = Json::Object();
    for (const char* part : {"partition", "offset", "receipt"}) done.Set(part, one[part]);
    messages.Push(std::move(done.Set("do", "accept")));
  }
  Json body = Json::Object();
  const Result<Json> settled =
      Ask(options, "POST", "settle", "", body.Set("messages", std::move(messages)).ToText());
  return settled ? kExitOk : Complain(settled.error());
}

int Peek(const QueueOptions& options) {
  const Result<Json> answer = Ask(options, "GET", "dead");
  if (!answer) return Complain(answer.error());
  PrintMessages(options, *answer);
  return kExitOk;
}

int Redrive(const QueueOptions& options) {
  const Result<Json> answer = Ask(options, "POST", "redrive");
  if (!answer) return Complain(answer.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson
                         ? answer->ToText()
                         : fmt::format("Requeued {} dead letters.", (*answer)["redriven"].Int()));
  return kExitOk;
}

Command& AddQueueAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                        int (*perform)(const QueueOptions&),
                        const std::shared_ptr<QueueOptions>& options, bool about_one = true) {
  Command* command = parent.AddSubcommand(name, help);
  command->AddOption("stream", options->stream, "name of the stream that the queue consumes")
      ->Required();
  if (about_one) command->AddOption("queue", options->name, "queue name")->Required();
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

void AddQueues(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("queue", "Receive from work queues on streams, and manage dead letters.");
  command->RequireSubcommand();
  const auto options = std::make_shared<QueueOptions>();
  AddQueueAction(*command, run, "ls", "List the queues of a stream.", ListQueues, options,
                 /*about_one=*/false);
  Command& receive = AddQueueAction(
      *command, run, "receive",
      "Receive and lock messages, printing position, delivery count and value.", Receive, options);
  receive.AddOption("--max", options->max, "maximum number of messages (default: 1)");
  receive
      .AddOption("--lock", options->lock_s,
                 "seconds for which the messages are hidden from other consumers")
      ->ShowDefault();
  receive.AddFlag("--accept", options->accept,
                  "acknowledge the messages, so that they are not redelivered");
  AddQueueAction(*command, run, "peek", "Show dead letters and why each one failed.", Peek,
                 options);
  AddQueueAction(*command, run, "redrive", "Requeue all dead letters.", Redrive, options);
}

}  // namespace coterie::cli
