#include "verify/workloads/transactions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "check/list_append.h"
#include "verify/run/runner.h"

namespace coterie::verify {
namespace {

class TransactionGenerator final : public Generator {
 public:
  /// The final reads are repeated for up to `catch_up` while they lack acknowledged elements.
  TransactionGenerator(Duration catch_up, TransactionOptions options)
      : catch_up_(catch_up), options_(std::move(options)) {
    for (std::size_t slot = 0; slot < kSlots; ++slot) Replace(slot);
  }

  Task<void> Step(Client* client) override {
    Random& random = client->random();
    if (!options_.migrations.empty() && client->calls() >= kSlots &&
        client->Now() >= next_migration_) {
      co_await Migrate(client);
      co_return;
    }
    const bool snapshot = options_.snapshots && random.Chance(0.5);
    // Transactions append in the order of the slots. Otherwise most of a run at read committed
    // would go by until the server detects deadlocks.
    std::vector<std::size_t> slots(snapshot ? random.Below(2) : 1 + random.Below(kActionsMax));
    for (std::size_t& slot : slots) slot = random.Below(kSlots);
    std::ranges::sort(slots);
    check::Call call;
    std::vector<Appended> appended;
    for (const std::size_t slot : slots) {
      if (random.Chance(options_.snapshots && !snapshot ? 0 : 0.5)) {
        call.actions.push_back({.f = "read", .key = KeyToRead(random)});
        continue;
      }
      if (lists_[active_[slot]].attempts == kAppendsPerList) Replace(slot);
      List& list = lists_[active_[slot]];
      ++list.attempts;
      appended.push_back({slot, active_[slot], client->NextValue()});
      call.actions.push_back({.f = "append", .key = list.key, .value = appended.back().element});
    }
    for (std::size_t slot = 0; snapshot && slot < kSlots; ++slot)
      call.actions.push_back({.f = "read", .key = lists_[active_[slot]].key, .position = 1});
    if (!options_.migrations.empty()) OrderByTable(call.actions);
    call.writes = !appended.empty();
    if (call.writes && random.Chance(kAbortChance)) call.actions.push_back({.f = "abort"});
    const std::size_t endpoint = call.writes && options_.writes_at_first ? 0 : client->endpoint();
    const Status done = co_await client->PerformAt(endpoint, &call);
    for (const auto& [slot, list, element] : appended) {
      if (done) lists_[list].acknowledged.push_back(element);
      // A failed node may keep the row locked, and other clients should show that they are served.
      if (!done && !call.rejected && active_[slot] == list) Replace(slot);
    }
  }

  Task<void> Finish(Client* client, Instant deadline) override {
    std::erase_if(lists_, [](const List& list) { return list.attempts == 0; });
    std::size_t endpoint = 0;
    std::optional<Instant> caught_up;
    for (std::size_t first = 0; first < lists_.size();) {
      check::Call call;
      for (std::size_t i = first; i < std::min(first + kListsPerFinalRead, lists_.size()); ++i)
        call.actions.push_back({.f = "read", .key = lists_[i].key});
      const Status done = co_await client->PerformAt(endpoint, &call);
      const Instant now = client->Now();
      const bool complete = done && HasAllAcknowledged(call, first);
      if (done && !complete && !caught_up)
        caught_up = now + std::min(catch_up_, (deadline - now) / 2);
      if (complete || (done && now >= caught_up)) {
        first += call.actions.size();
        continue;  // also after the deadline, because a long run has many lists
      }
      if (now >= deadline) break;
      endpoint = (endpoint + 1) % client->endpoints();
      co_await client->Sleep(200ms);
    }
  }

 private:
  // Few enough keys that concurrent transactions often meet, and short lists.
  static constexpr std::size_t kSlots = 8;
  static constexpr std::size_t kActionsMax = 4;
  static constexpr std::size_t kAppendsPerList = 20;
  static constexpr std::size_t kListsPerFinalRead = 8;
  static constexpr double kAbortChance = 0.05;
  static constexpr Duration kMigrationPauseMin = 100ms;

  struct List {
    std::string key{};
    std::size_t attempts = 0;
    std::vector<std::int64_t> acknowledged{};
  };
  struct Appended {
    std::size_t slot = 0;
    std::size_t list = 0;
    std::int64_t element = 0;
  };

  /// A migration that waits for a table makes the order of the tables matter for deadlocks too.
  static void OrderByTable(std::vector<check::Action>& actions) {
    std::vector<check::Action> second;
    for (check::Action& action : std::exchange(actions, {})) {
      std::vector<check::Action>& table = action.key < kMiddleListKey ? actions : second;
      table.push_back(std::move(action));
    }
    actions.insert(actions.end(), second.begin(), second.end());
  }

  Task<void> Migrate(Client* client) {
    const Instant began = client->Now();
    next_migration_ = Instant::max();
    const std::string& method =
        options_.migrations[client->random().Below(options_.migrations.size())];
    check::Call call{.actions = {{.f = std::string(check::kMigrate), .key = method}},
                     .writes = true};
    std::ignore = co_await client->Perform(&call);
    // The other clients get at least half of the time, also when the tables have grown.
    next_migration_ = client->Now() + std::max(client->Now() - began, kMigrationPauseMin);
  }

  void Replace(std::size_t slot) {
    const std::string_view letter = slot % 2 == 0 ? "x" : kMiddleListKey;
    active_[slot] = lists_.size();
    lists_.push_back({.key = fmt::format("{}{}", letter, lists_.size())});
  }

  /// Some reads go to lists that were just replaced, which have the last writes before a fault.
  const std::string& KeyToRead(Random& random) const {
    if (random.Chance(0.9)) return lists_[active_[random.Below(kSlots)]].key;
    return lists_[lists_.size() - 1 - random.Below(std::min(lists_.size(), 4 * kSlots))].key;
  }

  bool HasAllAcknowledged(const check::Call& call, std::size_t first) const {
    for (const check::Action& read : call.actions) {
      for (const std::int64_t element : lists_[first++].acknowledged) {
        if (std::ranges::count(read.values, element) == 0) return false;
      }
    }
    return true;
  }

  const Duration catch_up_;
  const TransactionOptions options_;
  Instant next_migration_;
  std::vector<List> lists_;
  std::array<std::size_t, kSlots> active_{};
};

}  // namespace

Workload TransactionWorkload(std::unique_ptr<Driver> driver, const TransactionOptions& options) {
  const bool may_lag = options.level != "strict-serializable" && options.level != "atomic" &&
                       !options.level.ends_with("+no-stale-reads");
  return {.model = {"list-append", options.level},
          .driver = std::move(driver),
          .generator = std::make_unique<TransactionGenerator>(may_lag ? 10s : 0s, options)};
}

}  // namespace coterie::verify
