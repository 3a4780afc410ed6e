#include "cli/cluster/settings_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "cli/common/member_answers.h"
#include "client/listed.h"
#include "keyspace/quota.h"
#include "node/control/large_cluster.h"
#include "node/control/policy.h"
#include "node/settings/leader_leases.h"
#include "node/settings/quota.h"
#include "node/settings/range_settings.h"
#include "node/settings/read_default.h"
#include "node/settings/redis_cluster.h"
#include "node/settings/split_bytes.h"
#include "node/settings/tunables.h"

namespace coterie::cli {
namespace {

constexpr Duration kPatience = std::chrono::seconds(2);

/// A quota with what is used of it, as whoever counts says; null: nobody does.
struct QuotaRow {
  std::string keyspace;
  std::string name;
  std::string value;
  std::string help;
  double max = 0;
  std::optional<double> used;
};

std::vector<QuotaRow> QuotasOf(const std::vector<Json>& answers) {
  std::map<std::pair<std::string, std::string>, QuotaRow> rows;
  for (const Json& answer : answers) {
    for (const Json& keyspace : answer["keyspaces"].items()) {
      for (const Json& one : keyspace["settings"].items()) {
        QuotaRow& row = rows[{keyspace["name"].Text(), one["name"].Text()}];
        const std::optional<double> used = std::exchange(row.used, std::nullopt);
        row = {.keyspace = keyspace["name"].Text(),
               .name = one["name"].Text(),
               .value = one["value"].Text(),
               .help = one["help"].Text(),
               .max = static_cast<double>(one["max"].Int()),
               .used = used};
        if (!one["used"].IsNull()) row.used = static_cast<double>(one["used"].Int());
      }
    }
  }
  std::vector<QuotaRow> all;
  for (auto& [name, row] : rows) all.push_back(std::move(row));
  return all;
}

std::string UsedText(const QuotaRow& row) {
  return row.used ? fmt::format("{:.0f} % used", 100 * *row.used / std::max(row.max, 1.0)) : "";
}

/// "7s", or "7s; n2 3s" where a node has another value.
std::string ValueText(const std::vector<Json>& answers, std::size_t row) {
  const std::string value = answers.front()["settings"].items()[row]["value"].Text();
  std::string text = value;
  for (const Json& answer : answers) {
    const auto& settings = answer["settings"].items();
    const std::string here = row < settings.size() ? settings[row]["value"].Text() : "-";
    if (here != value) text += fmt::format("; {} {}", answer["node"].Text(), here);
  }
  return text;
}

}  // namespace

Result<std::vector<Json>> AskSettings(const ClusterChoice& choice) {
  COT_ASSIGN(std::vector<MemberAnswer> members,
             AskMembers(choice, {.method = "GET", .path = "/settings"}, kPatience));
  std::vector<Json> answers;
  for (auto& [node, answer] : members) answers.push_back(std::move(answer));
  return answers;
}

std::string SettingsText(const std::vector<Json>& answers, std::string_view keyspace) {
  std::string text;
  if (keyspace.empty()) {
    text = fmt::format("{:<24} {:<12} {:<26} {:<9} {}\n", "setting", "value", "range", "default",
                       "origin");
    const auto& rows = answers.front()["settings"].items();
    for (std::size_t i = 0; i < rows.size(); ++i) {
      text += fmt::format("{:<24} {:<12} {:<26} {:<9} {}\n", rows[i]["name"].Text(),
                          ValueText(answers, i), rows[i]["range"].Text(), rows[i]["default"].Text(),
                          rows[i]["origin"].Text());
    }
  }
  for (const QuotaRow& row : QuotasOf(answers)) {
    if (!keyspace.empty() && row.keyspace != keyspace) continue;
    text += fmt::format("{:<24} {:<12} {:<26} {}\n", row.keyspace + ": " + row.name, row.value,
                        UsedText(row), row.help);
  }
  if (text.empty()) text = fmt::format("{} has no settings of its own.\n", keyspace);
  return text;
}

Json SettingsDocument(const std::vector<Json>& answers) {
  Json nodes = Json::Array();
  for (const Json& answer : answers) nodes.Push(answer);
  return nodes;
}

Json AvailableSettings() {
  Json all = Json::Array();
  const auto add = [&all](std::string_view name, std::string_view scope, std::string_view values,
                          std::string_view usual, std::string_view help) {
    Json one = Json::Object();
    one.Set("name", name)
        .Set("scope", scope)
        .Set("values", values)
        .Set("default", usual)
        .Set("help", help);
    all.Push(std::move(one));
  };
  const node::NodeConfig defaults;
  for (const node::Tunable& one : node::Tunables()) {
    add(one.name, "cluster", one.range(), one.get(defaults), one.help);
  }
  add(node::kJoinTokenSetting, "cluster", "optional, required", "optional",
      "whether a new node needs a token from `coterie node token` to join");
  add(node::kLargeClusterSetting, "cluster", "yes, no", "no", node::kLargeClusterHelp);
  for (const node::QuotaSetting& one : node::QuotaSettings()) {
    add(one.name, "keyspace", one.form, "unlimited", one.help);
  }
  add(node::kReadLevelSetting, "keyspace",
      "linearizable, sequential, causal, session, bounded(<ms>), bounded(<n>versions), eventual",
      "set by the replication protocol", "consistency level of reads that do not request one");
  add(node::kLeaderLeasesSetting, "Raft keyspace", "yes, no", "no", node::kLeaderLeasesHelp);
  add(node::kRedisClusterSetting, "key-value keyspace", "yes, no, auto",
      "auto for the Redis model, but yes for database 0 with several shards; else no",
      node::kRedisClusterHelp);
  add(node::kSplitBytesSetting, "CQL, crdt or siblings keyspace", "0, or at least 16KiB",
      "4GiB, but 0 for a keyspace of one shard", node::kSplitBytesHelp);
  add(node::kHistorySetting, "range keyspace", "1m to 365d", "10m",
      node::HelpOfRangeSetting(node::kHistorySetting));
  add(node::kStrictSetting, "range keyspace", "yes, no", "no",
      node::HelpOfRangeSetting(node::kStrictSetting));
  return all;
}

std::string AvailableSettingsText() {
  const Json all = AvailableSettings();
  std::string text;
  for (const Json& one : all.items()) {
    text += fmt::format(
        "{} ({})\n  {}\n  {}\n", one["name"].Text(), one["scope"].Text(),
        Wrapped(one["help"].Text(), 2, 98),
        Wrapped(fmt::format("values: {}; default: {}", one["values"].Text(), one["default"].Text()),
                2, 98));
  }
  return text;
}

keyspace::Explanation::Section ExplainQuota(const std::vector<Json>& answers,
                                            const keyspace::Promise& promise) {
  keyspace::Explanation::Section section{.title = "What it was told", .rows = {}};
  bool bounded = false;
  for (const QuotaRow& row : QuotasOf(answers)) {
    if (row.keyspace != promise.name) continue;
    bounded = bounded || row.max > 0;
    const std::string used = UsedText(row);
    section.rows.push_back(
        {row.name, fmt::format("{}: {}{}", row.value, row.help, used.empty() ? "" : "; " + used)});
  }
  if (bounded) {
    section.title = "Quota";
    section.rows.push_back(
        {"when it is full", "writes that add data are refused; reads and deletes continue"});
    section.rows.push_back({"how it is counted", std::string(keyspace::BoundableOf(promise).how)});
  }
  return section;
}

}  // namespace coterie::cli
