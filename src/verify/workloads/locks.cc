#include "verify/workloads/locks.h"

#include <fmt/format.h>
#include <string>
#include <utility>
#include "check/locks.h"
#include "verify/run/runner.h"
#include "verify/workloads/leases.h"

namespace coterie::verify {
namespace {

constexpr Duration kLockHoldTime = 40ms;
// etcd scans the deleted keys of a lock's former holders, so the names change.
constexpr std::size_t kLockCallsPerName = 4000;
constexpr char kAbandonedLock[] = "abandoned";

class LockGenerator final : public Generator {
 public:
  Task<void> Step(Client* client) override {
    const bool abandons = client->number() == 0;
    std::string name = abandons ? kAbandonedLock
                                : fmt::format("{}{}", client->random().Chance(0.5) ? 'a' : 'b',
                                              client->calls() / kLockCallsPerName);
    co_await Compete(client, client->endpoint(), std::move(name), abandons);
  }

  Task<void> Finish(Client* client, Instant deadline) override {
    for (std::size_t attempt = 0; client->Now() < deadline; ++attempt) {
      const bool acquired =
          co_await Compete(client, attempt % client->endpoints(), kAbandonedLock, false);
      if (acquired) break;
      co_await client->Sleep(100ms);
    }
  }

 private:
  /// Each attempt has its own lease, so a delayed request cannot affect a later attempt.
  static Task<bool> Compete(Client* client, std::size_t endpoint, std::string name, bool abandons) {
    const std::int64_t lease = client->NextValue();
    check::Call grant = LeaseCall("grant", lease);
    Status done = co_await client->PerformAt(endpoint, &grant);
    if (!done) co_return false;
    check::Call acquire = LeaseCall("acquire", lease, name);
    done = co_await client->PerformAt(endpoint, &acquire);
    if (done && abandons) co_return true;
    if (done) {
      co_await client->Sleep(kLockHoldTime);
      check::Call release = LeaseCall("release", lease, name);
      done = co_await client->PerformAt(endpoint, &release);
    }
    // After a failure, another node is more likely to free the lock before its TTL does.
    if (!done && !acquire.rejected) endpoint = (endpoint + 1) % client->endpoints();
    check::Call revoke = LeaseCall("revoke", lease);
    std::ignore = co_await client->PerformAt(endpoint, &revoke);
    co_return acquire.ok();
  }
};

}  // namespace

Workload LockWorkload(std::unique_ptr<Driver> driver) {
  return {.model = {"lock", "exclusive"},
          .driver = std::move(driver),
          .generator = std::make_unique<LockGenerator>()};
}

Result<check::Findings> CheckLockTrace(const check::Trace& trace, std::string_view level,
                                       const check::Expired& expired) {
  if (level != "exclusive")
    return Fail(ErrorCode::kInvalidArgument, "The only level of locks is exclusive.");
  return check::CheckLocks(trace, expired);
}

}  // namespace coterie::verify
