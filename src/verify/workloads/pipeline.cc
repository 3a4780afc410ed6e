#include "verify/workloads/pipeline.h"

#include <fmt/format.h>
#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "check/log.h"
#include "check/pipeline.h"
#include "verify/run/runner.h"
#include "verify/workloads/log.h"

namespace coterie::verify {
namespace {

constexpr std::int64_t kPipelineBatchMax = 3;
constexpr std::int64_t kPipelineConsumedMax = 6;
constexpr std::int64_t kPipelineDrainBatch = 1000;
constexpr std::size_t kPipelineLookUpMax = 500;
constexpr std::size_t kPipelineCounters = 2;

class PipelineGenerator final : public Generator {
 public:
  Task<void> Step(Client* client) override {
    Random& random = client->random();
    const std::size_t choice = random.Below(10);
    if (choice < 2) {
      co_await Produce(client, client->endpoint());
    } else if (choice < 7) {
      co_await Transact(client, client->endpoint(), ChooseTransaction(*client));
    } else {
      const std::string partition = DrawName(random, kPipelineOutput, kLogCount);
      co_await Poll(client, client->endpoint(), partition, &cursors_[partition]);
    }
  }

  // A relay has no deadline, and a call of unknown outcome may commit late. So the rounds go on
  // until nothing is missing, and only the timeout turns a missing record into a lost one.
  Task<void> Finish(Client* client, Instant deadline) override {
    std::map<std::string, std::int64_t> cursors;
    Duration pause = 50ms;
    // A later fault may have lost a row that was there when its record was read.
    unchecked_.insert(seen_.begin(), seen_.end());
    for (std::size_t round = 0;; ++round) {
      const std::size_t endpoint = round % client->endpoints();
      client->StartSession();
      if (produced_.empty()) co_await Produce(client, endpoint);
      const bool settled = co_await Settle(client, endpoint, &cursors, deadline);
      if (settled || client->Now() >= deadline) co_return;
      co_await client->Sleep(pause);
      pause = std::min<Duration>(2 * pause, 2s);
    }
  }

 private:
  using Offsets = std::map<std::string, std::int64_t>;  // by partition

  static std::string DrawName(Random& random, std::string_view prefix, std::size_t count) {
    return fmt::format("{}{}", prefix, random.Below(count));
  }

  static void Add(check::Call& call, std::string_view f, std::string key = "",
                  std::optional<std::int64_t> value = std::nullopt) {
    call.actions.push_back({.f = std::string(f), .key = std::move(key), .value = value});
  }

  static void AddConsume(check::Call& call, std::int64_t records_max) {
    for (std::size_t partition = 0; partition < kLogCount; ++partition)
      Add(call, check::kPipelineConsume, fmt::format("{}{}", kPipelineInput, partition),
          records_max);
  }

  static void AddPublish(Client& client, check::Call& call) {
    Add(call, check::kPipelinePublish, DrawName(client.random(), kPipelineOutput, kLogCount),
        client.NextValue());
  }

  /// An offset beyond those that are known to be consumed would pass over the ones in between.
  void AddClaim(Random& random, check::Call& call) {
    const std::string partition = DrawName(random, kPipelineInput, kLogCount);
    const std::int64_t offset = consumed_[partition] - (random.Chance(0.3) ? 1 : 0);
    const auto end = produced_.find(partition);
    if (offset >= 0 && end != produced_.end() && offset < end->second)
      Add(call, check::kPipelineClaim, partition, offset);
  }

  static void AddSavepoint(Client& client, check::Call& call) {
    Random& random = client.random();
    Add(call, check::kPipelineSavepoint);
    if (random.Chance(0.3)) AddConsume(call, random.Between(1, kPipelineConsumedMax));
    AddPublish(client, call);
    if (random.Chance(0.7)) Add(call, check::kPipelineRollBack);
  }

  // Records are published on both sides of the counter's lock, so that the order of the calls
  // differs from that of the commits.
  check::Call ChooseTransaction(Client& client) {
    Random& random = client.random();
    check::Call call{.writes = true};
    if (random.Chance(0.15)) {
      AddPublish(client, call);
      return call;
    }
    if (random.Chance(0.15)) AddClaim(random, call);
    const bool publishes_first = random.Chance(0.6);
    if (publishes_first) AddPublish(client, call);
    if (random.Chance(0.2)) AddSavepoint(client, call);
    if (random.Chance(0.7)) AddConsume(call, random.Between(1, kPipelineConsumedMax));
    Add(call, random.Chance(0.75) ? check::kPipelineIncrement : check::kPipelineObserve,
        DrawName(random, "counter-", kPipelineCounters));
    for (std::int64_t left = random.Between(publishes_first ? 0 : 1, 2); left > 0; --left)
      AddPublish(client, call);
    if (random.Chance(0.1)) AddSavepoint(client, call);
    if (random.Chance(0.1)) Add(call, check::kLogAbort);
    return call;
  }

  static void Advance(Offsets& offsets, const std::string& partition, std::int64_t last) {
    offsets[partition] = std::max(offsets[partition], std::min(last, kLogOffsetMax) + 1);
  }

  Task<void> Produce(Client* client, std::size_t endpoint) {
    check::Call call{.writes = true};
    const std::string partition = DrawName(client->random(), kPipelineInput, kLogCount);
    for (std::int64_t left = client->random().Between(1, kPipelineBatchMax); left > 0; --left)
      Add(call, check::kPipelineProduce, partition, client->NextValue());
    const Status done = co_await client->PerformAt(endpoint, &call);
    if (done) Advance(produced_, partition, call.actions.back().position.value_or(0));
  }

  void NoteCommit(const check::Call& call) {
    for (const check::Action* const action : check::ActionsInEffect(call)) {
      if (action->f == check::kPipelinePublish && !seen_.contains(*action->value))
        awaited_.insert(*action->value);
      if (action->f == check::kPipelineClaim && action->position == 1)
        Advance(consumed_, action->key, *action->value);
      if (action->f == check::kPipelineConsume && !action->positions.empty())
        Advance(consumed_, action->key, action->positions.back());
    }
  }

  Task<void> Transact(Client* client, std::size_t endpoint, check::Call call) {
    const Status done = co_await client->PerformAt(endpoint, &call);
    for (const check::Action& action : call.actions) {
      if (action.f == check::kPipelinePublish) unchecked_.insert(*action.value);
    }
    if (done) NoteCommit(call);
    if (call.outcome == check::Call::Outcome::kUnknown) unknown_.push_back(std::move(call));
  }

  /// False: some of the rows could not be looked up.
  Task<bool> LookUp(Client* client, std::size_t endpoint, std::vector<std::int64_t> values) {
    for (auto next = values.begin(); next != values.end();) {
      const auto end = std::ranges::next(next, kPipelineLookUpMax, values.end());
      check::Call call{.actions = {{.f = std::string(check::kPipelineLookUp),
                                    .positions = std::vector<std::int64_t>(next, end)}}};
      const Status done = co_await client->PerformAt(endpoint, &call);
      if (!done) co_return false;
      for (; next != end; ++next) unchecked_.erase(*next);
      found_.insert(call.actions[0].values.begin(), call.actions[0].values.end());
    }
    co_return true;
  }

  /// Continues at `cursor`, and then looks up the rows of the new records. The clients
  /// share their cursors, so that a record is read soon after it appears. True: it reached the end.
  Task<bool> Poll(Client* client, std::size_t endpoint, std::string partition,
                  std::int64_t* cursor) {
    check::Call call{
        .actions = {{.f = std::string(check::kLogRead), .key = partition, .position = *cursor}}};
    const Status done = co_await client->PerformAt(endpoint, &call);
    if (!done) co_return false;
    const check::Action& poll = call.actions.front();
    *cursor = std::max(*cursor, poll.value.value_or(0));
    std::vector<std::int64_t> fresh;
    for (const std::int64_t value : poll.values) {
      awaited_.erase(value);
      if (seen_.insert(value).second) fresh.push_back(value);
    }
    co_await LookUp(client, endpoint, std::move(fresh));
    co_return poll.f == check::kLogRead;
  }

  bool HasInputsLeft() {
    return std::ranges::any_of(
        produced_, [this](const auto& end) { return consumed_[end.first] < end.second; });
  }

  Task<void> Drain(Client* client, std::size_t endpoint, Instant deadline) {
    while (HasInputsLeft() && client->Now() < deadline) {
      const Offsets before = consumed_;
      check::Call call{.writes = true};
      AddConsume(call, kPipelineDrainBatch);
      AddPublish(*client, call);
      co_await Transact(client, endpoint, std::move(call));
      if (consumed_ == before) break;
    }
  }

  /// Looks up the rows that no call has, and those of the calls that may yet commit.
  Task<bool> DecideOutcomes(Client* client, std::size_t endpoint) {
    for (const check::Call& call : unknown_) {
      for (const check::Action& action : call.actions) {
        if (action.f == check::kPipelinePublish) unchecked_.insert(*action.value);
      }
    }
    std::vector<std::int64_t> values(unchecked_.begin(), unchecked_.end());
    const bool complete = co_await LookUp(client, endpoint, std::move(values));
    std::erase_if(unknown_, [this](const check::Call& call) {
      const bool committed = std::ranges::any_of(call.actions, [this](const check::Action& one) {
        return one.f == check::kPipelinePublish && found_.contains(*one.value);
      });
      if (committed) NoteCommit(call);
      return committed;
    });
    co_return complete;
  }

  /// One round of the final calls. True: nothing is missing.
  Task<bool> Settle(Client* client, std::size_t endpoint, Offsets* cursors, Instant deadline) {
    co_await Drain(client, endpoint, deadline);
    bool complete = co_await DecideOutcomes(client, endpoint);
    const std::size_t found = found_.size();
    for (std::size_t number = 0; number < kLogCount; ++number) {
      const std::string partition = fmt::format("{}{}", kPipelineOutput, number);
      std::int64_t* const cursor = &(*cursors)[partition];
      bool at_end = false;
      for (std::int64_t from = -1; !at_end && *cursor > from;) {
        from = *cursor;
        at_end = co_await Poll(client, endpoint, partition, cursor);
      }
      complete = complete && at_end;
    }
    // A new row belongs to a call that has just committed, and whose other records may be missing.
    co_return complete&& found_.size() == found&& awaited_.empty() && !produced_.empty() &&
        !HasInputsLeft();
  }

  Offsets produced_;  // the ends of the acknowledged inputs
  Offsets consumed_;  // the ends of the inputs that are known to be consumed
  Offsets cursors_;
  std::vector<check::Call> unknown_;  // transactions whose rows have not been found
  // Published values.
  std::set<std::int64_t> awaited_;    // committed, but not yet seen
  std::set<std::int64_t> seen_;       // in the output
  std::set<std::int64_t> unchecked_;  // their rows have not been looked up since their calls ended
  std::set<std::int64_t> found_;      // as rows
};

}  // namespace

std::unique_ptr<Generator> NewPipelineGenerator() { return std::make_unique<PipelineGenerator>(); }

}  // namespace coterie::verify
