// `coterie events`: streams of events, each of one thing that happened to something.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <utility>

#include "base/text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/data/stream_command.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

constexpr Duration kEventsTimeout = std::chrono::seconds(3);
constexpr int kWaitMs = 2000;

struct EventOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string keyspace;
  std::string stream;
  std::string type;
  std::vector<std::string> data;
  std::string expected = "any";
  std::string metadata;
  std::string id;
  std::string from;
  std::string category;
  std::string correlation;
  std::uint64_t count = 0;
  std::uint64_t at_ms = 0;
  std::uint64_t since_ms = 0;
  double pace = 0;  // 0: as fast as it goes
  bool backward = false;
  bool tombstone = false;
  bool snapshot = false;
  std::int64_t revision = 0;
};

Result<Json> Ask(const EventOptions& options, std::string method, std::string_view what,
                 std::string query = "", std::string body = "") {
  AdminRequest request{.method = std::move(method),
                       .path = fmt::format("/events/{}/{}", options.keyspace, what),
                       .query = std::move(query),
                       .body = std::move(body)};
  return AskCluster(options.cluster, std::move(request), kChangePatience);
}

int Append(const EventOptions& options) {
  Json events = Json::Array();
  for (const std::string& data : options.data) {
    Json event = Json::Object();
    event.Set("type", options.type);
    Result<Json> parsed = Json::Parse(data);
    if (parsed) {
      event.Set("data", std::move(*parsed));
    } else {
      event.Set("text", data);
    }
    if (!options.metadata.empty()) {
      Result<Json> metadata = Json::Parse(options.metadata);
      if (!metadata) return Complain(metadata.error());
      event.Set("metadata", std::move(*metadata));
    }
    if (!options.id.empty()) event.Set("id", options.id);
    events.Push(std::move(event));
  }
  Json write = Json::Object();
  write.Set("stream", options.stream)
      .Set("expected", options.expected)
      .Set("events", std::move(events));
  Json body = Json::Object();
  body.Set("writes", Json::Array().Push(std::move(write)));
  const Result<Json> done = Ask(options, "POST", "append", "", body.ToText());
  if (!done) return Complain(done.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson
                         ? done->ToText()
                         : fmt::format("{} is at revision {}; position {}", options.stream,
                                       (*done)["revisions"][std::size_t{0}].Int(),
                                       (*done)["position"].Int()));
  return kExitOk;
}

/// Asks for a change, and says that it was made.
int Change(const EventOptions& options, std::string_view what, const Json& body,
           const std::string& words) {
  const Result<Json> done = Ask(options, "POST", what, "", body.ToText());
  if (!done) return Complain(done.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson ? done->ToText() : words);
  return kExitOk;
}

int KeepSnapshot(const EventOptions& options) {
  Result<Json> parsed = Json::Parse(options.data.front());
  Json body = Json::Object();
  body.Set("stream", options.stream)
      .Set("revision", options.revision)
      .Set("data", parsed ? std::move(*parsed) : Json(options.data.front()));
  return Change(
      options, "snapshot", body,
      fmt::format("{} has a snapshot at revision {} or later.", options.stream, options.revision));
}

int Encrypt(const EventOptions& options) {
  return Change(
      options, "encrypt", Json::Object().Set("prefix", options.stream),
      fmt::format(
          "Each stream '{}...' is encrypted with its own key, stored in the keyspace event-keys.",
          options.stream));
}

int Shred(const EventOptions& options) {
  return Change(options, "shred", Json::Object().Set("stream", options.stream),
                fmt::format("Destroyed the key of {}. Backups of event-keys still contain it.",
                            options.stream));
}

std::string TextOfData(const Json& event) {
  const Json& data = event["data"];
  if (event["shredded"].Bool()) return "(shredded)";
  return data.kind() == Json::Kind::kText ? data.Text() : data.ToText();
}

/// Waits as long as it was from one event to the next, or a part of that.
void KeepPace(const EventOptions& options, std::int64_t from_ms, std::int64_t to_ms) {
  if (options.pace == 0 || from_ms == 0) return;
  std::fflush(stdout);
  const std::chrono::duration<double, std::milli> between(static_cast<double>(to_ms - from_ms));
  SleepFor(std::chrono::duration_cast<Duration>(between / options.pace));
}

/// `*last_ms`: when the last one that was shown happened; 0: there was none.
void Print(const EventOptions& options, const Json& page, std::int64_t* last_ms) {
  if (const Json& snapshot = page["snapshot"]; !snapshot.IsNull()) {
    fmt::print("{}\n", options.format == OutputFormat::kJson
                           ? Json::Object().Set("snapshot", snapshot).ToText()
                           : fmt::format("-\t{}/{}\t(snapshot)\t{}", options.stream,
                                         snapshot["revision"].Int(), TextOfData(snapshot)));
  }
  for (const Json& event : page["events"].items()) {
    const std::int64_t at_ms = event["time_ms"].Int();
    KeepPace(options, std::exchange(*last_ms, at_ms), at_ms);
    if (options.format == OutputFormat::kJson) {
      fmt::print("{}\n", event.ToText());
      continue;
    }
    fmt::print("{}\t{}/{}\t{}\t{}\n", event["position"].Int(), event["stream"].Text(),
               event["revision"].Int(), event["type"].Text(), TextOfData(event));
  }
  std::fflush(stdout);
}

/// The stream, or the index, that is read; "": all events.
std::string SourceOf(const EventOptions& options) {
  if (!options.category.empty()) return "$ce-" + options.category;
  if (!options.type.empty()) return "$et-" + options.type;
  if (!options.correlation.empty()) return "$bc-" + options.correlation;
  return options.stream;
}

int ReadOrFollow(const EventOptions& options, bool follows) {
  std::string from = options.from;
  std::uint64_t left = options.count;
  std::int64_t last_ms = 0;
  for (bool first = true;; first = false) {
    std::string query = fmt::format("stream={}&backward={}", text::PercentEncode(SourceOf(options)),
                                    options.backward ? 1 : 0);
    if (!from.empty()) query += "&from=" + from;
    if (options.snapshot && first) query += "&snapshot=1";
    if (options.at_ms != 0) query += fmt::format("&at_ms={}", options.at_ms);
    if (options.since_ms != 0 && first) query += fmt::format("&since_ms={}", options.since_ms);
    if (options.count != 0) query += fmt::format("&count={}", std::min<std::uint64_t>(left, 1000));
    if (follows) query += fmt::format("&wait_ms={}", kWaitMs);
    const Result<Json> page = Ask(options, "GET", "read", std::move(query));
    if (!page) return Complain(page.error());
    Print(options, *page, &last_ms);
    const std::uint64_t seen = (*page)["events"].items().size();
    if (options.count != 0 && seen >= left) return kExitOk;
    left -= options.count != 0 ? seen : 0;
    if (!follows && !(*page)["more"].Bool()) return kExitOk;
    from = fmt::to_string((*page)["next"].Int());
  }
}

int Read(const EventOptions& options) { return ReadOrFollow(options, /*follows=*/false); }
int Subscribe(const EventOptions& options) { return ReadOrFollow(options, /*follows=*/true); }

int ListEventStreams(const EventOptions& options) {
  std::string after;
  Json all = Json::Array();
  if (options.format == OutputFormat::kText) {
    fmt::print("{:<40} {:>10} {:>10}  state\n", "stream", "first", "next");
  }
  for (bool more = true; more;) {
    const Result<Json> page =
        Ask(options, "GET", "streams",
            fmt::format("prefix={}&after={}", text::PercentEncode(options.stream),
                        text::PercentEncode(after)));
    if (!page) return Complain(page.error());
    for (const Json& one : (*page)["streams"].items()) {
      after = one["stream"].Text();
      if (after.starts_with('$') && !options.stream.starts_with('$')) continue;
      all.Push(one);
      if (options.format == OutputFormat::kJson) continue;
      fmt::print("{:<40} {:>10} {:>10}  {}\n", after, one["first"].Int(), one["next"].Int(),
                 one["state"].Text());
    }
    more = (*page)["more"].Bool();
  }
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", all.ToText());
  return kExitOk;
}

int End(const EventOptions& options) {
  Json body = Json::Object();
  body.Set("stream", options.stream)
      .Set("expected", options.expected)
      .Set("tombstone", options.tombstone ? "1" : "0");
  return Change(options, "end", body,
                fmt::format("{} is {}.", options.stream,
                            options.tombstone ? "permanently deleted" : "deleted"));
}

int Subscriptions(const EventOptions& options) {
  const Result<Json> all = Ask(options, "GET", "subscriptions");
  if (!all) return Complain(all.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", all->ToText());
    return kExitOk;
  }
  fmt::print("{:<24} {:<24} {:>10} {:>8} {:>8} {:>10}\n", "stream", "group", "next", "given",
             "parked", "consumers");
  for (const Json& one : (*all)["subscriptions"].items()) {
    const std::string& stream = one["stream"].Text();
    fmt::print("{:<24} {:<24} {:>10} {:>8} {:>8} {:>10}\n", stream.empty() ? "$all" : stream,
               one["group"].Text(), one["next"].Int(), one["given"].Int(), one["parked"].Int(),
               one["consumers"].Int());
  }
  return kExitOk;
}

/// Every replica's chain, from the first event to the last that it has.
struct Verified {
  std::string node;
  std::int64_t position = 0;
  std::string chain;
  std::int64_t broken = 0;
};

Result<Verified> VerifyAt(const EventOptions& options, const NodeView& node) {
  Verified done{.node = node.name};
  for (bool more = true; more && done.broken == 0;) {
    AdminRequest request{.node = node.admin,
                         .method = "GET",
                         .path = fmt::format("/events/{}/verify", options.keyspace),
                         .query = fmt::format("after={}&chain={}", done.position, done.chain)};
    COT_ASSIGN(const Json page, std::move(CallAdmin({std::move(request)}, kChangePatience)[0]));
    done.broken = page["broken"].Int();
    done.position = page["verified"].Int();
    done.chain = page["chain"].Text();
    more = page["more"].Bool();
  }
  return done;
}

int Verify(const EventOptions& options) {
  const Result<std::vector<NodeView>> nodes = FindNodes(options.cluster, kEventsTimeout);
  if (!nodes) return Complain(nodes.error());
  Json all = Json::Array();
  std::map<std::int64_t, std::string> chains;
  bool sound = true;
  for (const NodeView& node : *nodes) {
    if (node.standing == Standing::kOutside || !node.report) continue;
    const Result<Verified> done = VerifyAt(options, node);
    if (!done) return Complain(done.error());
    const std::string& known =
        done->broken != 0 ? done->chain : chains.emplace(done->position, done->chain).first->second;
    const bool good = done->broken == 0 && known == done->chain;
    sound = sound && good;
    all.Push(Json::Object()
                 .Set("node", done->node)
                 .Set("events", done->position)
                 .Set("chain", done->chain)
                 .Set("broken", done->broken));
    if (options.format == OutputFormat::kJson) continue;
    fmt::print("{:<8} {}\n", done->node,
               done->broken != 0 ? fmt::format("BROKEN at position {}", done->broken)
               : !good           ? std::string("DIVERGED from the other replicas")
                                 : fmt::format("{} events, {}", done->position, done->chain));
  }
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", all.ToText());
  return sound ? kExitOk : kExitCheckFailed;
}

/// The options with which `read` and `subscribe` select events.
void AddSelection(Command& command, EventOptions& options) {
  command.AddOption("--category", options.category,
                    "only events of the streams named CATEGORY-...");
  command.AddOption("--type", options.type, "only events of this type");
  command.AddOption("--correlation", options.correlation, "only events with this correlation id");
  command.AddOption("--from", options.from,
                    "start at this stream revision, or global position without a stream");
  command.AddOption("--since-ms", options.since_ms, "start at this Unix time in milliseconds");
  command.AddOption("--count", options.count, "maximum number of events");
  command
      .AddOption("--pace", options.pace,
                 "replay at this multiple of the original speed: 1 is real time, 60 is a minute "
                 "per second")
      ->Positive();
}

Command& AddEventsAction(Command& parent, Run& run, const std::string& name,
                         const std::string& help, int (*perform)(const EventOptions&)) {
  Command* command = parent.AddSubcommand(name, help);
  const auto options = std::make_shared<EventOptions>();
  command->AddOption("keyspace", options->keyspace, "name of an events keyspace")->Required();
  const auto stream = [&](const std::string& about) {
    return command->AddOption("stream", options->stream, about);
  };
  const auto expected = [&](const std::string& usual) {
    options->expected = usual;
    command
        ->AddOption(
            "--expected", options->expected,
            "expected stream revision: any, none, exists or a number (default: " + usual + ")")
        ->TypeName("REVISION")
        ->Keywords({"any", "none", "exists"});
  };
  if (name == "append") {
    stream("stream name, such as order-17 (its category is order)")->Required();
    command->AddOption("type", options->type, "event type, such as OrderPlaced")->Required();
    command->AddOption("data", options->data, "payload of each event, as JSON or text")->Required();
    expected("any");
    command->AddOption("--metadata", options->metadata,
                       R"(event metadata as JSON, such as {"$correlationId":"c1"})");
    command->AddOption("--id", options->id, "event UUID, which makes the append idempotent");
  } else if (name == "read" || name == "subscribe") {
    stream("stream name (default: all events)");
    AddSelection(*command, *options);
  }
  if (name == "read") {
    command->AddFlag("--backward", options->backward, "read the newest events first");
    command->AddOption("--at-ms", options->at_ms, "read as of this Unix time in milliseconds");
    command->AddFlag("--snapshot", options->snapshot,
                     "print the stream's snapshot and only the events after it");
  }
  if (name == "snapshot") {
    stream("stream name")->Required();
    command
        ->AddOption("revision", options->revision,
                    "revision of the last event that the snapshot covers")
        ->Required();
    command->AddOption("data", options->data, "snapshot state, as JSON or text")
        ->Required()
        ->ValueCount(1);
  }
  if (name == "encrypt") {
    command
        ->AddOption("prefix", options->stream,
                    "stream name prefix, such as customer-; '' matches all streams")
        ->Required();
  }
  if (name == "shred") stream("name of an encrypted stream")->Required();
  if (name == "ls") stream("only streams with this prefix; $ce-, $et- and $bc- are indexes");
  if (name == "delete") {
    stream("stream name")->Required();
    expected("exists");
    command->AddFlag("--tombstone", options->tombstone,
                     "delete permanently: the stream can never be appended to again");
  }
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

void AddEvents(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("events", "Append to, read, follow and verify event streams.");
  command->RequireSubcommand();
  command->SetFooter(R"(Examples:
  coterie keyspace create orders --model events
  coterie events append orders order-17 OrderPlaced '{"total": 40}' --expected none
  coterie events append orders order-17 OrderPaid '{}' --expected 0
  coterie events read orders --category order
  coterie events snapshot orders order-17 1 '{"paid": true}'
  coterie events read orders order-17 --snapshot
  coterie events encrypt orders customer-
  coterie events append orders customer-4 Moved '{"city": "Ghent"}'
  coterie events shred orders customer-4
  coterie events verify orders)");
  AddEventsAction(*command, run, "append",
                  "Append events to a stream, optionally only at an expected revision.", Append);
  AddEventsAction(*command, run, "read", "Print events: position, stream and revision, type, data.",
                  Read);
  AddEventsAction(*command, run, "subscribe", "Print events, then follow new ones.", Subscribe);
  AddEventsAction(*command, run, "ls", "List event streams.", ListEventStreams);
  AddEventsAction(*command, run, "delete",
                  "Delete a stream. It can be recreated unless --tombstone is given.", End);
  AddEventsAction(*command, run, "snapshot",
                  "Store a snapshot of a stream's state, so that readers can skip earlier events.",
                  KeepSnapshot);
  AddEventsAction(*command, run, "encrypt",
                  "Encrypt each stream whose name has this prefix with its own key.", Encrypt);
  AddEventsAction(
      *command, run, "shred",
      "Destroy a stream's encryption key, which makes its data unreadable, including in backups of "
      "the keyspace.",
      Shred);
  AddEventsAction(*command, run, "subscriptions",
                  "List persistent subscriptions and their progress.", Subscriptions);
  AddEventsAction(
      *command, run, "verify",
      "Verify the hash chain of the events on every replica. Exits with 8 on a mismatch.", Verify);
}

}  // namespace coterie::cli
