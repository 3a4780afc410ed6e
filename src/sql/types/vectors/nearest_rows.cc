#include "sql/types/vectors/nearest_rows.h"

#include <cmath>

#include "sql/types/type_methods.h"

namespace coterie::sql {

std::unique_ptr<NearestRows> NearestRows::Open(const pushdown::Nearest& nearest, Oid type) {
  if (!IsDenseVector(type) || !IsValidCustomValue(type, nearest.query()) || nearest.rows() == 0 ||
      nearest.rows() > kRowsMax || nearest.metric() > static_cast<unsigned>(VectorMetric::kL1)) {
    return nullptr;
  }
  auto out = std::make_unique<NearestRows>();
  out->type_ = type;
  out->metric_ = static_cast<VectorMetric>(nearest.metric());
  out->rows_ = nearest.rows();
  out->query_ = ElementsOf(type, nearest.query());
  return out;
}

double NearestRows::Add(std::string_view stored) {
  const SqlResult<Datum> value = TakeValue(type_, stored);
  if (value && value->is_null()) return INFINITY;
  if (!value || DimensionsOf(type_, value->text()) != query_.size()) return -INFINITY;
  const double distance = VectorDistance(metric_, FloatsOf(type_, value->text(), buffer_),
                                         std::span<const float>(query_));
  if (std::isnan(distance)) return INFINITY;  // NaN and NULL sort last
  if (Excludes(distance)) return distance;
  nearest_.push(distance);
  if (nearest_.size() > rows_) nearest_.pop();
  return distance;
}

}  // namespace coterie::sql
