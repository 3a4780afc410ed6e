#include "node/control/expected.h"

#include <fmt/format.h>

#include <utility>

#include "node/control/voters.h"

namespace coterie::node {
namespace {

using runtime::Task;

// No tunable has a name with a space in it.
constexpr std::string_view kPrefix = "expected ";
constexpr const char* kYes = "yes";

SettingName NameOf(const std::string& peer) { return {"", std::string(kPrefix) + peer}; }

/// Puts `next` in the place of the policy.
ControlOutcome Changed(ControlData& data, Policy next) {
  data.policy = std::make_shared<const Policy>(std::move(next));
  return {.status = Ok(), .node = {}, .changed = true};
}

ControlOutcome Refused(std::string message) {
  return {.status = Fail(ErrorCode::kInvalidArgument, std::move(message)),
          .node = {},
          .changed = false};
}

}  // namespace

std::vector<std::string> ExpectedIn(const Policy& policy) {
  std::vector<std::string> all;
  for (auto at = policy.settings.lower_bound(NameOf(""));
       at != policy.settings.end() && at->first.keyspace.empty() &&
       at->first.name.starts_with(kPrefix);
       ++at) {
    all.push_back(at->first.name.substr(kPrefix.size()));
  }
  return all;
}

Task<Status> Expect(OperatorControl* operators, std::string peer, Instant deadline) {
  return operators->Set(NameOf(peer), kYes, deadline);
}

Task<Status> ForgetExpected(OperatorControl* operators, std::string peer, Instant deadline) {
  return operators->Set(NameOf(peer), "", deadline);
}

bool IsExpectation(const control::Setting& command) {
  return command.keyspace().empty() && command.name().starts_with(kPrefix);
}

ControlOutcome ApplyExpectation(ControlData& data, const control::Setting& command) {
  const std::string peer = command.name().substr(kPrefix.size());
  const bool wanted = !command.value().empty();
  if (data.policy->settings.contains(NameOf(peer)) == wanted) return {};
  Policy next = *data.policy;
  if (!wanted) {
    next.settings.erase(NameOf(peer));
    return Changed(data, std::move(next));
  }
  for (const auto& [id, node] : data.map.nodes) {
    if (node.peer != peer) continue;
    return Refused(fmt::format("{} is node '{}''s address", peer, node.name));
  }
  if (command.name().size() > kSettingBytesMax || next.settings.size() >= kSettingsMax ||
      data.map.nodes.size() + ExpectedIn(next).size() >= NodesMax(data.map)) {
    return Refused(fmt::format("a cluster has at most {} nodes", NodesMax(data.map)));
  }
  next.settings[NameOf(peer)] = kYes;
  return Changed(data, std::move(next));
}

bool TakeExpected(ControlData& data, const std::string& peer) {
  if (!data.policy->settings.contains(NameOf(peer))) return false;
  Policy next = *data.policy;
  next.settings.erase(NameOf(peer));
  Changed(data, std::move(next));
  return true;
}

}  // namespace coterie::node
