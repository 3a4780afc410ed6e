#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

// Distances between dense vectors. Sums have a fixed order, so every processor gives the same
// result whatever vector instructions it has.
namespace coterie::sql {

/// Sent to shards, so the numbers never change.
enum class VectorMetric : std::uint8_t { kL2, kNegativeInnerProduct, kCosine, kL1 };

/// Floats that need not be aligned.
class Floats {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): it is a view, as std::span is.
  Floats(std::span<const float> values)
      : bytes_(reinterpret_cast<const char*>(values.data())), size_(values.size()) {}
  explicit Floats(std::string_view bytes)
      : bytes_(bytes.data()), size_(bytes.size() / sizeof(float)) {}

  const char* bytes() const { return bytes_; }
  std::size_t size() const { return size_; }

 private:
  const char* bytes_;
  std::size_t size_;
};

// All require vectors of one size.

float SquaredDistance(Floats a, Floats b);
float InnerProduct(Floats a, Floats b);
/// As pgvector's operators give it. The cosine distance of a zero vector is NaN.
double VectorDistance(VectorMetric metric, Floats a, Floats b);
double CosineDistanceOf(float product, float square_a, float square_b);

/// Sets `out[i]` to `low + step * codes[i]`.
void Dequantize(std::string_view codes, float low, float step, float* out);
/// `halves` has two bytes for each value. None is infinite or NaN.
void WidenHalves(std::string_view halves, float* out);
/// Rounds to the nearest, or to infinity. Requires: it is not NaN.
std::uint16_t HalfOfFloat(float value);

}  // namespace coterie::sql
