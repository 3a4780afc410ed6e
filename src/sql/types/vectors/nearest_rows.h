#pragma once

#include <memory>
#include <optional>
#include <queue>
#include <string_view>
#include <vector>

#include "coterie/pushdown.pb.h"
#include "sql/types/vectors/vector_values.h"

namespace coterie::sql {

/// Tells which rows of one page cannot be among the nearest to a vector, so that a shard need not
/// send them.
class NearestRows {
 public:
  static constexpr std::uint32_t kRowsMax = 10'000;

  /// Null: it is not valid. `type`: of the column.
  static std::unique_ptr<NearestRows> Open(const pushdown::Nearest& nearest, Oid type);

  /// Counts a row, and returns its distance. `stored`: its column, as AppendValue writes it. A row
  /// for which the session must raise an error is nearer than any, and does not count.
  double Add(std::string_view stored);
  /// Whether enough rows are nearer.
  bool Excludes(double distance) const {
    return nearest_.size() == rows_ && distance > nearest_.top();
  }

 private:
  Oid type_ = 0;
  VectorMetric metric_{};
  std::size_t rows_ = 0;
  std::vector<float> query_;
  std::vector<float> buffer_;
  std::priority_queue<double> nearest_;
};

}  // namespace coterie::sql
