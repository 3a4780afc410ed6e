#pragma once

#include <cstdint>
#include <string>
#include <vector>

// Places as Redis's geo commands keep them: the score of a sorted set's member is 52 bits, those of
// its longitude and latitude in turn [Morton], so that what is near has near scores.
namespace coterie::redis::geo {

struct Point {
  double longitude = 0, latitude = 0;  ///< degrees
};
/// Latitudes end where a square map of the world does [EPSG:900913].
inline constexpr double kLongitudeMax = 180, kLatitudeMax = 85.05112878;
bool IsValid(Point point);

/// Requires: IsValid.
std::uint64_t Encode(Point point);
/// The middle of what has these bits.
Point Decode(std::uint64_t bits);
/// 11 characters, as geohash.org writes a place.
std::string ToText(Point point);

/// Metres along a great circle.
double Distance(Point a, Point b);

/// What is searched: a circle, or a box along the parallels.
struct Shape {
  Point center;
  bool box = false;
  double radius = 0;             ///< metres
  double width = 0, height = 0;  ///< metres
};
/// Whether the point lies in it; `distance` from its center then.
bool Contains(const Shape& shape, Point point, double& distance);

/// Scores from `first` up to before `end`.
struct Scores {
  std::uint64_t first = 0, end = 0;
  friend bool operator==(const Scores&, const Scores&) = default;
};
/// What to look at: up to nine squares, in the order in which Redis does, which clients see where
/// they do not ask for another.
std::vector<Scores> Cover(const Shape& shape);

}  // namespace coterie::redis::geo
