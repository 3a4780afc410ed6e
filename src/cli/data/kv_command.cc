// `coterie kv`: reads and writes keys without a client library.
#include <fmt/format.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/keyspace/keyspace_request.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {
namespace {

struct KvOptions : KeyspaceRequest {
  std::string key;
  std::string value;
  std::string end;
  std::string prefix;
  std::uint32_t limit = 100;
  bool reverse = false;
  std::uint64_t at_ms = 0;
  std::vector<std::string> steps;
  std::string id;
};

Json Operation(std::string_view op, std::string key) {
  Json operation = Json::Object();
  operation.Set("op", op).Set("key", std::move(key));
  return operation;
}

/// The first word of `text`, which is cut off.
std::string NextWord(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  const std::size_t end = std::min(text.find(' '), text.size());
  const std::string word(text.substr(0, end));
  text.remove_prefix(std::min(end + 1, text.size()));
  return word;
}

/// "put alice 10" as JSON; a value is all that follows the key. Error kInvalidArgument.
Result<Json> StepOf(std::string_view text) {
  const std::string whole(text);
  const std::string op = NextWord(text);
  const std::string key = NextWord(text);
  const auto bad = [&](std::string_view why) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}': {}", whole, why));
  };
  if (op == "scan") {
    Json scan = Json::Object();
    scan.Set("op", "scan").Set("from", key).Set("to", NextWord(text));
    return scan;
  }
  if (key.empty()) return bad("a step is an operation and a key");
  Json step = Operation(op, key);
  if (op == "get" || op == "delete") {
    if (text.empty()) return step;
    return bad("nothing may follow the key");
  }
  if (op == "put") return std::move(step.Set("value", text));
  // "expect KEY" alone: that there is none.
  if (op == "expect") return std::move(step.Set("value", text.empty() ? Json() : Json(text)));
  if (op == "add") {
    const auto amount = text::ParseInt<std::int64_t>(text);
    if (!amount) return bad("the amount must be a whole number");
    return std::move(step.Set("amount", *amount));
  }
  return bad("the operations are get, scan, put, delete, add and expect");
}

Result<Json> Ask(const KvOptions& options, Json operations) {
  Json body = Json::Object();
  body.Set("operations", std::move(operations));
  if (options.at_ms != 0) body.Set("at_ms", options.at_ms);
  AdminRequest request{.method = "POST",
                       .path = fmt::format("/keyspaces/{}/txn", options.keyspace),
                       .query = options.id.empty() ? "" : "id=" + options.id,
                       .body = body.ToText()};
  return AskCluster(options.cluster, std::move(request), kChangePatience);
}

void PrintAnswer(const Json& answer) {
  for (const Json& item : answer["items"].items()) {
    fmt::print("{} {}\n", item["key"].Text(), item["value"].Text());
  }
  if (!answer["limit_reached"].IsNull()) {
    fmt::print(stderr, "The scan stopped at its limit. Continue after the last key.\n");
  }
  const Json& value = answer["value"];
  if (!value.IsNull()) fmt::print("{}\n", value.Text());
}

/// Prints the answers, a line each; of a transaction that was not done, why.
int Finish(const KvOptions& options, const Result<Json>& done) {
  if (!done) return Complain(done.error());
  const bool committed = (*done)["committed"].Bool();
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", done->ToText());
  } else if ((*done)["before"].Bool()) {
    fmt::print(stderr, "Its id was used before: that one is {}.\n",
               committed ? "committed" : "given up");
  } else if (!committed) {
    fmt::print(stderr, "Nothing is done: '{}' is not as expected.\n", (*done)["unexpected"].Text());
  } else {
    for (const Json& answer : (*done)["results"].items()) PrintAnswer(answer);
  }
  return committed ? kExitOk : kExitRefused;
}

int One(const KvOptions& options, Json operation) {
  Json operations = Json::Array();
  operations.Push(std::move(operation));
  return Finish(options, Ask(options, std::move(operations)));
}

int Get(const KvOptions& options) {
  Json operations = Json::Array();
  operations.Push(Operation("get", options.key));
  const Result<Json> done = Ask(options, std::move(operations));
  if (done && (*done)["results"][std::size_t{0}]["value"].IsNull() &&
      options.format == OutputFormat::kText) {
    return Complain(Error{ErrorCode::kKeyNotFound, Outcome::kNotApplied, options.key});
  }
  return Finish(options, done);
}

int Put(const KvOptions& options) {
  return One(options, std::move(Operation("put", options.key).Set("value", options.value)));
}

/// Part by part, until a node says that nothing is left. What is late is asked for again: a key
/// goes once.
int DeletePrefix(const KvOptions& options) {
  constexpr int kLateMax = 5;  // in a row
  std::int64_t removed = 0;
  int late = 0;
  for (bool more = true; more;) {
    AdminRequest request{.method = "POST",
                         .path = fmt::format("/keyspaces/{}/remove", options.keyspace),
                         .body = Json::Object().Set("prefix", options.prefix).ToText()};
    const Result<Json> part = AskCluster(options.cluster, std::move(request), kChangePatience);
    if (!part && part.error().code == ErrorCode::kTimedOut && ++late < kLateMax) continue;
    if (!part) {
      if (removed > 0) fmt::print(stderr, "{} removed until then.\n", removed);
      return Complain(part.error());
    }
    late = 0;
    removed += (*part)["removed"].Int();
    more = (*part)["more"].Bool();
  }
  const bool json = options.format == OutputFormat::kJson;
  fmt::print("{}\n", json ? Json::Object().Set("removed", removed).ToText()
                          : fmt::format("{} removed", removed));
  return kExitOk;
}

int Delete(const KvOptions& options) {
  if (options.key.empty() == options.prefix.empty()) {
    return Complain(
        Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied, "Give either a key or --prefix."});
  }
  return options.prefix.empty() ? One(options, Operation("delete", options.key))
                                : DeletePrefix(options);
}

int Scan(const KvOptions& options) {
  Json scan = Json::Object();
  scan.Set("op", "scan")
      .Set("from", options.key)
      .Set("to", options.end)
      .Set("limit", options.limit)
      .Set("reverse", options.reverse);
  return One(options, std::move(scan));
}

int Transact(KvOptions options) {
  Json operations = Json::Array();
  for (const std::string& text : options.steps) {
    Result<Json> step = StepOf(text);
    if (!step) return Complain(step.error());
    operations.Push(std::move(*step));
  }
  // Only range keyspaces record transaction ids.
  const Result<Json> keyspace =
      AskCluster(options.cluster, {.method = "GET", .path = "/keyspaces/" + options.keyspace},
                 kChangePatience);
  if (!keyspace) return Complain(keyspace.error());
  const bool has_ids = (*keyspace)["partition"].Text() == "range";
  if (has_ids && options.id.empty()) options.id = NewTransactionId();
  const Result<Json> done = Ask(options, std::move(operations));
  if (has_ids && !done && done.error().outcome == Outcome::kUnknown) {
    SayHowToAsk(options.keyspace, options.id);
  }
  return Finish(options, done);
}

Command& AddKvAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                     std::function<int(const KvOptions&)> perform,
                     const std::shared_ptr<KvOptions>& options) {
  return AddKeyspaceRequest(parent, run, name, help, *options, "the keyspace",
                            [options, perform = std::move(perform)] { return perform(*options); });
}

}  // namespace

void AddKv(Command& app, Run& run) {
  Command* command = app.AddSubcommand("kv", "Read and write the keys of a keyspace.");
  command->RequireSubcommand();
  const auto options = std::make_shared<KvOptions>();
  const auto key = [&options](Command& c) {
    c.AddOption("key", options->key, "the key")->Required();
  };
  const auto at = [&options](Command& c) {
    c.AddOption(
        "--at-ms", options->at_ms,
        "range keyspaces: read as of this Unix time in milliseconds, at most 10 minutes ago "
        "unless `coterie set history` allows more");
  };
  Command& get = AddKvAction(*command, run, "get", "Print the value of a key.", Get, options);
  key(get);
  at(get);
  Command& put = AddKvAction(*command, run, "put", "Set the value of a key.", Put, options);
  key(put);
  put.AddOption("value", options->value, "the new value")->Required();
  Command& remove = AddKvAction(*command, run, "delete", "Delete a key, or all keys with a prefix.",
                                Delete, options);
  remove.AddOption("key", options->key, "the key, unless --prefix is given");
  remove.AddOption("--prefix", options->prefix,
                   "raft and primary keyspaces: delete all keys with this prefix, 2,000 at a time");
  Command& scan = AddKvAction(
      *command, run, "scan",
      "Print keys and values in key order (raft, primary and pbft keyspaces).", Scan, options);
  scan.AddOption("--from", options->key, "the first key");
  scan.AddOption("--to", options->end, "stop before this key");
  scan.AddOption("--limit", options->limit, "the maximum number of keys")->ShowDefault();
  scan.AddFlag("--reverse", options->reverse, "print in descending order");
  at(scan);
  Command& txn = AddKvAction(*command, run, "txn",
                             "Run several steps atomically (raft, primary and pbft keyspaces).",
                             Transact, options);
  txn.AddOption("--id", options->id,
                "range keyspaces: an id for `coterie txn status`; a retry with it is applied once");
  txn.AddOption(
         "steps", options->steps,
         "each in quotes: 'get K', 'scan FROM TO', 'put K VALUE', 'delete K', 'add K N', "
         "'expect K VALUE' (aborts unless K has that value; without VALUE, unless K is absent)")
      ->Required();
}

}  // namespace coterie::cli
