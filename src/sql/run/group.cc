#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>

#include "base/knob.h"
#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/pushed_fold.h"
#include "sql/run/sorter.h"
#include "sql/run/spill_file.h"
#include "sql/run/table_stream.h"
#include "sql/types/row_fold.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// One aggregate over one group.
class Running {
 public:
  Running(const AggregateCall& call, Execution& x)
      : call_(&call), state_(call.call.aggregate->begin(call.call.arguments, x.call)) {}

  SqlStatus Add(std::span<const Datum> values, Memory& memory) {
    if (call_->distinct) {
      const auto [at, fresh] = seen_.insert(DistinctKeyOf(values));
      if (!fresh) return {};
      COT_TRY(memory.Take(at->size() + 64));
    }
    if (!call_->order.empty()) {
      COT_TRY(memory.Take(rows_.emplace_back(values.begin(), values.end())));
      return {};
    }
    return Accumulate(values, memory);
  }
  /// Whether Add keeps the values, for DISTINCT or ORDER BY.
  bool keeps_values() const { return call_->distinct || !call_->order.empty(); }
  /// How Defer's rows are sorted: the arguments are followed by the group and the distinct key.
  static std::vector<SortKey> DeferredOrder(const AggregateCall& call) {
    const auto count = static_cast<int>(call.arguments.size());
    std::vector<SortKey> keys = {{.column = count, .type = type_oid::kInt8}};
    keys.insert(keys.end(), call.order.begin(), call.order.end());
    if (call.distinct) keys.push_back({.column = count + 1, .type = type_oid::kBytea});
    return keys;
  }
  /// Instead of Add, once memory is short. `deferred` has the call's values of all groups.
  SqlStatus Defer(std::span<const Datum> values, std::size_t group, Sorter* deferred) {
    std::string key = call_->distinct ? DistinctKeyOf(values) : "";
    if (seen_.contains(key)) return {};
    Row row;
    row.reserve(values.size() + 2);
    row.assign(values.begin(), values.end());
    row.emplace_back(static_cast<std::int64_t>(group));
    row.emplace_back(std::move(key));
    defers_ = true;
    return deferred->Add(std::move(row));
  }
  SqlStatus Accumulate(std::span<const Datum> values, Memory& memory) {
    COT_TRY(state_->Add(values.first(call_->own)));
    const bool large = call_->own > 0 && values[call_->own - 1].sharers() + values[0].sharers() > 0;
    if (++added_ % 64 != 0 && !large) return {};
    const std::size_t was = std::exchange(bytes_, state_->bytes());
    return bytes_ > was ? memory.Take(bytes_ - was) : SqlStatus();
  }

  /// What the leader of a shard has made of some rows.
  SqlStatus Take(std::string_view& folded) {
    const Oid type = call_->arguments.empty() ? 0 : call_->arguments[0]->type;
    const auto what = FoldingOf(*call_->call.aggregate, type);
    COT_ASSIGN(const Folded part, TakeFolded(*what, type, folded));
    return dynamic_cast<FoldingAccumulator&>(*state_).Take(part);
  }

  bool is_complete() const { return rows_.empty() && !defers_; }
  /// Adds the values that were kept or deferred, in order. Requires: earlier groups are complete.
  Task<SqlStatus> Complete(Execution* x, std::size_t group, Sorter* deferred) {
    COT_CO_TRY(co_await SortKept(x));
    const std::size_t count = call_->arguments.size();
    Memory memory(*x);
    Datum last_key;
    for (std::size_t at = 0; defers_ || at < rows_.size();) {
      if (x->Count(1)) COT_CO_TRY(co_await x->Rest());
      Row* next = nullptr;
      if (defers_) {
        COT_CO_ASSIGN(next, co_await deferred->Peek());
        defers_ = next != nullptr && std::cmp_equal((*next)[count].integer(), group);
        if (!defers_) continue;
      }
      if (!defers_ || (at < rows_.size() && CompareRows(call_->order, rows_[at], *next) <= 0)) {
        COT_CO_TRY(Accumulate(std::exchange(rows_[at++], {}), memory));
        continue;
      }
      if (!call_->distinct || last_key.is_null() || last_key.text() != next->back().text())
        COT_CO_TRY(Accumulate(*next, memory));
      last_key = std::move(next->back());
      deferred->Pop();
    }
    rows_.clear();
    co_return SqlStatus();
  }
  /// Requires: is_complete().
  SqlResult<Datum> Finish() const { return state_->Finish(); }

 private:
  std::string DistinctKeyOf(std::span<const Datum> values) const {
    std::string key;
    for (std::size_t i = 0; i < call_->own; ++i) {
      AppendKey(call_->arguments[i]->type, values[i], false, key);
    }
    return key;
  }

  /// Runs are sorted and merged between yields.
  Task<SqlStatus> SortKept(Execution* x) {
    static constexpr Knob kRunRows("sql.aggregate_run_rows", 1000, 2);
    const auto before = [this](const Row& a, const Row& b) {
      return CompareRows(call_->order, a, b) < 0;
    };
    const auto at = [this](std::size_t i) {
      return rows_.begin() + static_cast<std::ptrdiff_t>(std::min(i, rows_.size()));
    };
    for (std::size_t run = kRunRows.value(); run == kRunRows.value() || run / 2 < rows_.size();
         run *= 2) {
      for (std::size_t i = 0; i < rows_.size(); i += run) {
        Batch merged;
        if (run == kRunRows.value()) {
          merged.assign(std::make_move_iterator(at(i)), std::make_move_iterator(at(i + run)));
          SortRows(call_->order, &merged);
        }
        for (auto a = at(i), b = at(i + run / 2); at(i + merged.size()) < at(i + run);) {
          const bool right = a == at(i + run / 2) || (b != at(i + run) && before(*b, *a));
          merged.push_back(std::move(right ? *b++ : *a++));
          if (x->Count(1)) COT_CO_TRY(co_await x->Rest());
        }
        if (run == kRunRows.value() && x->Count(merged.size())) COT_CO_TRY(co_await x->Rest());
        std::ranges::move(merged, at(i));
      }
    }
    co_return SqlStatus();
  }

  const AggregateCall* call_;
  std::unique_ptr<Accumulator> state_;
  std::set<std::string> seen_;
  Batch rows_;
  std::size_t added_ = 0;
  std::size_t bytes_ = 0;
  bool defers_ = false;
};

/// A table that is read from end to end for its groups alone.
class Streamed {
 public:
  /// Null: the plan has no such.
  static std::unique_ptr<Streamed> Open(const Group& plan, Execution& x, const Frame& frame) {
    const auto* const scan = dynamic_cast<const TableScan*>(plan.inner.get());
    if (scan == nullptr || !TableStream::Takes(*scan)) return nullptr;
    return std::make_unique<Streamed>(plan, *scan, x, frame);
  }
  Streamed(const Group& plan, const TableScan& table, Execution& x, const Frame& frame)
      : scan(table),
        direct(IsDirect(plan, table)),
        rows(table, x, frame, ColumnsOf(plan, table, direct)) {
    if (direct) rows.Fold(PushedFold(plan, table, x, frame));
  }

  std::size_t ColumnOf(const Expr& slot) const {
    return static_cast<std::size_t>(slot.place.slot - scan.places.first);
  }

  const TableScan& scan;
  const bool direct;  ///< keys and arguments are columns: nothing is computed for a row
  TableStream rows;

 private:
  static bool IsDirect(const Group& plan, const TableScan& scan) {
    const auto is_column = [&](const ExprPtr& e) {
      const int column = e->place.slot - scan.places.first;
      return e->kind == Expr::Kind::kSlot && e->place.depth == 0 && column >= 0 &&
             column < scan.columns;
    };
    const auto is_key = [&](const ExprPtr& e) { return is_column(e) && IsStoredAlike(e->type); };
    const auto is_simple = [&](const AggregateCall& call) {
      return call.filter.empty() && call.order.empty() && call.arguments.size() <= 1 &&
             std::ranges::all_of(call.arguments, is_column);
    };
    return plan.sets.size() == 1 && std::ranges::all_of(plan.sets[0], std::identity()) &&
           std::ranges::all_of(plan.keys, is_key) &&
           std::ranges::all_of(plan.aggregates, is_simple);
  }

  /// Those that are looked at in every row, up to the last. Keys are taken as they are stored if
  /// that is `direct`.
  static std::vector<bool> ColumnsOf(const Group& plan, const TableScan& scan, bool direct) {
    std::vector<bool> wanted;
    const auto note = [&](Place place, bool value) {
      const int column = place.slot - scan.places.first;
      if (place.depth != 0 || column < 0 || column >= scan.columns) return;
      const auto at = static_cast<std::size_t>(column);
      wanted.resize(std::max(wanted.size(), at + 1));
      wanted[at] = wanted[at] || value;
    };
    const auto note_all = [&](const std::vector<ExprPtr>& expressions, bool values = true) {
      for (const ExprPtr& one : expressions) {
        ForEachPlace(*one, [&](Place place) { note(place, values); });
      }
    };
    note_all(plan.keys, !direct);
    note_all(scan.condition);
    for (const AggregateCall& call : plan.aggregates) {
      note_all(call.arguments);
      note_all(call.filter);
    }
    return wanted;
  }
};

/// When memory is short, the rows of further groups go to disk, partitioned by their keys. Each
/// partition is grouped in the same way once the groups in memory are done.
class GroupCursor final : public Cursor {
 public:
  GroupCursor(const Group& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        streamed_(Streamed::Open(plan, x, frame)),
        inner_(streamed_ == nullptr ? plan.inner->Open(x, frame) : nullptr),
        memory_(x),
        file_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Gather());
    if (at_ == groups_.size() && !waiting_.empty()) COT_CO_TRY(co_await GatherSpilled());
    Batch out;
    if (x_.Count(want)) COT_CO_TRY(co_await x_.Rest());
    for (; at_ < groups_.size() && out.size() < want; ++at_) {
      One& group = groups_[at_];
      for (std::size_t i = 0; i < group.running.size(); ++i) {
        const auto place = static_cast<std::size_t>(plan_.aggregates[i].place);
        if (!group.running[i].is_complete()) {
          Sorter* const deferred = deferred_.empty() ? nullptr : deferred_[i].get();
          COT_CO_TRY(co_await group.running[i].Complete(&x_, at_, deferred));
        }
        COT_CO_ASSIGN(group.row[place], group.running[i].Finish());
      }
      out.push_back(std::move(group.row));
    }
    co_return out;
  }

 private:
  struct One {
    Row row;
    std::vector<Running> running;
  };

  One& Begin(const Row& row) {
    One& group = groups_.emplace_back(One{.row = row});
    for (const AggregateCall& call : plan_.aggregates) group.running.emplace_back(call, x_);
    return group;
  }

  Task<SqlStatus> Gather() {
    COT_CO_TRY(streamed_ == nullptr ? co_await GatherRows() : co_await GatherStreamed());
    ClosePartitions();
    // Without keys there is a group even of nothing.
    for (std::size_t set = 0; set < plan_.sets.size(); ++set) {
      if (std::ranges::find(plan_.sets[set], true) == plan_.sets[set].end() &&
          !index_.contains(KeyOf({}, set))) {
        SetKeys(Begin(*frame_.row).row, Row(plan_.keys.size()), set);
      }
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> GatherRows() {
    for (;;) {
      COT_CO_ASSIGN(const Batch rows, co_await inner_->Next(kBatchRows.value()));
      if (rows.empty()) break;
      if (x_.Count(rows.size() * 2)) COT_CO_TRY(co_await x_.Rest());
      for (const Row& row : rows) {
        const Frame frame{.row = &row, .outer = frame_.outer};
        if (!TryCompute(frame)) COT_CO_TRY(co_await Compute(frame));
        COT_CO_TRY(Add(row));
      }
      COT_CO_TRY(co_await Write());
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> GatherStreamed() {
    Streamed& table = *streamed_;
    const Frame frame{.row = &table.rows.row(), .outer = frame_.outer};
    for (;;) {
      COT_CO_ASSIGN(const bool more, co_await table.rows.Fill(txn::kOnlyValues));
      if (!more) co_return SqlStatus();
      std::size_t seen = 0;
      for (;; ++seen) {
        COT_CO_ASSIGN(const bool found, table.rows.Next());
        if (!found) break;
        if (!table.scan.condition.empty() && table.rows.folded().empty()) {
          if (!x_.TryInTurn(table.scan.condition, frame, &keys_))
            COT_CO_TRY(co_await x_.Compute(&table.scan.condition, frame, &keys_));
          if (keys_[0].is_null() || !keys_[0].boolean()) continue;
        }
        if (table.direct) {
          COT_CO_TRY(AddDirect());
          continue;
        }
        if (!TryCompute(frame)) COT_CO_TRY(co_await Compute(frame));
        COT_CO_TRY(Add(*frame.row));
      }
      COT_CO_TRY(co_await Write());
      if (x_.Count(seen)) COT_CO_TRY(co_await x_.Rest());
    }
  }

  SqlStatus AddTo(std::size_t group, std::size_t aggregate, std::span<const Datum> values) {
    Running& running = groups_[group].running[aggregate];
    if (!running.keeps_values() || !file_.IsDue(memory_.bytes()))
      return running.Add(values, memory_);
    deferred_.resize(plan_.aggregates.size());
    std::unique_ptr<Sorter>& sorter = deferred_[aggregate];
    if (sorter == nullptr)
      sorter = std::make_unique<Sorter>(x_, Running::DeferredOrder(plan_.aggregates[aggregate]));
    return running.Defer(values, group, sorter.get());
  }

  Task<SqlStatus> Write() {
    for (const std::unique_ptr<Sorter>& sorter : deferred_) {
      if (sorter != nullptr) COT_CO_TRY(co_await sorter->Write());
    }
    co_return co_await file_.Write();
  }

  /// The first row begins a group in each set, so a set without keys never spills.
  bool IsFull() {
    if (!partitions_.empty()) return true;
    if (groups_.size() < plan_.sets.size() || !file_.IsDue(memory_.bytes())) return false;
    partitions_.resize(SpillFile::kPartitions);
    return true;
  }

  /// Writes the row with key_, keys_ and arguments_ behind it.
  void Spill(Row row, std::size_t set, std::string_view folded) {
    row.insert(row.end(), keys_.begin(), keys_.end());
    for (const Given& given : arguments_) {
      row.push_back(given.out() ? Datum() : Datum(Array{.elements = given.values}));
    }
    row.emplace_back(key_);
    row.emplace_back(static_cast<std::int64_t>(set));
    row.push_back(Datum::Text(folded));
    file_.Add(row, &partitions_[SpillFile::PartitionOf(key_, level_)]);
  }

  void ClosePartitions() {
    for (SpillFile::Run& run : std::exchange(partitions_, {})) {
      if (!run.empty()) waiting_.emplace_back(std::move(run), level_ + 1);
    }
  }

  Task<SqlStatus> GatherSpilled() {
    index_.clear();
    while (!groups_.empty()) {  // in steps, since they are many
      groups_.pop_back();
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    }
    deferred_.clear();
    memory_.GiveAll();
    at_ = 0;
    SpillFile::Run run = std::move(waiting_.back().first);
    level_ = waiting_.back().second;
    waiting_.pop_back();
    while (!run.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&run));
      for (Row& row : rows) COT_CO_TRY(AddSpilled(std::move(row)));
      COT_CO_TRY(co_await Write());
    }
    ClosePartitions();
    co_return SqlStatus();
  }

  SqlStatus AddSpilled(Row row) {
    const std::size_t last = row.size() - 1;
    const std::size_t first_argument = last - 2 - plan_.aggregates.size();
    key_ = row[last - 2].text();
    auto found = index_.find(key_);
    if (found == index_.end()) {
      if (IsFull()) {
        file_.Add(row, &partitions_[SpillFile::PartitionOf(key_, level_)]);
        return {};
      }
      found = index_.emplace(key_, groups_.size()).first;
      const auto keys =
          row.begin() + static_cast<std::ptrdiff_t>(first_argument - plan_.keys.size());
      keys_.assign(keys, keys + std::ssize(plan_.keys));
      COT_TRY(BeginFor(Row(row.begin(), keys), static_cast<std::size_t>(row[last - 1].integer())));
    }
    std::vector<Running>& running = groups_[found->second].running;
    std::string_view folded = row[last].text();
    const bool is_folded = !folded.empty();
    for (std::size_t i = 0; i < running.size(); ++i) {
      const Datum& arguments = row[first_argument + i];
      if (is_folded) {
        COT_TRY(running[i].Take(folded));
      } else if (!arguments.is_null()) {
        COT_TRY(AddTo(found->second, i, arguments.array().elements));
      }
    }
    return {};
  }

  void SpillDirect(const Row& row) {
    arguments_.resize(plan_.aggregates.size());
    for (std::size_t i = 0; i < arguments_.size(); ++i) {
      arguments_[i].values.clear();
      for (const ExprPtr& argument : plan_.aggregates[i].arguments) {
        arguments_[i].values.push_back(row[static_cast<std::size_t>(argument->place.slot)]);
      }
    }
    Spill(row, 0, streamed_->rows.folded());
  }

  /// Adds the row that is read, by what is stored of it.
  SqlStatus AddDirect() {
    Streamed& table = *streamed_;
    const Row& row = table.rows.row();
    std::size_t at = 0;
    if (!plan_.keys.empty() || groups_.empty()) {
      key_.assign(2, '\0');  // as KeyOf begins for the first set
      for (const ExprPtr& key : plan_.keys) key_ += table.rows.StoredOf(table.ColumnOf(*key));
      auto found = index_.find(key_);
      if (found == index_.end()) {
        COT_TRY(table.rows.Complete());
        keys_.clear();
        for (const ExprPtr& key : plan_.keys) {
          keys_.push_back(row[static_cast<std::size_t>(key->place.slot)]);
        }
        if (IsFull()) {
          SpillDirect(row);
          return {};
        }
        found = index_.emplace(key_, groups_.size()).first;
        COT_TRY(BeginFor(row, 0));
      }
      at = found->second;
    }
    One& group = groups_[at];
    if (std::string_view folded = table.rows.folded(); !folded.empty()) {
      for (Running& running : group.running) COT_TRY(running.Take(folded));
      return {};
    }
    for (std::size_t i = 0; i < group.running.size(); ++i) {
      const std::vector<ExprPtr>& arguments = plan_.aggregates[i].arguments;
      const Datum* const first =
          arguments.empty() ? row.data() : &row[static_cast<std::size_t>(arguments[0]->place.slot)];
      COT_TRY(AddTo(at, i, {first, arguments.size()}));
    }
    return {};
  }

  /// What a row gives its groups, if that can be had at once.
  bool TryCompute(const Frame& frame) {
    if (!x_.TryInTurn(plan_.keys, frame, &keys_)) return false;
    arguments_.resize(plan_.aggregates.size());
    for (std::size_t i = 0; i < arguments_.size(); ++i) {
      const AggregateCall& call = plan_.aggregates[i];
      Given& given = arguments_[i];
      if (!call.filter.empty() && !x_.TryInTurn(call.filter, frame, &given.holds)) return false;
      if (!given.out() && !x_.TryInTurn(call.arguments, frame, &given.values)) return false;
    }
    return true;
  }

  Task<SqlStatus> Compute(Frame frame) {
    COT_CO_TRY(co_await x_.Compute(&plan_.keys, frame, &keys_));
    arguments_.resize(plan_.aggregates.size());
    for (std::size_t i = 0; i < arguments_.size(); ++i) {
      const AggregateCall& call = plan_.aggregates[i];
      Given& given = arguments_[i];
      COT_CO_TRY(co_await x_.Compute(&call.filter, frame, &given.holds));
      if (!given.out()) COT_CO_TRY(co_await x_.Compute(&call.arguments, frame, &given.values));
    }
    co_return SqlStatus();
  }

  /// Adds what was computed.
  SqlStatus Add(const Row& row) {
    x_.Spend(plan_.sets.size() * (1 + arguments_.size()) * Execution::kStepWork);
    for (std::size_t set = 0; set < plan_.sets.size(); ++set) {
      const std::string& key = KeyOf(keys_, set);
      auto found = index_.find(key);
      if (found == index_.end()) {
        if (streamed_ != nullptr) COT_TRY(streamed_->rows.Complete());
        if (IsFull()) {
          Spill(row, set, {});
          continue;
        }
        found = index_.emplace(key, groups_.size()).first;
        COT_TRY(BeginFor(row, set));
      }
      for (std::size_t i = 0; i < arguments_.size(); ++i) {
        if (!arguments_[i].out()) COT_TRY(AddTo(found->second, i, arguments_[i].values));
      }
    }
    return {};
  }

  /// A group that the row is the first of, with keys_.
  SqlStatus BeginFor(const Row& row, std::size_t set) {
    COT_TRY(memory_.Take(row));
    COT_TRY(memory_.Take(key_.size() + 128 * plan_.aggregates.size()));
    SetKeys(Begin(row).row, keys_, set);
    return {};
  }

  struct Given {
    Row values;
    Row holds;  // of its FILTER, if it has one
    bool out() const { return !holds.empty() && (holds[0].is_null() || !holds[0].boolean()); }
  };

  /// Valid until the next call.
  const std::string& KeyOf(const Row& keys, std::size_t set) {
    key_ = {static_cast<char>(set >> 8), static_cast<char>(set)};
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (plan_.sets[set][i]) AppendKey(plan_.keys[i]->type, keys[i], false, key_);
    }
    return key_;
  }

  void SetKeys(Row& row, const Row& keys, std::size_t set) const {
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const auto place = static_cast<std::size_t>(plan_.first_key_place) + i;
      row[place] = plan_.sets[set][i] ? keys[i] : Datum();
      // A subquery looks at the column itself, not at the key.
      const Expr& key = *plan_.keys[i];
      if (!plan_.sets[set][i] && key.kind == Expr::Kind::kSlot && key.place.depth == 0)
        row[static_cast<std::size_t>(key.place.slot)] = Datum();
    }
    for (const Group::Grouping& grouping : plan_.groupings) {
      std::int64_t missing = 0;
      for (const std::size_t key : grouping.keys) missing = missing * 2 + !plan_.sets[set][key];
      row[static_cast<std::size_t>(grouping.place)] = Datum(missing);
    }
  }

  const Group& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Streamed> streamed_;  // null: `inner_` gives the rows
  const std::unique_ptr<Cursor> inner_;
  Memory memory_;
  SpillFile file_;
  std::vector<SpillFile::Run> partitions_;               // that are written; none: it has room
  std::vector<std::pair<SpillFile::Run, int>> waiting_;  // to be grouped, each with its level
  int level_ = 0;                                        // how often these rows were partitioned
  std::vector<std::unique_ptr<Sorter>> deferred_;        // by aggregate: see Running::Defer
  std::unordered_map<std::string, std::size_t> index_;
  std::vector<One> groups_;  // in the order in which they came up
  Row keys_;                 // of the row that is added
  std::vector<Given> arguments_;
  std::string key_;
  std::size_t at_ = 0;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> Group::OpenCursor(Execution& x, const Frame& frame) const {
  return std::make_unique<GroupCursor>(*this, x, frame);
}

}  // namespace coterie::sql
