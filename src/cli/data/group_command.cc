// `coterie group`: who consumes streams, and how far they are.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "base/text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/member_answers.h"
#include "cli/common/output_format.h"
#include "cli/data/stream_command.h"

namespace coterie::cli {
namespace {

constexpr Duration kGroupTimeout = std::chrono::seconds(3);

struct GroupOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name;
};

/// Each node tells of those that it coordinates.
int ListGroups(const GroupOptions& options) {
  const auto answers =
      AskMembers(options.cluster, {.method = "GET", .path = "/groups"}, kGroupTimeout);
  if (!answers) return Complain(answers.error());
  std::set<std::string> groups;
  for (const auto& [node, answer] : *answers) {
    for (const Json& group : answer["groups"].items()) groups.insert(group.Text());
  }
  Json list = Json::Array();
  for (const std::string& group : groups) list.Push(group);
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", list.ToText());
  for (const std::string& group : groups) {
    if (options.format == OutputFormat::kText) fmt::print("{}\n", group);
  }
  return kExitOk;
}

int Describe(const GroupOptions& options) {
  AdminRequest request{.method = "GET",
                       .path = "/groups/" + text::PercentEncode(options.name, ":@")};
  const Result<Json> group = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!group) return Complain(group.error());
  std::map<std::string, Json> streams;
  Json positions = Json::Array();
  for (const Json& one : (*group)["positions"].items()) {
    const std::string& stream = one["stream"].Text();
    if (!streams.contains(stream)) {
      streams[stream] = DescribeStream(options.cluster, stream).value_or(Json());
    }
    const Json& end =
        streams[stream]["all"][static_cast<std::size_t>(one["partition"].Int())]["end"];
    Json position = one;
    position.Set("end", end)
        .Set("lag", end.IsNull()
                        ? Json()
                        : Json(std::max<std::int64_t>(end.Int() - one["offset"].Int(), 0)));
    positions.Push(std::move(position));
  }
  if (options.format == OutputFormat::kJson) {
    Json all = Json::Object();
    fmt::print("{}\n", all.Set("group", options.name).Set("positions", positions).ToText());
    return kExitOk;
  }
  fmt::print("{:<24} {:>9} {:>12} {:>12} {:>10}\n", "stream", "partition", "position", "end",
             "lag");
  for (const Json& one : positions.items()) {
    const auto number = [](const Json& n) { return n.IsNull() ? "?" : fmt::to_string(n.Int()); };
    fmt::print("{:<24} {:>9} {:>12} {:>12} {:>10}\n", one["stream"].Text(), one["partition"].Int(),
               one["offset"].Int(), number(one["end"]), number(one["lag"]));
  }
  return kExitOk;
}

Command& AddGroupAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                        int (*perform)(const GroupOptions&),
                        const std::shared_ptr<GroupOptions>& options) {
  Command* command = parent.AddSubcommand(name, help);
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

void AddGroups(Command& app, Run& run) {
  Command* command = app.AddSubcommand("group", "Show consumer groups and their lag.");
  command->RequireSubcommand();
  const auto options = std::make_shared<GroupOptions>();
  AddGroupAction(*command, run, "ls", "List consumer groups.", ListGroups, options);
  AddGroupAction(*command, run, "describe", "Show a consumer group's offsets and lag.", Describe,
                 options)
      .AddOption("group", options->name, "consumer group name")
      ->Required();
}

}  // namespace coterie::cli
