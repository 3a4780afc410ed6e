#include "sql/types/row_fold.h"

#include <cmath>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "base/status.h"
#include "sql/types/states.h"

namespace coterie::sql {

namespace {

using PushedAggregate = pushdown::Aggregate;

bool IsNarrowInteger(Oid type) { return type == type_oid::kInt2 || type == type_oid::kInt4; }

bool CanFold(FoldKind kind, Oid type) {
  switch (kind) {
    case PushedAggregate::VALUES:
      return true;
    case PushedAggregate::SUM:
      return IsNarrowInteger(type) || type == type_oid::kInt8 || type == type_oid::kNumeric ||
             type == type_oid::kFloat8;
    case PushedAggregate::LEAST:
    case PushedAggregate::GREATEST:
      return IsComparedInScans(FormOf(type));
    default:
      return false;
  }
}

/// A sum has the type that SQL's has.
Oid FoldedType(FoldKind kind, Oid type) {
  if (kind != PushedAggregate::SUM) return type;
  if (IsNarrowInteger(type)) return type_oid::kInt8;
  return type == type_oid::kInt8 ? Oid{type_oid::kNumeric} : type;
}

/// Whether adding it cannot overflow.
bool IsSafeToSum(const ScanExpression& argument, ScanValue value) {
  constexpr double kRealMax = 1e150;  // avg() adds up the squares too
  if (argument.form == Form::kReal) return std::abs(value.real()) < kRealMax;
  return !IsNarrowInteger(argument.type) || std::in_range<std::int32_t>(value.integer());
}

bool IsHeldInBytes(Form form, ScanValue value) {
  return form == Form::kText || form == Form::kPaddedText ||
         (form == Form::kNumeric && !value.is_small());
}

}  // namespace

std::optional<FoldKind> FoldingOf(const Aggregate& aggregate, Oid type) {
  const std::string_view name = aggregate.name;
  if (name == "count") return type == 0 ? PushedAggregate::ROWS : PushedAggregate::VALUES;
  std::optional<FoldKind> kind;
  if (name == "sum" || name == "avg") kind = PushedAggregate::SUM;
  if (name == "min" || name == "bool_and" || name == "every") kind = PushedAggregate::LEAST;
  if (name == "max" || name == "bool_or") kind = PushedAggregate::GREATEST;
  return kind && CanFold(*kind, type) ? kind : std::nullopt;
}

SqlResult<Folded> TakeFolded(FoldKind kind, Oid type, std::string_view& bytes) {
  const auto values = GetVarint(bytes);
  if (!values) return Refuse(state::kCorrupt, "a part of an aggregate cannot be read");
  Folded out{.values = static_cast<std::int64_t>(*values)};
  if (out.values == 0 || kind <= PushedAggregate::VALUES) return out;
  COT_ASSIGN(out.value, TakeValue(FoldedType(kind, type), bytes));
  return out;
}

std::unique_ptr<RowFold> RowFold::Open(const pushdown::Fold& fold, ScanEvaluator& evaluator) {
  constexpr int kAggregatesMax = 100;
  if (fold.aggregates_size() > kAggregatesMax) return nullptr;
  std::unique_ptr<RowFold> out(new RowFold(evaluator));
  out->sorted_ = fold.sorted();
  for (const pushdown::Expression& key : fold.keys()) {
    out->keys_.push_back(evaluator.Compile(key));
    if (out->keys_.back() == nullptr) return nullptr;
  }
  for (const PushedAggregate& aggregate : fold.aggregates()) {
    Call& call = out->calls_.emplace_back(Call{.kind = aggregate.kind()});
    if (aggregate.has_filter()) {
      call.filter = evaluator.CompileCondition(aggregate.filter());
      if (call.filter == nullptr) return nullptr;
    }
    if (call.kind == PushedAggregate::ROWS) continue;
    call.argument = evaluator.Compile(aggregate.argument());
    if (call.argument == nullptr || !CanFold(call.kind, call.argument->type)) return nullptr;
  }
  return out;
}

bool RowFold::Compute() {
  ++rows_;
  key_.clear();
  for (ScanExpression* const key : keys_) {
    if (!evaluator_.Append(*key, key_)) return false;
  }
  for (Call& call : calls_) {
    ScanValue value = ScanValue::OfBoolean(true);
    if (call.filter != nullptr) value = evaluator_.Evaluate(*call.filter);
    if (value.is_true()) {
      if (call.argument != nullptr) value = evaluator_.Evaluate(*call.argument);
    } else if (value.is_present()) {
      value = {};
    }
    if (value.is_failed()) return false;
    if (call.kind == PushedAggregate::SUM && !IsSafeToSum(*call.argument, value)) return false;
    call.value = value;
  }
  return true;
}

bool RowFold::AddToGroup() {
  if (last_group_ == KeyIndex::kAbsent || key_ != last_key_) {
    const std::size_t found = index_.Find(key_);
    if (found == KeyIndex::kAbsent) return false;
    last_group_ = found;
    last_key_.swap(key_);
  }
  AddTo(last_group_);
  return true;
}

bool RowFold::HasRoom() const {
  static constexpr Knob kGroupsFree("sql.fold_groups", 256);
  constexpr std::size_t kRowsPerGroup = 2;
  return groups_.size() < kGroupsFree.value() || groups_.size() * kRowsPerGroup <= rows_;
}

void RowFold::BeginGroup(std::string_view record) {
  constexpr std::size_t kStateBytes = 16;
  if (!sorted_) index_.Add(key_);
  last_group_ = groups_.size();
  last_key_.swap(key_);
  records_ += record;
  groups_.push_back({.end = records_.size()});
  states_.resize(states_.size() + calls_.size());
  bytes_ += record.size() + last_key_.size() + kStateBytes * calls_.size();
  AddTo(last_group_);
}

void RowFold::AddTo(std::size_t group) {
  ++groups_[group].rows;
  State* next = states_.data() + group * calls_.size();
  for (const Call& call : calls_) {
    State& one = *next++;
    if (call.value.is_null()) continue;
    if (call.kind == PushedAggregate::SUM) {
      Sum(one, call);
    } else if (call.kind > PushedAggregate::SUM) {
      Rank(one, call);
    }
    ++one.values;
  }
}

void RowFold::Sum(State& state, const Call& call) {
  const ScanValue value = call.value;
  if (value.is_small()) {
    state.total.Add(value.small());
  } else if (call.argument->form == Form::kNumeric) {
    state.total.Add(value.bytes());
  } else if (call.argument->type == type_oid::kInt8) {
    state.total.Add(value.integer());
  } else if (state.values == 0) {
    state.value = value;
  } else if (call.argument->form == Form::kReal) {
    state.value = ScanValue::OfReal(state.value.real() + value.real());
  } else {
    state.value = ScanValue::OfInteger(state.value.integer() + value.integer());
  }
}

void RowFold::Rank(State& state, const Call& call) {
  const Form form = call.argument->form;
  if (state.values > 0) {
    const ScanValue best =
        IsHeldInBytes(form, state.value) ? ScanValue::OfBytes(state.bytes) : state.value;
    const int order = CompareScanValues(form, call.value, best);
    if (call.kind == PushedAggregate::LEAST ? order >= 0 : order <= 0) return;
  }
  state.value = call.value;
  if (!IsHeldInBytes(form, call.value)) return;
  bytes_ = bytes_ - state.bytes.size() + call.value.size();
  state.bytes = call.value.bytes();
}

void RowFold::AppendState(const State& state, const Call& call, std::string& out) {
  PutVarint(out, static_cast<std::uint64_t>(state.values));
  if (state.values == 0 || call.kind <= PushedAggregate::VALUES) return;
  const Oid type = FoldedType(call.kind, call.argument->type);
  if (call.kind == PushedAggregate::SUM && type == type_oid::kNumeric) {
    AppendValue(type, Datum(state.total.Packed()), out);
  } else if (IsHeldInBytes(call.argument->form, state.value)) {
    AppendValue(type, Datum(state.bytes), out);
  } else {
    AppendValue(type, DatumOfScanValue(type, state.value).value_or(Datum()), out);
  }
}

void RowFold::Flush(std::string& out) {
  std::string folded;
  std::size_t begin = 0;
  const State* next = states_.data();
  for (const GroupRecord& group : groups_) {
    folded.clear();
    PutVarint(folded, group.rows);
    for (const Call& call : calls_) AppendState(*next++, call, folded);
    out.append(records_, begin, group.end - begin);
    PutLengthPrefixed(out, folded);
    begin = group.end;
  }
  if (!sorted_) index_.Clear();
  last_group_ = KeyIndex::kAbsent;
  records_.clear();
  groups_.clear();
  states_.clear();
  bytes_ = 0;
}

}  // namespace coterie::sql
