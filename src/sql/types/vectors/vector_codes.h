#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/vectors/vector_values.h"

// What a vector index stores of a vector: its least element, a step, and for each element one byte
// that counts steps. A code does not depend on its partition, so it moves without its row.
namespace coterie::sql {

/// By which an operator class of hnsw or ivfflat orders; nullopt: its indexes have no entries.
std::optional<VectorMetric> MetricOfOperatorClass(Oid operator_class);

/// What the index compares: for the cosine distance, the vector at length 1. Empty: it has no
/// distance to any vector, as NULL has none.
std::vector<float> IndexedElementsOf(VectorMetric metric, Oid type, const Datum& value);

/// Empty for no elements.
std::string EncodeVectorCode(std::span<const float> elements);
/// Returns the step, which bounds each element's error. `out` is empty if the code is.
float DecodeVectorCode(std::string_view code, std::vector<float>& out);

/// Estimates the distances from one vector to others by their codes.
class CodeScorer {
 public:
  CodeScorer(VectorMetric metric, std::vector<float> query);

  /// A distance that the row is very unlikely to be below. It is infinite for an empty code, and
  /// the lowest there is if the query is empty or has other dimensions.
  double LowerBoundOf(std::string_view code);
  VectorMetric metric() const { return metric_; }
  /// Lower for a partition that is to be read earlier.
  float RankOf(std::span<const float> centroid) const;

 private:
  const VectorMetric metric_;
  const std::vector<float> query_;
  double error_scale_ = 1;  // of the metric, for each unit of Euclidean error
  std::vector<float> decoded_;
};

}  // namespace coterie::sql
