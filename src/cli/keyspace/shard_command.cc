// `coterie shard`, and `coterie keyspace heat`: the shards of keyspaces that are partitioned by
// range.
#include "cli/keyspace/shard_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/keyspace/keyspace_request.h"
#include "client/byte_size.h"
#include "client/placement_view.h"
#include "keyspace/placement_rules.h"

namespace coterie::cli {
namespace {

constexpr double kBarWidth = 30;

struct ShardOptions : KeyspaceRequest {
  std::string key;
  std::string split_bytes;
  std::string split_requests;
  std::string merge;
  std::string end;
  bool hex = false;
  PlacementFlags placement;
};

std::string Reasons(const Json& limits) {
  std::string reasons;
  if (limits["split_bytes"].Int() > 0) {
    reasons = fmt::format("above {}", ByteSizeText(limits["split_bytes"].Int()));
  }
  if (limits["split_requests"].Int() > 0) {
    reasons += fmt::format("{}above {} requests per second", reasons.empty() ? "" : " or ",
                           limits["split_requests"].Int());
  }
  return fmt::format(
      "{}; {}.\n", reasons.empty() ? "Shards split only manually" : "Shards split " + reasons,
      limits["merge"].Bool() ? "small, idle shards merge" : "shards merge only manually");
}

/// The key at which a shard begins. Control characters, as in SQL keys, would break the table.
std::string BeginText(const Json& shard) {
  if (shard["begin"].IsNull()) return "(hidden)";
  std::string text;
  for (const char c : shard["begin"].Text()) {
    const auto byte = static_cast<unsigned char>(c);
    text += byte < 0x20 || byte == 0x7f ? fmt::format("\\x{:02x}", byte) : std::string(1, c);
  }
  return text;
}

/// Its SQL tables, or else its first key.
std::string ShardLabel(const Json& shard) {
  const auto& tables = shard["tables"].items();
  if (tables.empty()) return BeginText(shard);
  const std::int64_t others = shard["table_count"].Int() - 1;
  return Printable(tables.front().Text()) +
         (others == 0 ? "" : fmt::format(" and {} more", others));
}

std::string PlacedSpansText(const Json& spans) {
  std::string text;
  for (const Json& span : spans.items()) {
    text += fmt::format("Keys from {} up to {} (hexadecimal): {}.\n", span["begin_hex"].Text(),
                        span["end_hex"].Text(), keyspace::ToText(PlacementFromJson(span)));
  }
  return text;
}

std::string HeatText(const Json& heat) {
  double most = 1;
  std::size_t width = 4;
  for (const Json& shard : heat["shards"].items()) {
    most = std::max(most, shard["requests"].Double());
    width = std::clamp(ShardLabel(shard).size(), width, std::size_t{40});
  }
  std::string text =
      fmt::format("{:<{}}  {:<8} {:>11} {:>11}\n", "from", width, "leader", "size", "requests/s");
  std::string tail;
  for (const Json& shard : heat["shards"].items()) {
    const bool known = !shard["leader"].IsNull();
    const double requests = shard["requests"].Double();
    const auto bar = static_cast<std::size_t>(kBarWidth * requests / most);
    text += fmt::format("{:<{}.40}  {:<8} {:>11} {:>11.1f}  {}\n", ShardLabel(shard), width,
                        known ? shard["leader"].Text() : "none",
                        known ? ByteSizeText(shard["bytes"].Int()) : "-", requests,
                        std::string(bar, '#'));
    if (!shard["tail"].Bool()) continue;
    tail = fmt::format(
        "Most writes from '{}' on use increasing keys (a counter or a timestamp), so one shard "
        "takes them all wherever it is split. Spread them with a varying key prefix, such as a "
        "customer id or a short hash.\n",
        ShardLabel(shard));
  }
  if (const std::int64_t moving = heat["moving"].Int(); moving > 0) {
    tail += fmt::format("Replicas of {} shards are moving to other nodes.\n", moving);
  }
  return text + tail + PlacedSpansText(heat["spans"]) + Reasons(heat["limits"]);
}

int Show(const Result<Json>& heat, OutputFormat format) {
  if (!heat) return Complain(heat.error());
  fmt::print("{}", format == OutputFormat::kJson ? heat->ToText() + "\n" : HeatText(*heat));
  return kExitOk;
}

int Change(const ShardOptions& options, std::string_view what, const Json& body) {
  AdminRequest request{.method = "POST",
                       .path = fmt::format("/keyspaces/{}/{}", options.keyspace, what),
                       .body = body.ToText()};
  return Show(AskCluster(options.cluster, std::move(request), kChangePatience), options.format);
}

int Split(const ShardOptions& options) {
  return Change(options, "split", std::move(Json::Object().Set("at", options.key)));
}

int Merge(const ShardOptions& options) {
  return Change(options, "merge", std::move(Json::Object().Set("at", options.key)));
}

int Scatter(const ShardOptions& options) { return Change(options, "scatter", Json::Object()); }

/// With keys instead of tables, because the other `shard` commands take keys.
int ListShards(const ShardOptions& options) {
  AdminRequest request{.method = "GET",
                       .path = fmt::format("/keyspaces/{}/heat", options.keyspace)};
  return Show(AskCluster(options.cluster, std::move(request), kChangePatience), options.format);
}

int Limit(const ShardOptions& options) {
  Json limits = Json::Object();
  if (!options.split_bytes.empty()) limits.Set("split_bytes", options.split_bytes);
  if (!options.split_requests.empty()) limits.Set("split_requests", options.split_requests);
  if (!options.merge.empty()) limits.Set("merge", options.merge);
  return Change(options, "limits", limits);
}

int PlaceKeys(const ShardOptions& options) {
  constexpr Duration kMoveTimeout = std::chrono::minutes(5);
  const PlacementFlags& flags = options.placement;
  if (flags.confine_to.empty() && flags.leaders_in.empty() && flags.non_voters.empty()) {
    return Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                          "Pass --confine-to, --leaders-in or --non-voters. `--confine-to none` "
                          "alone restores the keyspace's placement."});
  }
  const Result<keyspace::Placement> placement = ParsePlacement(flags);
  if (!placement) return Complain(placement.error());
  const Result<Json> spans =
      PlaceSpan(options.cluster, options.keyspace, options.hex ? options.key : Hex(options.key),
                options.hex ? options.end : Hex(options.end), *placement, kMoveTimeout);
  if (!spans) return Complain(spans.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n",
               Json::Object().Set("keyspace", options.keyspace).Set("spans", *spans).ToText());
  } else {
    fmt::print("{}", spans->items().empty() ? "All keys have the keyspace's placement.\n"
                                            : PlacedSpansText(*spans));
  }
  return kExitOk;
}

Command& AddShardAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                        std::function<int(const ShardOptions&)> perform,
                        const std::shared_ptr<ShardOptions>& options) {
  return AddKeyspaceRequest(parent, run, name, help, *options,
                            "name of a range-partitioned keyspace",
                            [options, perform = std::move(perform)] { return perform(*options); });
}

}  // namespace

int ShowHeat(const ClusterChoice& cluster, const std::string& keyspace, OutputFormat format) {
  AdminRequest request{
      .method = "GET", .path = fmt::format("/keyspaces/{}/heat", keyspace), .query = "tables=1"};
  return Show(AskCluster(cluster, std::move(request), kChangePatience), format);
}

void AddShards(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "shard", "List, split, merge and rebalance the shards of range-partitioned keyspaces.");
  command->RequireSubcommand();
  const auto options = std::make_shared<ShardOptions>();
  AddShardAction(*command, run, "list", "List shards with their start key, leader, size and load.",
                 ListShards, options);
  AddShardAction(*command, run, "split", "Split a shard at a key.", Split, options)
      .AddOption("key", options->key, "first key of the new shard")
      ->Required();
  AddShardAction(*command, run, "merge",
                 "Merge the shard that starts at a key into the preceding shard.", Merge, options)
      .AddOption("key", options->key, "first key of the shard to merge")
      ->Required();
  AddShardAction(*command, run, "scatter", "Rebalance shard leaders across the nodes now.", Scatter,
                 options);
  Command& place =
      AddShardAction(*command, run, "place",
                     "Give a span of keys its own placement in data centers.", PlaceKeys, options);
  place.AddOption("begin", options->key, "first key of the span")->Required();
  place.AddOption("end", options->end, "first key after the span")->Required();
  place.AddFlag("--hex", options->hex, "the keys are hexadecimal, as `shard list` prints spans");
  place.AddOption("--confine-to", options->placement.confine_to, kConfineToHelp)
      ->TypeName("NAME,...");
  place.AddOption("--leaders-in", options->placement.leaders_in, kLeadersInHelp)->TypeName("NAME");
  place.AddOption("--non-voters", options->placement.non_voters, kNonVotersHelp)
      ->TypeName("NAME,...");
  Command& limit =
      AddShardAction(*command, run, "limit", "Set the thresholds for automatic splits and merges.",
                     Limit, options);
  limit
      .AddOption("--split-bytes", options->split_bytes,
                 "split shards larger than this; 0 disables it (default: 512MiB)")
      ->ByteSize();
  limit
      .AddOption("--split-requests", options->split_requests,
                 "split shards with more requests per second than this; 0 disables it (default: "
                 "1500, which means 48000 for a shard whose requests come from one node)")
      ->Number();
  limit
      .AddOption("--merge", options->merge, "merge small, idle shards automatically (default: yes)")
      ->OneOf({"yes", "no"});
}

}  // namespace coterie::cli
