#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/aggregate/group_input.h"
#include "sql/run/aggregate/group_states.h"
#include "sql/run/aggregate/sorted_group.h"
#include "sql/run/execution.h"
#include "sql/run/spill/spill_file.h"
#include "sql/run/step_cursors.h"
#include "sql/types/scan/key_index.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// When memory is short, the rows of further groups go to disk, partitioned by their keys. Each
/// partition is grouped in the same way once the groups in memory are done.
class GroupCursor final : public Cursor {
 public:
  GroupCursor(const Group& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        input_(plan, x, frame),
        file_(x),
        states_(plan, x, frame, file_) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Gather());
    if (at_ == states_.size() && !waiting_.empty()) COT_CO_TRY(co_await GatherSpilled());
    Batch out;
    want = std::min(want, kBatchRows.value());
    if (x_.Count(want)) COT_CO_TRY(co_await x_.Rest());
    for (; at_ < states_.size() && out.size() < want; ++at_) {
      if (!states_.IsComplete(at_)) COT_CO_TRY(co_await states_.Complete(at_));
      COT_CO_ASSIGN(out.emplace_back(), states_.Finish(at_));
    }
    co_return out;
  }

 private:
  Task<SqlStatus> Gather() {
    for (;;) {
      COT_CO_ASSIGN(bool found, input_.TryAdvance());
      if (!found) {
        COT_CO_TRY(co_await Write());
        COT_CO_ASSIGN(found, co_await input_.Advance(kBatchRows.value()));
        if (!found) break;
      }
      for (std::size_t set = 0; set < plan_.sets.size(); ++set) COT_CO_TRY(Add(set));
    }
    ClosePartitions();
    if (states_.size() > 0) co_return SqlStatus();
    // Without keys there is a group even of nothing.
    for (std::size_t set = 0; set < plan_.sets.size(); ++set) {
      if (std::ranges::find(plan_.sets[set], true) != plan_.sets[set].end()) continue;
      kept_.clear();
      states_.AppendKept(*frame_.row, Row(plan_.keys.size()), kept_);
      COT_CO_TRY(states_.Begin(kept_, set, 0));
    }
    co_return SqlStatus();
  }

  /// Adds the input's row to its group in a grouping set.
  SqlStatus Add(std::size_t set) {
    input_.EncodeKey(set, key_);
    std::size_t group = index_.Find(key_);
    if (group == KeyIndex::kAbsent) {
      kept_.clear();
      states_.AppendKept(input_.row(), input_.keys(), kept_);
      if (IsFull()) {
        Spill(set);
        return {};
      }
      group = index_.Add(key_);
      COT_TRY(states_.Begin(kept_, set, key_.size()));
    }
    return states_.Add(group, input_.arguments());
  }

  Task<SqlStatus> Write() {
    COT_CO_TRY(co_await states_.Write());
    co_return co_await file_.Write();
  }

  /// The first row begins a group in each set, so a set without keys never spills.
  bool IsFull() {
    if (!partitions_.empty()) return true;
    if (states_.size() < plan_.sets.size() || !file_.IsDue(states_.bytes())) return false;
    partitions_.resize(SpillFile::kPartitions);
    return true;
  }

  /// Writes key_, the set, the partial aggregates or NULL, and kept_. Without partial aggregates,
  /// each aggregate follows with whether the row counts, and if so with its arguments.
  void Spill(std::size_t set) {
    const GroupArguments& arguments = input_.arguments();
    spilled_.clear();
    spilled_.emplace_back(key_);
    spilled_.emplace_back(static_cast<std::int64_t>(set));
    spilled_.push_back(arguments.folded ? Datum::Text(*arguments.folded) : Datum());
    std::ranges::move(kept_, std::back_inserter(spilled_));
    for (const GroupArguments::OfCall& call : arguments.calls) {
      if (arguments.folded) break;
      spilled_.emplace_back(call.counts);
      if (call.counts) spilled_.insert(spilled_.end(), call.values.begin(), call.values.end());
    }
    file_.Add(spilled_, &partitions_[SpillFile::PartitionOf(key_, level_)]);
  }

  SqlStatus AddSpilled(Row& row) {
    const std::string& key = row[0].text();
    const std::span<Datum> kept =
        std::span(row).subspan(3, plan_.passed_places.size() + plan_.keys.size());
    std::size_t group = index_.Find(key);
    if (group == KeyIndex::kAbsent) {
      if (IsFull()) {
        file_.Add(row, &partitions_[SpillFile::PartitionOf(key, level_)]);
        return {};
      }
      group = index_.Add(key);
      COT_TRY(states_.Begin(kept, static_cast<std::size_t>(row[1].integer()), key.size()));
    }
    if (!row[2].is_null()) return states_.Add(group, {.folded = row[2].text()});
    arguments_.calls.resize(plan_.aggregates.size());
    std::size_t next = 3 + kept.size();
    for (std::size_t i = 0; i < plan_.aggregates.size(); ++i) {
      GroupArguments::OfCall& call = arguments_.calls[i];
      call.counts = row[next++].boolean();
      call.values.resize(call.counts ? plan_.aggregates[i].arguments.size() : 0);
      for (Datum& value : call.values) value = std::move(row[next++]);
    }
    return states_.Add(group, arguments_);
  }

  void ClosePartitions() {
    for (SpillFile::Run& run : std::exchange(partitions_, {})) {
      if (!run.empty()) waiting_.emplace_back(std::move(run), level_ + 1);
    }
  }

  Task<SqlStatus> GatherSpilled() {
    index_.Clear();
    while (states_.size() > 0) {  // in steps, since they are many
      states_.RemoveLast();
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    }
    at_ = 0;
    SpillFile::Run run = std::move(waiting_.back().first);
    level_ = waiting_.back().second;
    waiting_.pop_back();
    while (!run.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&run));
      for (Row& row : rows) COT_CO_TRY(AddSpilled(row));
      COT_CO_TRY(co_await Write());
    }
    ClosePartitions();
    co_return SqlStatus();
  }

  const Group& plan_;
  Execution& x_;
  const Frame frame_;
  GroupInput input_;
  SpillFile file_;
  GroupStates states_;                                   // in the order in which they came up
  KeyIndex index_;                                       // of those
  std::vector<SpillFile::Run> partitions_;               // that are written; none: it has room
  std::vector<std::pair<SpillFile::Run, int>> waiting_;  // to be grouped, each with its level
  int level_ = 0;                                        // how often these rows were partitioned
  // Of the row that is added.
  std::string key_;
  Row kept_;
  Row spilled_;
  GroupArguments arguments_;
  std::size_t at_ = 0;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Group& plan, Execution& x, const Frame& frame) {
  if (plan.sorted && !plan.keys.empty()) return OpenSortedGroup(plan, x, frame);
  return std::make_unique<GroupCursor>(plan, x, frame);
}

}  // namespace coterie::sql
