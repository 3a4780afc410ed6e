#include <fmt/format.h>

#include <memory>
#include <string>

#include "cli/cluster/settings_view.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {
namespace {

struct SettingOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string keyspace;
  std::string name;
  std::string value;
  bool available = false;
};

int ShowSettings(const SettingOptions& options) {
  if (options.available) {
    fmt::print("{}", options.format == OutputFormat::kJson ? AvailableSettings().ToText() + "\n"
                                                           : AvailableSettingsText());
    return kExitOk;
  }
  const Result<std::vector<Json>> answers = AskSettings(options.cluster);
  if (!answers) return Complain(answers.error());
  fmt::print("{}", options.format == OutputFormat::kJson
                       ? SettingsDocument(*answers).ToText() + "\n"
                       : SettingsText(*answers, options.keyspace));
  return kExitOk;
}

int SetOne(const SettingOptions& options) {
  Json body = Json::Object();
  body.Set("name", options.name).Set("value", options.value == "default" ? "" : options.value);
  if (!options.keyspace.empty()) body.Set("keyspace", options.keyspace);
  AdminRequest request{.method = "POST", .path = "/settings", .body = body.ToText()};
  const Result<Json> set = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!set) return Complain(set.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", set->ToText());
    return kExitOk;
  }
  const std::string of = options.keyspace.empty() ? "" : options.keyspace + ": ";
  const std::string value = (*set)["value"].Text();
  const std::string_view usual =
      options.keyspace.empty() ? "what each node's configuration says" : "no bound";
  fmt::print("{}{} = {}\n", of, options.name, value.empty() ? usual : value);
  return kExitOk;
}

Command& AddSettingsAction(Command& app, Run& run, const std::string& name, const std::string& help,
                           int (*perform)(const SettingOptions&),
                           const std::shared_ptr<SettingOptions>& options) {
  Command* command = app.AddSubcommand(name, help);
  command
      ->AddOption("--keyspace", options->keyspace,
                  "use this keyspace's settings instead of the node settings")
      ->TypeName("NAME");
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

void AddSettings(Command& app, Run& run) {
  const auto shown = std::make_shared<SettingOptions>();
  AddSettingsAction(
      app, run, "settings",
      "Show the settings that can be changed at run time, with their values and origins.",
      ShowSettings, shown)
      .AddFlag("--available", shown->available,
               "describe every setting that `coterie set` accepts, without contacting a cluster");
  const auto options = std::make_shared<SettingOptions>();
  Command& set = AddSettingsAction(
      app, run, "set", "Change a setting at run time, for all nodes or for one keyspace.", SetOne,
      options);
  set.AddOption("name", options->name, "setting name; see `coterie settings --available`")
      ->Required();
  set.AddOption("value", options->value, "new value, or default to remove the override")
      ->Required()
      ->Keywords({"default"});
  set.SetFooter(R"(Examples:
  coterie set request_timeout 10s
  coterie set request_timeout default
  coterie set bytes_max 10GiB --keyspace main
  coterie settings

A node setting takes effect at once on all nodes, including those that join later, and overrides
their configuration until it is set to `default`. Keyspace settings, such as the quotas bytes_max,
keys_max and writes_per_second, need --keyspace.)");
}

}  // namespace coterie::cli
