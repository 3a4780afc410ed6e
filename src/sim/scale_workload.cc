#include "sim/scale_workload.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "node/kind/kind.h"
#include "node/kind/ranges.h"

namespace coterie::sim {
namespace {

using runtime::Task;

constexpr Duration kAttemptTimeout = 2s;
constexpr Duration kAttemptPause = 100ms;
constexpr std::size_t kDescribedMax = 5;

std::vector<std::int64_t> DecodeList(std::string_view bytes) {
  std::vector<std::int64_t> list;
  while (const auto element = GetVarint(bytes)) list.push_back(static_cast<std::int64_t>(*element));
  return list;
}

}  // namespace

std::string ScaleKeyOf(std::size_t shard) { return fmt::format("{:07}", shard); }

void ScaleWorkload::Append(std::vector<std::size_t> shards) {
  const std::uint64_t process = ++processes_;
  pending_[process] = "not begun";
  cluster_.Post(cluster_.AnyServing(),
                [this, process, shards = std::move(shards)](server::Server& server) {
                  return AppendUntilCommitted(&server, process, shards);
                });
}

Task<void> ScaleWorkload::AppendUntilCommitted(server::Server* server, std::uint64_t process,
                                               std::vector<std::size_t> shards) {
  using Recorded = check::Operation::Outcome;
  for (;;) {
    const std::size_t record = history_.size();
    history_.push_back({.process = process, .invoke_ns = NowNs()});
    const Status done = co_await Attempt(server, &shards, record);
    if (done || done.error().outcome == Outcome::kNotApplied) {
      history_[record].outcome = done ? Recorded::kOk : Recorded::kFailed;
      history_[record].return_ns = NowNs();
    }
    if (done) break;
    pending_[process] = fmt::format("shard {}: {}", shards.front(), Describe(done.error()));
    co_await runtime::Sleep(server->node().world().executor(), kAttemptPause);
  }
  pending_.erase(process);
  ++committed_;
  last_commit_ = cluster_.simulation().Now();
}

Task<Status> ScaleWorkload::Attempt(server::Server* server, const std::vector<std::size_t>* shards,
                                    std::size_t record) {
  const Instant deadline = server->node().world().Now() + kAttemptTimeout;
  COT_CO_ASSIGN(const auto transaction,
                server->kinds().ranges()->Begin(kScaleKeyspace, {}, deadline));
  for (const std::size_t shard : *shards) {
    const std::string key = ScaleKeyOf(shard);
    COT_CO_ASSIGN(const std::optional<std::string> stored, co_await transaction->Get(key));
    std::string list = stored.value_or("");
    const std::int64_t element = ++elements_;
    history_[record].steps.push_back({.key = key, .seen = DecodeList(list)});
    history_[record].steps.push_back({.key = key, .append = true, .element = element});
    PutVarint(list, static_cast<std::uint64_t>(element));
    COT_CO_TRY(transaction->Put(key, std::move(list)));
  }
  co_return co_await transaction->Commit();
}

std::int64_t ScaleWorkload::NowNs() const {
  return cluster_.simulation().Now().time_since_epoch().count();
}

std::string ScaleWorkload::DescribePending() const {
  std::string text = fmt::format("{} transactions have not committed", pending_.size());
  std::size_t described = 0;
  for (const auto& [process, error] : pending_) {
    if (++described > kDescribedMax) break;
    text += "; " + error;
  }
  return text;
}

std::string ScaleWorkload::Check() const {
  const check::Verdict verdict = check::CheckSerializable(history_, check::RealTime::kPerKey);
  return verdict.ok() ? "" : verdict.explanation;
}

}  // namespace coterie::sim
