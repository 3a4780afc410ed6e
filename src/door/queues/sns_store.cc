#include "door/queues/sns_store.h"

#include <utility>

#include "base/varint_reader.h"
#include "keyspace/streams.h"
#include "model/streams/metadata_rows.h"
#include "node/control/control.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::uint64_t kTopicFormat = 1;
constexpr std::size_t kTopicRowBytesMax = 512U << 10;

std::string TopicRow(std::string_view name) { return std::string(streams::kSnsRows).append(name); }

void PutTexts(std::string& out, const SnsTexts& texts) {
  PutList(out, texts, [&out](const auto& pair) {
    PutLengthPrefixed(out, pair.first);
    PutLengthPrefixed(out, pair.second);
  });
}

SnsTexts GetTexts(VarintReader& in) {
  const auto pairs = in.List([&in] { return std::pair{in.Bytes(), in.Bytes()}; });
  return {pairs.begin(), pairs.end()};
}

std::string EncodeTopic(const SnsTopic& topic) {
  std::string out;
  if (!topic.exists()) return out;
  PutVarint(out, kTopicFormat);
  PutTexts(out, topic.attributes);
  PutTexts(out, topic.tags);
  PutList(out, topic.subscriptions, [&out](const auto& pair) {
    PutLengthPrefixed(out, pair.first);
    PutTexts(out, pair.second);
  });
  return out;
}

bool HasStreams(const Call& call) {
  return call.options.control->map()->Find(keyspace::kStreamKeyspace) != nullptr;
}

struct VersionedTopic {
  SnsTopic topic;
  std::uint64_t version = 0;
};

Task<Result<VersionedTopic>> LoadTopic(const Call* call, std::string name, Instant deadline) {
  node::Streams& rows = *call->options.streams;
  if (!HasStreams(*call)) COT_CO_TRY(co_await rows.CatchUp(deadline));
  if (!HasStreams(*call)) co_return VersionedTopic();
  COT_CO_ASSIGN(const auto row, co_await rows.ReadGroup(TopicRow(name), deadline));
  if (row.version == 0) co_return VersionedTopic();
  VarintReader in(row.value);
  const bool known = in.Varint() == kTopicFormat;
  VersionedTopic loaded{{GetTexts(in), GetTexts(in)}, row.version};
  for (auto& pair : in.List([&in] { return std::pair{in.Bytes(), GetTexts(in)}; }))
    loaded.topic.subscriptions.insert(std::move(pair));
  if (!known || !in.Finished()) co_return Fail(ErrorCode::kCorruptState, "the row of an SNS topic");
  co_return loaded;
}

}  // namespace

Task<SnsResult<SnsTopic>> ReadTopic(const Call* call, std::string name) {
  auto loaded = co_await LoadTopic(call, std::move(name), call->Deadline());
  if (!loaded) co_return std::unexpected(RefusalOf(loaded.error()));
  co_return std::move(loaded->topic);
}

Task<SnsResult<void>> EditTopic(const Call* call, std::string name, TopicEdit edit) {
  node::Streams& rows = *call->options.streams;
  for (const Instant deadline = call->Deadline();;) {
    const auto loaded = co_await LoadTopic(call, name, deadline);
    if (!loaded) co_return std::unexpected(RefusalOf(loaded.error()));
    SnsTopic topic = loaded->topic;
    COT_CO_TRY(edit(topic));
    if (topic == loaded->topic) co_return SnsResult<void>();
    node::Streams::GroupRow row{loaded->version, EncodeTopic(topic)};
    if (row.value.size() > kTopicRowBytesMax) {
      co_return std::unexpected(SqsRefusal{
          name == kTopicList ? "TopicLimitExceeded" : "SubscriptionLimitExceeded",
          "A topic with its subscriptions, and the names of all topics, may each take 512 KiB.",
          403});
    }
    // The first producer creates the keyspace of streams. A failure shows in the write.
    if (!HasStreams(*call)) std::ignore = co_await rows.NewProducer("", deadline);
    const auto written = co_await rows.WriteGroup(TopicRow(name), std::move(row), deadline);
    if (written) co_return SnsResult<void>();
    if (written.error().code != ErrorCode::kContended || call->world.Now() >= deadline)
      co_return std::unexpected(RefusalOf(written.error()));
  }
}

}  // namespace coterie::door::queues
