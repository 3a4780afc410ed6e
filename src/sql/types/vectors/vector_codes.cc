#include "sql/types/vectors/vector_codes.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "base/coding.h"
#include "sql/types/inverted/operator_classes.h"

namespace coterie::sql {
namespace {

constexpr std::size_t kCodeHeadBytes = 2 * sizeof(float);

}  // namespace

std::optional<VectorMetric> MetricOfOperatorClass(Oid operator_class) {
  const OperatorClass* const found =
      operator_class >= kVectorOids ? FindOperatorClass(operator_class) : nullptr;
  if (found == nullptr || !IsDenseVector(found->type)) return std::nullopt;
  if (found->name.ends_with("_l2_ops")) return VectorMetric::kL2;
  if (found->name.ends_with("_ip_ops")) return VectorMetric::kNegativeInnerProduct;
  if (found->name.ends_with("_cosine_ops")) return VectorMetric::kCosine;
  if (found->name.ends_with("_l1_ops")) return VectorMetric::kL1;
  return std::nullopt;
}

std::vector<float> IndexedElementsOf(VectorMetric metric, Oid type, const Datum& value) {
  if (value.is_null()) return {};
  std::vector<float> elements = ElementsOf(RepresentationOf(type), value.text());
  if (metric != VectorMetric::kCosine) return elements;
  const std::span<const float> all(elements);
  const float norm = std::sqrt(InnerProduct(all, all));
  if (!std::isnormal(norm)) return {};
  for (float& element : elements) element /= norm;
  return elements;
}

std::string EncodeVectorCode(std::span<const float> elements) {
  if (elements.empty()) return {};
  const auto [low, high] = std::ranges::minmax(elements);
  const auto step = static_cast<float>((double{high} - low) / 255);
  const double scale = step > 0 ? 1.0 / step : 0;
  std::string out;
  PutFixed32(out, std::bit_cast<std::uint32_t>(low));
  PutFixed32(out, std::bit_cast<std::uint32_t>(step));
  out.resize(kCodeHeadBytes + elements.size());
  for (char* next = &out[kCodeHeadBytes]; const double element : elements)
    *next++ = static_cast<char>(static_cast<int>(std::min(((element - low) * scale) + 0.5, 255.0)));
  return out;
}

float DecodeVectorCode(std::string_view code, std::vector<float>& out) {
  out.resize(std::max(code.size(), kCodeHeadBytes) - kCodeHeadBytes);
  if (out.empty()) return 0;
  const auto step = std::bit_cast<float>(LoadFixed32(&code[sizeof(float)]));
  Dequantize(code.substr(kCodeHeadBytes), std::bit_cast<float>(LoadFixed32(&code.front())), step,
             out.data());
  return step;
}

CodeScorer::CodeScorer(VectorMetric metric, std::vector<float> query)
    : metric_(metric), query_(std::move(query)) {
  const std::span<const float> all(query_);
  if (metric == VectorMetric::kNegativeInnerProduct)
    error_scale_ = std::sqrt(InnerProduct(all, all));
  if (metric == VectorMetric::kL1) error_scale_ = std::sqrt(static_cast<double>(all.size()));
}

double CodeScorer::LowerBoundOf(std::string_view code) {
  const float step = DecodeVectorCode(code, decoded_);
  if (decoded_.empty()) return INFINITY;
  if (decoded_.size() != query_.size()) return -INFINITY;
  const std::span<const float> a(query_);
  const std::span<const float> b(decoded_);
  const bool is_cosine = metric_ == VectorMetric::kCosine;
  const double euclidean = std::sqrt(SquaredDistance(a, b));
  const double estimate =
      is_cosine || metric_ == VectorMetric::kL2 ? euclidean : VectorDistance(metric_, a, b);
  // No vector is farther from its code than `radius`. Seen from afar, the errors of its elements
  // are independent, and one step is three and a half deviations of their sum.
  const double radius = 0.5 * step * std::sqrt(static_cast<double>(b.size()));
  const double error =
      euclidean > radius ? std::min(radius, step + (radius * radius / euclidean)) : radius;
  double bound = estimate - (error * error_scale_);
  // Between vectors of length 1, the cosine distance is half the square of the Euclidean one.
  if (is_cosine) bound = bound > 0 ? bound * bound / 2 : 0;
  return std::isnan(bound) ? -INFINITY : bound;
}

float CodeScorer::RankOf(std::span<const float> centroid) const {
  if (centroid.size() != query_.size()) return 0;
  const std::span<const float> query(query_);
  const float rank = metric_ == VectorMetric::kNegativeInnerProduct
                         ? -InnerProduct(query, centroid)
                         : SquaredDistance(query, centroid);
  return std::isnan(rank) ? 0 : rank;
}

}  // namespace coterie::sql
