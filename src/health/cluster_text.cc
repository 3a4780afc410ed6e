#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "client/byte_size.h"
#include "client/listed.h"
#include "health/cluster_view.h"
#include "health/data_judge.h"
#include "health/encryption_text.h"
#include "health/node_view.h"
#include "placement/data_centers.h"

namespace coterie::cli {
namespace {

std::string Nodes(int count) { return fmt::format("{} {}", count, count == 1 ? "node" : "nodes"); }

/// By its own word where it answers; a node that is no member is that first of all.
std::string StateText(const NodeView& node) {
  std::string state;
  if (node.report) {
    state = node.report->ready ? node.report->role : node.report->role + ", not ready";
    if (node.standing == Standing::kOutside) state = "still running";
  } else if (node.process == ProcessState::kGone) {
    state = "ended";
  } else if (node.process == ProcessState::kPaused) {
    state = "paused";
  } else {
    const ErrorCode why = node.report.error().code;
    const bool distrust = why == ErrorCode::kUntrusted || why == ErrorCode::kNeedsTls;
    state = distrust ? "not trusted" : why == ErrorCode::kTimedOut ? "no answer" : "unreachable";
    if (why == ErrorCode::kOldFormat) state = "waits for the other nodes' upgrade";
  }
  if (node.standing == Standing::kOutside) return "not a member, " + state;
  if (node.standing == Standing::kDraining) return "draining, " + state;
  return state;
}

/// What the members' reports say against one node.
struct Suspicion {
  std::vector<std::string> by;          ///< the members that have lost their link to it
  const HealthReport* worst = nullptr;  ///< gossip's belief, by the report that has had it longest
};

/// For each of the view's nodes.
std::vector<Suspicion> SuspicionsOf(const ClusterView& view) {
  std::map<std::string, Suspicion> by_name;
  for (const NodeView& other : view.nodes) {
    if (!other.report || other.standing == Standing::kOutside) continue;
    for (const PeerReport& peer : other.report->peers) {
      if (Suspects(peer)) by_name[peer.name].by.push_back(other.name);
    }
    for (const HealthReport& health : other.report->health) {
      if (health.state == "alive") continue;
      const HealthReport*& worst = by_name[health.name].worst;
      if (worst == nullptr || health.since_ms > worst->since_ms) worst = &health;
    }
  }
  std::vector<Suspicion> suspicions;
  suspicions.reserve(view.nodes.size());
  for (const NodeView& node : view.nodes)
    suspicions.push_back(node.standing == Standing::kOutside ? Suspicion() : by_name[node.name]);
  return suspicions;
}

/// "": nothing bad.
std::string BelievedText(const Suspicion& suspicion) {
  if (const HealthReport* const worst = suspicion.worst)
    return HealthText(worst->state, worst->since_ms, worst->by);
  return suspicion.by.empty() ? "" : "suspected by " + Listed(suspicion.by);
}

std::string ClockText(const NodeReport& report) {
  const char* const sign = report.clock_synchronized ? "+-" : "?";
  const double ms = report.clock_bound_ms;
  if (ms < 1000) return fmt::format("{}{:.1f} ms", sign, ms);
  if (ms < 60'000) return fmt::format("{}{:.1f} s", sign, ms / 1000);
  return fmt::format("{}{:.0f} min", sign, ms / 60'000);
}

std::uint64_t HighestCommit(const ClusterView& view) {
  std::uint64_t commit = 0;
  for (const NodeView& node : view.nodes) {
    if (node.report && node.standing != Standing::kOutside)
      commit = std::max(commit, node.report->commit);
  }
  return commit;
}

std::string FaultsText(const ClusterView& view) {
  std::string text;
  for (const NodeView& node : view.nodes) {
    if (!node.report) continue;
    for (const PeerReport& peer : node.report->peers) {
      if (peer.faults.empty()) continue;
      text += fmt::format("  {} -> {}: {}\n", node.name, peer.name, Listed(peer.faults));
    }
  }
  return text.empty() ? "" : "\nInjected faults:\n" + text;
}

std::string ConditionLines(const std::string& nodes, const ConditionReport& one) {
  const std::string subject = one.subject.empty() ? "" : " (" + one.subject + ")";
  const std::string particulars =
      one.text.empty() ? "" : " Detail: " + one.text + (one.text.ends_with('.') ? "" : ".");
  return "  " +
         Wrapped(fmt::format("{}: {} {}{}: {}{} {}", nodes, one.severity, one.name, subject,
                             one.meaning, particulars, one.hint),
                 6, 98) +
         "\n";
}

/// The conditions that hold, the worst first, each with what it means and what helps.
std::string ConditionsText(const ClusterView& view) {
  std::string text;
  for (const std::string severity : {"critical", "warning", "notice"}) {
    for (const NodeView& node : view.nodes) {
      if (!node.report) continue;
      for (const ConditionReport& one : node.report->conditions) {
        if (one.severity != severity) continue;
        text += ConditionLines(node.name, one);
      }
    }
  }
  return text.empty() ? "" : "\nConditions:\n" + text;
}

/// Of nodes with several reactors: how busy each is.
std::string LanesText(const ClusterView& view) {
  std::string text;
  for (const NodeView& node : view.nodes) {
    if (!node.report || node.report->raw["lanes"].items().size() < 2) continue;
    std::string lanes;
    for (const Json& lane : node.report->raw["lanes"].items()) {
      lanes += fmt::format("{}{} {:.0f} % busy, longest iteration {:.1f} ms",
                           lanes.empty() ? "" : "; ", lane["lane"].Int(),
                           100 * lane["busy"].Double(), lane["longest_turn_ms"].Double());
    }
    text += "  " + Wrapped(fmt::format("{}: reactor {}", node.name, lanes), 6, 98) + "\n";
  }
  return text.empty() ? "" : "\nReactors:\n" + text;
}

/// Empty if no node has a key.
std::string EncryptionLines(const ClusterView& view) {
  std::string text;
  bool any = false;
  for (const NodeView& node : view.nodes) {
    if (!node.report) continue;
    const Json& encryption = node.report->raw["encryption"];
    any = any || !encryption.IsNull();
    text += "  " + Wrapped(node.name + ": " + EncryptionText(encryption), 6, 98) + "\n";
  }
  return any ? "\nEncryption at rest:\n" + text : "";
}

std::string PlacementsText(const ClusterView& view) {
  std::string text;
  for (const KeyspaceView& keyspace : view.keyspaces) {
    for (const Json& report : keyspace.placements.items())
      text += Wrapped(fmt::format("  {}: {}", keyspace.name, report["summary"].Text()), 4) + "\n";
  }
  return text.empty() ? text : "\nData centers and racks:\n" + text;
}

/// Of keyspaces whose sites order their own writes: who leads each, and how far it is behind the
/// others.
std::string SitesText(const ClusterView& view) {
  std::string text;
  for (const NodeView& node : view.nodes) {
    if (!node.report) continue;
    for (const Json& copy : node.report->raw["sites"].items()) {
      if (!copy["leads"].Bool()) continue;
      std::string behind;
      for (const Json& other : copy["behind"].items()) {
        behind += fmt::format(", behind {} by {:.1f} s", other["site"].Text(),
                              static_cast<double>(other["ms"].Int()) / 1000);
      }
      text += "  " +
              Wrapped(fmt::format("{}: {} leads {}{}", copy["keyspace"].Text(), node.name,
                                  copy["site"].Text(), behind),
                      6, 98) +
              "\n";
    }
  }
  return text.empty() ? "" : "\nSites:\n" + text;
}

/// The disks of the data that is stored outside shards, and how to free space.
std::string DisksText(const ClusterView& view) {
  std::string text;
  for (const KeyspaceView& keyspace : view.keyspaces) {
    if (!keyspace.data) continue;
    const DataView& data = *keyspace.data;
    if (!data.disks.empty()) text += fmt::format("\nDisks of {}:\n", data.keyspace);
    for (const DataView::Disk& disk : data.disks)
      text += "  " + Wrapped(DiskText(disk), 6, 98) + "\n";
  }
  if (!view.reclamation.empty()) text += "\nTo free disk space:\n";
  for (const ReclamationView& one : view.reclamation)
    text += "  " + Wrapped(ReclamationText(one), 6, 98) + "\n";
  return text;
}

Json ConditionsJson(const ClusterView& view) {
  Json list = Json::Array();
  for (const NodeView& node : view.nodes) {
    if (!node.report) continue;
    for (const ConditionReport& one : node.report->conditions) {
      Json item = Json::Object();
      item.Set("node", node.name)
          .Set("name", one.name)
          .Set("severity", one.severity)
          .Set("subject", one.subject)
          .Set("since_ms", one.since_ms)
          .Set("text", one.text)
          .Set("meaning", one.meaning)
          .Set("hint", one.hint);
      list.Push(std::move(item));
    }
  }
  return list;
}

/// Where clients go, once for all nodes that have the same doors at the host of their admin
/// address.
std::string DoorsLines(const ClusterView& view) {
  std::vector<std::pair<std::string, std::vector<std::string>>> all;  // doors, and who has them
  for (const NodeView& node : view.nodes) {
    if (!node.report) continue;
    std::string doors = DoorsText(node.report->doors, node.admin.host);
    if (doors.empty()) continue;
    const auto same = std::ranges::find(all, doors, [](const auto& one) { return one.first; });
    if (same == all.end()) {
      all.push_back({std::move(doors), {node.name}});
    } else {
      same->second.push_back(node.name);
    }
  }
  std::string text;
  for (const auto& [doors, names] : all) {
    const std::string of = all.size() == 1 ? "" : " of " + Listed(names);
    text += Wrapped(fmt::format("listeners{}: {}", of, doors), 4) + "\n";
  }
  return text;
}

std::string NodeLine(const NodeView& node, std::uint64_t commit) {
  const std::string memory =
      node.rss_bytes == 0 ? "-" : fmt::format("{} MiB", node.rss_bytes >> 20);
  std::string numbers = fmt::format("{:>6} {:>10} {:>7} {:>9} {:>11}", "-", "-", "-", memory, "-");
  if (node.report) {
    const NodeReport& report = *node.report;
    const std::uint64_t lag = commit > report.applied ? commit - report.applied : 0;
    numbers = fmt::format("{:>6} {:>10} {:>7} {:>9} {:>11}", report.term, report.applied, lag,
                          memory, ClockText(report));
  }
  return fmt::format("{:<8} {:<21} {}  {}\n", node.name, StateText(node), numbers,
                     ToText(node.admin));
}

Json DoorsJson(const NodeView& node) {
  if (!node.report) return Json();
  Json doors = Json::Object();
  for (const auto& [door, address] : node.report->doors) doors.Set(door, address);
  return doors;
}

Json TextArray(const std::vector<std::string>& words) {
  Json array = Json::Array();
  for (const std::string& word : words) array.Push(word);
  return array;
}

std::string ClusterHeading(const ClusterView& view) {
  const auto outside = std::ranges::count(view.nodes, Standing::kOutside, &NodeView::standing);
  const int members = static_cast<int>(view.nodes.size()) - static_cast<int>(outside);
  return fmt::format("cluster {}: {}, {}\n\n", view.cluster.empty() ? "?" : view.cluster,
                     Nodes(members), view.leader.empty() ? "no leader" : "led by " + view.leader);
}

std::string NoKeyspacesText(const ClusterView& view) {
  if (!view.keyspaces.empty()) return "";
  return view.AnyAnswered() ? "No member answers, so the state of the keyspaces is unknown.\n"
                            : "No node answers, so the state of the keyspaces is unknown.\n";
}

/// Empty if no node was given a data center or a rack.
std::string RackLines(const ClusterView& view) {
  std::map<std::string, std::map<std::string, std::vector<std::string>>> data_centers;
  bool any = false;
  for (const NodeView& node : view.nodes) {
    if (node.data_center.empty()) continue;
    any = any || node.data_center != placement::kDefaultDataCenter || !node.rack.empty();
    data_centers[node.data_center][node.rack].push_back(node.name);
  }
  std::string text;
  for (const auto& [name, racks] : data_centers) {
    std::vector<std::string> parts;
    for (const auto& [rack, nodes] : racks)
      parts.push_back(rack.empty() ? Listed(nodes)
                                   : fmt::format("rack {} ({})", rack, Listed(nodes)));
    text += Wrapped(fmt::format("data center {}: {}", name, Listed(parts)), 4) + "\n";
  }
  return any ? text : "";
}

/// At most `most` of the lines, the last of which then says how many are left out.
std::string FirstLinesOf(const std::string& text, std::size_t most) {
  const auto lines = static_cast<std::size_t>(std::ranges::count(text, '\n'));
  if (lines <= most) return text;
  std::size_t end = 0;
  for (std::size_t i = 1; i < most; ++i) end = text.find('\n', end) + 1;
  return fmt::format("{}  ... {} more lines\n", text.substr(0, end), lines - most + 1);
}

/// "n1, n2, n3, n4, n5 and 95 more".
std::string FirstNamesOf(std::vector<std::string> names) {
  constexpr std::size_t kNamedMax = 5;
  if (names.size() <= kNamedMax) return Listed(names);
  const std::size_t others = names.size() - kNamedMax;
  names.resize(kNamedMax);
  return fmt::format("{} and {} more", Listed(names), others);
}

std::string DataCenterSummary(const ClusterView& view) {
  struct Count {
    int nodes = 0;
    int ready = 0;
    std::map<std::string, int> ready_by_rack;
  };
  std::map<std::string, Count> counts;
  for (const NodeView& node : view.nodes) {
    if (node.standing == Standing::kOutside) continue;
    Count& count = counts[node.data_center.empty() ? "?" : node.data_center];
    const int ready = node.report && node.report->ready ? 1 : 0;
    ++count.nodes;
    count.ready += ready;
    if (!node.rack.empty()) count.ready_by_rack[node.rack] += ready;
  }
  std::string text;
  for (const auto& [name, count] : counts) {
    std::string line =
        fmt::format("data center {}: {} of {} ready", name, count.ready, Nodes(count.nodes));
    if (const std::size_t racks = count.ready_by_rack.size(); racks > 0)
      line += fmt::format(", {} rack{}", racks, racks == 1 ? "" : "s");
    std::vector<std::string> down;
    for (const auto& [rack, ready] : count.ready_by_rack) {
      if (ready == 0) down.push_back(rack);
    }
    if (!down.empty()) line += "; no node is ready in " + FirstNamesOf(down);
    text += Wrapped(line, 4) + "\n";
  }
  return text;
}

/// The nodes that need attention, with one line for each reason.
std::string TroubleSummary(const ClusterView& view) {
  std::map<std::string, std::vector<std::string>> by_reason;
  const std::vector<Suspicion> suspicions = SuspicionsOf(view);
  for (std::size_t i = 0; i < view.nodes.size(); ++i) {
    const NodeView& node = view.nodes[i];
    if (!node.report || !node.report->ready || node.standing == Standing::kDraining ||
        node.standing == Standing::kOutside) {
      by_reason[StateText(node)].push_back(node.name);
    } else if (suspicions[i].worst != nullptr || !suspicions[i].by.empty()) {
      by_reason["suspected by other nodes"].push_back(node.name);
    }
    if (!node.report) continue;
    if (std::ranges::any_of(node.report->peers,
                            [](const auto& peer) { return !peer.faults.empty(); }))
      by_reason["injected faults"].push_back(node.name);
    if (!node.report->raw["encryption"]["error"].IsNull())
      by_reason["encryption error"].push_back(node.name);
  }
  std::string text;
  for (const auto& [reason, names] : by_reason)
    text += Wrapped(fmt::format("{}: {}", reason, FirstNamesOf(names)), 4) + "\n";
  return text;
}

/// The worst first.
std::string KeyspaceSummary(const ClusterView& view) {
  std::vector<const KeyspaceView*> sorted;
  sorted.reserve(view.keyspaces.size());
  for (const KeyspaceView& keyspace : view.keyspaces) sorted.push_back(&keyspace);
  if (sorted.empty()) return NoKeyspacesText(view);
  std::ranges::sort(sorted, {}, [](const KeyspaceView* one) {
    return std::tuple(one->IsAvailable(), one->healthy, one->can_lose, std::string_view(one->name));
  });
  std::string text =
      fmt::format("Keyspaces: {} of {} available, {} healthy\n",
                  std::ranges::count_if(sorted, &KeyspaceView::IsAvailable), sorted.size(),
                  std::ranges::count_if(sorted, &KeyspaceView::healthy));
  for (const KeyspaceView* one : sorted) text += FirstLinesOf(Wrapped(one->sentence, 4) + "\n", 3);
  return text;
}

std::string DiskSummary(const ClusterView& view) {
  std::string text;
  for (const KeyspaceView& keyspace : view.keyspaces) {
    if (!keyspace.data || keyspace.data->disks.empty()) continue;
    std::int64_t used = 0;
    std::int64_t least_free = keyspace.data->disks.front().free_bytes;
    int closed = 0;
    for (const DataView::Disk& disk : keyspace.data->disks) {
      used += disk.used_bytes;
      least_free = std::min(least_free, disk.free_bytes);
      closed += disk.problem.empty() ? 0 : 1;
    }
    text += fmt::format("Disks of {}: {} used, at least {} free on each{}\n", keyspace.name,
                        ByteSizeText(used), ByteSizeText(least_free),
                        closed == 0 ? "" : fmt::format("; no new data on {}", closed));
  }
  return text;
}

/// Each condition once, the worst first.
std::string ConditionSummary(const ClusterView& view) {
  struct Group {
    ConditionReport shared;
    std::vector<std::string> nodes;
  };
  std::string text;
  for (const std::string_view severity : {"critical", "warning", "notice"}) {
    std::map<std::string, Group> groups;
    for (const NodeView& node : view.nodes) {
      if (!node.report) continue;
      for (const ConditionReport& one : node.report->conditions) {
        if (one.severity != severity) continue;
        auto& [shared, nodes] = groups[one.name];
        if (nodes.empty()) shared = one;
        if (shared.subject != one.subject) shared.subject.clear();
        if (shared.text != one.text) shared.text.clear();
        if (nodes.empty() || nodes.back() != node.name) nodes.push_back(node.name);
      }
    }
    for (const auto& [name, group] : groups)
      text += ConditionLines(FirstNamesOf(group.nodes), group.shared);
  }
  return text.empty() ? "" : "\nConditions:\n" + text;
}

}  // namespace

// The limits add up to 40 lines.
std::string ClusterSummary(const ClusterView& view) {
  return ClusterHeading(view) + FirstLinesOf(DataCenterSummary(view), 6) +
         FirstLinesOf(TroubleSummary(view), 5) + "\n" + FirstLinesOf(KeyspaceSummary(view), 10) +
         FirstLinesOf(DiskSummary(view), 2) + FirstLinesOf(ConditionSummary(view), 12) +
         "\nThis is a summary. `coterie status --all` shows every node and keyspace.\n";
}

std::string ClusterText(const ClusterView& view) {
  std::string text = ClusterHeading(view);
  text += fmt::format("{:<8} {:<21} {:>6} {:>10} {:>7} {:>9} {:>11}  {}\n", "node", "state", "term",
                      "applied", "lag", "memory", "clock", "admin address");
  const std::uint64_t commit = HighestCommit(view);
  const std::vector<Suspicion> suspicions = SuspicionsOf(view);
  std::string believed;
  for (std::size_t i = 0; i < view.nodes.size(); ++i) {
    text += NodeLine(view.nodes[i], commit);
    const std::string belief = BelievedText(suspicions[i]);
    if (!belief.empty()) believed += fmt::format("  {}: {}\n", view.nodes[i].name, belief);
  }
  text += DoorsLines(view) + RackLines(view);
  text +=
      "term, applied: Raft term and applied index of keyspace main; lag: committed entries not yet "
      "applied\nclock: maximum clock error, marked '?' if the system clock is not synchronised\n";
  if (!believed.empty()) text += "\nFailure detector:\n" + believed;
  text += "\n";
  for (const KeyspaceView& keyspace : view.keyspaces) text += Wrapped(keyspace.sentence, 4) + "\n";
  text += NoKeyspacesText(view);
  return text + PlacementsText(view) + DisksText(view) + SitesText(view) + LanesText(view) +
         EncryptionLines(view) + ConditionsText(view) + FaultsText(view);
}

Json ClusterJson(const ClusterView& view) {
  Json nodes = Json::Array();
  const std::vector<Suspicion> suspicions = SuspicionsOf(view);
  for (std::size_t i = 0; i < view.nodes.size(); ++i) {
    const NodeView& node = view.nodes[i];
    Json item = Json::Object();
    item.Set("name", node.name)
        .Set("admin", ToText(node.admin))
        .Set("state", StateText(node))
        .Set("data_center", node.data_center)
        .Set("rack", node.rack)
        .Set("member", node.standing == Standing::kUnknown
                           ? Json()
                           : Json(node.standing != Standing::kOutside))
        .Set("suspected_by", TextArray(suspicions[i].by))
        .Set("believed", BelievedText(suspicions[i]))
        .Set("redis", DoorsJson(node)["redis"])
        .Set("doors", DoorsJson(node))
        .Set("rss_bytes", node.rss_bytes == 0 ? Json() : Json(node.rss_bytes))
        .Set("status", node.report ? node.report->raw : Json())
        .Set("error", node.report ? Json() : Json(CodeText(node.report.error().code)));
    nodes.Push(std::move(item));
  }
  Json keyspaces = Json::Array();
  for (const KeyspaceView& keyspace : view.keyspaces) {
    Json item = Json::Object();
    item.Set("name", keyspace.name)
        .Set("replication", keyspace.replication)
        .Set("replicas", keyspace.replicas)
        .Set("reachable", keyspace.reachable)
        .Set("majority", keyspace.majority)
        .Set("joining", keyspace.joining)
        .Set("served", keyspace.served)
        .Set("can_lose", keyspace.can_lose)
        .Set("stale_reads_at", TextArray(keyspace.stale_readers))
        .Set("cut_off", TextArray(keyspace.cut_off))
        .Set("reads_at", TextArray(keyspace.reads_at))
        .Set("writes_at", TextArray(keyspace.writes_at))
        .Set("sentence", keyspace.sentence)
        .Set("healthy", keyspace.healthy)
        .Set("pending", TextArray(keyspace.pending));
    if (!keyspace.placements.IsNull()) item.Set("placements", keyspace.placements);
    keyspaces.Push(std::move(item));
  }
  Json data = Json::Array();
  for (const KeyspaceView& keyspace : view.keyspaces) {
    if (keyspace.data) data.Push(DataJson(*keyspace.data));
  }
  Json reclamation = Json::Array();
  for (const ReclamationView& one : view.reclamation) {
    Json item = Json::Object();
    item.Set("keyspaces", TextArray(one.keyspaces))
        .Set("how", one.how)
        .Set("pending", TextArray(one.pending));
    reclamation.Push(std::move(item));
  }
  Json document = Json::Object();
  document.Set("cluster", view.cluster)
      .Set("leader", view.leader.empty() ? Json() : Json(view.leader))
      .Set("nodes", std::move(nodes))
      .Set("keyspaces", std::move(keyspaces))
      .Set("data", std::move(data))
      .Set("reclamation", std::move(reclamation))
      .Set("conditions", ConditionsJson(view))
      .Set("critical", view.AnyCritical());
  return document;
}

}  // namespace coterie::cli
