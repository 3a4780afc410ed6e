#include "verify/workloads/registers.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include "verify/workloads/final_reads.h"
#include "verify/workloads/levels.h"

namespace coterie::verify {
namespace {

/// A lost write leaves no trace if another write replaces it before any read. So a client writes a
/// key only when its earlier writes have been read, with few exceptions, and reads it back.
class RegisterGenerator final : public Generator {
 public:
  explicit RegisterGenerator(RegisterOptions options) : options_(std::move(options)) {}

  Task<void> Step(Client* client) override {
    Key* key = ChooseKey(*client);
    const std::optional<std::int64_t> seen = co_await Read(client, key);
    if (!seen) key = SpareKey(*client);
    Random& random = client->random();
    const bool cas = seen && options_.cas && options_.level == "linearizable" && random.Chance(0.5);
    if (client->stopping() ||
        !random.Chance(WriteChance(*key, seen.value_or(0), cas, client->Now())))
      co_return;
    const std::int64_t value = client->NextValue();
    check::Call write{.actions = {{.f = cas ? "cas" : "write", .key = key->name, .value = value}},
                      .writes = true};
    if (cas && *seen != 0) write.actions[0].values = {*seen};
    key->written = true;
    key->unread[value] = {.began = client->Now(), .cas = cas};
    const Status done =
        co_await client->PerformAt(options_.writes_at_first ? 0 : client->endpoint(), &write);
    if (check::WroteRegister(write)) {
      key->superseded.insert({{0, client->Now()}, {seen.value_or(0), client->Now()}});
      if (const auto own = key->unread.find(value); own != key->unread.end())
        own->second.acknowledged = true;
    } else {
      key->unread.erase(value);
    }
    if (done) co_await Read(client, key);
  }

  Task<void> Finish(Client* client, Instant deadline) override {
    for (const Key& key : keys_) {
      if (!key.written) continue;
      const std::function<bool(const check::Action&)> settled = [&](const check::Action& read) {
        return !MayCatchUp(options_.level) || !key.superseded.contains(read.value.value_or(0));
      };
      if (!co_await ReadUntilSettled(client, key.name, deadline, settled)) break;
    }
  }

 private:
  static constexpr std::size_t kRoundCalls = 1000;
  static constexpr double kWriteChance = 0.75;
  static constexpr double kConflictChance = 0.1;
  static constexpr double kRaceChance = 0.002;
  static constexpr Duration kLongLag = 500ms;
  static constexpr Duration kUnreadMax = 500ms;

  struct Write {
    Instant began{};
    bool cas = false;
    bool acknowledged = false;
  };
  struct Key {
    std::string name{};
    bool written = false;
    std::map<std::int64_t, Write> unread{};        // in progress or acknowledged
    std::map<std::int64_t, Instant> superseded{};  // since when; 0 stands for no value
  };

  static double WriteChance(const Key& key, std::int64_t seen, bool cas, Instant now) {
    // Two compare-and-sets cannot hide each other.
    if (!key.unread.empty() &&
        !(cas && std::ranges::all_of(key.unread, [](const auto& one) { return one.second.cas; })))
      return std::ranges::any_of(key.unread,
                                 [](const auto& one) { return one.second.acknowledged; })
                 ? 0
                 : kRaceChance;
    const auto stale = key.superseded.find(seen);
    if (stale == key.superseded.end()) return kWriteChance;
    // Writes after a long lag are how both sides of a partition come to conflict.
    return now - stale->second > kLongLag ? kConflictChance : 0;
  }

  Key* NewKey(std::size_t slot) {
    return &keys_.emplace_back(Key{fmt::format("{}{}", "xyz"[slot], keys_.size())});
  }

  /// A node that serves no reads may still acknowledge writes. Each of those gets its own key.
  Key* SpareKey(Client& client) {
    Key*& spare = spare_[client.number()];
    if (spare == nullptr || !spare->superseded.empty())
      spare = NewKey(client.random().Below(current_.size()));
    return spare;
  }

  /// Each round has its own keys and sessions, so that it can be checked by itself. A key whose
  /// write hangs or does not appear is replaced, and keeps that state for the final reads.
  Key* ChooseKey(Client& client) {
    const std::size_t round = client.calls() / kRoundCalls;
    if (std::exchange(round_, round) != round) {
      current_ = {};
      spare_.clear();
    }
    if (std::exchange(round_of_client_[client.number()], round) != round) client.StartSession();
    const std::size_t slot = client.random().Below(current_.size());
    const auto overdue = [&](const auto& entry) {
      return client.Now() - entry.second.began > kUnreadMax;
    };
    if (current_[slot] == nullptr || std::ranges::any_of(current_[slot]->unread, overdue))
      current_[slot] = NewKey(slot);
    return current_[slot];
  }

  /// Returns 0 for no value, and nullopt if the read failed.
  static Task<std::optional<std::int64_t>> Read(Client* client, Key* key) {
    check::Call read{.actions = {{.f = "read", .key = key->name}}};
    if (!co_await client->Perform(&read)) co_return std::nullopt;
    const std::int64_t value = read.actions[0].value.value_or(0);
    key->unread.erase(key->unread.begin(), key->unread.upper_bound(value));
    co_return value;
  }

  const RegisterOptions options_;
  std::deque<Key> keys_;
  std::array<Key*, 3> current_{};
  std::map<std::size_t, Key*> spare_;  // of each client
  std::size_t round_ = 0;
  std::map<std::size_t, std::size_t> round_of_client_;
};

/// The counterexample as an anomaly of the history that it was taken from.
check::Anomaly RegisterAnomaly(const check::History& history, const Assessment& assessment) {
  constexpr std::size_t kCallsMax = 32;
  check::Anomaly anomaly{.kind = "stale", .explanation = assessment.verdict.explanation};
  const std::vector<check::Operation>& all = history.operations;
  const std::vector<check::Operation>& chosen = assessment.counterexample.operations;
  if (chosen.size() > kCallsMax) return anomaly;
  for (std::size_t i = 0; i < all.size() && anomaly.calls.size() < chosen.size(); ++i) {
    if (all[i] == chosen[anomaly.calls.size()]) anomaly.calls.push_back(i);
  }
  for (const std::size_t read : anomaly.calls) {
    for (const check::KeyValue& seen : all[read].success[0].seen) {
      const auto write = std::ranges::find_if(anomaly.calls, [&](std::size_t call) {
        const check::Step& step = all[call].success[0];
        return all[call].may_write() && step.key == seen.key && step.value == seen.value;
      });
      if (write == anomaly.calls.end() || all[*write].outcome == check::Call::Outcome::kFailed)
        anomaly.kind = "phantom";
      if (write != anomaly.calls.end())
        anomaly.edges.push_back(
            {*write, read, "read by", fmt::format("The read returned {}.", seen.value)});
    }
  }
  return anomaly;
}

Status AssessRegisterTrace(const check::Trace& trace, std::string_view level,
                           const check::Expired& expired, const check::Expired& others_expired,
                           WorkloadReport& report) {
  COT_ASSIGN(const check::Visibility visibility, ParseVisibility(level));
  std::optional<check::History> history = check::RegistersAsHistory(trace);
  if (!history) {
    report.findings = {.undecided = "The history has a call that is not one of a register."};
    return Ok();
  }
  report.history = std::move(*history);
  check::Findings& findings = report.findings;
  findings = check::CheckRegisterConvergence(trace, visibility);
  check::AddWrongReplies(trace, findings);
  check::Verdict converged;
  if (!findings.undecided.empty()) converged = check::Verdict::Unknown(findings.undecided);
  for (const check::Anomaly& anomaly : findings.anomalies) {
    if (anomaly.kind != "stale") converged = check::Verdict::Violation(anomaly.explanation);
  }
  const Level required =
      keyspace::ParseReadConsistency(level).value_or(Level{keyspace::ReadLevel::kEventual});
  const Assessment& assessment = report.assessment.emplace(
      Assess(report.history, required, converged, expired, others_expired));
  if (!assessment.counterexample.operations.empty())
    findings.Add(RegisterAnomaly(report.history, assessment));
  if (assessment.verdict.answer == check::Answer::kUnknown)
    findings.undecided = assessment.verdict.explanation;
  return Ok();
}

}  // namespace

Workload RegisterWorkload(std::unique_ptr<Driver> driver, RegisterOptions options) {
  Workload workload = WorkloadAtLevel("register", options.level, std::move(driver));
  workload.generator = std::make_unique<RegisterGenerator>(std::move(options));
  return workload;
}

Status AssessRegisters(WorkloadReport& report, const check::Expired& expired,
                       const check::Expired& others_expired) {
  return AssessRegisterTrace(report.trace, report.model.level, expired, others_expired, report);
}

Result<check::Findings> CheckRegisterTrace(const check::Trace& trace, std::string_view level,
                                           const check::Expired& expired) {
  WorkloadReport report;
  COT_TRY(AssessRegisterTrace(trace, level, expired, [] { return true; }, report));
  return std::move(report.findings);
}

}  // namespace coterie::verify
