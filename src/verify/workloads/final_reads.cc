#include "verify/workloads/final_reads.h"

#include <algorithm>
#include <optional>
#include "verify/workloads/levels.h"

namespace coterie::verify {
namespace {

/// One failure in the last round would otherwise turn a lost write into an undecided run.
constexpr int kFinalReadAttempts = 3;

Task<std::optional<check::Action>> FinalRead(Client* client, std::size_t endpoint,
                                             std::string key) {
  for (int attempt = 0; attempt < kFinalReadAttempts; ++attempt) {
    // A session that read many keys would join them into one part for the checker.
    client->StartSession();
    check::Call read{.actions = {{.f = "read", .key = key}}};
    if (!co_await client->PerformAt(endpoint, &read)) continue;
    std::ranges::sort(read.actions[0].values);
    co_return read.actions[0];
  }
  co_return std::nullopt;
}

}  // namespace

bool MayCatchUp(std::string_view level) {
  return level != "linearizable" && level != kRegularLevel && level != kLossyLevel;
}

Task<bool> ReadUntilSettled(Client* client, std::string key, Instant deadline,
                            std::function<bool(const check::Action&)> settled) {
  for (Duration pause = 50ms;; pause = std::min<Duration>(2 * pause, 2s)) {
    std::optional<check::Action> first;
    bool agreed = true;
    for (std::size_t endpoint = 0; endpoint < client->endpoints(); ++endpoint) {
      const std::optional<check::Action> read = co_await FinalRead(client, endpoint, key);
      if (endpoint == 0) first = read;
      agreed = agreed && read && read == first;
    }
    if (agreed && settled(*first)) co_return true;
    if (client->Now() >= deadline) co_return false;
    co_await client->Sleep(pause);
  }
}

}  // namespace coterie::verify
