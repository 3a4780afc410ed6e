#include "check/pipeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "check/log.h"

namespace coterie::check {
namespace {

class PipelineChecker {
 public:
  explicit PipelineChecker(const Trace& trace) : trace_(trace) {}

  Findings Check(const Expired& expired) {
    for (const auto step :
         {&PipelineChecker::IndexWrites, &PipelineChecker::IndexReads, &PipelineChecker::CheckRows,
          &PipelineChecker::CheckOrder, &PipelineChecker::CheckDelivery,
          &PipelineChecker::IndexConsumers, &PipelineChecker::CheckInputs}) {
      if (expired()) {
        findings_.undecided = "The time for checking is up.";
        break;
      }
      (this->*step)();
    }
    return std::move(findings_);
  }

 private:
  using Place = std::pair<std::string_view, std::int64_t>;  // a partition and an offset

  struct Write {
    std::size_t call = 0;
    const Action* action = nullptr;
    bool undone = false;
    std::optional<std::int64_t> offset{};  // in the output
    std::optional<std::size_t> reader{};   // the poll that returned its record first
    bool looked_up = false;                // by a final call
  };
  struct Commit {
    std::size_t witness = 0;  // the call that showed it first
    std::int64_t known_ns = 0;
  };
  struct Record {
    std::int64_t value = 0;
    std::size_t reader = 0;
  };
  /// The highest rank so far in one order, with its record.
  struct Latest {
    std::int64_t rank = -1;
    std::int64_t value = 0;
  };

  /// One fault causes many anomalies of a kind, which would hide the other kinds.
  void Report(std::string kind, std::string explanation, std::vector<std::size_t> calls) {
    constexpr std::ptrdiff_t kOfOneKindMax = 2;
    if (std::ranges::count(findings_.anomalies, kind, &Anomaly::kind) >= kOfOneKindMax) return;
    std::ranges::sort(calls);
    calls.erase(std::ranges::unique(calls).begin(), calls.end());
    findings_.Add({std::move(kind), std::move(explanation), std::move(calls)});
  }

  void NoteCommit(std::size_t call, std::size_t witness) {
    const Commit commit{witness, trace_[witness].return_ns};
    Commit& earliest = commits_.try_emplace(call, commit).first->second;
    if (commit.known_ns < earliest.known_ns) earliest = commit;
  }

  void IndexWrites() {
    for (std::size_t call = 0; call < trace_.size(); ++call) {
      for (const Action& action : trace_[call].actions) {
        if (!action.value) continue;
        if (action.f == kPipelineProduce) inputs_[*action.value] = {call, &action};
        if (action.f == kPipelinePublish) outputs_[*action.value] = {call, &action, true};
      }
      for (const Action* const action : ActionsInEffect(trace_[call])) {
        if (action->f == kPipelinePublish && action->value) outputs_[*action->value].undone = false;
      }
      if (trace_[call].writes && trace_[call].ok()) NoteCommit(call, call);
    }
  }

  /// The write of a row or record that `reader` has found. Null if there can be none.
  Write* Explain(std::string_view what, std::int64_t value, std::size_t reader) {
    const auto found = outputs_.find(value);
    if (found == outputs_.end()) {
      Report("phantom", fmt::format("No transaction wrote the {} {}.", what, value), {reader});
      return nullptr;
    }
    Write& write = found->second;
    if (write.undone || trace_[write.call].outcome == Call::Outcome::kFailed) {
      Report("aborted",
             fmt::format("The {} {} was read, although its transaction {}.", what, value,
                         write.undone ? "had rolled it back to a savepoint" : "did not commit"),
             {write.call, reader});
      return nullptr;
    }
    NoteCommit(write.call, reader);
    return &write;
  }

  void IndexRecord(Place place, std::int64_t value, std::size_t reader) {
    const Record& record = records_.try_emplace(place, Record{value, reader}).first->second;
    if (record.value != value) {
      Report("divergent",
             fmt::format("Offset {} of {} had both {} and {}.", place.second, place.first,
                         record.value, value),
             {record.reader, reader});
    }
    Write* const write = Explain("record", value, reader);
    if (write == nullptr) return;
    if (write->action->key != place.first) {
      Report("phantom",
             fmt::format("The record {} for {} is in {}.", value, write->action->key, place.first),
             {write->call, reader});
    } else if (write->offset && write->offset != place.second) {
      Report("duplicate",
             fmt::format("The record {} is at the offsets {} and {} of {}.", value, *write->offset,
                         place.second, place.first),
             {write->call, *write->reader, reader});
    }
    if (!write->offset) write->offset = place.second;
    if (!write->reader || trace_[reader].return_ns < trace_[*write->reader].return_ns)
      write->reader = reader;
  }

  void IndexPoll(const Action& poll, std::size_t reader) {
    const std::int64_t from = poll.position.value_or(0);
    std::int64_t next = from;
    for (std::size_t i = 0; i < std::min(poll.values.size(), poll.positions.size()); ++i) {
      IndexRecord({poll.key, poll.positions[i]}, poll.values[i], reader);
      if (poll.positions[i] == next && next < INT64_MAX) ++next;
    }
    if (next != poll.value.value_or(from))
      Report("divergent", fmt::format("A poll lacks offset {} of {}.", next, poll.key), {reader});
    if (!trace_[reader].final) return;
    std::int64_t& covered = covered_[poll.key];
    if (from > covered) return;
    covered = std::max(covered, next);
    if (poll.f == kLogRead) last_reads_[poll.key] = reader;
  }

  void IndexReads() {
    for (std::size_t call = 0; call < trace_.size(); ++call) {
      if (!trace_[call].ok()) continue;
      for (const Action& action : trace_[call].actions) {
        if (action.f == kLogPoll || action.f == kLogRead) IndexPoll(action, call);
        if (action.f != kPipelineLookUp) continue;
        look_ups_.emplace_back(call, &action);
        for (const std::int64_t value : action.values) Explain("row", value, call);
      }
    }
  }

  void CheckRows() {
    for (const auto& [reader, look_up] : look_ups_) {
      const std::set<std::int64_t> found(look_up->values.begin(), look_up->values.end());
      const std::int64_t began_ns = trace_[reader].invoke_ns;
      for (const std::int64_t value : look_up->positions) {
        const auto entry = outputs_.find(value);
        if (entry == outputs_.end() || entry->second.undone) continue;
        Write& write = entry->second;
        write.looked_up = write.looked_up || trace_[reader].final;
        const auto commit = commits_.find(write.call);
        if (found.contains(value) || commit == commits_.end()) continue;
        if (write.reader && trace_[*write.reader].return_ns < began_ns) {
          Report("early", fmt::format("The record {} was read, and then its row was not.", value),
                 {write.call, *write.reader, reader});
        } else if (commit->second.known_ns < began_ns) {
          Report("lost", fmt::format("The row {} of a committed transaction is missing.", value),
                 {write.call, commit->second.witness, reader});
        }
      }
    }
  }

  /// The places of a record in the orders that its transaction took part in. One that only read a
  /// counter has an odd rank: it follows the writers up to there, but may also follow later ones.
  /// Of a transaction's several actions in one order, the first decides.
  std::map<std::string, std::int64_t> RanksOf(const Write& write) const {
    const auto doubled = [](std::int64_t number) {
      return 2 * std::clamp<std::int64_t>(number, 0, INT64_MAX / 2);
    };
    const Call& call = trace_[write.call];
    std::map<std::string, std::int64_t> ranks{
        {fmt::format("the session of client {}", call.process), doubled(*write.action->value)}};
    for (const Action* const action : ActionsInEffect(call)) {
      if (action->f == kPipelineIncrement || action->f == kPipelineObserve) {
        ranks.emplace(action->key, doubled(action->position.value_or(0)) +
                                       (action->f == kPipelineObserve ? 1 : 0));
      } else if (const auto offsets = ConsumedOffsets(*action); !offsets.empty()) {
        ranks.emplace("the consumption of " + action->key, doubled(offsets.front()));
      }
    }
    return ranks;
  }

  void CheckOrder() {
    std::map<std::pair<std::string_view, std::string>, Latest> orders;
    for (const auto& [place, record] : records_) {
      const auto entry = outputs_.find(record.value);
      if (entry == outputs_.end() || entry->second.offset != place.second) continue;
      const Write& write = entry->second;
      for (const auto& [order, rank] : RanksOf(write)) {
        Latest& latest = orders[{place.first, order}];
        if (rank >= latest.rank) {
          latest = {rank, record.value};
        } else if (rank % 2 == 0) {
          Report("reordered",
                 fmt::format("In {}, the record {} follows {}, but {} shows that it came first.",
                             place.first, record.value, latest.value, order),
                 {write.call, outputs_.at(latest.value).call, record.reader});
        }
      }
    }
  }

  void CheckDelivery() {
    for (const auto& [value, write] : outputs_) {
      if (write.undone) continue;
      const auto commit = commits_.find(write.call);
      if (commit == commits_.end()) {
        if (trace_[write.call].outcome != Call::Outcome::kUnknown || write.looked_up) continue;
        findings_.undecided = "No final call looked up the rows of a call of unknown outcome.";
        outcomes_known_ = false;
        continue;
      }
      const std::string& partition = write.action->key;
      const auto read = last_reads_.find(partition);
      if (read == last_reads_.end() ||
          (!write.offset && trace_[read->second].invoke_ns <= commit->second.known_ns)) {
        findings_.undecided = fmt::format("No final call read {} to its end.", partition);
      } else if (!write.offset || *write.offset >= covered_[partition]) {
        Report("lost",
               fmt::format("{} lacks the record {} of a committed transaction.", partition, value),
               {write.call, commit->second.witness, read->second});
      }
    }
  }

  static std::vector<std::int64_t> ConsumedOffsets(const Action& action) {
    if (action.f == kPipelineConsume) return action.positions;
    if (action.f == kPipelineClaim && action.position == 1) return {action.value.value_or(0)};
    return {};
  }

  void CheckConsumedValues(const Action& consume, std::size_t call) {
    for (std::size_t i = 0; i < std::min(consume.values.size(), consume.positions.size()); ++i) {
      const std::int64_t offset = consume.positions[i];
      if (i > 0 && offset <= consume.positions[i - 1])
        Report("reordered", fmt::format("The offsets of {} do not ascend.", consume.key), {call});
      const auto input = inputs_.find(consume.values[i]);
      if (input != inputs_.end() && input->second.action->key == consume.key) {
        const Call& producer = trace_[input->second.call];
        if (producer.outcome == Call::Outcome::kUnknown ||
            (producer.ok() && input->second.action->position == offset))
          continue;
      }
      Report("phantom",
             fmt::format("No client put the input {} at offset {} of {}.", consume.values[i],
                         offset, consume.key),
             {call});
    }
  }

  void IndexConsumers() {
    for (const auto& [call, commit] : commits_) {
      bool consumes = false;
      const std::size_t before = consumers_.size();
      for (const Action* const action : ActionsInEffect(trace_[call])) {
        if (action->f == kPipelineConsume) CheckConsumedValues(*action, call);
        if (action->f == kPipelineClaim && action->position == 0)
          refusals_.emplace_back(call, action);
        consumes = consumes || action->f == kPipelineConsume;
        for (const std::int64_t offset : ConsumedOffsets(*action)) {
          const auto [first, added] = consumers_.try_emplace({action->key, offset}, call);
          if (added) continue;
          Report("duplicate",
                 fmt::format("Committed transactions consumed offset {} of {} twice.", offset,
                             action->key),
                 {first->second, call});
        }
      }
      if (consumes && trace_[call].final)
        drained_ = consumers_.size() == before ? std::optional(call) : std::nullopt;
    }
  }

  void CheckInputs() {
    if (!outcomes_known_) return;
    for (const auto& [place, call] : consumers_) {
      if (place.second <= 0 || consumers_.contains({place.first, place.second - 1})) continue;
      Report("skipped",
             fmt::format("Offset {} of {} was consumed, but not the one before it.", place.second,
                         place.first),
             {call});
    }
    for (const auto& [call, claim] : refusals_) {
      const std::int64_t offset = claim->value.value_or(0);
      const auto consumer = consumers_.find({claim->key, offset});
      if (consumer != consumers_.end() &&
          trace_[consumer->second].invoke_ns <= trace_[call].return_ns)
        continue;
      Report("skipped",
             fmt::format("Offset {} of {} was called consumed before it was.", offset, claim->key),
             {call});
    }
    if (consumers_.empty()) findings_.undecided = "No committed transaction consumed an input.";
    for (const auto& [value, input] : inputs_) {
      if (!trace_[input.call].ok() ||
          consumers_.contains({input.action->key, input.action->position.value_or(0)}))
        continue;
      if (drained_ && trace_[*drained_].invoke_ns > trace_[input.call].return_ns) {
        Report("lost", fmt::format("No committed transaction consumed the input {}.", value),
               {input.call, *drained_});
      } else {
        findings_.undecided = "The final calls did not consume the remaining inputs.";
      }
    }
  }

  const Trace& trace_;
  Findings findings_;
  std::map<std::int64_t, Write> inputs_;   // by value
  std::map<std::int64_t, Write> outputs_;  // by value
  std::map<std::size_t, Commit> commits_;  // by call
  std::map<Place, Record> records_;
  std::map<Place, std::size_t> consumers_;
  std::vector<std::pair<std::size_t, const Action*>> look_ups_;
  std::vector<std::pair<std::size_t, const Action*>> refusals_;  // committed claims that got 0
  // By output partition: how far the final polls have read from its start, and the last of them
  // that reached its end.
  std::map<std::string_view, std::int64_t> covered_;
  std::map<std::string_view, std::size_t> last_reads_;
  std::optional<std::size_t> drained_;  // the last final consumer, if it found nothing
  bool outcomes_known_ = true;
};

}  // namespace

std::vector<const Action*> ActionsInEffect(const Call& call) {
  std::vector<const Action*> actions;
  std::size_t savepoint = 0;
  for (const Action& action : call.actions) {
    if (action.f == kPipelineSavepoint) {
      savepoint = actions.size();
    } else if (action.f == kPipelineRollBack) {
      actions.resize(savepoint);
    } else {
      actions.push_back(&action);
    }
  }
  return actions;
}

Result<Findings> CheckPipeline(const Trace& trace, std::string_view level, const Expired& expired) {
  if (level != kPipelineExactlyOnce)
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A pipeline has only the level {}.", kPipelineExactlyOnce));
  return PipelineChecker(trace).Check(expired);
}

}  // namespace coterie::check
