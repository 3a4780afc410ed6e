#include "sql/types/vectors/partitioning.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <random>

#include "sql/types/vectors/vector_codes.h"

namespace coterie::sql {
namespace {

using Point = std::vector<float>;

float Separation(const Point& a, const Point& b) {
  if (a.size() != b.size()) return INFINITY;
  return SquaredDistance(std::span<const float>(a), std::span<const float>(b));
}

/// As Separation, but any value from `bound` on stands for all of those.
float SeparationBelow(float bound, const Point& a, const Point& b) {
  constexpr std::size_t kElementsAtOnce = 128;
  if (a.size() != b.size()) return INFINITY;
  float sum = 0;
  for (std::size_t at = 0; at < a.size() && sum < bound; at += kElementsAtOnce) {
    const std::size_t count = std::min(kElementsAtOnce, a.size() - at);
    sum += SquaredDistance(std::span(a).subspan(at, count), std::span(b).subspan(at, count));
  }
  return sum;
}

std::vector<Point> PointsOf(std::span<VectorEntry* const> entries) {
  std::vector<Point> out(entries.size());
  for (std::size_t i = 0; i < out.size(); ++i) DecodeVectorCode(entries[i]->code, out[i]);
  return out;
}

/// For each point, the position of its nearest centroid. Requires: there is a centroid.
std::vector<std::size_t> NearestCentroids(std::span<const Point> points,
                                          std::span<const Point* const> centroids) {
  // So many points stay in the first-level cache while all centroids pass them.
  constexpr std::size_t kBlock = 16;
  std::vector<std::size_t> nearest(points.size());
  std::vector<float> least(points.size(), INFINITY);
  for (std::size_t begin = 0; begin < points.size(); begin += kBlock) {
    const std::size_t end = std::min(begin + kBlock, points.size());
    // After a split the nearest centroid is mostly a new one, whose distance cuts the others short.
    for (std::size_t c = centroids.size(); c-- > 0;) {
      for (std::size_t i = begin; i < end; ++i) {
        const float distance = SeparationBelow(least[i], points[i], *centroids[c]);
        if (!(distance < least[i])) continue;
        least[i] = distance;
        nearest[i] = c;
      }
    }
  }
  return nearest;
}

/// The first centroids of k-means++. There are fewer if the points have fewer values.
std::vector<Point> SeedCentroids(std::span<const Point> points, std::size_t count,
                                 std::uint64_t seed) {
  std::mt19937_64 random(seed);
  std::vector<Point> out{points.front()};
  std::vector<double> weights(points.size(), INFINITY);
  while (out.size() < count) {
    double total = 0;
    for (std::size_t i = 0; i < points.size(); ++i)
      total += weights[i] = std::min<double>(weights[i], Separation(points[i], out.back()));
    if (!std::isnormal(total)) break;
    double drawn = total * static_cast<double>(random() >> 11U) * 0x1p-53;
    std::size_t chosen = 0;
    while (chosen + 1 < points.size() && (drawn -= weights[chosen]) >= 0) ++chosen;
    out.push_back(points[chosen]);
  }
  return out;
}

struct Cluster {
  Point centroid;
  std::size_t size = 0;
};

std::vector<Cluster> MeansOf(std::span<const Point> points, std::span<const std::size_t> groups,
                             std::size_t count) {
  std::vector<Cluster> out(count, {.centroid = Point(points.front().size())});
  for (const std::size_t group : groups) ++out[group].size;
  for (std::size_t i = 0; i < points.size(); ++i) {
    Cluster& cluster = out[groups[i]];
    const float share = 1 / static_cast<float>(cluster.size);
    const std::size_t size = std::min(points[i].size(), cluster.centroid.size());
    float* const sums = cluster.centroid.data();
    const float* const elements = points[i].data();
    for (std::size_t d = 0; d < size; ++d) sums[d] += elements[d] * share;
  }
  return out;
}

std::vector<Cluster> KMeans(std::span<const Point> points, std::size_t count, std::uint64_t seed) {
  constexpr int kIterations = 4;
  std::vector<Cluster> clusters;
  for (Point& one : SeedCentroids(points, count, seed))
    clusters.push_back({.centroid = std::move(one)});
  for (int i = 0; i < kIterations; ++i) {
    std::vector<const Point*> centroids;
    centroids.reserve(clusters.size());
    for (const Cluster& one : clusters) centroids.push_back(&one.centroid);
    clusters = MeansOf(points, NearestCentroids(points, centroids), centroids.size());
    std::erase_if(clusters, [](const Cluster& one) { return one.size == 0; });
  }
  return clusters;
}

VectorPartition& AddPartition(Point centroid, VectorPartitions& partitions) {
  return partitions.all.emplace_back(VectorPartition{
      .id = partitions.next_id++, .centroid = std::make_shared<const Point>(std::move(centroid))});
}

void AssignAll(std::span<VectorEntry* const> entries, VectorPartitions& partitions) {
  if (entries.empty()) return;
  const std::vector<Point> points = PointsOf(entries);
  if (partitions.all.empty()) {
    const std::vector<std::size_t> one_group(points.size());
    AddPartition(std::move(MeansOf(points, one_group, 1).front().centroid), partitions);
  }
  std::vector<const Point*> centroids;
  centroids.reserve(partitions.all.size());
  for (const VectorPartition& one : partitions.all) centroids.push_back(one.centroid.get());
  const std::vector<std::size_t> nearest = NearestCentroids(points, centroids);
  for (std::size_t i = 0; i < entries.size(); ++i) {
    VectorPartition& its = partitions.all[nearest[i]];
    entries[i]->partition = its.id;
    ++its.size;
    const float distance = Separation(points[i], *its.centroid);
    if (std::isfinite(distance))
      its.spread += (distance - its.spread) / static_cast<float>(its.size);
  }
}

/// Returns false if it has also assigned the members.
bool Split(std::span<VectorEntry* const> members, VectorPartitions& partitions) {
  const std::vector<Point> points = PointsOf(members);
  const std::size_t count =
      std::max<std::size_t>(2, 2 * points.size() / kPartitionEntriesMax.value());
  std::vector<Cluster> clusters = KMeans(points, count, partitions.next_id);
  const std::size_t largest = std::ranges::max_element(clusters, {}, &Cluster::size)->size;
  if (largest <= points.size() - (points.size() / 16) - 1) {
    for (Cluster& one : clusters) AddPartition(std::move(one.centroid), partitions);
    return true;
  }
  // Nearly all are equal, or one is far from the rest. Equal shares keep the split from repeating.
  std::vector<std::pair<float, std::size_t>> order;
  order.reserve(points.size());
  for (const Point& point : points) {
    const float distance = Separation(point, points.front());
    order.emplace_back(std::isnan(distance) ? 0 : distance, order.size());
  }
  std::ranges::sort(order);
  std::vector<std::size_t> groups(points.size());
  for (std::size_t i = 0; i < order.size(); ++i) groups[order[i].second] = i * count / order.size();
  const std::uint32_t first = partitions.next_id;
  for (Cluster& one : MeansOf(points, groups, count))
    AddPartition(std::move(one.centroid), partitions).size = static_cast<std::uint32_t>(one.size);
  for (std::size_t i = 0; i < members.size(); ++i)
    members[i]->partition = first + static_cast<std::uint32_t>(groups[i]);
  return false;
}

}  // namespace

VectorPartition* VectorPartitions::Find(std::uint32_t id) {
  const auto found = std::ranges::lower_bound(all, id, {}, &VectorPartition::id);
  return found != all.end() && found->id == id ? &*found : nullptr;
}

void AssignToPartitions(std::span<VectorEntry> entries, VectorPartitions& partitions) {
  std::vector<VectorEntry*> ordered;
  for (VectorEntry& entry : entries) {
    entry.partition = kUnorderedPartition;
    if (!entry.code.empty()) ordered.push_back(&entry);
  }
  AssignAll(ordered, partitions);
}

void Repartition(const std::set<std::uint32_t>& due, std::span<VectorEntry> entries,
                 VectorPartitions& partitions) {
  std::map<std::uint32_t, std::vector<VectorEntry*>> members;
  for (VectorEntry& entry : entries) {
    if (due.contains(entry.partition)) members[entry.partition].push_back(&entry);
  }
  std::erase_if(partitions.all, [&](const VectorPartition& one) { return due.contains(one.id); });
  const std::uint32_t first_new = ++partitions.next_id;
  std::vector<VectorEntry*> moved;
  for (const auto& [id, its] : members) {
    if (its.size() <= kPartitionEntriesMax.value() || Split(its, partitions))
      moved.insert(moved.end(), its.begin(), its.end());
  }
  AssignAll(moved, partitions);
  std::erase_if(partitions.all,
                [&](const VectorPartition& one) { return one.id >= first_new && one.size == 0; });
}

}  // namespace coterie::sql
