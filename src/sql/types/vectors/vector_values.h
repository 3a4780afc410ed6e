#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/extensions/extension.h"
#include "sql/types/vectors/vector_math.h"

// The values of pgvector's types. A vector holds its floats and a halfvec its halves. A sparsevec
// holds its number of dimensions, and an index and a float for each element that is not zero. All
// are little-endian.
namespace coterie::sql {

inline constexpr std::int64_t kVectorDimensionsMax = 16'000;

inline bool IsDenseVector(Oid type) {
  return type == type_oid::kVector || type == type_oid::kHalfvec;
}
std::string_view NameOfVectorType(Oid type);
std::size_t DimensionsOf(Oid type, std::string_view value);
/// Errors: 22000, 54000.
SqlStatus CheckDimensions(Oid type, std::int64_t dimensions);
/// Error: 22000.
SqlStatus CheckSameDimensions(Oid type, std::string_view a, std::string_view b);
/// Error: 22000, it is infinite or NaN.
SqlStatus CheckVectorElement(Oid type, float element);

/// The elements of a vector or a halfvec. The result may refer to `value` or to `buffer`.
Floats FloatsOf(Oid type, std::string_view value, std::vector<float>& buffer);
/// Those of any of the three types, with the zeros.
std::vector<float> ElementsOf(Oid type, std::string_view value);
/// Errors: those of the checks above; 22003, an element is too large for a halfvec.
SqlResult<std::string> VectorOfElements(Oid type, std::span<const float> elements);

struct SparseElement {
  std::int32_t index = 0;  ///< from 0
  float value = 0;
};
/// Ordered by index.
std::vector<SparseElement> SparseElementsOf(std::string_view value);
/// Errors: 22000, the indexes do not ascend within the dimensions; 54000.
SqlResult<std::string> SparseVectorOf(std::int64_t dimensions,
                                      std::span<const SparseElement> elements);

/// Of an operator's function over vectors or halfvecs; nullopt: it is another function.
std::optional<VectorMetric> MetricOfFunction(const Function& function);

}  // namespace coterie::sql
