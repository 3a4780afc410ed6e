#include "sql/run/key_spans.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/layout.h"
#include "sql/run/locking.h"
#include "sql/types/letter_case.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

bool IsInteger(Oid type) {
  return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
}

/// Whether a column of the type can have the value at all: int2 = 100000 is compared as int4.
bool Fits(Oid type, const Datum& value) {
  if (!IsInteger(type)) return true;
  const std::int64_t half = std::int64_t{1} << (type == type_oid::kInt2 ? 15 : 31);
  return type == type_oid::kInt8 || (value.integer() >= -half && value.integer() < half);
}

Oid TypeOf(const TableScan& plan, std::size_t column) { return plan.part_types[column]; }

void AppendPart(const TableScan& plan, std::size_t column, const Datum& value, std::string& key) {
  const bool descending = plan.index->parts(static_cast<int>(column)).descending();
  AppendKey(TypeOf(plan, column), value, descending, key);
}

/// Appends the values that the first columns of the index equal. False: no row has them.
bool AppendEqual(const TableScan& plan, const Row& values, std::string& key) {
  for (std::size_t i = 0; i < plan.bounds.equal.size(); ++i) {
    if (values[i].is_null() || !Fits(TypeOf(plan, i), values[i])) return false;
    AppendPart(plan, i, values[i], key);
  }
  return true;
}

std::vector<KeySpan> SpansOfAny(const TableScan& plan, const std::string& prefix,
                                std::size_t column, const Datum& any) {
  std::vector<KeySpan> spans;
  if (any.is_null()) return spans;
  std::vector<std::string> keys;
  for (const Datum& value : any.array().elements) {
    if (value.is_null() || !Fits(TypeOf(plan, column), value)) continue;
    keys.push_back(prefix);
    AppendPart(plan, column, value, keys.back());
  }
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  for (std::string& key : keys) {
    std::string end = PrefixEnd(key);
    spans.push_back({.begin = std::move(key), .end = std::move(end), .single = plan.unique});
  }
  return spans;
}

/// `ranges`: as AsciiKeyRanges gives them. Those of several values may overlap.
std::vector<KeySpan> SpansOfRanges(const TableScan& plan, const std::string& prefix,
                                   std::size_t column, const Datum& ranges) {
  std::vector<KeySpan> spans, merged;
  if (ranges.is_null()) return spans;
  const Row& bounds = ranges.array().elements;
  for (std::size_t i = 0; i + 1 < bounds.size(); i += 2) {
    KeySpan span{.begin = prefix, .end = prefix};
    AppendPart(plan, column, bounds[i], span.begin);
    AppendPart(plan, column, bounds[i + 1], span.end);
    if (span.end < span.begin) {  // a descending index
      span = {.begin = PrefixEnd(span.end), .end = PrefixEnd(span.begin)};
    }
    spans.push_back(std::move(span));
  }
  std::ranges::sort(spans, {}, &KeySpan::begin);
  for (KeySpan& span : spans) {
    if (merged.empty() || merged.back().end < span.begin) {
      merged.push_back(std::move(span));
    } else if (merged.back().end < span.end) {
      merged.back().end = std::move(span.end);
    }
  }
  return merged;
}

std::vector<KeySpan> SpanBetween(const TableScan& plan, const std::string& prefix,
                                 std::size_t column, const Datum* low, const Datum* high) {
  if ((low != nullptr && low->is_null()) || (high != nullptr && high->is_null())) return {};
  const bool descending = plan.index->parts(static_cast<int>(column)).descending();
  bool low_open = plan.bounds.low_open;
  bool high_open = plan.bounds.high_open;
  if (descending) {
    std::swap(low, high);
    std::swap(low_open, high_open);
  }
  // NULLs are last, or first where all is turned round, and no comparison holds for them.
  std::string begin = prefix, end = prefix, nulls = prefix;
  AppendPart(plan, column, Datum(), nulls);
  if (low != nullptr) {
    AppendPart(plan, column, *low, begin);
    if (low_open) begin = PrefixEnd(std::move(begin));
  } else if (descending) {
    begin = PrefixEnd(nulls);
  }
  if (high != nullptr) {
    AppendPart(plan, column, *high, end);
    if (!high_open) end = PrefixEnd(std::move(end));
  } else {
    end = descending ? PrefixEnd(prefix) : nulls;
  }
  if (begin >= end) return {};
  return {{.begin = std::move(begin), .end = std::move(end)}};
}

}  // namespace

Task<SqlResult<std::vector<KeySpan>>> SpansOf(const TableScan* plan, Execution* x, Frame frame) {
  const Bounds& bounds = plan->bounds;
  std::vector<ExprPtr> wanted = bounds.equal;
  for (const ExprPtr& one : {bounds.any, bounds.low, bounds.high}) {
    if (one != nullptr) wanted.push_back(one);
  }
  Row values;
  if (!wanted.empty() && !x->TryCompute(wanted, frame, &values)) {
    COT_CO_TRY(co_await x->Compute(&wanted, frame, &values));
  }
  const bool primary = plan->index == nullptr || plan->index->primary();
  std::string prefix = primary ? plan->table->prefix : StorageKey(plan->index->storage());
  if (!AppendEqual(*plan, values, prefix)) co_return std::vector<KeySpan>();
  const std::size_t column = bounds.equal.size();
  std::size_t next = column;
  if (bounds.any != nullptr && IsAsciiKeyRanges(bounds.any->call.function)) {
    co_return SpansOfRanges(*plan, prefix, column, values[next]);
  }
  if (bounds.any != nullptr && values[next].is_boolean()) {  // see Expr::lookup_type
    std::vector<KeySpan> all(1);
    all[0] = {.begin = prefix, .end = PrefixEnd(prefix)};
    co_return all;
  }
  if (bounds.any != nullptr) co_return SpansOfAny(*plan, prefix, column, values[next]);
  const Datum* const low = bounds.low != nullptr ? &values[next++] : nullptr;
  const Datum* const high = bounds.high != nullptr ? &values[next++] : nullptr;
  if (low != nullptr || high != nullptr) co_return SpanBetween(*plan, prefix, column, low, high);
  std::vector<KeySpan> only(1);
  only[0] = {.begin = prefix, .end = PrefixEnd(prefix), .single = plan->unique};
  co_return only;
}

std::size_t RowsAtOnce(const Execution& x) {
  constexpr std::size_t kBytes = 8u << 20;
  static constexpr Knob kRows("sql.lookup_rows", 500);
  return std::clamp<std::size_t>(kBytes / std::max<std::size_t>(x.row_bytes, 1), 1, kRows.value());
}

std::optional<std::string> KeyFoundBy(const TableScan& scan, Execution& x, const Frame& frame) {
  Row values;
  std::string key = scan.table->prefix;
  if (!x.TryCompute(scan.bounds.equal, frame, &values) || !AppendEqual(scan, values, key))
    return std::nullopt;
  return key;
}

}  // namespace coterie::sql
