#include "keyspace/placement_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "base/text.h"
#include "base/utf8.h"
#include "keyspace/sites.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

Status CheckDataCenterName(std::string_view name, ErrorCode code) {
  constexpr std::string_view kAllowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
  if (!name.empty() && name.size() <= kDataCenterNameBytesMax && name != kNoDataCenter &&
      name.find_first_not_of(kAllowed) == std::string_view::npos) {
    return Ok();
  }
  return Fail(code,
              fmt::format("Invalid data center name '{}': use 1 to {} letters, digits, '_', "
                          "'-' and '.', other than 'none'.",
                          utf8::Prefix(name, kDataCenterNameBytesMax), kDataCenterNameBytesMax));
}

/// The items between commas, without the spaces around them.
std::vector<std::string_view> ListedDataCenters(std::string_view list) {
  std::vector<std::string_view> items;
  if (list.empty() || list == kNoDataCenter) return items;
  for (std::size_t begin = 0; begin <= list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    std::string_view item = list.substr(begin, end - begin);
    while (item.starts_with(' ')) item.remove_prefix(1);
    while (item.ends_with(' ')) item.remove_suffix(1);
    items.push_back(item);
    begin = end + 1;
  }
  return items;
}

void SortDataCenters(std::vector<std::string>& names) {
  std::ranges::sort(names);
  const auto repeated = std::ranges::unique(names);
  names.erase(repeated.begin(), repeated.end());
}

std::unexpected<Error> PlacementConflict(std::string message) {
  return Fail(ErrorCode::kPromiseContradiction, std::move(message));
}

Status CheckPlacementSupported(const Promise& promise, const Placement& placement) {
  if (promise.name == "main") {
    return PlacementConflict(
        "Keyspace 'main' cannot have a placement: it is replicated with the cluster map. Create "
        "another keyspace for data that must stay in some data centers.");
  }
  if (HoldsTables(promise)) {
    return PlacementConflict(
        "A wide-column keyspace names its data centers in CQL: use ALTER KEYSPACE with "
        "NetworkTopologyStrategy.");
  }
  if (HasSites(promise)) {
    return PlacementConflict(
        "A multi-leader keyspace cannot have a placement: every site has replicas and a leader.");
  }
  if (promise.replication != Replication::kRaft &&
      (!placement.leaders_in.empty() || !placement.non_voters.empty())) {
    return PlacementConflict(fmt::format("{} conflicts with replication {}: it needs raft.",
                                         placement.leaders_in.empty() ? "non-voters" : "leaders-in",
                                         ToText(promise.replication)));
  }
  const Model model = TraitsOf(promise).model;
  if (!placement.non_voters.empty() && (model == Model::kStreams || model == Model::kEvents)) {
    return PlacementConflict(
        "non-voters conflicts with a keyspace of streams or events, which has no stale reads.");
  }
  return Ok();
}

Status CheckNonVoters(const Placement& placement) {
  std::uint64_t total = 0;
  for (const auto& [name, replicas] : placement.non_voters) {
    COT_TRY(CheckDataCenterName(name, ErrorCode::kPromiseContradiction));
    total += replicas;
    if (replicas == 0 || total > kReplicasMax) {
      return PlacementConflict(fmt::format(
          "non-voters needs at least 1 replica for each data center, and at most {} in all.",
          kReplicasMax));
    }
    if (!MayStore(placement, name)) {
      return PlacementConflict(
          fmt::format("non-voters {} conflicts with confine-to {}: a non-voter stores the data. "
                      "Add {} to confine-to; it gets no voters.",
                      name, ConfinedToText(placement), name));
    }
  }
  const auto has_voters = [&](const std::string& name) { return MayVote(placement, name); };
  if (!placement.confined_to.empty() && std::ranges::none_of(placement.confined_to, has_voters)) {
    return PlacementConflict(fmt::format(
        "non-voters {} leaves no data center for voters: a data center has one kind or the other.",
        NonVotersText(placement)));
  }
  return Ok();
}

}  // namespace

bool MayStore(const Placement& placement, std::string_view data_center) {
  return placement.confined_to.empty() || RangeContains(placement.confined_to, data_center);
}

bool MayVote(const Placement& placement, std::string_view data_center) {
  return MayStore(placement, data_center) && !placement.non_voters.contains(data_center);
}

Result<Placement> CompletePlacement(const Promise& promise, Placement placement) {
  if (IsDefault(placement)) return placement;
  COT_TRY(CheckPlacementSupported(promise, placement));
  SortDataCenters(placement.confined_to);
  if (placement.confined_to.size() > kPlacementDataCentersMax) {
    return PlacementConflict(
        fmt::format("confine-to takes at most {} data centers.", kPlacementDataCentersMax));
  }
  for (const std::string& name : placement.confined_to)
    COT_TRY(CheckDataCenterName(name, ErrorCode::kPromiseContradiction));
  COT_TRY(CheckNonVoters(placement));
  const std::string& leaders = placement.leaders_in;
  if (leaders.empty()) return placement;
  COT_TRY(CheckDataCenterName(leaders, ErrorCode::kPromiseContradiction));
  if (!MayStore(placement, leaders)) {
    return PlacementConflict(fmt::format("leaders-in {} conflicts with confine-to {}.", leaders,
                                         ConfinedToText(placement)));
  }
  if (!MayVote(placement, leaders)) {
    return PlacementConflict(
        fmt::format("leaders-in {} conflicts with non-voters {}: a non-voter cannot lead.", leaders,
                    NonVotersText(placement)));
  }
  return placement;
}

Status SetConfinedTo(Placement& placement, std::string_view text) {
  std::vector<std::string> names;
  for (const std::string_view name : ListedDataCenters(text)) {
    COT_TRY(CheckDataCenterName(name, ErrorCode::kInvalidArgument));
    names.emplace_back(name);
  }
  SortDataCenters(names);
  placement.confined_to = std::move(names);
  return Ok();
}

Status SetLeadersIn(Placement& placement, std::string_view text) {
  const std::vector<std::string_view> names = ListedDataCenters(text);
  if (names.size() > 1)
    return Fail(ErrorCode::kInvalidArgument, "leaders-in takes one data center.");
  if (!names.empty()) COT_TRY(CheckDataCenterName(names.front(), ErrorCode::kInvalidArgument));
  placement.leaders_in = names.empty() ? std::string_view() : names.front();
  return Ok();
}

Status SetNonVoters(Placement& placement, std::string_view text) {
  Placement parsed;
  for (const std::string_view item : ListedDataCenters(text)) {
    const std::size_t equals = item.find('=');
    const std::string_view name = item.substr(0, equals);
    COT_TRY(CheckDataCenterName(name, ErrorCode::kInvalidArgument));
    const std::uint64_t replicas =
        equals == std::string_view::npos
            ? 1
            : ::coterie::text::ParseUnsigned(item.substr(equals + 1)).value_or(0);
    if (replicas == 0 || replicas > kReplicasMax ||
        !parsed.non_voters.emplace(name, static_cast<std::uint32_t>(replicas)).second) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("non-voters takes each data center once, as NAME or NAME=1 to "
                              "NAME={}; see '{}'.",
                              kReplicasMax, name));
    }
  }
  placement.non_voters = std::move(parsed.non_voters);
  return Ok();
}

std::string ConfinedToText(const Placement& placement) {
  return fmt::format("{}", fmt::join(placement.confined_to, ","));
}

std::string NonVotersText(const Placement& placement) {
  std::string list;
  for (const auto& [name, replicas] : placement.non_voters)
    list += fmt::format("{}{}={}", list.empty() ? "" : ",", name, replicas);
  return list;
}

std::string ToText(const Placement& placement) {
  std::vector<std::string> parts;
  if (!placement.confined_to.empty()) parts.push_back("confined to " + ConfinedToText(placement));
  if (!placement.leaders_in.empty()) parts.push_back("leaders in " + placement.leaders_in);
  if (!placement.non_voters.empty()) parts.push_back("non-voters " + NonVotersText(placement));
  return fmt::format("{}", fmt::join(parts, ", "));
}

}  // namespace coterie::keyspace
