#include "verify/guarantees/guarantees.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include "base/text.h"
#include "keyspace/explain.h"
#include "keyspace/labels.h"
#include "keyspace/leaderless.h"
#include "keyspace/proofs.h"
#include "keyspace/sites.h"
#include "verify/guarantees/rules.h"
#include "verify/selection.h"

namespace coterie::verify {
namespace {

struct RowVerdict {
  std::optional<check::Answer> answer{};
  std::string evidence{};
};

using WorkloadFilter = std::function<bool(const WorkloadEvidence&)>;
using ObservationFilter = std::function<bool(const Observation&)>;

bool ListHasWord(std::string_view list, std::string_view word) {
  return !word.empty() && fmt::format(" {} ", list).contains(fmt::format(" {} ", word));
}

/// "a or b".
std::string Alternatives(std::string_view list) {
  std::string text;
  for (const char c : list) text += c == ' ' ? std::string(" or ") : std::string(1, c);
  return text;
}

double SecondsOf(std::int64_t ns) { return static_cast<double>(ns) / 1e9; }

/// The numbers of replicas in the name of a row such as "a side with 2 to 3 of 3".
std::pair<std::size_t, std::size_t> SideSizes(std::string_view row) {
  const std::string_view sizes = row.substr(0, row.rfind(" of "));
  const std::string_view first = sizes.substr(0, sizes.find(" to "));
  const auto last_number = [](std::string_view words) {
    return text::ParseUnsigned(words.substr(words.rfind(' ') + 1)).value_or(0);
  };
  return {last_number(first), last_number(sizes)};
}

/// What the nodes did about one duty, over all faults.
struct DutyTotals {
  std::set<std::int64_t> faults;  // by their start
  std::int64_t delay_ns = 0;
  std::size_t reachable = SIZE_MAX;

  std::string Describe(Observation::Duty duty) const {
    const std::string count =
        fmt::format("{} fault{}", faults.size(), faults.size() == 1 ? "" : "s");
    switch (duty) {
      case Observation::Duty::kServe:
        return fmt::format(
            "In {}, the nodes with a quorum served within {:.1f} s of its start (the bound is {} "
            "s), with as few as {} of the replicas.",
            count, SecondsOf(delay_ns), kFailoverBound / 1s, reachable);
      case Observation::Duty::kWithhold:
        return fmt::format("In {}, the nodes without a quorum acknowledged no write.", count);
      case Observation::Duty::kRefuse:
        return fmt::format("They refused writes promptly within {:.1f} s of its start.",
                           SecondsOf(delay_ns));
      case Observation::Duty::kMeasure:
      case Observation::Duty::kRecover:
        break;
    }
    return fmt::format("After {}, all nodes served within {:.1f} s (the bound is {} s).", count,
                       SecondsOf(delay_ns), kRecoveryBound / 1s);
  }
};

class GuaranteeJudge {
 public:
  explicit GuaranteeJudge(const KeyspaceEvidence& evidence)
      : evidence_(evidence),
        promise_(evidence.subject.promise),
        declared_(DeclaredLevel(evidence.subject).level) {}

  RowVerdict Judge(const GuaranteeRule& rule, const keyspace::Explanation::Row& row) const {
    using enum GuaranteeRule::Method;
    switch (rule.method) {
      case kHistory:
        return JudgeHistories(rule, AtDeclaredLevel());
      case kOutcomes:
        return JudgeOutcomes(rule);
      case kServes:
      case kReadsServe:
      case kWritesServe:
      case kFailover:
        return JudgeService(rule);
      case kSide:
        return JudgeSide(row.what);
      case kWithholds:
        return JudgeDuties(AnyWorkload, "isolate", [](const Observation& seen) {
          return seen.duty == Observation::Duty::kWithhold;
        });
      case kReadLevel:
        return JudgeReadLevel(row);
      case kReadTrips:
      case kWriteTrips:
        return JudgeRoundTrips(rule, row.answer, AtDeclaredLevel());
      case kSyncs:
        return JudgeSyncs();
      case kReplicas:
        return JudgeReplicas();
      case kNoGuarantee:
        return {.evidence = "It guarantees nothing that a run could contradict."};
      case kUntested:
        break;
    }
    return {.evidence = std::string(rule.reason)};
  }

  RowVerdict JudgeRecovery() const {
    return JudgeDuties(AnyWorkload, "all", [](const Observation& seen) {
      return seen.duty == Observation::Duty::kRecover;
    });
  }

 private:
  static bool AnyWorkload(const WorkloadEvidence& /*workload*/) { return true; }

  WorkloadFilter AtDeclaredLevel() const {
    return
        [this](const WorkloadEvidence& one) { return one.level.value_or(declared_) == declared_; };
  }

  static bool Names(const GuaranteeRule& rule, const WorkloadReport& report) {
    return rule.workloads.empty() || ListHasWord(rule.workloads, report.name) ||
           ListHasWord(rule.workloads, report.model.checker) ||
           ListHasWord(rule.workloads, report.model.level);
  }

  static RowVerdict JudgeFindings(const GuaranteeRule& rule, const WorkloadReport& report) {
    for (const check::Anomaly& anomaly : report.findings.anomalies) {
      if (rule.anomaly.empty() || anomaly.kind == rule.anomaly)
        return {check::Answer::kViolation, fmt::format("{}: {}", report.name, anomaly.explanation)};
    }
    if (report.findings.answer() == check::Answer::kOk) return {check::Answer::kOk};
    return {
        check::Answer::kUnknown,
        fmt::format("{} {}.", report.name,
                    report.findings.anomalies.empty() ? "is undecided" : "has another anomaly")};
  }

  RowVerdict JudgeHistories(const GuaranteeRule& rule, const WorkloadFilter& chosen) const {
    const auto faults = std::ranges::count_if(
        evidence_.faults, [&rule](const Fault& one) { return ListHasWord(rule.faults, one.kind); });
    if (!rule.faults.empty() && faults == 0) return NeedsFaults(rule.faults);
    RowVerdict verdict{.evidence = rule.workloads.empty()
                                       ? "No workload of this run tests it."
                                       : fmt::format("This run has no {} workload.",
                                                     Alternatives(rule.workloads))};
    std::vector<std::string> valid;
    for (const WorkloadEvidence& workload : evidence_.workloads) {
      const WorkloadReport& report = *workload.report;
      // A workload that may lose writes is checked only for convergence, at a level of its own.
      const bool weakened = workload.may_lose_writes && rule.anomaly != "diverged";
      if (!chosen(workload) || !(Names(rule, report) || weakened)) continue;
      if (!workload.level || weakened) {
        if (verdict.answer) continue;
        verdict.evidence = workload.level ? "The settings let this run's faults lose writes, so "
                                            "only convergence was checked."
                                          : "--level replaced the declared level.";
        continue;
      }
      RowVerdict one = JudgeFindings(rule, report);
      if (one.answer == check::Answer::kViolation) return one;
      if (one.answer == check::Answer::kUnknown) verdict = std::move(one);
      valid.push_back(fmt::format("{} ({})", report.name, report.model.level));
    }
    if (verdict.answer || valid.empty()) return verdict;
    return {check::Answer::kOk,
            fmt::format("Valid{}: {}.",
                        faults == 0
                            ? ""
                            : fmt::format(" under {} such fault{}", faults, faults == 1 ? "" : "s"),
                        fmt::join(valid, ", "))};
  }

  /// The checkers take a write that is reported as not applied, and is read, as a phantom.
  RowVerdict JudgeOutcomes(GuaranteeRule rule) const {
    std::ptrdiff_t failed = 0;
    for (const WorkloadEvidence& workload : evidence_.workloads) {
      failed += std::ranges::count_if(workload.report->trace, [](const check::Call& call) {
        return call.writes && call.outcome == check::Call::Outcome::kFailed;
      });
    }
    if (failed == 0) return {.evidence = "No write of this run was reported as not applied."};
    rule.anomaly = "phantom";
    RowVerdict verdict = JudgeHistories(rule, AtDeclaredLevel());
    if (verdict.answer == check::Answer::kOk)
      verdict.evidence =
          fmt::format("None of the {} writes that were reported as not applied was read.", failed);
    return verdict;
  }

  RowVerdict NeedsFaults(std::string_view kinds) const {
    const auto listed = [kinds](const Fault& one) { return ListHasWord(kinds, one.kind); };
    if (std::ranges::any_of(evidence_.faults, listed))
      return {.evidence = "The run had such a fault, but no call during it tested this."};
    return {.evidence = fmt::format("No fault of this run tested it; try --faults {} in a demo.",
                                    kinds.substr(0, kinds.find(' ')))};
  }

  RowVerdict JudgeDuties(const WorkloadFilter& chosen, std::string_view faults,
                         const ObservationFilter& concerns) const {
    std::map<Observation::Duty, DutyTotals> met;
    std::string open;
    for (const WorkloadEvidence& workload : evidence_.workloads) {
      if (!chosen(workload)) continue;
      for (const Observation& seen : workload.observations) {
        if (seen.duty == Observation::Duty::kMeasure || !concerns(seen)) continue;
        const std::string& name = workload.report->name;
        if (seen.answer == check::Answer::kViolation)
          return {seen.answer, fmt::format("{}: {}", name, seen.violation)};
        if (!seen.answer && seen.failing)
          open = fmt::format("{}: the calls at {} failed around \"{}\", but too few were made.",
                             name, seen.node, seen.fault.name);
        if (!seen.answer) continue;
        DutyTotals& totals = met[seen.duty];
        totals.faults.insert(seen.fault.from_ns);
        totals.delay_ns = std::max(totals.delay_ns, seen.delay_ns);
        totals.reachable = std::min(totals.reachable, seen.reachable);
      }
    }
    if (!open.empty()) return {check::Answer::kUnknown, open};
    if (met.empty()) return NeedsFaults(faults);
    std::vector<std::string> sentences;
    sentences.reserve(met.size());
    for (const auto& [duty, totals] : met) sentences.push_back(totals.Describe(duty));
    return {check::Answer::kOk, fmt::format("{}", fmt::join(sentences, " "))};
  }

  RowVerdict JudgeService(const GuaranteeRule& rule) const {
    using enum GuaranteeRule::Method;
    const auto concerns = [&](const Observation& seen) {
      if (seen.duty != Observation::Duty::kServe ||
          rule.method == (seen.writes ? kReadsServe : kWritesServe))
        return false;
      if (rule.method == kFailover) return seen.leader_lost;
      if (!rule.faults.empty()) return ListHasWord(rule.faults, seen.fault.kind);
      // Only a fault that took replicas away shows that the keyspace survives their loss.
      return seen.reachable < promise_.replicas || seen.answer == check::Answer::kViolation;
    };
    return JudgeDuties(AtDeclaredLevel(), rule.faults.empty() ? "all" : rule.faults, concerns);
  }

  RowVerdict JudgeSide(std::string_view row) const {
    const std::pair<std::size_t, std::size_t> sizes = SideSizes(row);
    const std::size_t read_quorum = keyspace::QuorumsOf(promise_).read;
    return JudgeDuties(AtDeclaredLevel(), "all", [&](const Observation& seen) {
      // Reads with fewer replicas belong to the rows of the weaker read levels.
      return seen.duty != Observation::Duty::kRecover && seen.reachable >= sizes.first &&
             seen.reachable <= sizes.second && (seen.writes || seen.reachable >= read_quorum);
    });
  }

  /// A row that names no level is about the weakest one.
  RowVerdict JudgeReadLevel(const keyspace::Explanation::Row& row) const {
    const std::vector<keyspace::ReadOffer> offers = keyspace::ReadOffersOf(promise_);
    const auto named =
        std::ranges::find(offers, row.what, [](const auto& offer) { return ToText(offer.level); });
    const keyspace::ReadOffer& offer = named == offers.end() ? offers.back() : *named;
    if (!offer.kept) {
      const auto refused = evidence_.refused.find(offer.level);
      if (refused == evidence_.refused.end())
        return {.evidence = "The run could not ask for this level in a scratch keyspace."};
      if (refused->second)
        return {check::Answer::kOk, "The cluster refused it as the scratch keyspace's read level."};
      return {check::Answer::kViolation,
              fmt::format("The cluster accepted the read level {}.", ToText(offer.level))};
    }
    const auto at_level = [&offer](const WorkloadEvidence& one) {
      return one.level == offer.level;
    };
    if (std::ranges::none_of(evidence_.workloads, at_level))
      return {.evidence = "No workload read at this level; try --all-read-levels."};
    RowVerdict served = JudgeDuties(at_level, "all", [&](const Observation& seen) {
      return seen.duty != Observation::Duty::kRecover && (!seen.writes || offer.level != declared_);
    });
    if (served.answer == check::Answer::kViolation) return served;
    RowVerdict verdict = JudgeHistories({.workloads = "register set counter"}, at_level);
    // Reads that ask for no level wait for the keyspace's read quorum, and cost more than this.
    const bool by_quorum = keyspace::IsLeaderless(promise_) && promise_.read > 1 &&
                           offer.level == declared_ &&
                           evidence_.subject.described["read_level"].IsNull();
    if (verdict.answer != check::Answer::kOk || by_quorum) return verdict;
    RowVerdict cost =
        JudgeRoundTrips({.method = GuaranteeRule::Method::kReadTrips, .workloads = "register"},
                        offer.how, at_level);
    if (cost.answer == check::Answer::kUnknown) return cost;
    verdict.evidence += cost.answer ? ' ' + cost.evidence : " Its cost was not measured.";
    return verdict;
  }

  /// A node that forwards a request may take one round trip more than the best node. A slow machine
  /// adds latency too, so more round trips than stated are no proof of a violation.
  RowVerdict JudgeRoundTrips(const GuaranteeRule& rule, std::string_view statement,
                             const WorkloadFilter& chosen) const {
    const bool writes = rule.method == GuaranteeRule::Method::kWriteTrips;
    const std::optional<std::int64_t> stated = StatedRoundTrips(statement);
    if (!stated) return {.evidence = "It states no number of round trips."};
    std::map<std::string, std::int64_t> trips;
    for (const WorkloadEvidence& workload : evidence_.workloads) {
      if (!chosen(workload) || !Names(rule, *workload.report)) continue;
      for (const Observation& seen : workload.observations) {
        if (seen.duty != Observation::Duty::kMeasure || !seen.answer || seen.writes != writes)
          continue;
        std::int64_t& fewest = trips.try_emplace(seen.node, seen.round_trips).first->second;
        fewest = std::min(fewest, seen.round_trips);
      }
    }
    if (trips.empty()) return NeedsFaults("delay");
    std::int64_t best = INT64_MAX;
    std::int64_t worst = 0;
    for (const auto& [node, count] : trips) {
      best = std::min(best, count);
      worst = std::max(worst, count);
    }
    const std::int64_t allowed = *stated + (writes && ReadsBeforeWriting(promise_) ? 1 : 0);
    return {best <= allowed && worst <= allowed + 1 ? check::Answer::kOk : check::Answer::kUnknown,
            fmt::format("With slow links, the round trips of the fastest {} were {} at the best "
                        "node and {} at the worst. Concurrent requests can add to them.",
                        writes ? "write" : "read", best, worst)};
  }

  /// Other requests add to the count, so only too few fsyncs are a violation.
  RowVerdict JudgeSyncs() const {
    if (!evidence_.syncs || !evidence_.placement || !evidence_.placement->settled)
      return {.evidence = "It needs redis-register, and the metrics of all nodes."};
    const auto [writes, syncs] = *evidence_.syncs;
    const std::int64_t required = SyncsPerWrite(promise_);
    check::Answer answer = check::Answer::kOk;
    // The last write's fsyncs may not be counted yet.
    if (syncs < (writes - 1) * required) answer = check::Answer::kViolation;
    if (required == 0 && syncs >= writes) answer = check::Answer::kUnknown;
    return {answer,
            fmt::format("The nodes synced their logs {} times during {} consecutive writes.", syncs,
                        writes)};
  }

  RowVerdict JudgeReplicas() const {
    if (!evidence_.placement || !evidence_.placement->settled)
      return {.evidence = "The replicas were changing at the end of the run."};
    const Placement& placement = *evidence_.placement;
    const bool sites = keyspace::HasSites(promise_);
    for (const Placement::Replicas& replicas : placement.shards) {
      std::map<std::string, std::size_t> copies;
      for (const std::string& node : replicas) {
        const auto site = placement.domains.find(node);
        ++copies[sites && site != placement.domains.end() ? site->second : ""];
      }
      for (const auto& [site, count] : copies) {
        // The cluster may still be repairing or growing, which is no violation.
        if (sites ? count > promise_.replicas : count != promise_.replicas)
          return {check::Answer::kUnknown, fmt::format("A shard has {} replicas.", count)};
      }
    }
    return {check::Answer::kOk, "The cluster map gives each shard that many replicas."};
  }

  const KeyspaceEvidence& evidence_;
  const keyspace::Promise& promise_;
  const keyspace::ReadLevel declared_;
};

}  // namespace

std::vector<GuaranteeReport> JudgeGuarantees(const KeyspaceEvidence& evidence) {
  const keyspace::Promise& promise = evidence.subject.promise;
  const GuaranteeJudge judge(evidence);
  std::vector<GuaranteeReport> reports;
  const auto add = [&](std::string question, std::string statement, RowVerdict verdict) {
    reports.push_back({promise.name, std::move(question), std::move(statement), verdict.answer,
                       std::move(verdict.evidence)});
  };
  for (const keyspace::Explanation::Section& section : keyspace::Explain(promise).sections) {
    const std::string label = keyspace::LabelOf(section.title);
    for (const keyspace::Explanation::Row& row : section.rows) {
      const GuaranteeRule* const rule = FindGuaranteeRule(promise, label, row.what);
      RowVerdict verdict = rule != nullptr ? judge.Judge(*rule, row)
                                           : RowVerdict{.evidence = "This version has no check."};
      const std::vector<keyspace::Proof> tests = ProofsOf(promise, section.title, row.what);
      if (rule != nullptr && rule->method == GuaranteeRule::Method::kUntested && !tests.empty())
        verdict.evidence += fmt::format(" Coterie's own test is {}.", tests.front().test);
      add(fmt::format("{}: {}", label, keyspace::LabelOf(row.what)), row.answer,
          std::move(verdict));
    }
  }
  add("Availability: recovery", "every node serves again after a fault has ended",
      judge.JudgeRecovery());
  return reports;
}

}  // namespace coterie::verify
