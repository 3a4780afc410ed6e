#include "client/keyspace_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "client/listed.h"
#include "client/placement_view.h"
#include "keyspace/placement_rules.h"
#include "keyspace/proofs.h"
#include "keyspace/redis_database.h"
#include "keyspace/traits.h"

namespace coterie::cli {
namespace {

/// "n1:16 n2:16 n3:16, 2 moving"
std::string ReplicasText(const Json& shards) {
  std::map<std::int64_t, std::pair<std::string, int>> held;
  int moving = 0;
  for (const Json& shard : shards.items()) {
    bool at_rest = true;
    for (const Json& replica : shard["replicas"].items()) {
      auto& [name, count] = held[replica["node"].Int()];
      name = replica["name"].Text();
      ++count;
      at_rest = at_rest && replica["phase"].Text() == "active";
    }
    moving += at_rest ? 0 : 1;
  }
  std::string text;
  for (const auto& [id, entry] : held) {
    text += fmt::format("{}{}:{}", text.empty() ? "" : " ", entry.first, entry.second);
  }
  if (moving > 0) text += fmt::format(", {} moving", moving);
  return text;
}

/// A time since the epoch as people compare it, in UTC.
std::string TimeText(std::int64_t ms) {
  const std::int64_t second = ms / 1000 % 86400;
  return fmt::format("{:02}:{:02}:{:02}.{:03}", second / 3600, second / 60 % 60, second % 60,
                     ms % 1000);
}

/// "; primary n1, in sync n1 n2 (degraded 2 times)", or nothing for kinds that appoint nobody.
std::string LeadershipText(const Json& shards) {
  std::string text;
  for (const Json& shard : shards.items()) {
    const Json& leadership = shard["leadership"];
    if (leadership.IsNull()) continue;
    const Json& primary = leadership["primary"];
    text += fmt::format("; primary {}, in sync", primary.IsNull() ? "none" : primary.Text());
    for (const Json& node : leadership["in_sync"].items()) text += " " + node.Text();
    const std::int64_t degrades = leadership["degrades"].Int();
    if (degrades > 0) text += fmt::format(" (degraded {} times)", degrades);
  }
  return text;
}

}  // namespace

std::string KeyspaceTable(const Json& keyspaces) {
  constexpr std::size_t kReplicasColumn = 70;
  std::string text = fmt::format("{:<12} {:<10} {:>2} {:>2} {:>2}  {:<8} {:<12} {:>6} {:>5}  {}\n",
                                 "keyspace", "kind", "N", "R", "W", "conflict", "durability",
                                 "shards", "redis", "replicas on");
  for (const Json& keyspace : keyspaces.items()) {
    const Json& promise = keyspace["promise"];
    const bool redis = keyspace["partition"].Text() == ToText(keyspace::Partition::kBySlot);
    const std::string placement = keyspace::ToText(PlacementFromJson(promise));
    const std::string line = fmt::format(
        "{:<12} {:<10} {:>2} {:>2} {:>2}  {:<8} {:<12} {:>6} {:>5}  {}", keyspace["name"].Text(),
        keyspace["replication"].Text(), promise["replicas"].Int(), promise["read"].Int(),
        promise["write"].Int(),
        promise["conflict"].Text() == "none" ? "-" : promise["conflict"].Text(),
        promise["durability"].Text(), keyspace["shards"].items().size(),
        keyspace::RedisDatabaseText(RedisDatabaseOf(keyspace), "-"),
        ReplicasText(keyspace["shards"]) + LeadershipText(keyspace["shards"]) +
            (redis ? "; Redis model" : "") + (placement.empty() ? "" : "; " + placement));
    text += Wrapped(line, kReplicasColumn) + "\n";
  }
  return text +
         "N: replicas; R, W: read and write quorums; redis: database number for SELECT\nn1:16 "
         "means that node n1 has replicas of 16 shards\n";
}

std::string DeclarationOf(const keyspace::Promise& promise, bool name_database) {
  Json body = Json::Object();
  body.Set("name", promise.name).Set("replication", ToText(promise.replication));
  if (promise.replicas != 0) body.Set("replicas", promise.replicas);
  body.Set("read", promise.read)
      .Set("write", promise.write)
      .Set("conflict", ToText(promise.conflict))
      .Set("durability", ToText(promise.durability))
      .Set("shards", promise.shards);
  if (promise.ack != keyspace::Ack::kQuorum) {
    body.Set("ack", ToText(promise.ack))
        .Set("copies", promise.copies)
        .Set("on_timeout", ToText(promise.on_timeout));
  }
  if (promise.partition != keyspace::Partition::kUsual) {
    Json keys = Json::Array();
    for (const std::string& key : promise.split_at) keys.Push(key);
    body.Set("partition", ToText(promise.partition)).Set("split_at", std::move(keys));
  }
  if (!promise.data_centers.empty()) {
    Json entries = Json::Array();
    for (const auto& [name, replicas] : promise.data_centers) {
      entries.Push(Json::Object().Set("name", name).Set("replicas", replicas));
    }
    body.Set("data_centers", std::move(entries));
  }
  AddPlacement(promise.placement, body);
  if (name_database) {
    const bool none = promise.redis_database == keyspace::kNoRedisDatabase;
    body.Set("redis_database", none ? Json() : Json(promise.redis_database));
  }
  return body.ToText();
}

std::uint32_t RedisDatabaseOf(const Json& keyspace) {
  const Json& number = keyspace["redis_database"];
  return number.IsNull() ? keyspace::kNoRedisDatabase : static_cast<std::uint32_t>(number.Int());
}

Result<keyspace::Promise> PromiseFromJson(const Json& keyspace) {
  const Json& parts = keyspace["promise"];
  const auto number = [](const Json& value) { return static_cast<std::uint32_t>(value.Int()); };
  keyspace::Promise promise{.name = keyspace["name"].Text()};
  const auto replication = keyspace::ParseReplication(keyspace["replication"].Text());
  const auto conflict = keyspace::ParseConflict(parts["conflict"].Text());
  const auto durability = keyspace::ParseDurability(parts["durability"].Text());
  if (!replication || !conflict || !durability) {
    return Fail(ErrorCode::kMalformed,
                "The response does not describe a keyspace that this version understands.");
  }
  promise.replication = *replication;
  promise.conflict = *conflict;
  promise.durability = *durability;
  promise.replicas = number(parts["replicas"]);
  promise.placement = PlacementFromJson(parts);
  for (const Json& entry : parts["data_centers"].items()) {
    promise.data_centers[entry["name"].Text()] = number(entry["replicas"]);
  }
  if (keyspace::TraitsOf(promise).appointed) {
    const auto ack = keyspace::ParseAck(parts["ack"].Text());
    const auto on_timeout = keyspace::ParseOnTimeout(parts["on_timeout"].Text());
    if (!ack || !on_timeout) {
      return Fail(ErrorCode::kMalformed,
                  "The response does not describe a keyspace that this version understands.");
    }
    promise.ack = *ack;
    promise.on_timeout = *on_timeout;
    promise.copies = number(parts["copies"]);
  }
  if (keyspace::TraitsOf(promise).has_quorums) {
    promise.read = number(parts["read"]);
    promise.write = number(parts["write"]);
  }
  promise.shards = static_cast<std::uint32_t>(keyspace["shards"].items().size());
  if (!keyspace["initial_shards"].IsNull()) promise.shards = number(keyspace["initial_shards"]);
  if (!keyspace["partition"].IsNull()) {
    const auto partition = keyspace::ParsePartition(keyspace["partition"].Text());
    if (!partition) return std::unexpected(partition.error());
    promise.partition = *partition;
    // Bytes that are no text are told as "\\xNN": where such a shard begins is not known.
    for (const Json& shard : keyspace["shards"].items()) {
      const std::string& begin = shard["begin"].Text();
      const bool known = !begin.empty() && begin.find("\\x") == std::string::npos;
      if (known) promise.split_at.push_back(begin);
    }
    if (promise.partition == keyspace::Partition::kRange) {
      promise.shards = static_cast<std::uint32_t>(promise.split_at.size()) + 1;
    }
  }
  promise.redis_database = RedisDatabaseOf(keyspace);
  return keyspace::Complete(std::move(promise));
}

Json ToJson(const keyspace::Explanation& explanation, const keyspace::Promise& promise) {
  Json sections = Json::Array();
  for (const auto& section : explanation.sections) {
    Json rows = Json::Object();
    Json tests = Json::Object();
    for (const auto& row : section.rows) {
      rows.Set(row.what, row.answer);
      Json names = Json::Array();
      for (const keyspace::Proof& proof : ProofsOf(promise, section.title, row.what)) {
        names.Push(fmt::format("{} {}", proof.file, proof.test));
      }
      if (!names.items().empty()) tests.Set(row.what, std::move(names));
    }
    Json item = Json::Object();
    item.Set("title", section.title).Set("rows", std::move(rows)).Set("tests", std::move(tests));
    sections.Push(std::move(item));
  }
  Json notes = Json::Array();
  for (const std::string& note : explanation.notes) notes.Push(note);
  const keyspace::Quorums& quorums = explanation.quorums;
  Json document = Json::Object();
  document.Set("heading", explanation.heading)
      .Set("replicas", quorums.replicas)
      .Set("read", quorums.read)
      .Set("write", quorums.write)
      .Set("reads_meet_writes", quorums.ReadsMeetWrites())
      .Set("reads_survive", quorums.ReadsSurvive())
      .Set("writes_survive", quorums.WritesSurvive())
      .Set("sections", std::move(sections))
      .Set("notes", std::move(notes));
  return document;
}

DigestReport JudgeDigests(const Json& answer) {
  DigestReport report;
  std::map<std::int64_t, std::set<std::string>> digests;
  std::set<std::int64_t> silent;
  for (const Json& row : answer["digests"].items()) {
    const std::int64_t shard = row["shard"].Int();
    const bool answered = !row["digest"].IsNull();
    if (answered) digests[shard].insert(row["digest"].Text());
    if (!answered) silent.insert(shard);
    report.text +=
        fmt::format("shard {:<6} {:<10} {:<17} {}\n", shard, row["node"].Text(),
                    answered ? row["digest"].Text() : "no answer", row["applied"].Text());
  }
  std::vector<std::string> different;
  for (const auto& [shard, values] : digests) {
    if (values.size() > 1) different.push_back(fmt::to_string(shard));
  }
  std::vector<std::string> unknown;
  for (const std::int64_t shard : silent) unknown.push_back(fmt::to_string(shard));
  report.converged = different.empty() && unknown.empty();
  const bool asked = !answer["digests"].items().empty();
  std::string verdict =
      report.converged ? asked ? "converged" : "converged: there are no replicas" : std::string();
  if (!different.empty()) {
    verdict = fmt::format("replicas differ: shard{} {}", different.size() == 1 ? "" : "s",
                          Listed(different));
  }
  if (!unknown.empty()) {
    verdict += fmt::format("{}replicas did not answer: shard{} {}", verdict.empty() ? "" : "; ",
                           unknown.size() == 1 ? "" : "s", Listed(unknown));
  }
  report.text += verdict + "\n";
  Json differ = Json::Array();
  for (const std::string& shard : different) differ.Push(shard);
  Json quiet = Json::Array();
  for (const std::string& shard : unknown) quiet.Push(shard);
  report.document = Json::Object();
  report.document.Set("keyspace", answer["keyspace"])
      .Set("converged", report.converged)
      .Set("verdict", verdict)
      .Set("different_shards", std::move(differ))
      .Set("unanswered_shards", std::move(quiet))
      .Set("digests", answer["digests"]);
  return report;
}

namespace {
/// How much one node says was lost; the same is appended to `text` for people.
Json CountOf(const std::string& name, const Result<Json>& answer, std::string& text) {
  const std::string error = answer ? "" : CodeText(answer.error().code);
  text += fmt::format(
      "{:<10} {}\n", name,
      answer ? fmt::format("{} lost", (*answer)["count"].Int()) : "no answer: " + error);
  Json node = Json::Object();
  node.Set("node", name)
      .Set("count", answer ? (*answer)["count"] : Json())
      .Set("error", answer ? Json() : Json(error));
  return node;
}
}  // namespace

ConflictsReport CollectConflicts(const std::string& keyspace,
                                 const std::vector<std::pair<std::string, Result<Json>>>& answers) {
  constexpr std::size_t kShownMax = 20;
  ConflictsReport report;
  Json nodes = Json::Array();
  std::vector<Json> newest;
  std::set<std::tuple<std::int64_t, std::string, std::string, std::string>> seen;
  for (const auto& [name, answer] : answers) {
    nodes.Push(CountOf(name, answer, report.text));
    if (!answer) continue;
    for (const Json& one : (*answer)["newest"].items()) {
      const bool first = seen.emplace(one["shard"].Int(), one["dot"].Text(), one["key"].Text(),
                                      one["element"].Text())
                             .second;
      if (first) newest.push_back(one);
    }
  }
  std::ranges::sort(newest, std::ranges::greater(), [](const Json& one) {
    return std::tuple(one["time_ms"].Int(), one["shard"].Int(), one["dot"].Text(),
                      one["key"].Text(), one["element"].Text());
  });
  if (!newest.empty()) {
    report.text += fmt::format("\n{:<13} {:<24} {:<16} {:<24} {}\n", "time (UTC)", "key", "lost",
                               "value", "to");
  }
  Json list = Json::Array();
  for (std::size_t i = 0; i < newest.size(); ++i) {
    const Json& one = newest[i];
    const std::string element = one["element"].Text();
    if (i < kShownMax) {
      report.text += fmt::format("{:<13} {:<24} {:<16} {:<24} {}\n", TimeText(one["time_ms"].Int()),
                                 one["key"].Text() + (element.empty() ? "" : " " + element),
                                 one["dot"].Text(), one["value"].Text(), one["winner"].Text());
    }
    list.Push(one);
  }
  if (newest.size() > kShownMax) {
    report.text += fmt::format("and {} more: --output json\n", newest.size() - kShownMax);
  }
  report.document = Json::Object();
  report.document.Set("keyspace", keyspace)
      .Set("nodes", std::move(nodes))
      .Set("newest", std::move(list));
  return report;
}

LostReport CollectLost(const std::string& keyspace,
                       const std::vector<std::pair<std::string, Result<Json>>>& answers) {
  constexpr std::size_t kShownMax = 20;
  LostReport report;
  Json nodes = Json::Array();
  std::map<std::tuple<std::int64_t, std::int64_t, std::int64_t, std::string>, Json> all;
  for (const auto& [name, answer] : answers) {
    nodes.Push(CountOf(name, answer, report.text));
    if (!answer) continue;
    for (const Json& one : (*answer)["newest"].items()) {
      all.emplace(
          std::tuple(one["shard"].Int(), one["epoch"].Int(), one["index"].Int(), one["key"].Text()),
          one);
    }
  }
  Json list = Json::Array();
  if (!all.empty()) report.text += fmt::format("\n{:<24} {:<10} {}\n", "key", "now", "lost value");
  std::size_t shown = 0;
  for (auto one = all.rbegin(); one != all.rend(); ++one) {
    const Json& write = one->second;
    const bool record = !write["redis_key"].IsNull();
    const bool implied = record && write["change"].Text().empty();
    if (!implied && ++shown <= kShownMax) {
      const Json& value = write[record ? "change" : "value"];
      report.text += fmt::format("{:<24} {:<10} {}\n", write[record ? "redis_key" : "key"].Text(),
                                 write["restored"].Bool() ? "same" : "different",
                                 value.IsNull() ? "(removed)" : value.Text());
    }
    list.Push(write);
  }
  if (shown > kShownMax) {
    report.text += fmt::format("and {} more: --output json\n", shown - kShownMax);
  }
  report.document = Json::Object();
  report.document.Set("keyspace", keyspace)
      .Set("nodes", std::move(nodes))
      .Set("newest", std::move(list));
  return report;
}

}  // namespace coterie::cli
