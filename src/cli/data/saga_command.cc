// `coterie saga`: work of several steps, in services or in keyspaces, of which all are done or
// undone.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/data/yaml.h"
#include "client/cluster_nodes.h"
#include "client/json_file.h"
#include "client/process.h"
#include "json/writer.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

constexpr std::uint32_t kWaitMax = 60;

struct SagaOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string keyspace = "sagas";
  std::string name;  // of a definition, or a saga's id
  std::string id;
  std::string word;  // a step, or a signal
  std::string value;
  std::string state;
  std::uint32_t wait_s = 0;
  bool graph = false;
};

Result<Json> Ask(const SagaOptions& options, std::string method, std::string_view what,
                 std::string body = "", std::string query = "") {
  AdminRequest request{.method = std::move(method),
                       .path = fmt::format("/keyspaces/{}/{}", options.keyspace, what),
                       .query = std::move(query),
                       .body = std::move(body)};
  const Duration patience = kChangePatience + std::chrono::seconds(options.wait_s);
  return AskCluster(options.cluster, std::move(request), patience);
}

/// One word for a step: what has become of it, and of undoing it.
std::string StateOf(const Json& step) {
  const std::string& done = step["do"]["state"].Text();
  const std::string& undone = step["undo"]["state"].Text();
  if (undone == "done" || (undone == "skipped" && done != "idle")) return "undone";
  if (undone == "idle") return done;
  return "undoing, " + undone;
}

/// Steps that can be done at the same time stand beside each other: "[done] a + [done] b -> c".
std::string GraphOf(const Json& steps) {
  std::map<std::string, std::size_t> depths;
  std::map<std::size_t, std::string> layers;
  // A step may be written before those it waits for.
  for (std::size_t round = 0; round < steps.items().size(); ++round) {
    for (const Json& step : steps.items()) {
      std::size_t& depth = depths[step["id"].Text()];
      for (const Json& one : step["after"].items()) {
        depth = std::max(depth, depths[one.Text()] + 1);
      }
    }
  }
  for (const Json& step : steps.items()) {
    std::string& layer = layers[depths[step["id"].Text()]];
    layer += fmt::format("{}[{}] {}{}", layer.empty() ? "" : " + ", StateOf(step),
                         step["id"].Text(), step["pivot"].Bool() ? " (pivot)" : "");
  }
  std::string graph;
  for (const auto& [depth, layer] : layers) graph += (graph.empty() ? "  " : "\n  -> ") + layer;
  return graph;
}

void PrintHead(const Json& saga) {
  fmt::print("{} {} ({} version {})\n", saga["id"].Text(), saga["state"].Text(),
             saga["saga"].Text(), saga["version"].Int());
  if (!saga["reason"].IsNull()) fmt::print("  because {}\n", saga["reason"].Text());
}

void PrintSteps(const Json& steps) {
  for (const Json& step : steps.items()) {
    const bool undoing = step["undo"]["state"].Text() != "idle";
    const Json& part = undoing ? step["undo"] : step["do"];
    const std::int64_t attempts = part["attempts"].Int();
    fmt::print("  {:<20} {}{}{}{}\n", step["id"].Text(), StateOf(step),
               attempts > 1 ? fmt::format(", {} attempts", attempts) : "",
               part["trouble"].IsNull() ? "" : ": ", part["trouble"].Text());
  }
}

int Show(const SagaOptions& options, const Result<Json>& saga) {
  if (!saga) return Complain(saga.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", saga->ToText());
  } else {
    PrintHead(*saga);
    if (options.graph) fmt::print("{}\n", GraphOf((*saga)["steps"]));
    if (!options.graph) PrintSteps((*saga)["steps"]);
  }
  return kExitOk;
}

/// A `protoset` of "@FILE" becomes what that holds.
Status ReadProtoset(const std::string& protoset, std::string& definition) {
  if (!protoset.starts_with('@')) return Ok();
  COT_ASSIGN(const std::string bytes, ReadTextFile(protoset.substr(1)));
  const std::string named = Json(protoset).ToText();
  const std::size_t at = definition.find(named);
  if (at != std::string::npos) {
    definition.replace(at, named.size(), Json(security::ToBase64(bytes)).ToText());
  }
  return Ok();
}

/// YAML becomes JSON, and protoset files are included.
Status ResolveSteps(std::string& definition) {
  const std::size_t first = definition.find_first_not_of(" \t\r\n");
  if (first != std::string::npos && definition[first] != '{') {
    COT_ASSIGN(const Json said, ParseYaml(definition));
    definition = said.ToText();
  }
  COT_ASSIGN(const Json parsed, Json::Parse(definition));
  for (const Json& step : parsed["steps"].items()) {
    for (const Json* const call : {&step, &step["compensate"], &step["probe"]}) {
      COT_TRY(ReadProtoset((*call)["grpc"]["protoset"].Text(), definition));
    }
  }
  return Ok();
}

int Apply(const SagaOptions& options) {
  Result<std::string> definition = ReadDefinitionFile(options.name);
  if (!definition) return Complain(definition.error());
  const Status resolved = ResolveSteps(*definition);
  if (!resolved) return Complain(InFile(options.name, resolved.error()));
  const Result<Json> made = Ask(options, "POST", "saga-definitions", std::move(*definition));
  if (!made) return Complain(made.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", made->ToText());
  } else {
    fmt::print("{} version {}\n", (*made)["saga"].Text(), (*made)["version"].Int());
  }
  return kExitOk;
}

int Definitions(const SagaOptions& options) {
  const Result<Json> all = Ask(options, "GET", "saga-definitions");
  if (!all) return Complain(all.error());
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", (*all)["definitions"].ToText());
  for (const Json& one : (*all)["definitions"].items()) {
    if (options.format == OutputFormat::kJson) break;
    fmt::print("{} version {}\n", one["saga"].Text(), one["version"].Int());
  }
  return kExitOk;
}

int Start(const SagaOptions& options) {
  const Result<Json> input = Json::Parse(options.value.empty() ? "{}" : options.value);
  if (!input) return Complain(InFile("--input", input.error()));
  json::Object request{{"saga", options.name}};
  // So that it is one saga although a node that does not answer is asked, and then another one.
  request.Add("id", options.id.empty() ? NewTransactionId() : options.id);
  request.Add("input", json::Value::Raw(options.value.empty() ? "{}" : options.value));
  const std::string wait = fmt::format("wait_ms={}", std::min(options.wait_s, kWaitMax) * 1000);
  const Result<Json> begun = Ask(options, "POST", "sagas", request.text(), wait);
  const int shown = Show(options, begun);
  if (!begun || options.wait_s == 0) return shown;
  const std::string& state = (*begun)["state"].Text();
  return state == "completed"     ? kExitOk
         : state == "compensated" ? kExitRefused
                                  : kExitOutcomeUnknown;
}

int ListSagas(const SagaOptions& options) {
  Json all = Json::Array();
  for (std::string after;;) {
    const Result<Json> page =
        Ask(options, "GET", "sagas", "", fmt::format("state={}&after={}", options.state, after));
    if (!page) return Complain(page.error());
    for (const Json& saga : (*page)["sagas"].items()) {
      if (options.format == OutputFormat::kText) PrintHead(saga);
      if (options.format == OutputFormat::kJson) all.Push(saga);
    }
    after = (*page)["next"].Text();
    if (after.empty()) break;
  }
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", all.ToText());
  return kExitOk;
}

int Tell(const SagaOptions& options) {
  const std::string wait = fmt::format("wait_ms={}", std::min(options.wait_s, kWaitMax) * 1000);
  return Show(options, Ask(options, "GET", "sagas/" + options.name, "", wait));
}

/// `members`: name and JSON text, of which empty ones are left out.
int Say(const SagaOptions& options, std::string_view verb,
        std::initializer_list<std::pair<std::string_view, std::string>> members) {
  json::Object body;
  for (const auto& [name, value] : members) {
    if (!value.empty()) body.Add(name, json::Value::Raw(value));
  }
  return Show(options,
              Ask(options, "POST", fmt::format("sagas/{}/{}", options.name, verb), body.text()));
}
std::string Quoted(const std::string& text) { return text.empty() ? "" : Json(text).ToText(); }

int Signal(const SagaOptions& options) {
  return Say(options, "signal", {{"name", Quoted(options.word)}, {"value", options.value}});
}
int Cancel(const SagaOptions& options) {
  return Say(options, "cancel", {{"reason", Quoted(options.value)}});
}
int Retry(const SagaOptions& options) {
  return Say(options, "retry", {{"step", Quoted(options.word)}});
}
int Skip(const SagaOptions& options) {
  return Say(options, "skip", {{"step", Quoted(options.word)}, {"output", options.value}});
}

Command& AddSagaAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                       int (*perform)(const SagaOptions&),
                       const std::shared_ptr<SagaOptions>& options, const char* about = "saga ID") {
  Command* command = parent.AddSubcommand(name, help);
  if (about != nullptr) command->AddOption("name", options->name, about)->Required();
  command->AddOption("--keyspace", options->keyspace,
                     "range-partitioned keyspace that stores the sagas (default: sagas)");
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

void AddSagas(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("saga", "Run multi-step workflows that are compensated on failure.");
  command->RequireSubcommand();
  const auto options = std::make_shared<SagaOptions>();
  const auto step = [&options](Command& c) {
    return c.AddOption("step", options->word, "step ID");
  };
  const auto wait = [&options](Command& c) {
    c.AddOption("--wait", options->wait_s,
                "seconds to wait for the saga to end, at most 60 (default: no wait)");
  };
  AddSagaAction(*command, run, "apply",
                "Validate and store a saga definition, or a new version of one.", Apply, options,
                "JSON or YAML definition file (docs/use/sagas.md), or - for standard input");
  AddSagaAction(*command, run, "definitions", "List saga definitions.", Definitions, options,
                nullptr);
  Command& start =
      AddSagaAction(*command, run, "start",
                    "Start a saga. With --wait, the exit code is 0 if it completed, 4 if it was "
                    "compensated, and 7 if it has not ended.",
                    Start, options, "definition name");
  start.AddOption("--id", options->id,
                  "saga ID; a retry with the same ID starts no second saga (default: random)");
  start.AddOption("--input", options->value, "JSON input (default: {})");
  wait(start);
  AddSagaAction(*command, run, "ls", "List open sagas and those that ended in the last day.",
                ListSagas, options, nullptr)
      .AddOption("--state", options->state,
                 "filter by state: running, completed, compensating, compensated, stuck");
  Command& show =
      AddSagaAction(*command, run, "show", "Show a saga's state and steps.", Tell, options);
  show.AddFlag("--graph", options->graph, "show the dependencies between steps");
  wait(show);
  Command& signal =
      AddSagaAction(*command, run, "signal", "Send a signal to a saga.", Signal, options);
  signal.AddOption("signal", options->word, "signal name")->Required();
  signal.AddOption("value", options->value, "JSON value for later steps");
  AddSagaAction(*command, run, "cancel", "Cancel a saga and compensate its completed steps.",
                Cancel, options)
      .AddOption("--reason", options->value, "reason to record");
  step(AddSagaAction(*command, run, "retry", "Retry one stuck step, or all of them.", Retry,
                     options));
  Command& skip =
      AddSagaAction(*command, run, "skip", "Mark a stuck or waiting step as done.", Skip, options);
  step(skip)->Required();
  skip.AddOption("value", options->value, "JSON to use as the step's output");
}

}  // namespace coterie::cli
