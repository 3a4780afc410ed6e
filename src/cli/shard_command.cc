// `coterie shard`, and `coterie keyspace heat`: the shards of keyspaces that are partitioned by
// range.
#include "cli/shard_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "cli/command_line.h"
#include "cli/exit_code.h"
#include "cli/keyspace_request.h"

namespace coterie::cli {
namespace {

constexpr double kBarWidth = 30;

struct ShardOptions : KeyspaceRequest {
  std::string key;
  std::string split_bytes;
  std::string split_requests;
  std::string merge;
};

std::string Size(std::int64_t bytes) {
  const auto size = static_cast<double>(bytes);
  return bytes < 1 << 20 ? fmt::format("{:.1f} KiB", size / (1 << 10))
                         : fmt::format("{:.1f} MiB", size / (1 << 20));
}

std::string Reasons(const Json& limits) {
  std::string reasons;
  if (limits["split_bytes"].Int() > 0) {
    reasons = fmt::format("above {}", Size(limits["split_bytes"].Int()));
  }
  if (limits["split_requests"].Int() > 0) {
    reasons += fmt::format("{}above {} requests a second", reasons.empty() ? "" : " or ",
                           limits["split_requests"].Int());
  }
  return fmt::format("{}; {}.\n",
                     reasons.empty() ? "Shards split by hand only" : "Shards split " + reasons,
                     limits["merge"].Bool() ? "small ones that are seldom asked merge"
                                            : "they merge by hand only");
}

std::string HeatText(const Json& heat) {
  double most = 1;
  std::size_t width = 4;
  for (const Json& shard : heat["shards"].items()) {
    most = std::max(most, shard["requests"].Double());
    width = std::clamp(shard["begin"].Text().size(), width, std::size_t{40});
  }
  std::string text =
      fmt::format("{:<{}}  {:<8} {:>11} {:>11}\n", "from", width, "leader", "size", "requests/s");
  std::string tail;
  for (const Json& shard : heat["shards"].items()) {
    const bool known = !shard["leader"].IsNull();
    const double requests = shard["requests"].Double();
    const auto bar = static_cast<std::size_t>(kBarWidth * requests / most);
    text += fmt::format("{:<{}.40}  {:<8} {:>11} {:>11.1f}  {}\n", shard["begin"].Text(), width,
                        known ? shard["leader"].Text() : "nobody",
                        known ? Size(shard["bytes"].Int()) : "-", requests, std::string(bar, '#'));
    if (!shard["tail"].Bool()) continue;
    tail = fmt::format(
        "Most writes from '{}' on are behind those before them (a counter, or the time): "
        "one "
        "shard takes them all, wherever it is split. Keys that begin with something that varies, "
        "the customer or a few digits of a hash, spread them.\n",
        shard["begin"].Text());
  }
  if (const std::int64_t moving = heat["moving"].Int(); moving > 0) {
    tail += fmt::format("Replicas of {} shards are on their way to other nodes.\n", moving);
  }
  return text + tail + Reasons(heat["limits"]);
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

int List(const ShardOptions& options) {
  return ShowHeat(options.cluster, options.keyspace, options.format);
}

int Limit(const ShardOptions& options) {
  Json limits = Json::Object();
  if (!options.split_bytes.empty()) limits.Set("split_bytes", options.split_bytes);
  if (!options.split_requests.empty()) limits.Set("split_requests", options.split_requests);
  if (!options.merge.empty()) limits.Set("merge", options.merge);
  return Change(options, "limits", limits);
}

Command& Add(Command& parent, Run& run, const std::string& name, const std::string& help,
             std::function<int(const ShardOptions&)> perform,
             const std::shared_ptr<ShardOptions>& options) {
  return AddKeyspaceRequest(parent, run, name, help, *options, "one that is partitioned by range",
                            [options, perform = std::move(perform)] { return perform(*options); });
}

}  // namespace

int ShowHeat(const ClusterChoice& cluster, const std::string& keyspace, OutputFormat format) {
  AdminRequest request{.method = "GET", .path = fmt::format("/keyspaces/{}/heat", keyspace)};
  return Show(AskCluster(cluster, std::move(request), kChangePatience), format);
}

void AddShards(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "shard",
      "Split, merge, spread and list the shards of keyspaces that are partitioned by range.");
  command->RequireSubcommand();
  const auto options = std::make_shared<ShardOptions>();
  Add(*command, run, "list", "Show each shard: where it begins, who leads it, what it has to do.",
      List, options);
  Add(*command, run, "split", "Have a shard begin at a key.", Split, options)
      .AddOption("key", options->key)
      ->Required();
  Add(*command, run, "merge",
      "Have no shard begin at a key any more: the one before takes in what is there.", Merge,
      options)
      .AddOption("key", options->key)
      ->Required();
  Add(*command, run, "scatter", "Have all nodes lead about as many shards, now and not by and by.",
      Scatter, options);
  Command& limit =
      Add(*command, run, "limit", "Say when shards split and merge by themselves.", Limit, options);
  limit
      .AddOption("--split-bytes", options->split_bytes,
                 "split what holds more (default 67108864); 0: never for that")
      ->ByteSize();
  limit
      .AddOption("--split-requests", options->split_requests,
                 "split what is asked more often in a second (default 1500); 0: never for that")
      ->Number();
  limit.AddOption("--merge", options->merge, "yes or no (default yes)")->OneOf({"yes", "no"});
}

}  // namespace coterie::cli
