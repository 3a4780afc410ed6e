#include "sql/run/key_spans.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "sql/run/locking.h"
#include "sql/run/scan/inverted_scan.h"

namespace coterie::sql {

using runtime::Task;

std::vector<KeySpan> SpansFor(const TableScan& plan, const Row& values, std::string_view zone) {
  if (plan.inverted) return SpansOfOneKey(plan, values);
  return SpansOfBounds(plan, values, zone);
}

Task<SqlResult<std::vector<KeySpan>>> SpansOf(const TableScan* plan, Execution* x, Frame frame) {
  const std::vector<ExprPtr>& wanted = plan->bounds.values;
  Row values;
  if (!x->TryCompute(wanted, frame, &values))
    COT_CO_TRY(co_await x->Compute(&wanted, frame, &values));
  co_return SpansFor(*plan, values, x->call.style.time_zone);
}

std::size_t RowsAtOnce(Execution& x) {
  constexpr std::size_t kBytes = 8u << 20;
  static constexpr Knob kRows("sql.lookup_rows", 1000);
  constexpr std::size_t kPressedBytes = 512U << 10;
  const std::size_t wanted = std::min(kBytes, kRows.value() * x.row_bytes);
  const std::size_t bytes = wanted <= kPressedBytes || x.HasRoom(wanted) ? kBytes : kPressedBytes;
  return std::clamp<std::size_t>(bytes / std::max<std::size_t>(x.row_bytes, 1), 1, kRows.value());
}

std::optional<std::string> KeyFoundBy(const TableScan& scan, Execution& x, const Frame& frame) {
  Row values;
  if (!x.TryCompute(scan.bounds.values, frame, &values)) return std::nullopt;
  std::vector<KeySpan> spans = SpansFor(scan, values, x.call.style.time_zone);
  if (spans.size() != 1 || !spans[0].single) return std::nullopt;
  return std::move(spans[0].begin);
}

}  // namespace coterie::sql
