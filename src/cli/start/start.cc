#include <fmt/format.h>

#include <unistd.h>

#include <csignal>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/knob.h"
#include "base/user_text.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/config.h"
#include "cli/config/keyspace_text.h"
#include "cli/config/settings.h"
#include "cli/start/run_node.h"
#include "client/json.h"
#include "client/process.h"
#include "node/host/join.h"
#include "node/host/memory.h"
#include "runtime/real/process_limits.h"
#include "sql/rewrite/verify.h"
#include "sql/state/table_shards.h"

namespace coterie::cli {
namespace {

struct StartOptions {
  std::string config_path;
  std::map<std::string, std::string> flags;  // by setting name; "" where not given
  std::string join_token;
  int sql_table_shards = 0;
  bool show = false;
  OutputFormat format = OutputFormat::kText;
};

/// From now on SIGINT and SIGTERM end this process well and at once, whatever it waits for: nothing
/// has begun. Until a World takes them over.
void EndOnSignals() {
  for (const int number : {SIGINT, SIGTERM}) std::signal(number, [](int) { _exit(kExitOk); });
}

/// What a node makes in its directory once it belongs to a cluster.
bool HasBegun(const std::string& data_dir) {
  return ReadTextFile(data_dir + "/identity").has_value();
}

Result<Configuration> Gather(const StartOptions& options) {
  ConfigSources sources;
  if (!options.config_path.empty()) {
    Result<std::string> text = ReadTextFile(options.config_path);
    if (!text) return Fail(ErrorCode::kInvalidConfig, text.error().message + ".");
    sources.file_path = options.config_path;
    sources.file_text = std::move(*text);
  }
  sources.resolve = ResolveHost;
  sources.begun = HasBegun;
  sources.memory = node::DefaultMemory(runtime::MemoryMax());
  sources.environment = EnvironmentWith("COTERIE_");
  // These are not settings.
  std::erase_if(sources.environment, [](const auto& variable) {
    return variable.first == "COTERIE_USER" || variable.first == "COTERIE_JOIN_TOKEN" ||
           variable.first == "COTERIE_SQL_TABLE_SHARDS" ||
           variable.first.starts_with("COTERIE_PASSWORD") ||
           variable.first.starts_with("COTERIE_TOKEN");
  });
  for (const auto& [name, value] : options.flags) {
    if (!value.empty()) sources.flags.emplace_back(name, value);
  }
  return Configure(sources);
}

void Show(const Configuration& configuration, OutputFormat format) {
  Json rows = Json::Array();
  for (const SettingInForce& setting : configuration.settings) {
    if (format == OutputFormat::kText) {
      fmt::print("{:<24} {:<28} {}\n", setting.name, setting.value, setting.origin);
      continue;
    }
    Json row = Json::Object();
    row.Set("name", setting.name).Set("value", setting.value).Set("origin", setting.origin);
    rows.Push(std::move(row));
  }
  if (format == OutputFormat::kJson) fmt::print("{}\n", rows.ToText(/*indented=*/true));
}

int Start(const StartOptions& options) {
  EndOnSignals();  // a name server may take long, and so may a file
  Result<Configuration> configuration = Gather(options);
  if (!configuration) return Complain(configuration.error());
  if (options.show) {
    Show(*configuration, options.format);
    return kExitOk;
  }
  for (const Error& warning : configuration->warnings)
    fmt::print(stderr, "coterie: {}\n", Describe(warning));
  const node::NodeConfig& config = configuration->node;
  if (!options.join_token.empty() && !HasBegun(config.data_dir)) {
    // Not a setting: it is shown nowhere, and goes once it was used.
    Status kept = MakeDirectories(config.data_dir);
    const std::string token(user_text::Trimmed(user_text::WithoutBom(options.join_token)));
    if (kept) kept = WriteTextFile(config.data_dir + node::kJoinTokenFile, token);
    if (!kept) return Complain(kept.error());
  }
  AddProductionKeyspaces(configuration->node);
  configuration->node.keeps_history = true;
  knob_seed = configuration->node.knob_seed;
  sql::table_shards_max = static_cast<std::uint32_t>(options.sql_table_shards);
  // Tests also start earlier releases, which would refuse an unknown COTERIE_ variable.
  sql::verifies_plans = Environment("SQL_VERIFY_PLANS") == "1";
  return RunNode(std::move(configuration->node));
}

}  // namespace

int StartNode(const NamedTexts& settings) {
  StartOptions options;
  for (const auto& [name, value] : settings) options.flags[name] = value;
  return Start(options);
}

void AddStart(Command& app, Run& run) {
  Command* command = app.AddSubcommand("start", "Run one node in the foreground.");
  command->SetFooter(
      "Without flags, the node serves every protocol on 127.0.0.1 and keeps its data in\n"
      "./coterie-data. A default client port that is in use is skipped with a warning.\n"
      "\n"
      "Every setting is also a key in the --config file (heartbeat_interval = \"100ms\") and an\n"
      "environment variable (COTERIE_HEARTBEAT_INTERVAL). Flags override the environment, which\n"
      "overrides the file. Sizes look like 512MiB, 1.5Gi or 2GB, durations like 500ms or 1m30s.\n"
      "\n"
      "If you set any listen address but not --listen-host, the PostgreSQL, Kafka, queues,\n"
      "KurrentDB, CQL, S3, WebHDFS and mesh listeners stay closed unless you set theirs too.");
  const auto options = std::make_shared<StartOptions>();
  command->AddOption("--config", options->config_path, "read settings from this TOML file");
  for (const Setting& setting : Settings()) {
    std::string flag(setting.name);
    std::ranges::replace(flag, '_', '-');
    std::string help(setting.help);
    if (const std::string usual = DefaultOf(setting.name); !usual.empty()) {
      help += fmt::format(" (default: {})", usual);
    }
    Option* const option =
        command->AddOption("--" + flag, options->flags[std::string(setting.name)], help)
            ->TypeName(std::string(setting.form));
    // Like a flag, and with a value all the same.
    if (setting.form == kTrueOrFalse) option->ValueCount(0)->ValueCount(0, 1);
  }
  command
      ->AddOption("--join-token", options->join_token,
                  "with --join: single-use token that admits this node (COTERIE_JOIN_TOKEN)")
      ->TypeName("TOKEN")
      ->FromEnvironment("COTERIE_JOIN_TOKEN");
  command
      ->AddOption("--sql-table-shards", options->sql_table_shards,
                  "for tests: how many tables and indexes of a database get a shard each")
      ->InRange(0, 100'000)
      ->FromEnvironment("COTERIE_SQL_TABLE_SHARDS");
  command->AddFlag("--show-config", options->show, "print every setting and its source, then exit");
  AddOutput(*command, options->format, ", with --show-config");
  command->OnChosen([&run, options] { run = [options] { return Start(*options); }; });
}

}  // namespace coterie::cli
