#include "health/primary_judge.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/keyspace_view.h"
#include "client/listed.h"
#include "replication/primary/leadership.h"

namespace coterie::cli {
namespace {

bool LeadsAt(const NodeReport& report, const std::string& keyspace) {
  const auto group = std::ranges::find(report.groups, keyspace, &GroupReport::keyspace);
  return group != report.groups.end() && group->role == "leader";
}

/// "; n4 passes the log on to n5, n6", as the node that leads says.
std::string RelaysText(const NodeReport& report, const std::string& keyspace,
                       const Evidence& evidence) {
  const auto name_of = [&](const Json& id) {
    const std::string name = PeerName(report, static_cast<std::uint64_t>(id.Int()), evidence);
    return name.empty() ? fmt::to_string(id.Int()) : name;
  };
  std::string text;
  for (const Json& group : report.raw["groups"].items()) {
    if (group["keyspace"].Text() != keyspace) continue;
    for (const Json& relay : group["relays"].items()) {
      std::vector<std::string> copies;
      for (const Json& copy : relay["to"].items()) copies.push_back(name_of(copy));
      text += fmt::format("; {} passes the log on to {}", name_of(relay["id"]), Listed(copies));
    }
  }
  return text;
}

/// How many of `up` members in sync may go before nobody could follow, or be waited for.
int CanLose(const keyspace::Promise& promise, std::size_t in_sync, std::size_t up) {
  const std::size_t needed = std::min(in_sync, primary::NeededOf(promise, in_sync));
  const std::size_t reports = promise.ack == keyspace::Ack::kAsync ? 1 : in_sync - needed + 1;
  return static_cast<int>(up) - static_cast<int>(std::max(primary::LeastInSync(promise), reports));
}

}  // namespace

KeyspaceView JudgePrimary(const Json& keyspace, const Evidence& evidence) {
  KeyspaceView view{.name = keyspace["name"].Text(),
                    .replication = keyspace["replication"].Text(),
                    .replicas = static_cast<int>(keyspace["promise"]["replicas"].Int())};
  view.majority = 1;
  const std::string head = fmt::format("{} ({}): ", view.name, view.replication);
  const Json& leadership = keyspace["shards"][0]["leadership"];
  const std::string primary = leadership["primary"].Text();
  const auto report = std::ranges::find(evidence.reports, primary, &NodeReport::name);
  if (primary.empty() || report == evidence.reports.end() || !LeadsAt(**report, view.name)) {
    view.unknown = !primary.empty() && report == evidence.reports.end();
    view.sentence = head + "no writes and no reads: " +
                    (primary.empty() ? "its primary is being replaced"
                                     : fmt::format("{}, its primary, does not lead now", primary));
    return view;
  }
  std::vector<std::string> in_sync;
  for (const Json& node : leadership["in_sync"].items()) in_sync.push_back(node.Text());
  const auto up = static_cast<std::size_t>(std::ranges::count_if(
      in_sync, [&](const std::string& name) { return JoinedByName(**report, name, evidence); }));
  const auto promise = PromiseFromJson(keyspace);
  const int can_lose = promise ? CanLose(*promise, in_sync.size(), up) : 0;
  view.reachable = static_cast<int>(up);
  view.served = !promise || up >= primary::LeastInSync(*promise);
  view.can_lose = std::max(can_lose, 0);
  for (const NodeReport* node : evidence.reports) {
    if (!view.served || !JoinedByName(*node, primary, evidence)) continue;
    view.reads_at.push_back(node->name);
    view.writes_at.push_back(node->name);
  }
  const bool degraded =
      promise && promise->ack == keyspace::Ack::kSemiSync && in_sync.size() <= promise->copies;
  const std::string state = fmt::format(
      "{} leads; {} of {} replicas in sync{}{}", primary, in_sync.size(), view.replicas,
      degraded ? ", fewer than writes are to have" : "", RelaysText(**report, view.name, evidence));
  if (!view.served) {
    view.sentence = head + "no writes: too few copies are in sync; " + state;
  } else if (view.can_lose == 0) {
    view.sentence = head + "can lose no more nodes; " + state;
  } else {
    view.sentence = fmt::format("{}can lose {} more {}; {}", head, view.can_lose,
                                view.can_lose == 1 ? "node" : "nodes", state);
  }
  return view;
}

}  // namespace coterie::cli
