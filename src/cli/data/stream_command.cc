// `coterie stream`: streams, and their records, used without any client.
#include "cli/data/stream_command.h"
#include "cli/common/cluster_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <iostream>
#include <memory>
#include <utility>

#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"

namespace coterie::cli {
namespace {

constexpr Duration kStreamTimeout = std::chrono::seconds(3);
/// One request of `produce` from a pipe.
constexpr std::size_t kLinesInBatch = 1000;
constexpr std::size_t kBytesInBatch = 256u << 10;
constexpr int kWaitMs = 1000;

struct StreamOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  WantedStream wanted;
  std::string confine_to;
  std::string leaders_in;
  std::int64_t partition = -1;
  std::string key;
  std::vector<std::string> values;
  std::string from = "start";
  std::uint64_t count = 0;
  bool follow = false;
  bool committed = false;
  std::string before;
  const std::string& name() const { return wanted.name; }
};

Result<Json> Ask(const StreamOptions& options, std::string method, std::string path,
                 std::string query = "", std::string body = "") {
  AdminRequest request{.method = std::move(method),
                       .path = std::move(path),
                       .query = std::move(query),
                       .body = std::move(body)};
  return AskCluster(options.cluster, std::move(request), kChangePatience);
}

int Print(const StreamOptions& options, const Result<Json>& answer, const std::string& text) {
  if (!answer) return Complain(answer.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson ? answer->ToText() : text);
  return kExitOk;
}

int ListStreams(const StreamOptions& options) {
  const Result<Json> all = Ask(options, "GET", "/streams");
  if (!all) return Complain(all.error());
  if (options.format == OutputFormat::kJson) return Print(options, all, "");
  std::size_t width = 6;
  for (const Json& one : (*all)["streams"].items()) {
    width = std::max(width, one["name"].Text().size());
  }
  fmt::print("{:<{}}  partitions  settings\n", "stream", width);
  for (const Json& one : (*all)["streams"].items()) {
    fmt::print("{:<{}}  {:>10}  {}\n", one["name"].Text(), width, one["partitions"].Int(),
               one["settings"].items().empty() ? "-" : one["settings"].ToText());
  }
  return kExitOk;
}

int Create(const StreamOptions& options) {
  WantedStream wanted = options.wanted;
  if (!options.confine_to.empty()) wanted.settings.push_back("confine.to=" + options.confine_to);
  if (!options.leaders_in.empty()) wanted.settings.push_back("leaders.in=" + options.leaders_in);
  return Print(
      options, MakeStream(options.cluster, wanted),
      fmt::format("Created {}: {} partitions.", options.name(), options.wanted.partitions));
}

int Remove(const StreamOptions& options) {
  return Print(options, Ask(options, "DELETE", "/streams/" + options.name()),
               fmt::format("Removed {}.", options.name()));
}

int Describe(const StreamOptions& options) {
  const Result<Json> stream = DescribeStream(options.cluster, options.name());
  if (!stream) return Complain(stream.error());
  if (options.format == OutputFormat::kJson) return Print(options, stream, "");
  fmt::print("{}: {} partitions; settings {}\n{:>9}  {:<8} {:>12} {:>12} {:>12}  replicas\n",
             options.name(), (*stream)["partitions"].Int(), (*stream)["settings"].ToText(),
             "partition", "leader", "start", "end", "records");
  for (const Json& one : (*stream)["all"].items()) {
    std::string replicas;
    for (const Json& node : one["replicas"].items()) {
      replicas += (replicas.empty() ? "" : ", ") + node.Text();
    }
    const bool known = !one["end"].IsNull();
    const auto number = [&](std::int64_t n) { return known ? fmt::to_string(n) : "?"; };
    fmt::print("{:>9}  {:<8} {:>12} {:>12} {:>12}  {}\n", one["number"].Int(),
               one["leader"].IsNull() ? "nobody" : one["leader"].Text(), number(one["start"].Int()),
               number(one["end"].Int()), number(one["end"].Int() - one["start"].Int()), replicas);
  }
  return kExitOk;
}

Result<Json> Produce(const StreamOptions& options, const std::vector<std::string>& values) {
  Json records = Json::Array();
  for (const std::string& value : values) {
    Json record = Json::Object();
    if (!options.key.empty()) record.Set("key", options.key);
    records.Push(std::move(record.Set("value", value)));
  }
  Json body = Json::Object();
  body.Set("records", std::move(records));
  return Ask(options, "POST", fmt::format("/streams/{}/records", options.name()),
             options.partition < 0 ? "" : fmt::format("partition={}", options.partition),
             body.ToText());
}

int ProduceCommand(const StreamOptions& options) {
  const auto done = [&](const Result<Json>& answer) {
    return Print(options, answer,
                 !answer
                     ? ""
                     : fmt::format("partition {}, offsets {} to {}", (*answer)["partition"].Int(),
                                   (*answer)["first"].Int(), (*answer)["last"].Int()));
  };
  if (!options.values.empty()) return done(Produce(options, options.values));
  std::vector<std::string> lines;
  std::size_t bytes = 0;
  for (std::string line; std::getline(std::cin, line);) {
    bytes += line.size();
    lines.push_back(std::move(line));
    if (lines.size() < kLinesInBatch && bytes < kBytesInBatch) continue;
    const int code = done(Produce(options, std::exchange(lines, {})));
    if (code != kExitOk) return code;
    bytes = 0;
  }
  return lines.empty() ? kExitOk : done(Produce(options, lines));
}

struct Cursor {
  std::int64_t partition;
  std::string from;
  std::int64_t end = 0;  // of the partition when it was first read
};

/// Prints a page, and moves on. Answers how many records there were.
Result<std::uint64_t> ReadPage(const StreamOptions& options, Cursor& cursor, std::uint64_t count,
                               int wait_ms) {
  std::string query = fmt::format("partition={}&from={}&committed={}&wait_ms={}", cursor.partition,
                                  cursor.from, options.committed ? 1 : 0, wait_ms);
  if (count > 0) query += fmt::format("&count={}", count);
  COT_ASSIGN(
      const Json page,
      Ask(options, "GET", fmt::format("/streams/{}/records", options.name()), std::move(query)));
  for (const Json& record : page["records"].items()) {
    if (options.format == OutputFormat::kJson) {
      Json placed = record;
      fmt::print("{}\n", placed.Set("partition", cursor.partition).ToText());
    } else if (record["key"].IsNull()) {
      fmt::print("{}\n", record["value"].Text());
    } else {
      fmt::print("{}\t{}\n", record["key"].Text(), record["value"].Text());
    }
  }
  std::fflush(stdout);
  cursor.from = fmt::to_string(page["next"].Int());
  if (cursor.end == 0) cursor.end = page["end"].Int();
  return page["records"].items().size();
}

bool IsAtEnd(const Cursor& cursor) { return std::stoll(cursor.from) >= cursor.end; }

int Consume(const StreamOptions& options) {
  std::vector<Cursor> cursors;
  if (options.partition >= 0) {
    cursors.push_back({options.partition, options.from});
  } else {
    const Result<Json> stream = DescribeStream(options.cluster, options.name());
    if (!stream) return Complain(stream.error());
    for (std::int64_t n = 0; n < (*stream)["partitions"].Int(); ++n) {
      cursors.push_back({n, options.from});
    }
  }
  std::uint64_t left = options.count;
  for (int wait_ms = 0;;) {
    std::uint64_t seen = 0;
    for (Cursor& cursor : cursors) {
      const auto read = ReadPage(options, cursor, left, wait_ms);
      if (!read) return Complain(read.error());
      seen += *read;
      if (options.count > 0 && *read >= left) return kExitOk;
      left -= options.count > 0 ? *read : 0;
    }
    if (!options.follow && std::ranges::all_of(cursors, IsAtEnd)) return kExitOk;
    wait_ms = seen > 0 ? 0 : std::max(1, kWaitMs / static_cast<int>(cursors.size()));
  }
}

int Trim(const StreamOptions& options) {
  const Result<Json> done =
      Ask(options, "POST", fmt::format("/streams/{}/trim", options.name()),
          fmt::format("partition={}&before={}", options.partition, options.before));
  return Print(options, done,
               !done ? ""
                     : fmt::format("Partition {} now starts at offset {}.",
                                   (*done)["partition"].Int(), (*done)["start"].Int()));
}

Command& AddStreamAction(Command& parent, Run& run, const std::string& name,
                         const std::string& help, int (*perform)(const StreamOptions&),
                         const std::shared_ptr<StreamOptions>& options, bool about_one = true) {
  Command* command = parent.AddSubcommand(name, help);
  if (about_one) {
    command->AddOption("stream", options->wanted.name, "stream name (the Kafka topic)")->Required();
  }
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

Result<Json> MakeStream(const ClusterChoice& cluster, const WantedStream& wanted) {
  Json body = Json::Object();
  body.Set("name", wanted.name).Set("partitions", fmt::to_string(wanted.partitions));
  if (!wanted.keyspace.empty()) body.Set("keyspace", wanted.keyspace);
  for (const std::string& setting : wanted.settings) {
    const std::size_t equals = setting.find('=');
    if (equals == std::string::npos) {
      return Fail(
          ErrorCode::kInvalidArgument,
          fmt::format("Invalid setting '{}': expected name=value, such as retention.ms=3600000.",
                      setting));
    }
    body.Set(setting.substr(0, equals), setting.substr(equals + 1));
  }
  AdminRequest request{.method = "POST", .path = "/streams", .body = body.ToText()};
  return AskCluster(cluster, std::move(request), kChangePatience);
}

Result<Json> DescribeStream(const ClusterChoice& cluster, const std::string& name) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(cluster, kStreamTimeout));
  std::vector<AdminRequest> requests;
  for (const NodeView& node : nodes) {
    if (node.standing == Standing::kOutside) continue;
    requests.push_back({.node = node.admin, .method = "GET", .path = "/streams/" + name});
  }
  Result<Json> stream = Fail(ErrorCode::kConnectFailed, "No node answers.");
  std::vector<Json> partitions;
  for (Result<Json>& answer : CallAdmin(std::move(requests), kStreamTimeout)) {
    if (!answer) {
      if (!stream && answer.error().code != ErrorCode::kConnectFailed) stream = std::move(answer);
      continue;
    }
    const std::vector<Json>& told = (*answer)["all"].items();
    if (partitions.size() < told.size()) partitions.resize(told.size());
    for (std::size_t i = 0; i < told.size(); ++i) {
      if (partitions[i].IsNull() || !told[i]["end"].IsNull()) partitions[i] = told[i];
    }
    stream = std::move(answer);
  }
  if (!stream) return stream;
  Json all = Json::Array();
  for (Json& partition : partitions) all.Push(std::move(partition));
  Json merged = Json::Object();
  merged.Set("name", name)
      .Set("partitions", (*stream)["partitions"])
      .Set("settings", (*stream)["settings"])
      .Set("all", std::move(all));
  return merged;
}

void AddStreams(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "stream", "Create, produce to, consume from, trim and drop streams (Kafka topics).");
  command->RequireSubcommand();
  command->SetFooter(R"(Examples:
  coterie stream create clicks --partitions 12 --set retention.ms=3600000
  coterie stream produce clicks --key alice '/cart'
  printf 'one line\nanother\n' | coterie stream produce clicks
  coterie stream consume clicks)");
  const auto options = std::make_shared<StreamOptions>();
  AddStreamAction(*command, run, "ls", "List streams.", ListStreams, options, /*about_one=*/false);
  Command& create = AddStreamAction(*command, run, "create", "Create a stream.", Create, options);
  create.AddOption("--partitions", options->wanted.partitions, "number of partitions (default: 1)");
  create.AddOption(
      "--keyspace", options->wanted.keyspace,
      "keyspace that stores the stream and determines its guarantees (default: streams)");
  create
      .AddOption("--confine-to", options->confine_to,
                 "store the records only in these data centers, separated by commas")
      ->TypeName("NAMES");
  create.AddOption("--leaders-in", options->leaders_in, "prefer leaders in this data center")
      ->TypeName("NAME");
  create.AddOption("--set", options->wanted.settings,
                   "Kafka topic setting as name=value; repeatable");
  AddStreamAction(*command, run, "describe",
                  "Show a stream's settings and each partition's leader, offsets and replicas.",
                  Describe, options);
  Command& produce = AddStreamAction(*command, run, "produce",
                                     "Append records from the arguments, or one per line of stdin.",
                                     ProduceCommand, options);
  produce.AddOption("value", options->values, "record values");
  produce.AddOption("--key", options->key,
                    "key of the records; records with the same key go to the same partition");
  produce.AddOption("--partition", options->partition,
                    "partition number (default: chosen by the key, or any)");
  Command& consume = AddStreamAction(*command, run, "consume", "Print records as key, tab, value.",
                                     Consume, options);
  consume.AddOption("--partition", options->partition, "partition number (default: all)");
  consume
      .AddOption("--from", options->from,
                 "where to start: start, end or an offset (default: start)")
      ->TypeName("OFFSET")
      ->Keywords({"start", "end"});
  consume.AddOption("--count", options->count, "maximum number of records (default: all)");
  consume.AddFlag("--follow", options->follow, "keep waiting for new records");
  consume.AddFlag("--committed", options->committed,
                  "read only committed records (read_committed)");
  Command& trim = AddStreamAction(*command, run, "trim",
                                  "Delete the oldest records of a partition.", Trim, options);
  trim.AddOption("--partition", options->partition, "partition number")->Required();
  trim.AddOption("--before", options->before, "offset of the first record to keep, or end")
      ->TypeName("OFFSET")
      ->Keywords({"end"})
      ->Required();
  AddStreamAction(*command, run, "drop", "Drop a stream and all its records.", Remove, options);
}

}  // namespace coterie::cli
