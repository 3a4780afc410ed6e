#include "sql/types/vectors/vector_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstring>

#include "base/coding.h"
#include "base/status.h"
#include "sql/types/reals.h"

namespace coterie::sql {

std::string_view NameOfVectorType(Oid type) {
  if (type == type_oid::kSparsevec) return "sparsevec";
  return type == type_oid::kVector ? "vector" : "halfvec";
}

std::size_t DimensionsOf(Oid type, std::string_view value) {
  if (type == type_oid::kSparsevec) return LoadFixed32(&value.front());
  return value.size() / (type == type_oid::kVector ? sizeof(float) : sizeof(std::uint16_t));
}

SqlStatus CheckDimensions(Oid type, std::int64_t dimensions) {
  const std::int64_t most = type == type_oid::kSparsevec ? 1'000'000'000 : kVectorDimensionsMax;
  const std::string_view name = NameOfVectorType(type);
  if (dimensions < 1)
    return Refuse("22000", fmt::format("{} must have at least 1 dimension", name));
  if (dimensions <= most) return {};
  return Refuse("54000", fmt::format("{} cannot have more than {} dimensions", name, most));
}

SqlStatus CheckSameDimensions(Oid type, std::string_view a, std::string_view b) {
  if (DimensionsOf(type, a) == DimensionsOf(type, b)) return {};
  return Refuse("22000", fmt::format("different {} dimensions {} and {}", NameOfVectorType(type),
                                     DimensionsOf(type, a), DimensionsOf(type, b)));
}

SqlStatus CheckVectorElement(Oid type, float element) {
  if (std::isfinite(element)) return {};
  return Refuse("22000",
                fmt::format("{} not allowed in {}", std::isnan(element) ? "NaN" : "infinite value",
                            NameOfVectorType(type)));
}

Floats FloatsOf(Oid type, std::string_view value, std::vector<float>& buffer) {
  if (type == type_oid::kVector) return Floats(value);
  buffer.resize(DimensionsOf(type, value));
  WidenHalves(value, buffer.data());
  return std::span<const float>(buffer);
}

std::vector<float> ElementsOf(Oid type, std::string_view value) {
  std::vector<float> out(DimensionsOf(type, value));
  if (type == type_oid::kVector) {
    std::memcpy(out.data(), value.data(), value.size());
  } else if (type == type_oid::kHalfvec) {
    WidenHalves(value, out.data());
  } else {
    for (const SparseElement& one : SparseElementsOf(value))
      out[static_cast<std::size_t>(one.index)] = one.value;
  }
  return out;
}

SqlResult<std::string> VectorOfElements(Oid type, std::span<const float> elements) {
  COT_TRY(CheckDimensions(type, std::ssize(elements)));
  std::string out;
  std::vector<SparseElement> sparse;
  for (std::int32_t index = 0; const float element : elements) {
    if (!std::isfinite(element)) COT_TRY(CheckVectorElement(type, element));
    if (type == type_oid::kSparsevec && element != 0)
      sparse.push_back({.index = index, .value = element});
    ++index;
    if (type != type_oid::kHalfvec) continue;
    const std::uint16_t half = HalfOfFloat(element);
    if ((half & 0x7fffU) == 0x7c00) {
      return Refuse("22003", fmt::format("\"{}\" is out of range for type halfvec",
                                         RealToText(element, /*single=*/true, 1)));
    }
    out.append(reinterpret_cast<const char*>(&half), sizeof(half));
  }
  if (type == type_oid::kSparsevec) return SparseVectorOf(std::ssize(elements), sparse);
  if (type == type_oid::kVector) out.assign(Floats(elements).bytes(), elements.size_bytes());
  return out;
}

std::vector<SparseElement> SparseElementsOf(std::string_view value) {
  value.remove_prefix(sizeof(std::uint32_t));
  std::vector<SparseElement> out(value.size() / sizeof(SparseElement));
  if (!out.empty()) std::memcpy(out.data(), value.data(), std::span(out).size_bytes());
  return out;
}

SqlResult<std::string> SparseVectorOf(std::int64_t dimensions,
                                      std::span<const SparseElement> elements) {
  COT_TRY(CheckDimensions(type_oid::kSparsevec, dimensions));
  if (std::ssize(elements) > kVectorDimensionsMax) {
    return Refuse("54000", fmt::format("sparsevec cannot have more than {} non-zero elements",
                                       kVectorDimensionsMax));
  }
  for (std::int32_t last = -1; const SparseElement& one : elements) {
    if (one.index < 0 || one.index >= dimensions)
      return Refuse("22000", "sparsevec index out of bounds");
    if (one.index < last) return Refuse("22000", "sparsevec indices must be in ascending order");
    if (one.index == last) return Refuse("22000", "sparsevec indices must not contain duplicates");
    last = one.index;
  }
  std::string out;
  PutFixed32(out, static_cast<std::uint32_t>(dimensions));
  if (!elements.empty())
    out.append(reinterpret_cast<const char*>(elements.data()), elements.size_bytes());
  return out;
}

std::optional<VectorMetric> MetricOfFunction(const Function& function) {
  if (function.oid < kVectorOids || function.oid > kLastExtensionMember ||
      function.arguments.size() != 2 || !IsDenseVector(function.arguments[0])) {
    return std::nullopt;
  }
  if (function.name == "l2_distance") return VectorMetric::kL2;
  if (function.name == "cosine_distance") return VectorMetric::kCosine;
  if (function.name == "l1_distance") return VectorMetric::kL1;
  if (function.name.ends_with("negative_inner_product")) return VectorMetric::kNegativeInnerProduct;
  return std::nullopt;
}

}  // namespace coterie::sql
