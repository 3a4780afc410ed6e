#include "cli/demo/fault_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/text.h"

namespace coterie::cli {
namespace {

/// The links for which `cut` holds, given the positions of their nodes.
Result<std::vector<Link>> LinksWhere(std::string_view fault, std::size_t nodes_min,
                                     const std::vector<std::string>& nodes, const auto& cut) {
  if (nodes.size() < nodes_min) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The fault '{}' needs at least {} nodes, and the demo has {}.", fault,
                            nodes_min, nodes.size()));
  }
  std::vector<Link> links;
  for (std::size_t from = 0; from < nodes.size(); ++from) {
    for (std::size_t to = 0; to < nodes.size(); ++to) {
      if (cut(std::min(from, to), std::max(from, to))) links.push_back({nodes[from], nodes[to]});
    }
  }
  return links;
}

}  // namespace

Result<std::vector<Link>> RingLinks(const std::vector<std::string>& nodes) {
  const std::size_t reach = ((nodes.size() / 2) + 1) / 2;
  return LinksWhere("ring", 4, nodes, [&](std::size_t low, std::size_t high) {
    return std::min(high - low, nodes.size() - (high - low)) > reach;
  });
}

Result<std::vector<Link>> BridgeLinks(const std::vector<std::string>& nodes) {
  const std::size_t half = nodes.size() / 2;
  return LinksWhere("bridge", 3, nodes, [half](std::size_t low, std::size_t high) {
    return low != 0 && low <= half && high > half;
  });
}

Result<std::vector<Link>> MinorityLinks(const std::vector<std::string>& nodes) {
  const std::size_t group = nodes.size() / 2;
  return LinksWhere("lose-majority", 2, nodes, [group](std::size_t low, std::size_t high) {
    return low / group != high / group;
  });
}

Result<std::vector<Link>> PartitionLinks(std::string_view text,
                                         const std::vector<std::string>& nodes) {
  std::map<std::string, std::size_t> group_of;
  const std::vector<std::string_view> groups = text::Split(text, '|');
  for (std::size_t group = 0; group < groups.size(); ++group) {
    for (const std::string_view name : text::Split(groups[group], ',')) {
      if (std::ranges::find(nodes, name) == nodes.end()) {
        return Fail(ErrorCode::kInvalidArgument, fmt::format("There is no node '{}'.", name));
      }
      if (!group_of.emplace(name, group).second) {
        return Fail(ErrorCode::kInvalidArgument, fmt::format("{} is named twice.", name));
      }
    }
  }
  for (const std::string& name : nodes) {
    if (groups.size() == 1) {
      group_of.emplace(name, 1);
    } else if (!group_of.contains(name)) {
      return Fail(ErrorCode::kInvalidArgument, fmt::format("{} is in no group.", name));
    }
  }
  std::vector<Link> links;
  for (const std::string& from : nodes) {
    for (const std::string& to : nodes) {
      if (group_of[from] != group_of[to]) links.push_back({from, to});
    }
  }
  if (links.empty()) {
    return Fail(ErrorCode::kInvalidArgument,
                "The group contains every node, so there is nothing to partition.");
  }
  return links;
}

}  // namespace coterie::cli
