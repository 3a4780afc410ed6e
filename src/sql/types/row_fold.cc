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

/// Keys and extremes are copied, so this also bounds the memory that a batch adds.
constexpr std::size_t kKeptByteWork = 4;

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

void RowFold::Compute(Selection rows) {
  failed_.fill(false);
  for (ScanExpression* const key : keys_) {
    if (key->step != ScanExpression::Step::kColumn) evaluator_.Evaluate(*key, rows);
  }
  for (const Call& call : calls_) ComputeCall(call, rows);
  // A short scan does not pay for the table.
  if (!sorted_ && rows_ > 0) recent_.resize(std::size_t{1} << kRecentBits);
}

void RowFold::ComputeCall(const Call& call, Selection rows) {
  SelectionBuffer counted;
  if (call.filter != nullptr) {
    const ScanValue* const holds = evaluator_.Evaluate(*call.filter, rows);
    rows = SelectRows(rows, counted, [&](std::size_t row) {
      if (holds[row].is_failed()) failed_[row] = true;
      return holds[row].is_true();
    });
  }
  if (call.argument == nullptr) return;
  const ScanValue* const values = evaluator_.Evaluate(*call.argument, rows);
  for (const std::size_t row : rows) {
    const ScanValue value = values[row];
    if (value.is_small()) continue;
    if (value.is_failed() ||
        (call.kind == PushedAggregate::SUM && !IsSafeToSum(*call.argument, value)) ||
        (call.kind > PushedAggregate::SUM && !evaluator_.Charge(value.size() * kKeptByteWork))) {
      failed_[row] = true;
    }
  }
}

std::uint64_t RowFold::ShortKeyOf(std::size_t row) const {
  std::uint64_t number = 1;
  std::size_t size = 0;
  for (const ScanExpression* const key : keys_) {
    if (key->step != ScanExpression::Step::kColumn) return 0;
    const std::string_view stored = evaluator_.batch().StoredOf(row, key->number);
    size += stored.size();
    if (size >= sizeof(number)) return 0;
    for (const char byte : stored) number = number << 8 | static_cast<std::uint8_t>(byte);
  }
  return number;
}

bool RowFold::EncodeKey(std::size_t row) {
  key_.clear();
  for (const ScanExpression* const key : keys_) {
    const std::size_t before = key_.size();
    if (key->step == ScanExpression::Step::kColumn) {
      key_ += evaluator_.batch().StoredOf(row, key->number);
    } else {
      const ScanValue value = key->values[row];
      const auto datum = value.is_failed() ? std::nullopt : DatumOfScanValue(key->type, value);
      if (!datum) return false;
      AppendValue(key->type, *datum, key_);
    }
    if (!evaluator_.Charge((key_.size() - before) * kKeptByteWork)) return false;
  }
  return true;
}

inline RowFold::Place RowFold::Join(std::size_t row, std::size_t group) {
  ++groups_[group].rows;
  members_.push_back(
      {.row = static_cast<std::uint32_t>(row), .group = static_cast<std::uint32_t>(group)});
  return Place::kGroup;
}

RowFold::Place RowFold::Assign(std::size_t row) {
  static constexpr Knob kGroupsFree("sql.fold_groups", 256);
  constexpr std::size_t kRowsPerGroup = 2;
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  ++rows_;
  if (failed_[row]) return Place::kNone;
  const std::uint64_t short_key = recent_.empty() ? 0 : ShortKeyOf(row);
  const std::size_t slot = short_key * kGoldenRatio >> (64 - kRecentBits);
  if (short_key != 0 && recent_[slot].key == short_key) return Join(row, recent_[slot].group);
  if (!EncodeKey(row)) return Place::kNone;
  if (sorted_)
    return is_open_ && key_ == last_key_ ? Join(row, groups_.size() - 1) : Place::kNewGroup;
  if (const std::size_t group = index_.Find(key_); group != KeyIndex::kAbsent) {
    if (short_key != 0) recent_[slot] = {.key = short_key, .group = group};
    return Join(row, group);
  }
  const bool pays = groups_.size() < kGroupsFree.value() || groups_.size() * kRowsPerGroup <= rows_;
  return pays ? Place::kNewGroup : Place::kNone;
}

void RowFold::BeginGroup(std::size_t row, std::size_t record_end) {
  constexpr std::size_t kStateBytes = 16;
  bytes_ += kStateBytes * calls_.size();
  if (sorted_) {
    last_key_.swap(key_);
    is_open_ = true;
  } else {
    index_.Add(key_);
    bytes_ += key_.size();
  }
  groups_.push_back({.end = record_end});
  Join(row, groups_.size() - 1);
}

template <class Add>
void RowFold::AccumulateWith(std::size_t aggregate, Add add) {
  const Call& call = calls_[aggregate];
  const ScanValue* const holds = call.filter == nullptr ? nullptr : call.filter->values;
  const ScanValue* const values = call.argument == nullptr ? nullptr : call.argument->values;
  State* const states = states_.data() + aggregate;
  const std::size_t stride = calls_.size();
  for (const Member member : members_) {
    if (holds != nullptr && !holds[member.row].is_true()) continue;
    State& one = states[member.group * stride];
    if (values != nullptr) {
      if (values[member.row].is_null()) continue;
      add(one, values[member.row]);
    }
    ++one.values;
  }
}

void RowFold::Accumulate() {
  if (members_.empty()) return;
  states_.resize(groups_.size() * calls_.size());
  for (std::size_t i = 0; i < calls_.size(); ++i) {
    const Call& call = calls_[i];
    if (call.kind == PushedAggregate::SUM) {
      AccumulateWith(i, [&](State& one, ScanValue value) { Sum(one, call, value); });
    } else if (call.kind > PushedAggregate::SUM) {
      AccumulateWith(i, [&](State& one, ScanValue value) { Rank(one, call, value); });
    } else {
      AccumulateWith(i, [](State&, ScanValue) {});
    }
  }
  members_.clear();
}

inline void RowFold::Sum(State& state, const Call& call, ScanValue value) {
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

void RowFold::Rank(State& state, const Call& call, ScanValue value) {
  const Form form = call.argument->form;
  if (state.values > 0) {
    const ScanValue best =
        IsHeldInBytes(form, state.value) ? ScanValue::OfBytes(state.bytes) : state.value;
    const int order = CompareScanValues(form, value, best);
    if (call.kind == PushedAggregate::LEAST ? order >= 0 : order <= 0) return;
  }
  state.value = value;
  if (!IsHeldInBytes(form, value)) return;
  bytes_ = bytes_ - state.bytes.size() + value.size();
  state.bytes = value.bytes();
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

void RowFold::Finish(std::string_view records, std::string& out) const {
  std::string folded;
  std::size_t begin = 0;
  const State* next = states_.data();
  for (const GroupRecord& group : groups_) {
    folded.clear();
    PutVarint(folded, group.rows);
    for (const Call& call : calls_) AppendState(*next++, call, folded);
    out.append(records, begin, group.end - begin);
    PutLengthPrefixed(out, folded);
    begin = group.end;
  }
  out += records.substr(begin);
}

}  // namespace coterie::sql
