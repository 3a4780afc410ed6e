#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/bft/bft_asking.h"
#include "cli/cluster/settings_view.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/keyspace_text.h"
#include "cli/config/settings.h"
#include "cli/data/stream_command.h"
#include "cli/keyspace/alter_command.h"
#include "cli/keyspace/shard_command.h"
#include "client/cluster_nodes.h"
#include "client/keyspace_view.h"
#include "client/listed.h"
#include "client/placement_view.h"
#include "client/process.h"
#include "client/replace_keyspace.h"
#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/proofs.h"
#include "keyspace/read_consistency.h"
#include "keyspace/redis_database.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"

namespace coterie::cli {
namespace {

constexpr Duration kKeyspaceTimeout = 2s;

struct KeyspaceOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name;
  std::string with;
  // Words as given; "" and absent numbers have the kind's default.
  std::string replication;
  std::string conflict;
  std::string durability;
  std::string ack;
  std::string on_timeout;
  std::string partition;
  std::string model;
  WantedStream stream;
  std::string retention;
  std::string history;
  bool strict = false;
  bool keep_grants = false;
  bool discards_effects = false;
  std::vector<std::string> split_at;
  std::string read_level;
  bool tests = false;
  std::uint32_t copies = 0;
  std::uint32_t replicas = 3;
  std::uint32_t read = 0;
  std::uint32_t write = 0;
  std::uint32_t shards = 0;
  bool colocated = false;
  std::string redis_database;
  PlacementFlags placement;
  bool replicas_given = false;
  bool yes = false;
};

/// What the flags say, without the defaults. Error kInvalidArgument.
Result<keyspace::Promise> FromFlags(const KeyspaceOptions& options) {
  keyspace::Promise promise{.name = options.name,
                            .replicas = options.replicas,
                            .read = options.read,
                            .write = options.write,
                            .shards = options.shards,
                            .copies = options.copies,
                            .split_at = options.split_at};
  if (!options.replication.empty()) {
    COT_ASSIGN(promise.replication, keyspace::ParseReplication(options.replication));
  }
  if (!options.conflict.empty()) {
    COT_ASSIGN(promise.conflict, keyspace::ParseConflict(options.conflict));
  }
  if (!options.durability.empty()) {
    COT_ASSIGN(promise.durability, keyspace::ParseDurability(options.durability));
  }
  if (!options.ack.empty()) {
    COT_ASSIGN(promise.ack, keyspace::ParseAck(options.ack));
  }
  if (!options.on_timeout.empty()) {
    COT_ASSIGN(promise.on_timeout, keyspace::ParseOnTimeout(options.on_timeout));
  }
  if (!options.partition.empty()) {
    COT_ASSIGN(promise.partition, keyspace::ParsePartition(options.partition));
  }
  if (options.model == "redis" && !options.partition.empty() && !keyspace::HoldsRedis(promise)) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("model redis conflicts with partition {}: the Redis model assigns keys "
                            "to shards by hash slot.",
                            options.partition));
  }
  if (!options.model.empty()) {
    COT_ASSIGN(promise.partition, keyspace::ParseDataModel(options.model));
  }
  if (options.model == "tables" && options.replication.empty()) {
    promise.replication = keyspace::TablesPromise({}, 0, {}).replication;
  }
  if (options.colocated) promise.write = 1;
  COT_ASSIGN(promise.placement, ParsePlacement(options.placement));
  if (!options.redis_database.empty()) {
    COT_ASSIGN(promise.redis_database, ParseRedisDatabase(options.redis_database));
  }
  return promise;
}

/// The promise that the flags declare. Errors: kInvalidArgument, kPromiseContradiction.
Result<keyspace::Promise> Declared(const KeyspaceOptions& options) {
  COT_ASSIGN(keyspace::Promise promise, FromFlags(options));
  return keyspace::Complete(std::move(promise));
}

/// Complains, and of a keyspace that does not exist names the ones that do.
int ComplainOf(const KeyspaceOptions& options, Error error) {
  if (error.code != ErrorCode::kNoKeyspace) return Complain(error);
  const Result<Json> map = NewestMap(options.cluster, "/keyspaces", kKeyspaceTimeout);
  std::vector<std::string> names;
  if (map) {
    for (const Json& one : (*map)["keyspaces"].items()) names.push_back(one["name"].Text());
  }
  const std::vector<std::string_view> views(names.begin(), names.end());
  const std::string_view nearest = NearestName(options.name, views);
  error.message = fmt::format("'{}'", options.name);
  if (!nearest.empty()) error.message += fmt::format("; did you mean '{}'?", nearest);
  if (!names.empty()) error.message += fmt::format(" There are {}.", Listed(names));
  return Complain(error);
}

/// "7d", "12h", "30m", "90s", or a size as "10GB": what a stream keeps, as one of its settings.
/// Error kInvalidArgument.
Result<std::string> RetentionOf(const std::string& text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const std::string_view unit(end, text.data() + text.size());
  constexpr std::pair<std::string_view, std::uint64_t> kMs[] = {
      {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
  constexpr std::pair<std::string_view, std::uint64_t> kBytes[] = {
      {"KB", 1u << 10}, {"MB", 1u << 20}, {"GB", 1u << 30}};
  for (const auto& [name, ms] : kMs) {
    if (error == std::errc() && unit == name) return fmt::format("retention.ms={}", number * ms);
  }
  for (const auto& [name, bytes] : kBytes) {
    if (error == std::errc() && unit == name) {
      return fmt::format("retention.bytes={}", number * bytes);
    }
  }
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Invalid --retention '{}': expected a duration (90s, 30m, 12h, 7d) or a "
                          "size per partition (500MB, 10GB).",
                          text));
}

/// A keyspace of streams begins with one of its name.
int CreateFirstStream(const KeyspaceOptions& options) {
  WantedStream wanted = options.stream;
  wanted.name = wanted.keyspace = options.name;
  if (!options.retention.empty()) {
    Result<std::string> setting = RetentionOf(options.retention);
    if (!setting) return Complain(setting.error());
    wanted.settings.push_back(std::move(*setting));
  }
  const Result<Json> made = MakeStream(options.cluster, wanted);
  if (!made) return Complain(made.error());
  if (options.format == OutputFormat::kText) {
    fmt::print("Stream {}: {} partitions.\n", wanted.name, wanted.partitions);
  }
  return kExitOk;
}

/// What a keyspace that is partitioned by range is told beside its promise.
int CreateSettings(const KeyspaceOptions& options) {
  const std::pair<std::string, std::string> wanted[] = {{"history", options.history},
                                                        {"strict", options.strict ? "yes" : ""}};
  for (const auto& [name, value] : wanted) {
    if (value.empty()) continue;
    Json body = Json::Object();
    body.Set("keyspace", options.name).Set("name", name).Set("value", value);
    AdminRequest request{.method = "POST", .path = "/settings", .body = body.ToText()};
    const Result<Json> set = AskCluster(options.cluster, std::move(request), kChangePatience);
    if (!set) return Complain(set.error());
  }
  return kExitOk;
}

/// A client may come to any node next: answers once those that can be asked know of it, or after a
/// moment.
void WaitUntilKnown(const KeyspaceOptions& options) {
  constexpr Duration kFindPatience = 800ms, kPause = 20ms;
  const auto nodes = FindNodes(options.cluster, kFindPatience);
  if (!nodes) return;
  const auto unaware = [](const Result<Json>& answer) {
    return !answer && answer.error().code == ErrorCode::kNoKeyspace;
  };
  for (const Instant until = MonotonicNow() + kKeyspaceTimeout; MonotonicNow() < until;) {
    std::vector<AdminRequest> requests;
    for (const NodeView& node : *nodes) {
      if (node.report)
        requests.push_back({node.admin, "GET", "/keyspaces/" + options.name, "", ""});
    }
    const std::vector<Result<Json>> answers = CallAdmin(std::move(requests), kKeyspaceTimeout);
    if (std::ranges::none_of(answers, unaware)) return;
    SleepFor(kPause);
  }
}

int Create(const KeyspaceOptions& options) {
  if (options.replication.empty() && options.model.empty()) {
    return Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                          "Pass --replication (raft, paxos, leaderless, primary, multi-leader or "
                          "pbft), or --model (redis, stream, events or tables)."});
  }
  const Result<keyspace::Promise> promise = Declared(options);
  if (!promise) return Complain(promise.error());
  // The default number of replicas, and the quorums with it, depend on the cluster's size.
  keyspace::Promise asked = options.replicas_given ? *promise : *FromFlags(options);
  if (!options.replicas_given) asked.replicas = 0;
  std::string declaration = DeclarationOf(asked, !options.redis_database.empty());
  if (!options.read_level.empty()) {
    Result<Json> members = Json::Parse(declaration);
    if (!members) return Complain(members.error());
    declaration = members->Set("read_level", options.read_level).ToText();
  }
  AdminRequest request{.method = "POST", .path = "/keyspaces", .body = std::move(declaration)};
  const bool by_range = promise->partition == keyspace::Partition::kRange;
  if (!by_range && (options.strict || !options.history.empty())) {
    return Complain(Error{ErrorCode::kPromiseContradiction, Outcome::kNotApplied,
                          "--history and --strict require --partition range."});
  }
  const Result<Json> created = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!created) return Complain(created.error());
  WaitUntilKnown(options);
  if (const int code = CreateSettings(options); code != kExitOk) return code;
  const bool first_stream = options.model == "stream" && options.name != keyspace::kStreamKeyspace;
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", created->ToText());
    return first_stream ? CreateFirstStream(options) : kExitOk;
  }
  const keyspace::Promise actual = PromiseFromJson(*created).value_or(*promise);
  fmt::print("Created {}: {}; redis database {}.\n", actual.name, keyspace::Summary(actual),
             keyspace::RedisDatabaseText(RedisDatabaseOf(*created)));
  for (const std::string& note : keyspace::Explain(actual).notes) fmt::print("Note: {}\n", note);
  return first_stream ? CreateFirstStream(options) : kExitOk;
}

int ListKeyspaces(const KeyspaceOptions& options) {
  const Result<Json> map = NewestMap(options.cluster, "/keyspaces", kKeyspaceTimeout);
  if (!map) return Complain(map.error());
  const Json& keyspaces = (*map)["keyspaces"];
  fmt::print("{}", options.format == OutputFormat::kJson ? keyspaces.ToText() + "\n"
                                                         : KeyspaceTable(keyspaces));
  return kExitOk;
}

/// The promise of a keyspace that exists. `described`, unless null, gets its JSON.
Result<keyspace::Promise> Existing(const KeyspaceOptions& options, Json* described = nullptr) {
  COT_ASSIGN(const Json map, NewestMap(options.cluster, "/keyspaces", kKeyspaceTimeout));
  for (const Json& keyspace : map["keyspaces"].items()) {
    if (keyspace["name"].Text() != options.name) continue;
    if (described != nullptr) *described = keyspace;
    return PromiseFromJson(keyspace);
  }
  return Fail(ErrorCode::kNoKeyspace, fmt::format("'{}'.", options.name));
}

/// Asks a person who sits there; a script says --yes. Error kCancelled, kInvalidArgument.
Status ConfirmDrop(const KeyspaceOptions& options) {
  if (options.yes) return Ok();
  if (!IsTerminal(STDIN_FILENO)) {
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format(
            "Dropping {} deletes all its data, and there is no terminal to confirm it. Pass --yes.",
            options.name));
  }
  fmt::print(stderr, "Drop {} and all its data on every node? Type its name: ", options.name);
  std::string typed;
  std::getline(std::cin, typed);
  if (typed == options.name) return Ok();
  return Fail(ErrorCode::kCancelled, "The confirmation did not match; nothing was dropped.");
}

int Drop(const KeyspaceOptions& options) {
  if (options.name == "main") {
    return Complain(Error{ErrorCode::kPromiseContradiction, Outcome::kNotApplied,
                          "'main' cannot be dropped: it is the keyspace that etcd clients see, and "
                          "every node has a replica of it. To empty it, delete its keys (`etcdctl "
                          "del '' --from-key`)."});
  }
  const Result<keyspace::Promise> there = Existing(options);
  if (!there) return ComplainOf(options, there.error());
  const Status confirmed = ConfirmDrop(options);
  if (!confirmed) return Complain(confirmed.error());
  AdminRequest request{.method = "DELETE",
                       .path = "/keyspaces/" + options.name,
                       .query = options.keep_grants ? "keep_grants=1" : ""};
  if (options.discards_effects) request.query += request.query.empty() ? "force=1" : "&force=1";
  // The node may first wait for the delivery of the keyspace's effects.
  const Result<Json> dropped = AskCluster(options.cluster, std::move(request), 2 * kChangePatience);
  if (!dropped) return ComplainOf(options, dropped.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson
                         ? dropped->ToText()
                         : fmt::format("Dropped {}.", options.name));
  return kExitOk;
}

int ReplaceWithCopy(const KeyspaceOptions& options) {
  KeyspaceOptions copy = options;
  copy.name = options.with;
  Json source;
  if (const auto found = Existing(copy, &source); !found) return ComplainOf(copy, found.error());
  if (const auto found = Existing(options); !found) return ComplainOf(options, found.error());
  if (keyspace::IsStaged(copy.name))
    return Complain(Error{ErrorCode::kBeingRestored, Outcome::kNotApplied, copy.name});
  const Status confirmed = ConfirmDrop(options);
  if (!confirmed) return Complain(confirmed.error());
  const Result<Json> replaced = ReplaceKeyspace(options.cluster, options.name, source,
                                                options.discards_effects ? "&force=1" : "");
  if (!replaced) return Complain(replaced.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson
                         ? replaced->ToText()
                         : fmt::format("Replaced {} with {}.", options.name, options.with));
  return kExitOk;
}

/// What the owner has said of reads whose client says nothing, or says in a question; "": nothing.
std::string ReadLevelOf(const KeyspaceOptions& options) {
  if (!options.replication.empty()) return options.read_level;
  AdminRequest request{.method = "GET", .path = "/keyspaces/" + options.name};
  const Result<Json> keyspace = AskCluster(options.cluster, std::move(request), kKeyspaceTimeout);
  if (!keyspace || (*keyspace)["read_level"].IsNull()) return "";
  return (*keyspace)["read_level"].Text();
}

int ExplainCommand(const KeyspaceOptions& options) {
  // With a declaration, a promise that nobody has made yet; no cluster is needed.
  Json described;
  const auto promise =
      options.replication.empty() ? Existing(options, &described) : Declared(options);
  if (!promise) return ComplainOf(options, promise.error());
  keyspace::Explanation explanation = keyspace::Explain(*promise);
  const bool json = options.format == OutputFormat::kJson;
  if (options.tests && !json) keyspace::NameProofs(*promise, explanation);
  for (keyspace::Explanation::Section& section : PlacementSections(described))
    explanation.sections.push_back(std::move(section));
  const std::string read_level = ReadLevelOf(options);
  if (!read_level.empty()) {
    const auto read = keyspace::ParseReadConsistency(read_level);
    if (!read) return Complain(read.error());
    const Status kept = keyspace::CheckRead(*promise, read->level);
    if (!kept) return Complain(kept.error());
    // The title is a released JSON key; the text output prints a label for it.
    explanation.sections.push_back(
        {"What a read asks for whose client does not say", {{"read level", ToText(*read)}}});
  }
  if (options.replication.empty()) {
    // Nodes of an earlier version have no quotas to tell of.
    const Result<std::vector<Json>> settings = AskSettings(options.cluster);
    if (settings) {
      keyspace::Explanation::Section quota = ExplainQuota(*settings, *promise);
      if (!quota.rows.empty()) explanation.sections.push_back(std::move(quota));
    }
  }
  Json document = ToJson(explanation, *promise);
  if (!described["placements"].IsNull()) document.Set("placements", described["placements"]);
  fmt::print("{}",
             json ? document.ToText(/*indented=*/true) + "\n" : keyspace::ToText(explanation));
  return kExitOk;
}

int Digest(const KeyspaceOptions& options) {
  AdminRequest request{.method = "GET", .path = fmt::format("/keyspaces/{}/digest", options.name)};
  const Result<Json> answer = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!answer) return ComplainOf(options, answer.error());
  const DigestReport report = JudgeDigests(*answer);
  fmt::print("{}",
             options.format == OutputFormat::kJson ? report.document.ToText() + "\n" : report.text);
  return report.converged ? kExitOk : kExitCheckFailed;
}

/// What a node said counts before that another could not be reached.
Error FirstSaid(const std::vector<std::pair<std::string, Result<Json>>>& answers) {
  for (const auto& [name, answer] : answers) {
    if (!answer && answer.error().code != ErrorCode::kConnectFailed) return answer.error();
  }
  return answers.front().second.error();
}

/// What every node of the cluster answers about the keyspace, put together.
template <class Report>
int AskEveryNode(const KeyspaceOptions& options, std::string_view what,
                 Report (*collect)(const std::string&,
                                   const std::vector<std::pair<std::string, Result<Json>>>&)) {
  Result<std::vector<NodeView>> nodes = FindNodes(options.cluster, kKeyspaceTimeout);
  if (!nodes) return Complain(nodes.error());
  std::erase_if(*nodes, [](const NodeView& node) { return node.standing == Standing::kOutside; });
  if (nodes->empty()) return Complain(Error{ErrorCode::kConnectFailed, Outcome::kNotApplied, {}});
  std::vector<AdminRequest> requests;
  for (const NodeView& node : *nodes) {
    requests.push_back({.node = node.admin,
                        .method = "GET",
                        .path = fmt::format("/keyspaces/{}/{}", options.name, what)});
  }
  std::vector<Result<Json>> answers = CallAdmin(std::move(requests), kKeyspaceTimeout);
  std::vector<std::pair<std::string, Result<Json>>> by_node;
  bool any = false;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    any = any || answers[i].has_value();
    by_node.emplace_back((*nodes)[i].name, std::move(answers[i]));
  }
  if (!any) return ComplainOf(options, FirstSaid(by_node));
  const Report report = collect(options.name, by_node);
  fmt::print("{}",
             options.format == OutputFormat::kJson ? report.document.ToText() + "\n" : report.text);
  return kExitOk;
}

int Conflicts(const KeyspaceOptions& options) {
  return AskEveryNode(options, "conflicts", CollectConflicts);
}

int Lost(const KeyspaceOptions& options) { return AskEveryNode(options, "lost", CollectLost); }

int Heat(const KeyspaceOptions& options) {
  return ShowHeat(options.cluster, options.name, options.format);
}

/// `declares`: it is one that is made, and no question about one that may exist.
void AddPromise(Command& command, KeyspaceOptions& options, bool declares) {
  Option* replication = command.AddOption(
      "--replication", options.replication,
      "replication protocol: raft, paxos, leaderless, primary, multi-leader or pbft");
  const auto part = [&](const std::string& flag, auto& field, const std::string& help) {
    Option* const option = command.AddOption(flag, field, help);
    return declares ? option : option->Needs(replication);
  };
  part(
      "--replicas", options.replicas,
      "number of replicas (N), for multi-leader in each site (default: 3; 1 on a one-node cluster)")
      ->OnValue([&options](const std::string&) { options.replicas_given = true; });
  part("--read", options.read, "leaderless: read quorum R (default: a majority)");
  part("--write", options.write, "leaderless: write quorum W (default: a majority)");
  part("--conflict", options.conflict,
       "leaderless, multi-leader: conflict resolution; lww, siblings or crdt (default: crdt)");
  part("--durability", options.durability,
       "leaderless, multi-leader: when a write is acknowledged; quorum-fsync, one-fsync, interval "
       "or memory (default: quorum-fsync)");
  part("--ack", options.ack,
       "primary: replicas that a write waits for; sync (all in-sync replicas), semi-sync or async "
       "(default: sync)");
  part("--copies", options.copies,
       "primary with semi-sync: number of copies that a write waits for (default: 1)");
  part("--on-timeout", options.on_timeout,
       "primary with semi-sync: block or degrade when too few copies respond (default: block)");
  command
      .AddFlag("--allow-colocated", options.colocated,
               "pbft: allow replicas to share a failure domain, for demos")
      ->Needs(replication);
  part("--read-level", options.read_level, kReadLevelHelp);
  part("--shards", options.shards, "number of shards, a power of two (default: 16; 1 for raft)");
  part("--partition", options.partition,
       "raft: range for automatic sharding with cross-shard transactions, stream for record "
       "streams, events for event streams, or slot for the Redis model");
  part("--split-at", options.split_at, "with --partition range: keys at which to pre-split shards")
      ->Delimiter(',');
  part("--redis-database", options.redis_database,
       "the number that Redis clients SELECT, or none (default: the lowest free number)")
      ->TypeName("N|none");
  part("--confine-to", options.placement.confine_to, kConfineToHelp)->TypeName("NAME,...");
  part("--leaders-in", options.placement.leaders_in, kLeadersInHelp)->TypeName("NAME");
  part("--non-voters", options.placement.non_voters, kNonVotersHelp)->TypeName("NAME,...");
}

using Perform = int (*)(const KeyspaceOptions& options);
using Take = void (*)(Command& command, KeyspaceOptions& options);

void AddKeyspaceAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                       Perform perform, Take take) {
  Command* command = parent.AddSubcommand(name, help);
  const auto options = std::make_shared<KeyspaceOptions>();
  take(*command, *options);
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
}

/// Names stand in paths of the admin door: what cannot be one is told here.
std::string NameComplaint(const std::string& name) {
  const bool fits = keyspace::Complete({.name = name}).has_value();
  return fits ? ""
              : fmt::format(
                    "invalid keyspace name '{}': use 1 to 64 characters of a-z, 0-9, '_' and '-'",
                    name);
}

void TakeName(Command& command, KeyspaceOptions& options) {
  command.AddOption("name", options.name, "keyspace name")->Required()->Validate(NameComplaint);
}

void AddForceFlag(Command& c, KeyspaceOptions& o) {
  c.AddFlag("--force", o.discards_effects,
            "discard the records and events that it has yet to deliver");
}

void AddReplaceOptions(Command& c, KeyspaceOptions& o) {
  TakeName(c, o);
  c.AddOption("--with", o.with, "the keyspace that takes the name, such as a restored copy")
      ->TypeName("NAME")
      ->Required()
      ->Validate(NameComplaint);
  c.AddFlag("--yes", o.yes, "do not ask for confirmation");
  AddForceFlag(c, o);
}

void AddCreateOptions(Command& c, KeyspaceOptions& o) {
  TakeName(c, o);
  AddPromise(c, o, /*declares=*/true);
  c.AddOption("--model", o.model,
              "data model: redis for a Redis database, stream for Kafka-style record logs, events "
              "for an event store "
              "(`coterie events`), or tables for wide columns (CQL)")
      ->OneOf({"redis", "stream", "events", "tables"});
  c.AddOption("--partitions", o.stream.partitions,
              "with --model stream: partitions of the initial stream (default: 1)");
  c.AddOption("--retention", o.retention,
              "with --model stream: retention of the initial stream, as a duration (7d) or a "
              "size per partition (10GB)");
  c.AddOption("--history", o.history,
              "with --partition range: how long old versions stay readable (default: 10m)");
  c.AddFlag("--strict", o.strict,
            "with --partition range: strict serializability, which also orders transactions with "
            "no common key in real time");
}

}  // namespace

void AddKeyspace(Command& app, Run& run) {
  Command* command = app.AddSubcommand("keyspace", "Create, change, inspect and drop keyspaces.");
  command->RequireSubcommand();
  command->SetFooter(R"(Examples:
  coterie keyspace list
  coterie keyspace create stock --replication primary --ack semi-sync
  coterie keyspace create cache --model redis --redis-database 20
  coterie keyspace create readings --model stream --partitions 12 --retention 7d
  coterie keyspace alter stock --ack sync --read-level session
  coterie keyspace explain stock
  coterie keyspace drop stock --yes)");
  AddKeyspaceAction(*command, run, "create", "Create a keyspace.", Create, AddCreateOptions);
  AddAlterations(*command, run);
  AddKeyspaceAction(*command, run, "list", "List keyspaces and their replica placement.",
                    ListKeyspaces, [](Command&, KeyspaceOptions&) {});
  AddKeyspaceAction(*command, run, "drop",
                    "Drop a keyspace with its data and grants, after confirmation.", Drop,
                    [](Command& c, KeyspaceOptions& o) {
                      TakeName(c, o);
                      c.AddFlag("--yes", o.yes, "do not ask for confirmation");
                      c.AddFlag("--keep-grants", o.keep_grants,
                                "keep its grants for a later keyspace of the same name");
                      AddForceFlag(c, o);
                    });
  AddKeyspaceAction(*command, run, "replace",
                    "Drop a keyspace and give its name to another, in one step.", ReplaceWithCopy,
                    AddReplaceOptions);
  AddKeyspaceAction(
      *command, run, "explain",
      "Explain a keyspace's guarantees. With --replication, explain a keyspace before creating it.",
      ExplainCommand, [](Command& c, KeyspaceOptions& o) {
        TakeName(c, o);
        AddPromise(c, o, /*declares=*/false);
        c.AddFlag("--tests", o.tests, "name the test that checks each guarantee");
      });
  AddKeyspaceAction(
      *command, run, "digest",
      "Compare the replicas of a leaderless or multi-leader keyspace. Exits with 8 if they differ.",
      Digest, TakeName);
  AddKeyspaceAction(*command, run, "conflicts",
                    "Show acknowledged writes that lost a last-writer-wins conflict.", Conflicts,
                    TakeName);
  AddKeyspaceAction(
      *command, run, "evidence",
      "Show and verify evidence of equivocating replicas in a pbft keyspace.",
      [](const KeyspaceOptions& options) {
        BftOptions bft;
        bft.cluster = options.cluster;
        bft.keyspace = options.name;
        bft.keys = "";
        return ShowEvidence(bft);
      },
      TakeName);
  AddKeyspaceAction(*command, run, "heat",
                    "Show the load on each shard of a range-partitioned keyspace.", Heat, TakeName);
  AddKeyspaceAction(
      *command, run, "lost",
      "Show writes that a primary keyspace lost in a failover because no other replica had them.",
      Lost, TakeName);
}

}  // namespace coterie::cli
