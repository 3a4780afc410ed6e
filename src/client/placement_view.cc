#include "client/placement_view.h"

#include <fmt/format.h>

#include <cstdint>
#include <utility>

#include "client/process.h"
#include "keyspace/placement_rules.h"

namespace coterie::cli {

Result<keyspace::Placement> ParsePlacement(const PlacementFlags& flags) {
  keyspace::Placement placement;
  COT_TRY(keyspace::SetConfinedTo(placement, flags.confine_to));
  COT_TRY(keyspace::SetLeadersIn(placement, flags.leaders_in));
  COT_TRY(keyspace::SetNonVoters(placement, flags.non_voters));
  return placement;
}

keyspace::Placement PlacementFromJson(const Json& object) {
  keyspace::Placement placement{.leaders_in = object["leaders_in"].Text()};
  for (const Json& name : object["confine_to"].items())
    placement.confined_to.push_back(name.Text());
  for (const Json& entry : object["non_voters"].items())
    placement.non_voters[entry["name"].Text()] =
        static_cast<std::uint32_t>(entry["replicas"].Int());
  return placement;
}

void AddPlacement(const keyspace::Placement& placement, Json& body) {
  if (!placement.confined_to.empty()) body.Set("confine_to", keyspace::ConfinedToText(placement));
  if (!placement.leaders_in.empty()) body.Set("leaders_in", placement.leaders_in);
  if (!placement.non_voters.empty()) body.Set("non_voters", keyspace::NonVotersText(placement));
}

std::vector<keyspace::Explanation::Section> PlacementSections(const Json& keyspace) {
  std::vector<keyspace::Explanation::Section> sections;
  for (const Json& report : keyspace["placements"].items()) {
    sections.push_back({report["title"].Text(), {}});
    for (const Json& row : report["rows"].items())
      sections.back().rows.push_back({row["label"].Text(), row["text"].Text()});
  }
  return sections;
}

Result<Json> PlaceSpan(const ClusterChoice& cluster, std::string_view keyspace,
                       std::string_view begin_hex, std::string_view end_hex,
                       const keyspace::Placement& placement, Duration timeout) {
  Json body = Json::Object();
  body.Set("begin_hex", begin_hex).Set("end_hex", end_hex);
  AddPlacement(placement, body);
  const AdminRequest request{.method = "POST",
                             .path = fmt::format("/keyspaces/{}/place", keyspace),
                             .body = body.ToText()};
  // A move may outlast one request, and the request can be repeated.
  for (const Instant deadline = MonotonicNow() + timeout;; SleepFor(100ms)) {
    Result<Json> placed = AskCluster(cluster, request, kChangePatience);
    if (placed) return (*placed)["spans"];
    if (placed.error().code != ErrorCode::kTimedOut || MonotonicNow() >= deadline) return placed;
  }
}

}  // namespace coterie::cli
