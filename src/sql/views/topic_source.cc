#include "sql/views/topic_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/knob.h"
#include "keyspace/traits.h"
#include "node/kind/stream_admin.h"
#include "service/views/topic_position.h"
#include "sql/external/batch_inflater.h"
#include "sql/external/topic_records.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using node::TopicPosition;
using runtime::Task;

namespace {

constexpr Duration kViewedTopicTimeout = 5s;

/// Reads in passes over the partitions, each up to the stable offset that it had when the pass came
/// to it. So a busy partition cannot hold up the others.
class TopicRows final : public RowSource {
 public:
  TopicRows(const node::ViewHost& host, std::string topic, TopicPosition position)
      : host_(host),
        topic_(std::move(topic)),
        position_(std::move(position)),
        inflater_(*host.world,
                  runtime::MemoryAccount(*host.world, runtime::MemoryConsumer::kBackground)) {}

  Task<Result<RowPage>> Next(Instant until) override {
    if (partition_ == 0 && !end_) COT_CO_TRY(co_await BeginPass(until));
    if (taken_ == page_.records.size()) COT_CO_TRY(co_await Fetch());
    static constexpr Knob kRecordsAtOnce("views.records", 1000);
    RowPage out;
    for (; taken_ < page_.records.size() && out.changes.size() < kRecordsAtOnce.value(); ++taken_) {
      out.bytes += BytesOfTopicRecord(page_.records[taken_]);
      out.changes.push_back(ChangeOf(page_.records[taken_]));
    }
    const bool is_used_up = taken_ == page_.records.size();
    const std::int64_t next = is_used_up ? page_.next : page_.records[taken_].offset;
    // Markers and aborted records move the position too.
    out.quiet = std::exchange(position_.next[partition_], next) == next;
    is_idle_ = is_idle_ && out.quiet;
    out.more = true;
    if (is_used_up && next >= end_) {
      end_.reset();
      out.more = ++partition_ < position_.next.size();
    }
    if (!out.more) {
      partition_ = 0;
      position_.is_built = true;
    }
    out.next = position_.ToString();
    out.at = position_.Sum();
    co_return std::move(out);
  }

 private:
  Result<const node::StreamInfo*> FindSameTopic() const {
    const node::StreamInfo* const found = host_.streams->Find(topic_);
    if (found == nullptr) return Fail(ErrorCode::kNoStream, topic_);
    if (position_.topic.empty() || position_.topic == node::IdTextOf(*found)) return found;
    return Fail(ErrorCode::kFeedPosition, fmt::format("Topic '{}' was replaced.", topic_));
  }

  Task<Status> BeginPass(Instant until) {
    runtime::World& world = *host_.world;
    if (!std::exchange(has_begun_, true)) {
      COT_CO_TRY(co_await host_.streams->CatchUp(world.Now() + kViewedTopicTimeout));
    } else if (is_idle_) {
      // The leaders are on other nodes, so it polls: at most 200 requests a second.
      const Duration pause = std::max<Duration>(100ms, 5ms * std::ssize(position_.next));
      co_await runtime::SleepUntil(world.executor(), std::min(until, world.Now() + pause));
    }
    is_idle_ = true;
    COT_CO_ASSIGN(const node::StreamInfo* const topic, FindSameTopic());
    position_.topic = node::IdTextOf(*topic);
    position_.next.resize(std::max<std::size_t>(topic->partitions, position_.next.size()),
                          TopicPosition::kUnread);
    co_return Ok();
  }

  Task<Result<TopicPage>> ReadFrom(std::int64_t offset) {
    constexpr std::size_t kFetchBytes = 256U << 10U;
    COT_CO_TRY(FindSameTopic());
    co_return co_await ReadTopicPage(host_.queues, &inflater_,
                                     {.stream = topic_, .number = partition_}, offset, kFetchBytes,
                                     host_.world->Now() + kViewedTopicTimeout);
  }

  Task<Status> Fetch() {
    const std::int64_t next = position_.next[partition_];
    taken_ = 0;
    COT_CO_ASSIGN(page_, co_await ReadFrom(std::max<std::int64_t>(next, 0)));
    if (std::string gap = node::DescribeTopicGap(position_, partition_, page_.extent); !gap.empty())
      co_return Fail(position_.is_built ? ErrorCode::kOffsetOutOfRange : ErrorCode::kFeedBehind,
                     std::move(gap));
    if (next > page_.extent.end)
      co_return Fail(ErrorCode::kFeedPosition, fmt::format("Topic '{}' was restored.", topic_));
    page_.next = std::max(page_.next, page_.extent.start);
    if (!end_) end_ = page_.extent.stable;
    co_return Ok();
  }

  static RowChange ChangeOf(const TopicRecord& record) {
    const auto text = [](const std::optional<std::string>& bytes) {
      return bytes && IsText(*bytes) ? Datum::Text(*bytes) : Datum();
    };
    return {.key = fmt::format("{}:{}", record.partition, record.offset),
            .after = Row{Datum(std::int64_t{record.partition}), Datum(record.offset),
                         TimeOfTopicRecord(record), text(record.key), text(record.value),
                         HeadersOfTopicRecord(record)}};
  }

  const node::ViewHost& host_;
  const std::string topic_;
  TopicPosition position_;
  BatchInflater inflater_;
  bool has_begun_ = false;
  bool is_idle_ = false;  // the pass has found nothing so far
  std::uint32_t partition_ = 0;
  std::optional<std::int64_t> end_;  // of the partition in this pass; nullopt: it was not read yet
  TopicPage page_;
  std::size_t taken_ = 0;
};

bool HoldsTopics(const placement::Keyspace* keyspace) {
  return keyspace != nullptr &&
         keyspace::TraitsOf(keyspace->promise).model == keyspace::Model::kStreams;
}

}  // namespace

Result<std::unique_ptr<RowSource>> OpenTopicRows(const node::ViewHost& host, std::string topic,
                                                 const std::string& position) {
  if (host.streams == nullptr || host.queues == nullptr)
    return Fail(ErrorCode::kUnimplemented, "A view of a topic cannot be computed here.");
  std::optional<TopicPosition> parsed = TopicPosition::Parse(position);
  if (!parsed) return Fail(ErrorCode::kFeedPosition, position);
  return std::make_unique<TopicRows>(host, std::move(topic), std::move(*parsed));
}

Task<Result<std::optional<std::string>>> KeyspaceOfViewedTopic(node::ViewHost host,
                                                               std::vector<std::string> from,
                                                               std::string table) {
  placement::ClusterMapPtr map = host.directory->map();
  const bool names_keyspace = std::ranges::any_of(
      from, [&map](const std::string& one) { return HoldsTopics(map->Find(one)); });
  const bool may_name_topic = from.size() == 1 && map->Find(from.front()) == nullptr;
  if (host.streams == nullptr || !(names_keyspace || may_name_topic)) co_return std::nullopt;
  COT_CO_TRY(co_await host.streams->CatchUp(host.world->Now() + kViewedTopicTimeout));
  if (may_name_topic && host.streams->Find(from.front()) == nullptr) co_return std::nullopt;
  map = host.directory->map();
  if (from.size() > 1 || (may_name_topic && table != from.front())) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "A view of a topic has no other source, and its FROM must name the topic.");
  }
  const node::StreamPlaces* const places = host.streams->stream_places();
  if (places == nullptr) co_return Fail(ErrorCode::kUnimplemented, "views of topics");
  COT_CO_ASSIGN(const auto where, places->WhereIs({.stream = table}));
  const placement::Keyspace* const home = map->KeyspaceOf(where.shard);
  if (home == nullptr) co_return Fail(ErrorCode::kNoStream, std::move(table));
  if (may_name_topic || home->promise.name == from.front()) co_return home->promise.name;
  co_return Fail(ErrorCode::kInvalidArgument,
                 fmt::format("Topic '{}' is in keyspace '{}'.", table, home->promise.name));
}

Task<Result<std::string>> WhyTopicViewStopped(node::ViewHost host, view::Definition definition) {
  // The extents come first, since the view may go on meanwhile.
  const auto extents = co_await node::ExtentsOfTopic(host, definition.table());
  if (!extents && extents.error().code == ErrorCode::kNoStream)
    co_return fmt::format("topic '{}' was deleted", definition.table());
  if (!extents) co_return std::unexpected(extents.error());
  const auto view =
      co_await node::FindView(host, definition.name(), host.world->Now() + kViewedTopicTimeout);
  if (!view || view->progress.empty()) co_return "";
  const auto position = TopicPosition::Parse(view->progress.front().position());
  if (!position || !position->is_built || position->topic != extents->topic) co_return "";
  for (std::uint32_t i = 0; i < extents->partitions.size(); ++i) {
    const std::string gap = node::DescribeTopicGap(*position, i, extents->partitions[i]);
    if (!gap.empty()) co_return gap + "; `coterie view rebuild` begins with the remaining records";
  }
  co_return "";
}

}  // namespace coterie::sql
