#include "service/mesh/checker.h"

#include <algorithm>
#include <set>
#include <utility>
#include "mesh/registration.h"

namespace coterie::mesh {
namespace {

constexpr Duration kAssignInterval = 250ms;
constexpr std::size_t kAssignedInOneTurn = 512;

}  // namespace

Checker::Checker(Mirror& mirror, Writer& writer, std::string self, LiveNodes live_nodes)
    : mirror_(mirror),
      writer_(writer),
      world_(mirror.world()),
      self_(std::move(self)),
      live_nodes_(std::move(live_nodes)),
      prober_(world_) {}

Task<void> Checker::Run() {
  const Registry& registry = mirror_.registry();
  std::set<std::string> nodes;
  for (std::uint64_t index = 0;;) {
    if (running_.empty() && registry.Scan(kCatalog).empty()) co_await mirror_.changed().Wait();
    // A node that is cut off would take all checks, and could report none.
    const std::set<std::string> live = mirror_.cut_off() ? std::set<std::string>() : live_nodes_();
    const bool changed = registry.ChangedSince(std::exchange(index, registry.index()), kCatalog);
    if (std::exchange(nodes, live) != live || changed) co_await Assign(nodes);
    co_await runtime::Sleep(world_.executor(), kAssignInterval);
  }
}

Task<void> Checker::Assign(std::set<std::string> nodes) {
  const auto catalog = mirror_.registry().Scan(kCatalog);
  const std::vector<RecordPtr> owners(catalog.begin(), catalog.end());
  std::set<std::string_view> assigned;
  for (std::size_t i = 0; i < owners.size() && !nodes.empty(); ++i) {
    if (i % kAssignedInOneTurn == 0) co_await runtime::Yield(world_.executor());
    const std::string& host = HostNameOf(*owners[i]);
    for (const Check& check : owners[i]->checks()) {
      if (!IsActive(check.probe())) continue;
      const std::string key = CheckKey(host, check.id());
      const auto rank = [&key](const std::string& node) { return placement::KeyHash(key + node); };
      if (*std::ranges::max_element(nodes, {}, rank) != self_) continue;
      auto& [stored, running] = *running_.try_emplace(key).first;
      assigned.insert(stored);
      if (std::exchange(running.probe_index, check.probe_index()) == check.probe_index()) continue;
      running.scope.Cancel();
      running.scope.Spawn(Repeat(host, check));
    }
  }
  std::erase_if(running_, [&](const auto& one) { return !assigned.contains(one.first); });
}

Task<void> Checker::Repeat(std::string host, Check check) {
  const Probe& probe = check.probe();
  const std::int64_t interval_ms = std::max(probe.interval_ms(), 1u);
  // Probes are spread over their interval, but a new instance should not wait for long.
  Duration pause = 1ms * world_.random().Between(0, check.output().empty()
                                                        ? std::min<std::int64_t>(interval_ms, 1000)
                                                        : interval_ms);
  std::uint32_t streak = 0;
  for (Health previous = check.status();;
       pause = 1ms * world_.random().Between(interval_ms * 9 / 10, interval_ms)) {
    co_await runtime::Sleep(world_.executor(), pause);
    const auto finding = co_await prober_.Run(&probe);
    const Record* const owner = mirror_.registry().Find(CheckKey(host, check.id()));
    const Check* const stored = owner == nullptr ? nullptr : FindCheck(*owner, check.id());
    if (!finding || stored == nullptr) continue;
    streak = std::exchange(previous, finding->status) == finding->status ? streak + 1 : 1;
    Health status = finding->status;
    if (status == CRITICAL && streak < probe.failures_needed()) {
      if (probe.failures_before_warning() == 0 || streak < probe.failures_before_warning())
        continue;
      status = std::max(stored->status(), WARNING);
    } else if (status != CRITICAL && streak < probe.successes_needed()) {
      continue;
    }
    if (stored->status() == status && !stored->output().empty()) continue;
    Command command;
    command.mutable_host()->set_name(host);
    Check& update = *command.mutable_update_check();
    update.set_id(check.id());
    update.set_probe_index(check.probe_index());
    update.set_status(status);
    update.set_output(finding->output);
    std::ignore = co_await writer_.Submit(std::move(command));  // or after the next probe
  }
}

}  // namespace coterie::mesh
