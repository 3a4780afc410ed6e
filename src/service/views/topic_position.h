#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/kind/streams.h"
#include "service/views/views.h"

namespace coterie::node {

/// How far a view has read its topic: view::Progress::position.
struct TopicPosition {
  static constexpr std::int64_t kUnread = -1;

  std::string topic{};  ///< IdTextOf
  /// Whether it has once reached the end of every partition. From then on, a partition that it has
  /// not read is a new one.
  bool is_built = false;
  std::vector<std::int64_t> next{};  ///< by partition

  /// Nullopt: it is malformed. "" is the beginning, of no topic yet.
  static std::optional<TopicPosition> Parse(std::string_view text);
  std::string ToString() const;
  /// view::Progress::at.
  std::uint64_t Sum() const;
};
std::string IdTextOf(const StreamInfo& topic);

struct TopicExtents {
  std::string topic;  ///< IdTextOf
  std::vector<Streams::Extent> partitions;
};
/// Of the view's topic, as it is now. Errors: kNoStream; kUnimplemented, the host has no streams;
/// those of Queues::Follow.
runtime::Task<Result<TopicExtents>> ExtentsOfTopic(ViewHost host, std::string topic);
/// The offsets below the stable ones that the view has yet to read.
std::uint64_t CountUnread(const TopicExtents& extents, const view::Progress& progress);

/// Which records were removed before the view had read them; "": none of this partition.
std::string DescribeTopicGap(const TopicPosition& position, std::uint32_t partition,
                             const Streams::Extent& extent);

}  // namespace coterie::node
