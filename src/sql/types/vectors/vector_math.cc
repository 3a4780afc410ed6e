#include "sql/types/vectors/vector_math.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>

// AVX2 without FMA, which would round differently. The sanitizers cannot run the resolver that
// chooses a clone, because that precedes their own start.
#if defined(__x86_64__) && !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer)
#define COT_VECTORIZED __attribute__((target_clones("avx2", "default")))
#else
#define COT_VECTORIZED
#endif

namespace coterie::sql {
namespace {

constexpr std::size_t kSumLanes = 32;
using SumLanes = float __attribute__((vector_size(kSumLanes * sizeof(float))));

/// The sum of what `add(sums, a, b)` adds for all elements. Zeros must add nothing.
template <class Add>
[[gnu::always_inline]] inline float SumOverLanes(Floats a, Floats b, Add add) {
#pragma clang fp contract(off)
  SumLanes sums{};
  SumLanes x;
  SumLanes y;
  const std::size_t bytes = a.size() * sizeof(float);
  std::size_t at = 0;
  for (; at + sizeof(x) <= bytes; at += sizeof(x)) {
    std::memcpy(&x, a.bytes() + at, sizeof(x));
    std::memcpy(&y, b.bytes() + at, sizeof(y));
    add(sums, x, y);
  }
  if (at < bytes) {
    SumLanes last_x{};
    SumLanes last_y{};
    std::memcpy(&last_x, a.bytes() + at, bytes - at);
    std::memcpy(&last_y, b.bytes() + at, bytes - at);
    add(sums, last_x, last_y);
  }
  using Eight = float __attribute__((vector_size(8 * sizeof(float))));
  std::array<Eight, 4> parts{};
  std::memcpy(parts.data(), &sums, sizeof(sums));
  const Eight s = (parts[0] + parts[1]) + (parts[2] + parts[3]);
  return ((s[0] + s[4]) + (s[1] + s[5])) + ((s[2] + s[6]) + (s[3] + s[7]));
}

COT_VECTORIZED float SumOfSquaredDifferences(Floats a, Floats b) {
  return SumOverLanes(a, b, [](SumLanes& sums, const SumLanes& x, const SumLanes& y) {
    const SumLanes squares = (x - y) * (x - y);
    sums += squares;
  });
}

COT_VECTORIZED float SumOfProducts(Floats a, Floats b) {
  return SumOverLanes(a, b, [](SumLanes& sums, const SumLanes& x, const SumLanes& y) {
    const SumLanes products = x * y;
    sums += products;
  });
}

COT_VECTORIZED float SumOfAbsoluteDifferences(Floats a, Floats b) {
  return SumOverLanes(a, b, [](SumLanes& sums, const SumLanes& x, const SumLanes& y) {
    sums += __builtin_elementwise_abs(x - y);
  });
}

COT_VECTORIZED void ScaleCodes(const unsigned char* __restrict codes, std::size_t size, float low,
                               float step, float* __restrict out) {
  for (std::size_t i = 0; i < size; ++i) out[i] = low + (step * static_cast<float>(codes[i]));
}

COT_VECTORIZED void ShiftHalves(const char* __restrict halves, std::size_t size,
                                float* __restrict out) {
  for (std::size_t i = 0; i < size; ++i) {
    std::uint16_t half = 0;
    std::memcpy(&half, halves + (i * sizeof(half)), sizeof(half));
    const std::uint32_t bits = ((half & 0x8000U) << 16U) | ((half & 0x7fffU) << 13U);
    out[i] = std::bit_cast<float>(bits) * 0x1p112F;  // the difference of the exponents' biases
  }
}

}  // namespace

float SquaredDistance(Floats a, Floats b) { return SumOfSquaredDifferences(a, b); }
float InnerProduct(Floats a, Floats b) { return SumOfProducts(a, b); }

double CosineDistanceOf(float product, float square_a, float square_b) {
  const double similarity = product / std::sqrt(static_cast<double>(square_a) * square_b);
  return std::isnan(similarity) ? NAN : 1 - std::clamp(similarity, -1.0, 1.0);
}

double VectorDistance(VectorMetric metric, Floats a, Floats b) {
  if (metric == VectorMetric::kL2) return std::sqrt(static_cast<double>(SquaredDistance(a, b)));
  if (metric == VectorMetric::kNegativeInnerProduct) return -InnerProduct(a, b);
  if (metric == VectorMetric::kL1) return SumOfAbsoluteDifferences(a, b);
  return CosineDistanceOf(InnerProduct(a, b), InnerProduct(a, a), InnerProduct(b, b));
}

void Dequantize(std::string_view codes, float low, float step, float* out) {
  ScaleCodes(reinterpret_cast<const unsigned char*>(codes.data()), codes.size(), low, step, out);
}

void WidenHalves(std::string_view halves, float* out) {
  ShiftHalves(halves.data(), halves.size() / sizeof(std::uint16_t), out);
}

std::uint16_t HalfOfFloat(float value) {
  const std::uint32_t sign = std::signbit(value) ? 0x8000 : 0;
  const float size = std::abs(value);
  std::uint32_t half = 0x7c00;
  if (size < 0x1p-14F) {
    half = static_cast<std::uint32_t>(std::nearbyint(size * 0x1p24F));
  } else if (size < 65520) {
    const auto bits = std::bit_cast<std::uint32_t>(size);
    half = ((bits + 0xfff + ((bits >> 13U) & 1U)) >> 13U) - (112U << 10U);
  }
  return static_cast<std::uint16_t>(sign | half);
}

}  // namespace coterie::sql
