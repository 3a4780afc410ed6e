// Evaluates operands in the order in which run/evaluate.cc does, and skips the same ones. So a row
// fails here whenever it would be an error there.

#include "sql/types/scan/scan_expression.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sql/types/scan/bloom_filter.h"

namespace coterie::sql {

namespace {

using ScanStep = ScanExpression::Step;

ScanValue OrderPasses(std::uint32_t orders, int order) {
  const int bit = 1 + static_cast<int>(order > 0) - static_cast<int>(order < 0);
  return ScanValue::OfBoolean((orders >> bit & 1) != 0);
}

ScanValue FindInList(const ScanExpression& e, ScanValue value) {
  if (e.list.empty() && !e.has_null) return ScanValue::OfBoolean(false);
  if (value.is_null()) return value;
  const Form form = e.arguments[0]->form;
  for (std::size_t low = 0, high = e.list.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    const int order = CompareScanValues(form, value, e.list[middle]);
    if (order == 0) return ScanValue::OfBoolean(true);
    if (order < 0) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return e.has_null ? ScanValue() : ScanValue::OfBoolean(false);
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

constexpr std::size_t kPaddedBytes = 12;

/// As ScanValueOf, if kPaddedBytes can be read where `stored` begins. A number then takes one load,
/// and no loop whose length the processor would have to guess.
ScanValue PaddedValueOf(Form form, std::string_view stored) {
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(stored.data());
  const auto load = [&](std::size_t offset) {
    const std::uint64_t mask = (std::uint64_t{1} << 8 * (stored.size() - offset)) - 1;
    return LoadFixed64(stored.data() + offset) & mask;
  };
  if (form == Form::kInteger && stored.size() <= 8) {
    const std::uint64_t zigzag = load(1);
    return ScanValue::OfInteger(static_cast<std::int64_t>(zigzag >> 1 ^ (0 - (zigzag & 1))));
  }
  if (form == Form::kNumeric && stored.size() >= 4 && stored.size() < kPaddedBytes &&
      (bytes[1] == 1 || bytes[1] == 2) && bytes[2] <= SmallNumeric::kScaleMax && bytes[3] == 0) {
    const auto units = static_cast<std::int64_t>(load(4));
    return ScanValue::OfSmall({.units = bytes[1] == 2 ? -units : units, .scale = bytes[2]});
  }
  return ScanValueOf(form, stored);
}

}  // namespace

bool ScanEvaluator::ReachMore(std::size_t count) {
  const char* at = row_.bytes.data();
  const char* const end = row_end_;
  const std::size_t stored_count = row_.count;
  const char* const nulls = row_.nulls.data();
  StoredColumn* column = columns_.data() + reached_;
  for (std::size_t i = reached_; i < count; ++i, ++column) {
    if (i >= stored_count || (nulls[i / 8] >> i % 8 & 1) != 0) [[unlikely]] {
      column->stored = i >= stored_count ? column->missing : kStoredNull;
      continue;
    }
    if (at == end) return false;
    const auto left = static_cast<std::size_t>(end - at);
    std::size_t size = static_cast<unsigned char>(*at);
    if (!column->plain || size - 1 >= 0x7f || size > left) [[unlikely]] {
      std::string_view rest(at, left);
      if (!PassOverAny(column->type, column->form, rest)) return false;
      size = left - rest.size();
    }
    column->stored = {at, size};
    at += size;
  }
  row_.bytes = {at, end};
  reached_ = count;
  return true;
}

bool ScanEvaluator::Append(ScanExpression& e, std::string& out) {
  if (e.step == ScanStep::kColumn) {
    if (!Reach(e.number + 1)) return false;
    out += StoredOf(e.number);
    return Charge(StoredOf(e.number).size());
  }
  const ScanValue value = Evaluate(e);
  const auto datum = value.is_failed() ? std::nullopt : DatumOfScanValue(e.type, value);
  if (datum) AppendValue(e.type, *datum, out);
  return datum.has_value() && Charge(value.size());
}

bool ScanEvaluator::Charge(std::size_t work) {
  constexpr std::size_t kRowWorkMax = 500'000;
  work_ += work;
  return work_ - row_work_begin_ <= kRowWorkMax;
}

ScanValue ScanEvaluator::ValueOfColumn(std::size_t index) {
  StoredColumn& column = columns_[index];
  if (column.value_of_row == rows_) return column.value;
  if (!Reach(index + 1)) return ScanValue::Failed();
  column.value_of_row = rows_;
  const std::string_view stored = column.stored;
  const bool is_padded = index < row_.count && stored.size() > 1 &&
                         row_end_ - stored.data() >= static_cast<std::ptrdiff_t>(kPaddedBytes);
  const ScanValue value =
      is_padded ? PaddedValueOf(column.form, stored) : ScanValueOf(column.form, stored);
  column.value = value;
  return value;
}

[[gnu::noinline]] ScanValue ScanEvaluator::EvaluateComparison(ScanExpression& e) {
  const ScanValue a = Evaluate(*e.arguments[0]);
  const ScanValue b = Evaluate(*e.arguments[1]);
  if (a.is_present() && b.is_present()) {
    work_ += a.size() / 8;
    const int order = CompareScanValues(e.arguments[0]->form, a, b);
    return e.step == ScanStep::kCompare ? OrderPasses(e.number, order)
                                        : ScanValue::OfBoolean(order != 0);
  }
  if (a.is_failed() || b.is_failed()) return ScanValue::Failed();
  if (e.step == ScanStep::kCompare) return {};
  return ScanValue::OfBoolean(a.is_null() != b.is_null());
}

// The steps are not inlined here, so that this is only a jump.
ScanValue ScanEvaluator::EvaluateStep(ScanExpression& e) {
  switch (e.step) {
    case ScanStep::kCompare:
    case ScanStep::kDistinct:
      return EvaluateComparison(e);
    case ScanStep::kAnd:
    case ScanStep::kOr:
      return EvaluateLogic(e, e.step == ScanStep::kOr);
    case ScanStep::kCase:
    case ScanStep::kCoalesce:
      return EvaluateChoice(e);
    case ScanStep::kCall:
    case ScanStep::kCast:
      return EvaluateCall(e);
    case ScanStep::kIntegerArithmetic:
    case ScanStep::kNumericArithmetic:
      return EvaluateBinary(e);
    default:
      return EvaluateUnary(e);
  }
}

[[gnu::noinline]] ScanValue ScanEvaluator::EvaluateUnary(ScanExpression& e) {
  const ScanValue value = Evaluate(*e.arguments[0]);
  if (value.is_failed() || !Charge(value.size())) return ScanValue::Failed();
  if (e.step == ScanStep::kIsNull) return ScanValue::OfBoolean(value.is_null());
  if (e.step == ScanStep::kIsTrue) return ScanValue::OfBoolean(value.is_true());
  if (e.step == ScanStep::kInList) return FindInList(e, value);
  if (value.is_null()) return value;
  switch (e.step) {
    case ScanStep::kNot:
      return ScanValue::OfBoolean(!value.is_true());
    case ScanStep::kInFilter:
      return ScanValue::OfBoolean(
          bloom::MayContain(e.filter, FilterHashOf(e.arguments[0]->form, value)));
    case ScanStep::kLike:
      return ScanValue::OfBoolean((e.pattern && e.pattern->Matches(value.bytes())) != e.negated);
    case ScanStep::kIntegerToNumeric:
      return ScanValue::OfSmall({.units = value.integer(), .scale = 0});
    case ScanStep::kTrimBlanks:
      return ScanValue::OfBytes(WithoutBlanks(value.bytes()));
    default:
      return value;
  }
}

[[gnu::noinline]] ScanValue ScanEvaluator::EvaluateBinary(ScanExpression& e) {
  const ScanValue a = Evaluate(*e.arguments[0]);
  if (!a.is_present()) return a;
  const ScanValue b = Evaluate(*e.arguments[1]);
  if (!b.is_present()) return b;
  if (const ScanValue out = CombineFast(e, a, b); out.is_present()) return out;
  return Apply(e, std::array{a, b});
}

[[gnu::noinline]] ScanValue ScanEvaluator::EvaluateLogic(ScanExpression& e, bool decides) {
  bool unknown = false;
  for (ScanExpression* const argument : e.arguments) {
    const ScanValue value = Evaluate(*argument);
    if (value.is_null()) {
      unknown = true;
    } else if (value.is_failed() || value.is_true() == decides) {
      return value;
    }
  }
  return unknown ? ScanValue() : ScanValue::OfBoolean(!decides);
}

[[gnu::noinline]] ScanValue ScanEvaluator::EvaluateChoice(ScanExpression& e) {
  for (std::size_t i = 0; i < e.arguments.size(); ++i) {
    const ScanValue value = Evaluate(*e.arguments[i]);
    if (value.is_failed() || i + 1 == e.arguments.size()) return value;
    if (e.step == ScanStep::kCoalesce) {
      if (value.is_present()) return value;
    } else if (++i; value.is_true()) {
      return Evaluate(*e.arguments[i]);
    }
  }
  return {};
}

[[gnu::noinline]] ScanValue ScanEvaluator::EvaluateCall(ScanExpression& e) {
  std::array<ScanValue, kScanArgumentsMax> values;
  for (std::size_t i = 0; i < e.arguments.size(); ++i) {
    values[i] = Evaluate(*e.arguments[i]);
    if (!values[i].is_present()) return values[i];
  }
  return Apply(e, std::span(values).first(e.arguments.size()));
}

[[gnu::noinline]] ScanValue ScanEvaluator::Apply(ScanExpression& e,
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
  if (!Charge(made) || !out) return ScanValue::Failed();
  e.held = std::move(*out);
  return ScanValueIn(e.type, e.held);
}

}  // namespace coterie::sql
