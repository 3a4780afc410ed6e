// Trigonometry in degrees. Each result is scaled by that of a reference angle, so that the results
// for multiples of 30 and 45 degrees are exact.
#include <cmath>
#include <numbers>

#include "sql/types/calls.h"

namespace coterie::sql {
namespace {

constexpr double kRadiansPerDegree = std::numbers::pi / 180;

double SineUpTo30(double degrees) {
  return std::sin(degrees * kRadiansPerDegree) / std::sin(30 * kRadiansPerDegree) / 2;
}
double CosineUpTo60(double degrees) {
  const double scale = 1 - std::cos(60 * kRadiansPerDegree);
  return 1 - ((1 - std::cos(degrees * kRadiansPerDegree)) / scale / 2);
}

/// The magnitudes of an angle's sine and cosine, and their signs.
struct UnitCirclePoint {
  double sine;
  double cosine;
  double sine_sign = 1;
  double cosine_sign = 1;

  explicit UnitCirclePoint(double degrees) {
    double angle = std::fmod(degrees, 360);
    if (angle < 0) {
      angle = -angle;
      sine_sign = -1;
    }
    if (angle > 180) {
      angle = 360 - angle;
      sine_sign = -sine_sign;
    }
    if (angle > 90) {
      angle = 180 - angle;
      cosine_sign = -1;
    }
    sine = angle <= 30 ? SineUpTo30(angle) : CosineUpTo60(90 - angle);
    cosine = angle <= 60 ? CosineUpTo60(angle) : SineUpTo30(90 - angle);
  }

  double Ratio(bool cotangent) const {
    const UnitCirclePoint half(45);
    const double ratio = cotangent ? cosine / sine / (half.cosine / half.sine)
                                   : sine / cosine / (half.sine / half.cosine);
    return ratio == 0 ? 0 : sine_sign * cosine_sign * ratio;  // never -0
  }
};

template <class Compute>
SqlResult<Datum> OfAngleInDegrees(const Datum& degrees, Compute compute) {
  if (std::isnan(degrees.real())) return degrees;
  if (std::isinf(degrees.real())) return Refuse(state::kOutOfRange, "input is out of range");
  return Datum(compute(UnitCirclePoint(degrees.real())));
}

/// Of a value from 0 to 1.
double InverseInDegrees(double value, bool of_cosine) {
  const bool small = value <= 0.5;
  const double angle =
      small ? std::asin(value) / std::asin(0.5) * 30 : std::acos(value) / std::acos(0.5) * 60;
  return small == of_cosine ? 90 - angle : angle;
}

Datum DegreesOfArcTangent(double radians) { return Datum(radians / std::atan(1.0) * 45); }

}  // namespace

namespace functions {

COT_SQL(SineOfDegrees, "dsind") {
  return OfAngleInDegrees(a[0], [](const UnitCirclePoint& p) { return p.sine_sign * p.sine; });
}
COT_SQL(CosineOfDegrees, "dcosd") {
  return OfAngleInDegrees(a[0], [](const UnitCirclePoint& p) { return p.cosine_sign * p.cosine; });
}
COT_SQL(TangentOfDegrees, "dtand") {
  return OfAngleInDegrees(a[0], [](const UnitCirclePoint& p) { return p.Ratio(false); });
}
COT_SQL(CotangentOfDegrees, "dcotd") {
  return OfAngleInDegrees(a[0], [](const UnitCirclePoint& p) { return p.Ratio(true); });
}

COT_SQL(ArcSineInDegrees, "dasind") {
  const double value = a[0].real();
  if (std::isnan(value)) return a[0];
  if (std::fabs(value) > 1) return Refuse(state::kOutOfRange, "input is out of range");
  return Datum(value >= 0 ? InverseInDegrees(value, false) : -InverseInDegrees(-value, false));
}
COT_SQL(ArcCosineInDegrees, "dacosd") {
  const double value = a[0].real();
  if (std::isnan(value)) return a[0];
  if (std::fabs(value) > 1) return Refuse(state::kOutOfRange, "input is out of range");
  return Datum(value >= 0 ? InverseInDegrees(value, true) : 90 + InverseInDegrees(-value, false));
}
COT_SQL(ArcTangentInDegrees, "datand") { return DegreesOfArcTangent(std::atan(a[0].real())); }
COT_SQL(ArcTangent2InDegrees, "datan2d") {
  return DegreesOfArcTangent(std::atan2(a[0].real(), a[1].real()));
}

}  // namespace functions
}  // namespace coterie::sql
