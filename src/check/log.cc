#include "check/log.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coterie::check {
namespace {

/// One fault often causes anomalies of several kinds. Those that name the cause best come first.
constexpr std::array<std::string_view, 11> kLogAnomalyKinds{
    "lost",      "partial", "duplicate", "aborted", "phantom",  "reordered",
    "divergent", "skipped", "gap",       "stale",   "condition"};
constexpr std::size_t kLogAnomaliesPerKind = 2;
constexpr std::size_t kLogStepsPerTimeCheck = 4096;

class LogChecker {
 public:
  LogChecker(const Trace& trace, bool gapless, const Expired& expired)
      : trace_(trace), gapless_(gapless), expired_(expired), commits_(trace.size()) {}

  Findings Run() {
    Findings findings;
    // Every poll is indexed before any log is checked, since it may prove a commit in another log.
    for (std::size_t call = 0; call < trace_.size() && !Stopped(); ++call) IndexCall(call);
    for (Log& log : logs_ | std::views::values) {
      for (const Poll& poll : log.polls) {
        if (!Stopped()) IndexPoll(log, poll);
      }
    }
    for (Log& log : logs_ | std::views::values) {
      if (!Stopped()) CheckLog(log);
    }
    if (!Stopped()) CheckSharedOrder();
    for (const std::string_view kind : kLogAnomalyKinds) {
      for (Anomaly& anomaly : anomalies_[kind]) findings.Add(std::move(anomaly));
    }
    findings.undecided = stopped_.empty() ? LackOfEvidence() : stopped_;
    return findings;
  }

 private:
  /// A call that put a record at an offset, or found it there.
  struct Sighting {
    std::int64_t offset = 0;
    std::size_t call = 0;
  };
  struct Record {
    std::size_t call = 0;
    const Action* sent = nullptr;
    std::optional<Sighting> polled{};      // first
    std::optional<Sighting> elsewhere{};   // polled at a second offset
    std::optional<std::size_t> lacking{};  // a poll that covers its offset without it
    bool in_final = false;

    std::int64_t value() const { return sent->value.value_or(kForeignValue); }
  };
  struct Poll {
    std::size_t call = 0;
    const Action* action = nullptr;
    std::int64_t from = 0;
    std::int64_t end = 0;
  };
  struct Placed {
    std::int64_t offset = 0;
    Record* record = nullptr;
    std::size_t witness = 0;
  };
  struct Log {
    std::string_view name;
    std::vector<Record> records;  // in the order of the trace
    std::unordered_map<std::int64_t, std::size_t> by_value;
    std::vector<Poll> polls;
    std::vector<Placed> placed;  // the committed records, by offset
    std::int64_t final_end = 0;  // final calls have read everything before it
    std::optional<std::size_t> final_read;
  };
  /// The earliest response that proves a call's commit: its own, or that of a poll.
  struct Commit {
    std::int64_t known_ns = kNever;
    std::size_t witness = 0;
    bool proven = false;
    const Record* visible = nullptr;  // one of its records that was polled
  };
  struct Link {
    std::size_t from = 0;
    std::size_t to = 0;
    std::string_view label;
  };

  bool Stopped() {
    if (stopped_.empty() && steps_++ % kLogStepsPerTimeCheck == 0 && expired_())
      stopped_ = "The check of the logs ran out of time.";
    return !stopped_.empty();
  }

  /// The anomaly's calls are those of `link`, and `others`.
  template <class... Arguments>
  void Report(std::string_view kind, Link link, std::initializer_list<std::size_t> others,
              fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    std::vector<Anomaly>& found = anomalies_[kind];
    if (found.size() == kLogAnomaliesPerKind) return;
    Anomaly anomaly{.kind = std::string(kind),
                    .explanation = fmt::format(format, std::forward<Arguments>(arguments)...),
                    .calls = others};
    anomaly.calls.insert(anomaly.calls.end(), {link.from, link.to});
    std::ranges::sort(anomaly.calls);
    anomaly.calls.erase(std::ranges::unique(anomaly.calls).begin(), anomaly.calls.end());
    if (link.from != link.to)
      anomaly.edges.push_back({link.from, link.to, std::string(link.label), anomaly.explanation});
    if (std::ranges::count(found, anomaly.explanation, &Anomaly::explanation) == 0)
      found.push_back(std::move(anomaly));
  }

  void Prove(std::size_t call, std::size_t witness) {
    Commit& commit = commits_[call];
    if (!commit.proven || trace_[witness].return_ns < commit.known_ns)
      commit = {trace_[witness].return_ns, witness, true, commit.visible};
  }

  bool Failed(const Record& record) const {
    return trace_[record.call].outcome == Call::Outcome::kFailed;
  }
  bool KnownBefore(const Record& record, std::size_t call) const {
    return commits_[record.call].known_ns < trace_[call].invoke_ns;
  }

  void IndexCall(std::size_t index) {
    const Call& call = trace_[index];
    if (call.ok()) Prove(index, index);
    for (const Action& action : call.actions) {
      const bool polls = action.f == kLogPoll || action.f == kLogRead;
      if (action.f == kLogAbort || (polls && !call.ok())) continue;
      Log& log = logs_[action.key];
      log.name = action.key;
      const std::int64_t from = action.position.value_or(-1);
      const std::int64_t value = action.value.value_or(-1);
      if (polls && from >= 0 && from <= value && action.values.size() == action.positions.size()) {
        log.polls.push_back({index, &action, from, value});
      } else if (action.f == kLogSend && value >= 0 &&
                 log.by_value.emplace(value, log.records.size()).second) {
        log.records.push_back({.call = index, .sent = &action});
      } else {
        stopped_ = fmt::format(
            "Call {} has an action that is neither a send of a new value nor a complete poll.",
            index);
      }
    }
  }

  void IndexPoll(Log& log, const Poll& poll) {
    const Call& call = trace_[poll.call];
    const Record* previous = nullptr;
    for (std::size_t i = 0; i < poll.action->values.size(); ++i) {
      const std::int64_t value = poll.action->values[i];
      const Sighting sighting{poll.action->positions[i], poll.call};
      const auto found = log.by_value.find(value);
      if (found == log.by_value.end() ||
          trace_[log.records[found->second].call].invoke_ns > call.return_ns) {
        Report("phantom", {poll.call, poll.call, ""}, {},
               "Log {} has a record with value {} at offset {}, which no client had sent.",
               log.name, value, sighting.offset);
        continue;
      }
      Record& record = log.records[found->second];
      if (Failed(record)) {
        Report("aborted", {record.call, poll.call, "read by"}, {},
               "Record {} was read at offset {} of log {}, although its send failed or was "
               "aborted.",
               value, sighting.offset, log.name);
        continue;
      }
      CheckSuccession(log, poll, i, previous, record);
      previous = &record;
      Prove(record.call, poll.call);
      commits_[record.call].visible = &record;
      record.in_final = record.in_final || call.final;
      if (!record.polled) record.polled = sighting;
      if (record.polled->offset != sighting.offset && !record.elsewhere)
        record.elsewhere = sighting;
    }
    if (!call.final || poll.from > log.final_end) return;
    log.final_end = std::max(log.final_end, poll.end);
    if (poll.action->f == kLogRead) log.final_read = poll.call;
  }

  /// `record` is the poll's record number `i`.
  void CheckSuccession(const Log& log, const Poll& poll, std::size_t i, const Record* previous,
                       const Record& record) {
    const std::int64_t offset = poll.action->positions[i];
    const Link link{record.call, poll.call, "read by"};
    if (previous == &record) {
      Report("duplicate", link, {}, "One poll of log {} returned record {} twice.", log.name,
             record.value());
    } else if (offset < poll.from || offset >= poll.end) {
      Report("reordered", link, {},
             "A poll of log {} from offset {} up to {} returned record {} at offset {}.", log.name,
             poll.from, poll.end, record.value(), offset);
    } else if (i > 0 && offset <= poll.action->positions[i - 1]) {
      Report("reordered", link, {}, "A poll of log {} returned offset {} after offset {}.",
             log.name, offset, poll.action->positions[i - 1]);
    } else if (previous != nullptr && record.sent->position && previous->sent->position &&
               *record.sent->position < *previous->sent->position) {
      Report("reordered", link, {previous->call},
             "A poll of log {} returned record {} before record {}, but they were acknowledged "
             "at offsets {} and {}.",
             log.name, previous->value(), record.value(), *previous->sent->position,
             *record.sent->position);
    }
  }

  void CheckLog(Log& log) {
    for (Record& record : log.records) {
      if (record.polled) {
        log.placed.push_back({record.polled->offset, &record, record.polled->call});
      } else if (record.sent->position && commits_[record.call].proven) {
        log.placed.push_back({*record.sent->position, &record, record.call});
      }
    }
    std::ranges::sort(log.placed, {},
                      [](const Placed& placed) { return std::pair(placed.offset, placed.record); });
    for (const Poll& poll : log.polls) {
      if (Stopped()) return;
      CheckRange(log, poll);
    }
    for (std::size_t i = 0; i < log.records.size() && !Stopped(); ++i) {
      const Record& record = log.records[i];
      if (IsLost(log, record)) ReportLoss(log, record);
      if (record.polled) CheckOffset(log, record, i > 0 ? &log.records[i - 1] : nullptr);
      if (trace_[record.call].rejected) CheckRejection(log, record);
    }
    CheckRealTime(log);
    CheckFreshness(log);
  }

  static const Placed* PlacedAt(const Log& log, std::int64_t offset) {
    const auto found = std::ranges::lower_bound(log.placed, offset, {}, &Placed::offset);
    return found != log.placed.end() && found->offset == offset ? &*found : nullptr;
  }

  bool MissesFinalRead(const Log& log, const Record& record) const {
    return log.final_read && !record.in_final && KnownBefore(record, *log.final_read);
  }
  bool IsLost(const Log& log, const Record& record) const {
    return MissesFinalRead(log, record) || (!record.polled && record.lacking);
  }

  /// It stops at the first difference, so its work is bounded by the size of the poll.
  void CheckRange(const Log& log, const Poll& poll) {
    const std::vector<std::int64_t>& offsets = poll.action->positions;
    // CheckSuccession has reported it.
    if (std::ranges::adjacent_find(offsets, std::greater_equal()) != offsets.end()) return;
    for (auto placed = std::ranges::lower_bound(log.placed, poll.from, {}, &Placed::offset);
         placed != log.placed.end() && placed->offset < poll.end; ++placed) {
      Record& record = *placed->record;
      const auto at = std::ranges::lower_bound(offsets, placed->offset);
      std::optional<std::int64_t> returned;
      if (at != offsets.end() && *at == placed->offset)
        returned = poll.action->values[static_cast<std::size_t>(at - offsets.begin())];
      if (returned == record.value()) continue;
      // A poll that began after the commit is the clearest evidence.
      if (!record.lacking || !KnownBefore(record, *record.lacking)) record.lacking = poll.call;
      if (IsLost(log, record)) return;
      if (returned) {
        return Report("divergent", {placed->witness, poll.call, "contradicts"}, {record.call},
                      "One poll found record {} at offset {} of log {}, and another record {}.",
                      record.value(), placed->offset, log.name, *returned);
      }
      return Report("skipped", {record.call, poll.call, "missing from"}, {placed->witness},
                    "A poll of log {} skipped record {}, which another poll found at offset {}.",
                    log.name, record.value(), placed->offset);
    }
    if (!gapless_) return;
    std::int64_t next = poll.from;
    for (const std::int64_t offset : offsets) next += offset == next && next < poll.end ? 1 : 0;
    if (next < poll.end) {
      Report("gap", {poll.call, poll.call, ""}, {}, "Log {} has no record at offset {}.", log.name,
             next);
    }
  }

  void ReportLoss(const Log& log, const Record& record) {
    const std::size_t reader = record.lacking ? *record.lacking : log.final_read.value_or(0);
    const Link link{record.call, reader, "missing from"};
    if (record.polled) {
      return Report("lost", link, {record.polled->call},
                    "Record {} was read at offset {} of log {}, but the final read lacks it.",
                    record.value(), record.polled->offset, log.name);
    }
    if (const Record* const visible = commits_[record.call].visible) {
      return Report("partial", link, {visible->polled->call},
                    "Record {} of log {} was read, but record {} of the same atomic write is "
                    "missing from log {}.",
                    visible->value(), visible->sent->key, record.value(), log.name);
    }
    const auto& offset = record.sent->position;
    Report("lost", link, {}, "Record {} was acknowledged{}, but is missing from log {}.",
           record.value(), offset ? fmt::format(" at offset {}", *offset) : "", log.name);
  }

  void CheckOffset(const Log& log, const Record& record, const Record* previous) {
    const Sighting polled = record.polled.value_or(Sighting());
    const Link link{record.call, polled.call, "read by"};
    const Action& sent = *record.sent;
    if (record.elsewhere) {
      // If another record was read there, CheckRange has reported it.
      const Placed* const other = PlacedAt(log, record.elsewhere->offset);
      if (other != nullptr && other->record->polled) return;
      return Report("duplicate", {record.call, record.elsewhere->call, "read again by"},
                    {polled.call},
                    "Record {} was sent once, but is at offsets {} and {} of log {}.",
                    record.value(), polled.offset, record.elsewhere->offset, log.name);
    }
    if (sent.position && *sent.position != polled.offset) {
      Report("reordered", link, {},
             "Record {} was acknowledged at offset {} of log {}, but was read at offset {}.",
             record.value(), *sent.position, log.name, polled.offset);
    } else if (!sent.positions.empty() && sent.positions.front() != polled.offset) {
      Report("condition", link, {},
             "Record {} was to be stored only at offset {} of log {}, but is at offset {}.",
             record.value(), sent.positions.front(), log.name, polled.offset);
    } else if (previous != nullptr && previous->call == record.call && previous->polled &&
               previous->polled->offset > polled.offset) {
      Report("reordered", link, {previous->polled->call},
             "One call sent record {} before record {}, but they are at offsets {} and {} of log "
             "{}.",
             previous->value(), record.value(), previous->polled->offset, polled.offset, log.name);
    }
  }

  /// A rejection is wrong if the log ended at the expected offset during the whole call.
  void CheckRejection(const Log& log, const Record& record) {
    const Call& call = trace_[record.call];
    if (!Failed(record) || record.sent != &call.actions.front() || record.sent->positions.empty())
      return;
    const auto has_condition = [](const Action& action) { return !action.positions.empty(); };
    const std::int64_t expected = record.sent->positions.front();
    if (expected < 0 || std::ranges::count_if(call.actions, has_condition) > 1) return;
    const Placed* const last = PlacedAt(log, expected - 1);
    const Placed* const next = PlacedAt(log, expected);
    if (next == nullptr || trace_[next->record->call].invoke_ns <= call.return_ns) return;
    if (expected > 0 && (last == nullptr || !KnownBefore(*last->record, record.call))) return;
    Report("condition", {record.call, next->record->call, "ended before"},
           {last == nullptr ? record.call : commits_[last->record->call].witness},
           "A send that expected offset {} of log {} was rejected, although that offset was the "
           "next one until a later call took it.",
           expected, log.name);
  }

  void CheckRealTime(const Log& log) {
    const Placed* latest = nullptr;  // the one that was sent last, of those at lower offsets
    for (const Placed& placed : log.placed) {
      const Record& record = *placed.record;
      if (!record.polled) continue;
      if (latest != nullptr && KnownBefore(record, latest->record->call)) {
        Report("reordered", {record.call, latest->record->call, "committed before"},
               {commits_[record.call].witness, placed.witness, latest->witness},
               "Record {} was committed before record {} was sent, but they are at offsets {} and "
               "{} of log {}.",
               record.value(), latest->record->value(), placed.offset, latest->offset, log.name);
      }
      if (latest == nullptr ||
          trace_[record.call].invoke_ns > trace_[latest->record->call].invoke_ns)
        latest = &placed;
    }
  }

  void CheckFreshness(const Log& log) {
    // Of the records from each place on, the one whose commit was known first.
    std::vector<const Placed*> earliest(log.placed.size() + 1);
    const auto known_ns = [this](const Placed* placed) {
      return placed == nullptr ? kNever : commits_[placed->record->call].known_ns;
    };
    for (std::size_t i = log.placed.size(); i-- > 0;) {
      const Placed* const here = IsLost(log, *log.placed[i].record) ? nullptr : &log.placed[i];
      earliest[i] = known_ns(here) < known_ns(earliest[i + 1]) ? here : earliest[i + 1];
    }
    for (const Poll& poll : log.polls) {
      // A final read that lags is repeated, and what the last one lacks is lost.
      if (poll.action->f != kLogRead || trace_[poll.call].final) continue;
      const auto beyond = std::ranges::lower_bound(log.placed, poll.end, {}, &Placed::offset);
      const Placed* const missed = earliest[static_cast<std::size_t>(beyond - log.placed.begin())];
      if (missed == nullptr || !KnownBefore(*missed->record, poll.call)) continue;
      const std::size_t writer = missed->record->call;
      Report("stale", {writer, poll.call, "missing from"}, {commits_[writer].witness},
             "A read found that log {} ends before offset {}, but record {} had already been "
             "committed at offset {}.",
             log.name, poll.end, missed->record->value(), missed->offset);
    }
  }

  void CheckSharedOrder() {
    // The copy of each value in the first log that has it.
    std::unordered_map<std::int64_t, const Placed*> copies;
    for (const Log& log : logs_ | std::views::values) {
      std::map<std::string_view, const Placed*> last_copies;  // by their logs
      for (const Placed& placed : log.placed) {
        if (Stopped()) return;
        const Record& record = *placed.record;
        if (!record.polled) continue;
        const Placed* const copy = copies.try_emplace(record.value(), &placed).first->second;
        if (copy == &placed || copy->record->call != record.call) continue;
        const std::string& other = copy->record->sent->key;
        const Placed* const last = std::exchange(last_copies[other], copy);
        if (last == nullptr || last->offset < copy->offset) continue;
        Report("reordered", {last->record->call, record.call, "precedes"},
               {placed.witness, copy->witness},
               "Record {} precedes record {} in log {}, but follows it in log {}.",
               last->record->value(), record.value(), log.name, other);
      }
    }
  }

  std::string LackOfEvidence() const {
    bool polled = false;
    for (const Log& log : logs_ | std::views::values) {
      for (const Record& record : log.records) {
        polled = polled || record.polled;
        const bool acknowledged = trace_[record.call].ok();
        if (Failed(record) || (log.final_read && (record.in_final || !acknowledged))) continue;
        if (!log.final_read)
          return fmt::format("No final read reached the end of log {}.", log.name);
        return fmt::format(
            "Record {} was added to log {} after the final read, and no poll received it.",
            record.value(), log.name);
      }
    }
    return polled ? "" : "No record was read.";
  }

  const Trace& trace_;
  const bool gapless_;
  const Expired& expired_;
  std::map<std::string_view, Log> logs_;
  std::vector<Commit> commits_;  // of each call
  std::map<std::string_view, std::vector<Anomaly>> anomalies_;
  std::size_t steps_ = 0;
  std::string stopped_;  // why the check ended early
};

}  // namespace

Result<Findings> CheckLogs(const Trace& trace, std::string_view level, const Expired& expired) {
  if (level != kLogGapless && level != kLogOrdered) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The levels of a log are '{}' and '{}'.", kLogGapless, kLogOrdered));
  }
  return LogChecker(trace, level == kLogGapless, expired).Run();
}

}  // namespace coterie::check
