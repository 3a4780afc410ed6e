#include "health/data_judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/contains.h"
#include "client/byte_size.h"
#include "client/listed.h"
#include "health/cluster_view.h"

namespace coterie::cli {
namespace {

struct DataReport {
  const NodeReport* node = nullptr;
  const Json* data = nullptr;
};

/// Every node counts the damage that the metadata shows, and adds what only it sees on its disks.
/// In a large cluster a node may see only part of the metadata, and reports its share of the
/// damage.
std::int64_t CountDamage(const std::vector<DataReport>& reports, std::string_view field) {
  // An outdated count may include what has been repaired since.
  const bool any_current = std::ranges::any_of(
      reports, [](const DataReport& report) { return (*report.data)["current"].Bool(); });
  std::int64_t shared = 0;
  std::int64_t shares = 0;
  std::int64_t local = 0;
  for (const auto& [node, data] : reports) {
    if (any_current && !(*data)["current"].Bool()) continue;
    shared = std::max(shared, (*data)["cluster"][field].Int());
    shares += (*data)["share"][field].Int();
    local += (*data)["local"][field].Int();
  }
  return std::max(shared, shares) + local;
}

DataView CombineReports(const std::vector<DataReport>& reports,
                        const std::set<std::uint64_t>& responding) {
  const Json& first = *reports.front().data;
  DataView view{.keyspace = first["keyspace"].Text(),
                .unit = first["unit"].Text(),
                .hint = first["hint"].Text()};
  // Nodes do not say which of their copies are damaged, so each such node counts as one loss.
  const auto damaged = std::ranges::count_if(
      reports, [](const DataReport& report) { return (*report.data)["damaged_copies"].Int() > 0; });
  std::int64_t shares = 0;
  for (const auto& [node, data] : reports) {
    shares += (*data)["share"]["total"].Int();
    const auto gone = std::ranges::count_if((*data)["counted_nodes"].items(), [&](const Json& id) {
      return !responding.contains(static_cast<std::uint64_t>(id.Int()));
    });
    view.current = view.current && (*data)["current"].Bool() && gone == 0;
    view.total = std::max({view.total, (*data)["total"].Int(), shares});
    if (const Json& margin = (*data)["can_lose"]; !margin.IsNull()) {
      const int left = std::max(static_cast<int>(margin.Int() - gone - damaged), 0);
      view.can_lose = std::min(view.can_lose.value_or(left), left);
    }
    for (const Json& work : (*data)["pending"].items()) {
      if (!RangeContains(view.pending, work.Text())) view.pending.push_back(work.Text());
    }
    for (const Json& disk : (*data)["disks"].items()) {
      view.disks.push_back({node->name, disk["path"].Text(), disk["used_bytes"].Int(),
                            disk["free_bytes"].Int(), disk["total_bytes"].Int(),
                            disk["problem"].Text()});
    }
  }
  view.degraded = std::min(CountDamage(reports, "degraded"), view.total);
  view.unreadable = std::min(CountDamage(reports, "unreadable"), view.total);
  view.repair_bytes = CountDamage(reports, "repair_bytes");
  return view;
}

}  // namespace

std::vector<ReclamationView> CollectReclamation(const Evidence& evidence) {
  std::vector<ReclamationView> views;
  for (const NodeReport* report : evidence.reports) {
    for (const Json& one : report->raw["reclamation"].items()) {
      auto view = std::ranges::find(views, one["how"].Text(), &ReclamationView::how);
      if (view == views.end()) view = views.insert(view, ReclamationView{.how = one["how"].Text()});
      const std::string& name = one["keyspace"].Text();
      if (!RangeContains(view->keyspaces, name)) view->keyspaces.push_back(name);
      if (one["pending"].IsNull()) continue;
      view->pending.push_back(
          fmt::format("{} on {}: {}", name, report->name, one["pending"].Text()));
    }
  }
  return views;
}

std::string ReclamationText(const ReclamationView& reclamation) {
  const std::string text = Listed(reclamation.keyspaces) + ": " + reclamation.how;
  return reclamation.pending.empty() ? text
                                     : text + " Pending: " + Listed(reclamation.pending) + ".";
}

std::vector<DataView> JudgeData(const Evidence& evidence) {
  std::set<std::uint64_t> responding = evidence.vouched;
  std::map<std::string, std::vector<DataReport>> by_keyspace;
  for (const NodeReport* report : evidence.reports) {
    responding.insert(report->id);
    for (const Json& data : report->raw["data"].items())
      by_keyspace[data["keyspace"].Text()].push_back({report, &data});
  }
  std::vector<DataView> views;
  views.reserve(by_keyspace.size());
  for (const auto& [name, reports] : by_keyspace)
    views.push_back(CombineReports(reports, responding));
  return views;
}

std::string DataText(const DataView& data) {
  std::string text = fmt::format("{} {}", data.total, data.unit);
  if (data.can_lose == 0) {
    text += " can lose no more nodes";
  } else if (data.can_lose) {
    text += fmt::format(" can lose {} more node{}", *data.can_lose, data.can_lose == 1 ? "" : "s");
  }
  if (data.degraded > 0) {
    text += fmt::format("; {} lack copies, {} left to repair", data.degraded,
                        ByteSizeText(data.repair_bytes));
  }
  if (data.unreadable > 0) text += fmt::format("; {} cannot be read", data.unreadable);
  if (!data.current) text += "; a new count is pending";
  for (const std::string& work : data.pending) text += "; " + work;
  return text;
}

std::string DiskText(const DataView::Disk& disk) {
  return fmt::format("{} {}: {} used, {} free{}", disk.node, disk.path,
                     ByteSizeText(disk.used_bytes), ByteSizeText(disk.free_bytes),
                     disk.problem.empty() ? "" : "; takes no new data: " + disk.problem);
}

Json DataJson(const DataView& data) {
  Json pending = Json::Array();
  for (const std::string& work : data.pending) pending.Push(work);
  Json disks = Json::Array();
  for (const DataView::Disk& disk : data.disks) {
    Json one = Json::Object();
    one.Set("node", disk.node)
        .Set("path", disk.path)
        .Set("used_bytes", disk.used_bytes)
        .Set("free_bytes", disk.free_bytes)
        .Set("problem", disk.problem.empty() ? Json() : Json(disk.problem));
    disks.Push(std::move(one));
  }
  Json item = Json::Object();
  item.Set("keyspace", data.keyspace)
      .Set("unit", data.unit)
      .Set("current", data.current)
      .Set("total", data.total)
      .Set("degraded", data.degraded)
      .Set("unreadable", data.unreadable)
      .Set("repair_bytes", data.repair_bytes)
      .Set("can_lose", data.can_lose ? Json(*data.can_lose) : Json())
      .Set("pending", std::move(pending))
      .Set("disks", std::move(disks));
  return item;
}

}  // namespace coterie::cli
