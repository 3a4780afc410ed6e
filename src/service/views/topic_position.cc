#include "service/views/topic_position.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <memory>

#include "base/text.h"
#include "node/kind/queues.h"

namespace coterie::node {

using runtime::Task;

// The text is "ID-built:next,next". What precedes the first '-' tells sources apart (building.cc).
std::optional<TopicPosition> TopicPosition::Parse(std::string_view text) {
  if (text.empty()) return TopicPosition();
  TopicPosition out{.topic = std::string(text::Cut(text, '-'))};
  const std::string_view built = text::Cut(text, ':');
  if (built != "0" && built != "1") return std::nullopt;
  out.is_built = built == "1";
  while (!text.empty()) {
    const std::string_view number = text::Cut(text, ',');
    const char* const end = std::to_address(number.end());
    const auto read =
        std::from_chars(std::to_address(number.begin()), end, out.next.emplace_back());
    if (read.ec != std::errc() || read.ptr != end || out.next.back() < kUnread) return std::nullopt;
  }
  return out;
}

std::string TopicPosition::ToString() const {
  return fmt::format("{}-{:d}:{}", topic, is_built, fmt::join(next, ","));
}

std::uint64_t TopicPosition::Sum() const {
  std::uint64_t sum = 0;
  for (const std::int64_t offset : next)
    sum += static_cast<std::uint64_t>(std::max<std::int64_t>(offset, 0));
  return sum;
}

std::string IdTextOf(const StreamInfo& topic) {
  return fmt::format("{:02x}", fmt::join(topic.id, ""));
}

Task<Result<TopicExtents>> ExtentsOfTopic(ViewHost host, std::string topic) {
  constexpr Duration kTimeout = 5s;
  if (host.streams == nullptr || host.queues == nullptr) {
    co_return Fail(ErrorCode::kUnimplemented,
                   "To wait for a view of a topic, use `coterie view get NAME KEY --after now`.");
  }
  // Another node may have added partitions.
  COT_CO_TRY(co_await host.streams->CatchUp(host.world->Now() + kTimeout));
  const StreamInfo* const found = host.streams->Find(topic);
  if (found == nullptr) co_return Fail(ErrorCode::kNoStream, std::move(topic));
  TopicExtents out{.topic = IdTextOf(*found), .partitions = {}};
  const std::uint32_t count = found->partitions;
  for (std::uint32_t i = 0; i < count; ++i) {
    COT_CO_ASSIGN(const Streams::Read read,
                  co_await host.queues->Follow({.stream = topic, .number = i}, INT64_MAX, 1,
                                               Instant(), host.world->Now() + kTimeout));
    out.partitions.push_back(read.extent);
  }
  co_return out;
}

std::uint64_t CountUnread(const TopicExtents& extents, const view::Progress& progress) {
  TopicPosition position = TopicPosition::Parse(progress.position()).value_or(TopicPosition());
  // A view of an earlier topic of that name is behind even if this one is empty.
  const bool is_other = position.topic != extents.topic;
  if (is_other) position = {};
  position.next.resize(extents.partitions.size(), TopicPosition::kUnread);
  std::int64_t unread = 0;
  for (std::size_t i = 0; i < position.next.size(); ++i) {
    const Streams::Extent& extent = extents.partitions[i];
    const std::int64_t first = position.is_built ? 0 : extent.start;
    const std::int64_t next = position.next[i] == TopicPosition::kUnread ? first : position.next[i];
    unread += std::max<std::int64_t>(extent.stable - next, 0);
  }
  return static_cast<std::uint64_t>(std::max<std::int64_t>(unread, is_other ? 1 : 0));
}

std::string DescribeTopicGap(const TopicPosition& position, std::uint32_t partition,
                             const Streams::Extent& extent) {
  const std::int64_t next =
      partition < position.next.size() ? position.next[partition] : TopicPosition::kUnread;
  if (next == TopicPosition::kUnread && !position.is_built) return "";
  const std::int64_t first = std::max<std::int64_t>(next, 0);
  if (first >= extent.start) return "";
  return fmt::format("offsets {} to {} of partition {} were removed before the view had read them",
                     first, extent.start - 1, partition);
}

}  // namespace coterie::node
