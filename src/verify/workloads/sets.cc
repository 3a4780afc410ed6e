#include "verify/workloads/sets.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <deque>
#include <set>
#include <utility>
#include "verify/workloads/final_reads.h"
#include "verify/workloads/levels.h"

namespace coterie::verify {
namespace {

class SetGenerator final : public Generator {
 public:
  SetGenerator(SetOptions options, bool counter)
      : options_(std::move(options)), counter_(counter) {}

  Task<void> Step(Client* client) override {
    Key* const key = ChooseKey(client->random());
    if (key->contended != 0 && client->random().Chance(kContendChance)) {
      co_await Contend(client, key);
      co_return;
    }
    if (client->random().Chance(kAddChance)) {
      const int number = static_cast<int>(key->additions++);
      const std::int64_t value = counter_ ? check::CounterIncrement(number) : client->NextValue();
      if (!co_await Update(client, "add", key, value)) co_return;
      key->present.insert(value);
    }
    check::Call read{.actions = {{.f = "read", .key = key->name}}};
    const Status done = co_await client->Perform(&read);
    const std::vector<std::int64_t>& seen = read.actions[0].values;
    if (done && !seen.empty() && !options_.updates.empty() &&
        key->present.contains(std::ranges::max(seen)))
      key->contended = std::ranges::max(seen);
    if (!done || seen.empty() || !options_.removes || !client->random().Chance(kRemoveChance))
      co_return;
    co_await Remove(client, key, seen[client->random().Below(seen.size())]);
  }

  Task<void> Finish(Client* client, Instant deadline) override {
    for (const Key& key : keys_) {
      const std::function<bool(const check::Action&)> settled = [&](const check::Action& read) {
        const auto has = [&](std::int64_t value) {
          return counter_ ? read.value.value_or(0) / value % 4 != 0
                          : std::ranges::binary_search(read.values, value);
        };
        return !MayCatchUp(options_.level) ||
               (std::ranges::all_of(key.present, has) && std::ranges::none_of(key.removed, has));
      };
      if (!co_await ReadUntilSettled(client, key.name, deadline, settled)) break;
    }
  }

 private:
  static constexpr double kAddChance = 0.6;
  static constexpr double kRemoveChance = 0.15;
  static constexpr double kContendChance = 0.7;

  struct Key {
    std::string name{};
    std::size_t additions = 0;
    std::set<std::int64_t> present{};  // acknowledged, and no removal has begun
    std::set<std::int64_t> removed{};
    std::int64_t contended = 0;
  };

  Key* ChooseKey(Random& random) {
    const std::size_t slot = options_.updates.empty() ? random.Below(current_.size()) : 0;
    if (current_[slot] == nullptr || current_[slot]->additions >= options_.additions_per_key)
      current_[slot] = &keys_.emplace_back(Key{fmt::format("{}{}", "xyz"[slot], keys_.size())});
    return current_[slot];
  }

  Task<void> Contend(Client* client, Key* key) const {
    const std::int64_t value = key->contended;
    const std::size_t removals = key->present.count(value);
    const std::size_t choice = client->random().Below(options_.updates.size() + removals);
    if (choice == options_.updates.size()) {
      co_await Remove(client, key, value);
    } else if (co_await Update(client, options_.updates[choice].c_str(), key, value)) {
      co_return;
    }
    // The element is gone, or a failed node may keep it locked.
    if (key->contended == value) key->contended = 0;
  }

  Task<void> Remove(Client* client, Key* key, std::int64_t value) const {
    if (key->present.erase(value) == 0) co_return;
    if (co_await Update(client, "remove", key, value)) key->removed.insert(value);
  }

  /// Returns whether it is known to have taken effect.
  Task<bool> Update(Client* client, const char* f, const Key* key, std::int64_t value) const {
    check::Call call{.actions = {{.f = f, .key = key->name, .value = value}}, .writes = true};
    const Status done =
        co_await client->PerformAt(options_.writes_at_first ? 0 : client->endpoint(), &call);
    co_return done&& call.actions[0].position != 0;
  }

  const SetOptions options_;
  const bool counter_;
  std::deque<Key> keys_;
  std::array<Key*, 3> current_{};
};

}  // namespace

Workload SetWorkload(std::unique_ptr<Driver> driver, SetOptions options) {
  Workload workload = WorkloadAtLevel("set", options.level, std::move(driver));
  workload.generator = std::make_unique<SetGenerator>(std::move(options), false);
  return workload;
}

Workload CounterWorkload(std::unique_ptr<Driver> driver, SetOptions options) {
  options.removes = false;
  options.additions_per_key = check::kCounterIncrementsMax;
  Workload workload = WorkloadAtLevel("counter", options.level, std::move(driver));
  workload.generator = std::make_unique<SetGenerator>(std::move(options), true);
  return workload;
}

Result<check::Findings> CheckSetTrace(const check::Trace& trace, std::string_view level,
                                      const check::Expired& expired) {
  COT_ASSIGN(const check::Visibility visibility, ParseVisibility(level));
  return check::CheckSets(trace, visibility, expired);
}

Result<check::Findings> CheckCounterTrace(const check::Trace& trace, std::string_view level,
                                          const check::Expired& expired) {
  COT_ASSIGN(const check::Visibility visibility, ParseVisibility(level));
  return check::CheckCounters(trace, visibility, expired);
}

}  // namespace coterie::verify
