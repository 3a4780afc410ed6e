#include "door/admin/placement_json.h"

#include <string_view>
#include <vector>

#include "base/coding.h"
#include "placement/survival.h"

namespace coterie::door::admin {
namespace {

json::Object RoundTripsJson(placement::RoundTrips trips) {
  return {{"min", trips.least}, {"max", trips.most}};
}

json::Object WeaknessesJson(const placement::Weaknesses& found) {
  return {{"survives", found.unavailable.empty() && found.lossy.empty()},
          {"unavailable_without", json::ArrayOf(found.unavailable)},
          {"may_lose_writes_with", json::ArrayOf(found.lossy)}};
}

json::Object PlacementReportJson(const placement::PlacementReport& report) {
  json::Array costs;
  for (const placement::DataCenterCosts& from : report.costs) {
    const json::Value stale_read =
        from.stale_read ? json::Value(RoundTripsJson(*from.stale_read)) : json::Value();
    costs.Add({{"from", from.name},
               {"write", RoundTripsJson(from.write)},
               {"read", RoundTripsJson(from.read)},
               {"stale_read", stale_read}});
  }
  const keyspace::Explanation::Section section = placement::ExplainPlacement(report);
  json::Array rows;
  for (const keyspace::Explanation::Row& row : section.rows)
    rows.Add({{"label", row.what}, {"text", row.answer}});
  json::Object out = PlacementJson(report.placement);
  return out.Add({{"of_spans", report.of_spans},
                  {"shards", report.shards},
                  {"shards_outside", report.shards_outside},
                  {"rack_failure", WeaknessesJson(report.racks)},
                  {"data_center_failure", WeaknessesJson(report.data_centers)},
                  {"round_trips", costs},
                  {"summary", placement::SummarizePlacement(report)},
                  {"title", section.title},
                  {"rows", rows}});
}

}  // namespace

json::Array PlacedSpansJson(const placement::ShardList& shards, Borders borders) {
  json::Array spans;
  for (auto first = shards.begin(); first != shards.end();) {
    auto next = first;
    while (next != shards.end() && next->placement == first->placement) ++next;
    if (first->placement) {
      const std::string_view end = next == shards.end() ? std::string_view() : next->begin;
      json::Object span;
      if (borders == Borders::kShown)
        span.Add({{"begin_hex", Hex(first->begin)}, {"end_hex", Hex(end)}});
      spans.Add(span.Merge(PlacementJson(*first->placement)));
    }
    first = next;
  }
  return spans;
}

json::Object PlacementJson(const keyspace::Placement& placement) {
  json::Object out;
  if (!placement.confined_to.empty()) out.Add("confine_to", json::ArrayOf(placement.confined_to));
  if (!placement.leaders_in.empty()) out.Add("leaders_in", placement.leaders_in);
  if (placement.non_voters.empty()) return out;
  return out.Add("non_voters", json::ArrayOf(placement.non_voters, [](const auto& entry) {
                   return json::Object{{"name", entry.first}, {"replicas", entry.second}};
                 }));
}

json::Object KeyspacePlacementsJson(const placement::ClusterMap& map,
                                    const placement::Keyspace& keyspace, Borders borders) {
  json::Object out;
  const std::vector<placement::PlacementReport> reports =
      placement::ReportPlacements(map, keyspace);
  if (reports.empty()) return out;
  if (const json::Array spans = PlacedSpansJson(keyspace.shards, borders); !spans.empty())
    out.Add("spans", spans);
  return out.Add("placements", json::ArrayOf(reports, PlacementReportJson));
}

}  // namespace coterie::door::admin
