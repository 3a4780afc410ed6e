// An error is a value here. It counts only if run/evaluate.cc would evaluate that operand, so a row
// fails here whenever it would be an error there.

#include "sql/types/scan/scan_expression.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sql/types/scan/bloom_filter.h"

namespace coterie::sql {

namespace {

using ScanStep = ScanExpression::Step;

/// For a step that keeps NULL and failures.
template <class Step>
void MapPresent(Selection rows, const ScanValue* in, ScanValue* out, Step step) {
  for (const std::size_t row : rows) out[row] = in[row].is_present() ? step(in[row]) : in[row];
}

/// `compare` returns a number below, equal to or above 0.
template <class Order>
void CompareEach(const ScanExpression& e, std::uint32_t orders, Selection rows, Order compare) {
  const ScanValue* const left = e.arguments[0]->values;
  const ScanValue* const right = e.arguments[1]->values;
  ScanValue* const out = e.values;
  for (const std::size_t row : rows) {
    const ScanValue a = left[row];
    const ScanValue b = right[row];
    if (a.is_present() && b.is_present()) [[likely]] {
      const int order = compare(a, b);
      const int bit = static_cast<int>(order > 0) + static_cast<int>(order >= 0);
      out[row] = ScanValue::OfInteger(orders >> bit & 1);
    } else if (a.is_failed() || b.is_failed()) {
      out[row] = ScanValue::Failed();
    } else {
      out[row] = e.step == ScanStep::kCompare ? ScanValue()
                                              : ScanValue::OfBoolean(a.is_null() != b.is_null());
    }
  }
}

bool IsTextInScans(Form form) { return form == Form::kText || form == Form::kPaddedText; }

inline bool AreScanTextsEqual(Form form, std::string_view a, std::string_view b) {
  if (!a.empty() && !b.empty() && a.front() != b.front()) return false;
  if (form == Form::kText) return a == b;
  if (a.size() < b.size()) std::swap(a, b);
  return a.starts_with(b) && a.find_first_not_of(' ', b.size()) == std::string_view::npos;
}

bool IsInScanList(const ScanExpression& e, Form form, ScanValue value) {
  constexpr std::size_t kShortList = 8;
  if (e.list.size() <= kShortList && IsTextInScans(form)) {
    return std::ranges::any_of(
        e.list, [&](ScanValue one) { return AreScanTextsEqual(form, value.bytes(), one.bytes()); });
  }
  for (std::size_t low = 0, high = e.list.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    const int order = CompareScanValues(form, value, e.list[middle]);
    if (order == 0) return true;
    if (order < 0) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return false;
}

/// Of the steps that may give NULL a value. Requires: `value` has not failed.
inline ScanValue TestScanValue(const ScanExpression& e, Form form, ScanValue value) {
  if (e.step == ScanStep::kIsNull) return ScanValue::OfBoolean(value.is_null());
  if (e.step == ScanStep::kIsTrue) return ScanValue::OfBoolean(value.is_true());
  if (value.is_null()) return e.list.empty() && !e.has_null ? ScanValue::OfBoolean(false) : value;
  const bool found = IsInScanList(e, form, value);
  return e.has_null && !found ? ScanValue() : ScanValue::OfBoolean(found);
}

std::uint64_t FilterHashOf(Form form, ScanValue value) {
  if (form == Form::kInteger) return bloom::HashOf(value.integer());
  return bloom::HashOf(form == Form::kPaddedText ? WithoutBlanks(value.bytes()) : value.bytes());
}

/// NULL: these operands need the function itself.
ScanValue CombineFast(const ScanExpression& e, ScanValue a, ScanValue b) {
  if (e.step == ScanStep::kNumericArithmetic) {
    if (!a.is_small() || !b.is_small()) return {};
    const auto out = CombineSmall(e.arithmetic, a.small(), b.small());
    if (!out) return {};
    return ScanValue::OfSmall(*out);
  }
  const auto out = CombineIntegers(e.arithmetic, a.integer(), b.integer());
  if (!out || (e.type == type_oid::kInt4 && !std::in_range<std::int32_t>(*out)) ||
      (e.type == type_oid::kInt2 && !std::in_range<std::int16_t>(*out))) {
    return {};
  }
  return ScanValue::OfInteger(*out);
}

}  // namespace

std::size_t ScanEvaluator::rows_max() const {
  constexpr std::size_t kValuesMax = 16'384;
  return std::min(kScanBatchRowsMax, kValuesMax / (1 + expressions_.size() + batch_.columns()));
}

Selection ScanEvaluator::Begin(std::span<const std::string_view> rows) {
  constexpr std::size_t kStepWork = 8;
  constexpr std::size_t kBatchWorkMax = 4'000'000;
  // Most scans are short, so the room for values grows with the batches.
  if (values_.size() < rows.size() * expressions_.size()) {
    values_.clear();
    values_.reserve(rows.size() * expressions_.size());
    for (ScanExpression& e : expressions_)
      e.values = &*values_.insert(values_.end(), rows.size(), e.value);
  }
  for (ScanExpression& e : expressions_) e.is_decoded = false;
  held_.clear();
  work_ += kStepWork * expressions_.size() * rows.size();
  work_max_ = work_ + kBatchWorkMax;
  const Selection opened = batch_.Begin(rows);
  Narrow(opened);
  return opened;
}

const ScanValue* ScanEvaluator::Evaluate(ScanExpression& e, Selection rows) {
  if (e.step == ScanStep::kConstant || e.is_decoded || rows.empty()) return e.values;
  if (e.step == ScanStep::kColumn) {
    batch_.Decode(e.number, rows, e.values);
    e.is_decoded = rows.size() == rows_left_;
  } else if (work_ <= work_max_) {
    EvaluateStep(e, rows);
  } else {
    for (const std::size_t row : rows) e.values[row] = ScanValue::Failed();
  }
  return e.values;
}

Selection ScanEvaluator::Filter(ScanExpression& condition, Selection rows, SelectionBuffer& out) {
  if (condition.step == ScanStep::kAnd) {
    EvaluateLogic(condition, rows, /*narrows=*/true);
  } else {
    Evaluate(condition, rows);
  }
  return SelectRows(rows, out, [values = condition.values](std::size_t row) {
    return values[row].is_true() != values[row].is_failed();
  });
}

void ScanEvaluator::EvaluateStep(ScanExpression& e, Selection rows) {
  switch (e.step) {
    case ScanStep::kCompare:
    case ScanStep::kDistinct:
      return EvaluateComparison(e, rows);
    case ScanStep::kAnd:
    case ScanStep::kOr:
      return EvaluateLogic(e, rows, /*narrows=*/false);
    case ScanStep::kCase:
    case ScanStep::kCoalesce:
      return EvaluateChoice(e, rows);
    case ScanStep::kCall:
    case ScanStep::kCast:
      return EvaluateCall(e, rows);
    case ScanStep::kIntegerArithmetic:
    case ScanStep::kNumericArithmetic:
      return EvaluateArithmetic(e, rows);
    default:
      return EvaluateUnary(e, rows);
  }
}

void ScanEvaluator::EvaluateComparison(ScanExpression& e, Selection rows) {
  constexpr std::uint32_t kEqual = 2;
  constexpr std::uint32_t kNotEqual = 5;
  for (ScanExpression* const argument : e.arguments) Evaluate(*argument, rows);
  const std::uint32_t orders = e.step == ScanStep::kCompare ? e.number : kNotEqual;
  const Form form = e.arguments[0]->form;
  std::size_t bytes = 0;
  if (form == Form::kInteger) {
    CompareEach(e, orders, rows,
                [](ScanValue a, ScanValue b) { return CompareScanValues(Form::kInteger, a, b); });
  } else if (IsTextInScans(form) && (orders == kEqual || orders == kNotEqual)) {
    CompareEach(e, orders, rows, [&](ScanValue a, ScanValue b) {
      bytes += a.size();
      return static_cast<int>(!AreScanTextsEqual(form, a.bytes(), b.bytes()));
    });
  } else {
    CompareEach(e, orders, rows, [&](ScanValue a, ScanValue b) {
      bytes += a.size();
      return CompareScanValues(form, a, b);
    });
  }
  work_ += bytes / 8;
}

void ScanEvaluator::EvaluateUnary(ScanExpression& e, Selection rows) {
  const ScanValue* const in = Evaluate(*e.arguments[0], rows);
  ScanValue* const out = e.values;
  const Form form = e.arguments[0]->form;
  if (IsTextInScans(form)) {
    std::size_t bytes = 0;
    for (const std::size_t row : rows) bytes += in[row].size();
    work_ += bytes;
  }
  switch (e.step) {
    case ScanStep::kNot:
      return MapPresent(rows, in, out,
                        [](ScanValue value) { return ScanValue::OfBoolean(!value.is_true()); });
    case ScanStep::kInFilter:
      return MapPresent(rows, in, out, [form, filter = e.filter](ScanValue value) {
        return ScanValue::OfBoolean(bloom::MayContain(filter, FilterHashOf(form, value)));
      });
    case ScanStep::kLike:
      return MapPresent(rows, in, out, [&](ScanValue value) {
        return ScanValue::OfBoolean(e.pattern->Matches(value.bytes()) != e.negated);
      });
    case ScanStep::kIntegerToNumeric:
      return MapPresent(rows, in, out, [](ScanValue value) {
        return ScanValue::OfSmall({.units = value.integer(), .scale = 0});
      });
    case ScanStep::kTrimBlanks:
      return MapPresent(rows, in, out, [](ScanValue value) {
        return ScanValue::OfBytes(WithoutBlanks(value.bytes()));
      });
    case ScanStep::kSameValue:
      return MapPresent(rows, in, out, [](ScanValue value) { return value; });
    default:
      for (const std::size_t row : rows)
        out[row] = in[row].is_failed() ? in[row] : TestScanValue(e, form, in[row]);
  }
}

void ScanEvaluator::EvaluateArithmetic(ScanExpression& e, Selection rows) {
  const ScanValue* const left = Evaluate(*e.arguments[0], rows);
  const ScanValue* const right = Evaluate(*e.arguments[1], rows);
  ScanValue* const out = e.values;
  for (const std::size_t row : rows) {
    const ScanValue a = left[row];
    const ScanValue b = right[row];
    if (!a.is_present() || !b.is_present()) [[unlikely]] {
      out[row] = a.is_present() ? b : a;
      continue;
    }
    const ScanValue fast = CombineFast(e, a, b);
    out[row] = fast.is_present() ? fast : Apply(e, std::array{a, b});
  }
}

// All rows begin as decided, so those that an argument decides only have to be left out.
void ScanEvaluator::EvaluateLogic(ScanExpression& e, Selection rows, bool narrows) {
  const bool decides = e.step == ScanStep::kOr;
  ScanValue* const out = e.values;
  for (const std::size_t row : rows) out[row] = ScanValue::OfBoolean(decides);
  std::array<bool, kScanBatchRowsMax> unknown{};
  SelectionBuffer open;
  for (ScanExpression* const argument : e.arguments) {
    const ScanValue* const in = Evaluate(*argument, rows);
    rows = SelectRows(rows, open, [&](std::size_t row) {
      if (in[row].is_present()) [[likely]]
        return (in[row].integer() != 0) != decides;
      out[row] = in[row].is_failed() ? in[row] : out[row];
      unknown[row] = true;
      return in[row].is_null();
    });
    if (narrows) Narrow(rows);
  }
  for (const std::size_t row : rows)
    out[row] = unknown[row] ? ScanValue() : ScanValue::OfBoolean(!decides);
}

void ScanEvaluator::EvaluateChoice(ScanExpression& e, Selection rows) {
  ScanValue* const out = e.values;
  SelectionBuffer open;
  SelectionBuffer buffer;
  for (std::size_t i = 0; i < e.arguments.size(); ++i) {
    const ScanValue* const in = Evaluate(*e.arguments[i], rows);
    for (const std::size_t row : rows) out[row] = in[row];
    if (i + 1 == e.arguments.size()) return;
    if (e.step == ScanStep::kCoalesce) {
      rows = SelectRows(rows, open, [in](std::size_t row) { return in[row].is_null(); });
      continue;
    }
    const Selection chosen =
        SelectRows(rows, buffer, [in](std::size_t row) { return in[row].is_true(); });
    rows = SelectRows(rows, open,
                      [in](std::size_t row) { return !in[row].is_failed() && !in[row].is_true(); });
    const ScanValue* const then = Evaluate(*e.arguments[++i], chosen);
    for (const std::size_t row : chosen) out[row] = then[row];
  }
  for (const std::size_t row : rows) out[row] = {};
}

void ScanEvaluator::EvaluateCall(ScanExpression& e, Selection rows) {
  SelectionBuffer open;
  for (ScanExpression* const argument : e.arguments) {
    const ScanValue* const in = Evaluate(*argument, rows);
    for (const std::size_t row : rows) e.values[row] = in[row];
    rows = SelectRows(rows, open, [in](std::size_t row) { return in[row].is_present(); });
  }
  std::array<ScanValue, kScanArgumentsMax> values;
  for (const std::size_t row : rows) {
    for (std::size_t i = 0; i < e.arguments.size(); ++i) values[i] = e.arguments[i]->values[row];
    e.values[row] = Apply(e, std::span(values).first(e.arguments.size()));
  }
}

[[gnu::noinline]] ScanValue ScanEvaluator::Apply(const ScanExpression& e,
                                                 std::span<const ScanValue> values) {
  constexpr std::size_t kCallWork = 200;
  constexpr std::size_t kByteWork = 16;
  // The product of the two longest arguments bounds a search or a pattern match.
  std::size_t total = 0;
  std::size_t longest = 0;
  for (const ScanValue value : values) {
    total += value.size();
    longest = std::max(longest, value.size());
  }
  if (!Charge(kCallWork + total * kByteWork + longest * (total - longest)))
    return ScanValue::Failed();
  std::array<Datum, kScanArgumentsMax> given;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const Oid type = e.function != nullptr ? e.function->arguments[i] : e.arguments[i]->type;
    std::optional<Datum> argument = ScanArgumentOf(type, values[i]);
    if (!argument) return ScanValue::Failed();
    given[i] = std::move(*argument);
  }
  SqlResult<Datum> out =
      e.function != nullptr
          ? e.function->call(std::span(given).first(values.size()), e.function->arguments, context_)
          : Cast(given[0], e.arguments[0]->type, e.type, e.modifier,
                 static_cast<CastContext>(e.number), context_);
  // How long it took to fail is not known.
  constexpr std::size_t kErrorWork = 100'000;
  const std::size_t made = !out ? kErrorWork : out->is_text() ? out->text().size() * kByteWork : 0;
  work_ += made;
  if (made > kValueWorkMax || !out) return ScanValue::Failed();
  return ScanValueIn(e.type, held_.emplace_back(std::move(*out)));
}

}  // namespace coterie::sql
