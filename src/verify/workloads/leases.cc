#include "verify/workloads/leases.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <utility>
#include "check/leases.h"
#include "verify/run/runner.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kLeaseClients = 6;
constexpr std::size_t kLeasesOfClient = 4;
constexpr std::int64_t kLeaseTtlMsMax = 3'600'000;

class LeaseGenerator final : public Generator {
 public:
  Task<void> Step(Client* client) override {
    const std::size_t slot = steps_[client->number()]++ % kLeasesOfClient;
    Lease* const lease = &leases_[(client->number() * kLeasesOfClient) + slot];
    const bool due = !lease->ended && client->Now() >= lease->renew_at;
    if (lease->number == 0) {
      co_await Open(client, client->endpoint(), lease);
    } else if (due && lease->renewals > 0) {
      co_await Renew(client, lease);
    } else {
      // The read precedes a revocation, which would hide that the lease has expired early.
      co_await Read(client, client->endpoint(), lease);
      if (!due || !lease->revokes || lease->ended) co_return;
      check::Call revoke = LeaseCall("revoke", lease->number);
      co_await Send(client, client->endpoint(), &revoke);
      lease->ended = revoke.ok();
    }
  }

  // The last lease is new, so even a short run follows one through its whole life.
  Task<void> Finish(Client* client, Instant deadline) override {
    for (std::size_t round = 0; client->Now() < deadline; ++round) {
      if (round == 0) co_await Open(client, 0, &leases_.back());
      for (Lease& lease : leases_) {
        if (lease.number != 0 && client->Now() < deadline)
          co_await Read(client, round % client->endpoints(), &lease);
      }
      if (std::ranges::all_of(leases_, [](const Lease& one) { return one.number == 0; })) break;
      co_await client->Sleep(200ms);
    }
  }

 private:
  struct Lease {
    std::int64_t number = 0;  ///< 0: the slot is free
    Duration renew_after{};
    Instant renew_at{};
    std::uint64_t renewals = 0;
    bool revokes = false;
    bool ended = false;
  };

  static std::string KeyOf(std::int64_t lease) { return fmt::format("lease{}", lease); }

  static Task<void> Send(Client* client, std::size_t endpoint, check::Call* call) {
    std::ignore = co_await client->PerformAt(endpoint, call);
  }

  static Task<void> Open(Client* client, std::size_t endpoint, Lease* lease) {
    const std::int64_t number = client->NextValue();
    check::Call grant = LeaseCall("grant", number);
    co_await Send(client, endpoint, &grant);
    if (!grant.ok()) co_return;
    // Two intervals are longer than the TTL, so a single lost renewal lets the lease expire.
    const Duration interval =
        550us * std::clamp<std::int64_t>(grant.actions[0].position.value_or(0), 0, kLeaseTtlMsMax);
    const Instant renew_at = client->Now() + interval;
    check::Call attach = LeaseCall("attach", number, KeyOf(number));
    co_await Send(client, endpoint, &attach);
    if (!attach.ok() || attach.actions[0].values.empty()) co_return;
    *lease = {number, interval, renew_at, client->random().Below(3), client->random().Chance(0.25)};
  }

  static Task<void> Renew(Client* client, Lease* lease) {
    check::Call renew = LeaseCall("renew", lease->number);
    co_await Send(client, client->endpoint(), &renew);
    if (!renew.ok()) co_return;
    lease->renewals = renew.actions[0].values.empty() ? 0 : lease->renewals - 1;
    lease->renew_at = client->Now() + lease->renew_after;
  }

  /// One more read follows the end of a lease, because the key must not come back.
  static Task<void> Read(Client* client, std::size_t endpoint, Lease* lease) {
    check::Call read = LeaseCall("read", lease->number, KeyOf(lease->number));
    co_await Send(client, endpoint, &read);
    if (!read.ok()) co_return;
    if (std::exchange(lease->ended, read.actions[0].values.empty())) *lease = {};
  }

  std::array<Lease, (kLeaseClients * kLeasesOfClient) + 1> leases_{};
  std::array<std::size_t, kLeaseClients> steps_{};
};

}  // namespace

check::Call LeaseCall(std::string f, std::int64_t lease, std::string key) {
  const bool writes = f != "read";
  return {.actions = {{.f = std::move(f), .key = std::move(key), .value = lease}},
          .writes = writes};
}

Workload LeaseWorkload(std::unique_ptr<Driver> driver) {
  return {.model = {"lease", "ttl"},
          .driver = std::move(driver),
          .generator = std::make_unique<LeaseGenerator>(),
          .clients = kLeaseClients};
}

Result<check::Findings> CheckLeaseTrace(const check::Trace& trace, std::string_view level,
                                        const check::Expired& expired) {
  if (level != "ttl") return Fail(ErrorCode::kInvalidArgument, "The only level of leases is ttl.");
  return check::CheckLeases(trace, expired);
}

}  // namespace coterie::verify
