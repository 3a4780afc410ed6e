#include "model/redis/types/geohash.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <tuple>
#include <utility>

// The map is a grid that halves each axis once per level, and a score is the Z-order index of a
// cell of the finest level. The two axes are independent, so all work is done one axis at a time.
namespace coterie::redis::geo {
namespace {

constexpr int kFinestLevel = 26;
constexpr double kRadiansPerDegree = std::numbers::pi / 180.0;
/// Metres. Replies have the same digits as Redis's only on its sphere.
constexpr double kEarthRadius = 6372797.560856;

/// Degrees along one axis.
struct Interval {
  double low = 0, high = 0;
};

struct Axis {
  double limit;  ///< it reaches from -limit to limit
  int lane;      ///< the lowest of the alternating bits that it has in a Z-order index

  /// `limit` itself lies in an extra cell after the last one.
  std::uint64_t CellOf(double degrees, int level) const {
    return static_cast<std::uint64_t>(std::ldexp((degrees + limit) / (2 * limit), level));
  }
  Interval Extent(std::uint64_t cell, int level) const {
    const auto edge = [&](std::uint64_t index) {
      return std::ldexp(static_cast<double>(index), -level) * (2 * limit) - limit;
    };
    return {edge(cell), edge(cell + 1)};
  }
  std::uint64_t ToLane(std::uint64_t cell) const {
    std::uint64_t index = 0;
    for (int bit = lane; cell != 0; cell /= 2, bit += 2) index |= cell % 2 << bit;
    return index;
  }
  /// The middle of the finest cell that `score` names.
  double Middle(std::uint64_t score) const {
    std::uint64_t cell = 0;
    for (int bit = 62 + lane; bit >= 0; bit -= 2) cell = 2 * cell + (score >> bit) % 2;
    const auto [low, high] = Extent(cell, kFinestLevel);
    return std::clamp((low + high) / 2, -limit, limit);
  }
};
constexpr Axis kEastward{kLongitudeMax, 1}, kNorthward{kLatitudeMax, 0};

std::uint64_t ZOrder(Point point, const Axis& northward) {
  return kEastward.ToLane(kEastward.CellOf(point.longitude, kFinestLevel)) |
         northward.ToLane(northward.CellOf(point.latitude, kFinestLevel));
}

/// A search along one axis: the cell of its center, and the cell on either side.
class Strip {
 public:
  /// The search reaches `reach` degrees from `center`.
  Strip(const Axis& axis, double center, double reach, int level)
      : axis_(axis),
        level_(level),
        home_(axis.CellOf(center, level)),
        wanted_{center - reach, center + reach} {}

  bool Suffices() const { return Extent(-1).low <= wanted_.low && Extent(1).high >= wanted_.high; }
  /// `side` is -1, 0 or 1. At level 1 the only other cell lies on both sides.
  bool Needs(int side) const {
    if (side == 0 || level_ == 1) return true;
    return !(side < 0 ? Extent(0).low < wanted_.low : Extent(0).high > wanted_.high);
  }
  std::uint64_t Lane(int side) const { return axis_.ToLane(Cell(side)); }

 private:
  /// The axis is a ring.
  std::uint64_t Cell(int side) const {
    if (side == 0) return home_;
    return (home_ + static_cast<std::uint64_t>(side)) % (std::uint64_t{1} << level_);
  }
  Interval Extent(int side) const { return axis_.Extent(Cell(side), level_); }

  Axis axis_;
  int level_;
  std::uint64_t home_;
  Interval wanted_;
};

/// The level to search first. Any coarser one would find the same members, but unsorted replies and
/// COUNT ANY show the order of the cells, so the result must be Redis's: cells at least twice as
/// wide as `radius` on the equator, doubled beyond 66 and again beyond 80 degrees of latitude.
int PreferredLevel(double radius, double latitude) {
  constexpr double kEquator = 2 * 20037726.37;  // metres
  const int doublings = 1 + (std::abs(latitude) > 66 ? 1 : 0) + (std::abs(latitude) > 80 ? 1 : 0);
  int level = kFinestLevel;
  while (level > 1 && std::ldexp(kEquator, -level - doublings) <= radius) --level;
  return level;
}

double RadiansBetween(double from, double to) {
  return to * kRadiansPerDegree - from * kRadiansPerDegree;
}

}  // namespace

bool IsValid(Point point) {
  return std::fabs(point.longitude) <= kLongitudeMax && std::fabs(point.latitude) <= kLatitudeMax;
}

std::uint64_t Encode(Point point) { return ZOrder(point, kNorthward); }

Point Decode(std::uint64_t bits) { return {kEastward.Middle(bits), kNorthward.Middle(bits)}; }

// A standard geohash spans the latitudes from pole to pole. Ten characters hold 50 of the 52 bits;
// Redis always writes '0' as the eleventh.
std::string ToText(Point point) {
  constexpr std::string_view kBase32 = "0123456789bcdefghjkmnpqrstuvwxyz";
  std::string text(11, '0');
  std::uint64_t rest = ZOrder(point, {90, kNorthward.lane}) / 4;
  for (std::size_t i = 10; i-- > 0; rest /= 32) text[i] = kBase32[rest % 32];
  return text;
}

// The haversine formula. Along a meridian the arc itself is known, and exact.
double Distance(Point a, Point b) {
  const double northward = RadiansBetween(a.latitude, b.latitude);
  const double across = std::sin(RadiansBetween(a.longitude, b.longitude) / 2);
  if (across == 0) return kEarthRadius * std::abs(northward);
  const double along = std::sin(northward / 2);
  const double parallels =
      std::cos(a.latitude * kRadiansPerDegree) * std::cos(b.latitude * kRadiansPerDegree);
  return 2 * kEarthRadius * std::asin(std::sqrt(along * along + parallels * across * across));
}

bool Contains(const Shape& shape, Point point, double& distance) {
  distance = Distance(shape.center, point);
  if (!shape.box) return distance <= shape.radius;
  // The way from the center leads along its meridian to this corner, then to the point.
  const Point corner{shape.center.longitude, point.latitude};
  return !(Distance(corner, shape.center) > shape.height / 2 ||
           Distance(point, corner) > shape.width / 2);
}

std::vector<Scores> Cover(const Shape& shape) {
  const auto [longitude, latitude] = shape.center;
  const double east = shape.box ? shape.width / 2 : shape.radius;
  const double north = shape.box ? shape.height / 2 : shape.radius;
  const double north_degrees = north / kEarthRadius / kRadiansPerDegree;
  // A metre spans the most longitude on the parallel that is nearest to a pole.
  const double narrowest = std::cos((std::abs(latitude) + north_degrees) * kRadiansPerDegree);
  const double east_degrees = east / kEarthRadius / narrowest / kRadiansPerDegree;
  const auto strips = [&](int level) {
    return std::pair(Strip(kEastward, longitude, east_degrees, level),
                     Strip(kNorthward, latitude, north_degrees, level));
  };

  int level = PreferredLevel(shape.box ? std::sqrt(east * east + north * north) : east, latitude);
  auto [columns, rows] = strips(level);
  if (level > 1 && !(columns.Suffices() && rows.Suffices())) {
    std::tie(columns, rows) = strips(--level);
  }

  // As {column, row}, in the order that clients see from Redis.
  constexpr std::pair<int, int> kSides[] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                            {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
  const std::uint64_t scores_per_cell = std::uint64_t{1} << 2 * (kFinestLevel - level);
  std::vector<Scores> cover;
  for (const auto& [column, row] : kSides) {
    const std::uint64_t first = (columns.Lane(column) | rows.Lane(row)) * scores_per_cell;
    const Scores cell{first, first + scores_per_cell};
    const bool listed = std::ranges::find(cover, cell) != cover.end();
    if (columns.Needs(column) && rows.Needs(row) && !listed) cover.push_back(cell);
  }
  return cover;
}

}  // namespace coterie::redis::geo
