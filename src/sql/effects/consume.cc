// The functions that read and move the offsets of a consumer group.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/streams/settings.h"
#include "runtime/at_once.h"
#include "service/relay/layout.h"
#include "sql/effects/checks.h"
#include "sql/effects/consumed_offsets.h"
#include "sql/effects/functions.h"
#include "sql/run/session_functions.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql::effect_calls {

using runtime::Task;

namespace {

constexpr std::int64_t kConsumeDefault = 100;
constexpr std::size_t kConsumeBytesMax = 16U << 20;
constexpr std::size_t kConsumePageBytes = 256U << 10;
constexpr std::size_t kPeekedPartitionsMax = 16;
/// What Kafka's protocol can encode.
constexpr std::size_t kConsumerGroupBytesMax = 32'767;
/// As in Kafka's ListOffsets.
constexpr std::int64_t kSeekLatest = -1, kSeekEarliest = -2;

/// One group on one topic, within one call.
class GroupOfTopic {
 public:
  GroupOfTopic(Execution& x, node::StreamInfo topic, std::string group)
      : x_(x), topic_(std::move(topic)), group_(std::move(group)) {}

  Execution& execution() const { return x_; }
  const node::StreamInfo& topic() const { return topic_; }
  node::StreamPartition PartitionOf(std::uint32_t number) const { return {topic_.name, number}; }
  std::string KeyOf(std::uint32_t partition) const {
    return relay::ConsumedKey(topic_.name, group_, partition);
  }
  bool IsOfThisTopic(const effects::Consumed& consumed) const {
    return consumed.topic_id() == TopicId();
  }
  std::string TopicId() const { return {topic_.id.begin(), topic_.id.end()}; }

  /// Nullopt: another transaction has it. Without a row, its `topic_id` is empty. Error: 55000, the
  /// row is of an earlier topic of this name.
  Task<SqlResult<std::optional<effects::Consumed>>> Lock(std::uint32_t partition,
                                                         txn::IfLocked if_locked);
  SqlStatus Store(std::uint32_t partition, effects::Consumed consumed);
  /// Also shows the offset to Kafka's tools.
  Task<SqlStatus> StoreAndReport(std::uint32_t partition, effects::Consumed consumed);
  SqlError WithSeekHint(SqlError error, std::uint32_t partition) const;

 private:
  Task<SqlResult<bool>> IsRestoredCopy(std::uint32_t partition, const effects::Consumed* consumed);

  Execution& x_;
  const node::StreamInfo topic_;
  const std::string group_;
};

Task<SqlResult<GroupOfTopic>> OpenGroup(Execution* x, std::string_view function,
                                        const Row* arguments, std::size_t required) {
  static constexpr std::array<std::string_view, 4> kNames = {"topic", "consumer_group", "partition",
                                                             "record_offset"};
  COT_CO_TRY(co_await BeginEffects(x, function, arguments, std::span(kNames).first(required)));
  if ((*arguments)[1].text().size() > kConsumerGroupBytesMax) {
    co_return Refuse("22023", fmt::format("the name of a consumer group has at most {} bytes",
                                          kConsumerGroupBytesMax));
  }
  COT_CO_TRY(CheckGroupAccess(x->session, (*arguments)[1].text()));
  COT_CO_ASSIGN(node::StreamInfo topic,
                co_await FindTopic(&x->session, (*arguments)[0].text(), access::kRead));
  co_return GroupOfTopic(*x, std::move(topic), (*arguments)[1].text());
}

void SetWitness(effects::Consumed& consumed, const TopicRecord& record) {
  consumed.set_witness_offset(record.offset);
  consumed.set_witness_hash(HashOfTopicRecord(record));
}

SqlError GroupOfTopic::WithSeekHint(SqlError error, std::uint32_t partition) const {
  error.hint = fmt::format(
      "To continue from the first record that is there, call coterie.seek(topic, group, {}).",
      partition);
  return error;
}

Task<SqlResult<bool>> GroupOfTopic::IsRestoredCopy(std::uint32_t partition,
                                                   const effects::Consumed* consumed) {
  COT_CO_ASSIGN(const TopicPage page, co_await ReadPageInStatement(&x_, PartitionOf(partition),
                                                                   consumed->witness_offset(), 1));
  if (consumed->next() > page.extent.end) co_return false;
  const bool has_witness = consumed->witness_hash() != 0 && !page.records.empty() &&
                           page.records.front().offset == consumed->witness_offset();
  if (has_witness) co_return HashOfTopicRecord(page.records.front()) == consumed->witness_hash();
  if (consumed->next() <= page.extent.start) co_return true;  // nothing would be skipped
  // Retention or compaction may have removed the witness.
  co_return consumed->witness_hash() != 0 && (consumed->witness_offset() < page.extent.start ||
                                              streams::LimitsOf(topic_.settings).compacts);
}

Task<SqlResult<std::optional<effects::Consumed>>> GroupOfTopic::Lock(std::uint32_t partition,
                                                                     txn::IfLocked if_locked) {
  COT_CO_ASSIGN(const auto stored, co_await LockRelayRow(&x_, KeyOf(partition), if_locked));
  if (!stored) co_return std::optional<effects::Consumed>();
  effects::Consumed consumed;
  COT_CO_TRY(ParseRelayRow(*stored, consumed));
  if (consumed.topic_id().empty() || IsOfThisTopic(consumed)) co_return std::optional(consumed);
  COT_CO_ASSIGN(const bool is_copy, co_await IsRestoredCopy(partition, &consumed));
  if (is_copy) co_return std::optional(consumed);
  co_return std::unexpected(WithSeekHint(
      {.state = "55000",
       .message = fmt::format(R"(topic "{}" is not the one that group "{}" has consumed)",
                              topic_.name, group_),
       .detail = fmt::format("The group is at offset {} of partition {}. The topic was created "
                             "again, or restored to an earlier time than this database.",
                             consumed.next(), partition)},
      partition));
}

SqlStatus GroupOfTopic::Store(std::uint32_t partition, effects::Consumed consumed) {
  consumed.set_topic_id(TopicId());
  return x_.work.Put(KeyOf(partition), consumed.SerializeAsString());
}

Task<SqlStatus> GroupOfTopic::StoreAndReport(std::uint32_t partition, effects::Consumed consumed) {
  effects::Effect effect;
  effects::GroupOffset& offset = *effect.mutable_offset();
  offset.set_group(group_);
  offset.set_topic(topic_.name);
  offset.set_partition(partition);
  offset.set_offset(FirstUnconsumed(consumed));
  COT_CO_TRY(Store(partition, std::move(consumed)));
  co_return co_await AddBoundedEffect(&x_, std::move(effect));
}

/// One call of coterie.consume.
class Consumer {
 public:
  Consumer(GroupOfTopic& group, std::size_t most, bool as_bytes)
      : group_(group), x_(group.execution()), most_(most), as_bytes_(as_bytes) {}

  Task<SqlResult<std::vector<Row>>> Run();

 private:
  /// What a partition had beyond its committed offset, read without a lock.
  struct Peek {
    std::uint32_t partition = 0;
    effects::Consumed consumed{};
    std::int64_t from = 0;
    SqlResult<TopicPage> page{};
  };

  bool is_full() const { return rows_.size() >= most_ || bytes_ >= kConsumeBytesMax; }
  Task<SqlStatus> ReadOffsets(std::vector<Peek>* peeks);
  Task<void> PeekAt(Peek* peek);
  /// From the first offset that is not consumed. A new group begins where the partition does.
  Task<SqlResult<TopicPage>> ReadNext(std::uint32_t partition, effects::Consumed* consumed);
  Task<SqlStatus> ConsumeFrom(Peek* peek);
  SqlStatus TakePage(const TopicPage& page, effects::Consumed& consumed);

  GroupOfTopic& group_;
  Execution& x_;
  const std::size_t most_;
  const bool as_bytes_;
  std::vector<Row> rows_;
  std::size_t bytes_ = 0;
};

Task<SqlResult<std::vector<Row>>> Consumer::Run() {
  const std::uint32_t count = group_.topic().partitions;
  const std::uint64_t first = x_.world.random().Below(count);
  // One partition often has enough, so the first rounds look at few.
  for (std::size_t seen = 0, round = 1; seen < count && !is_full();
       round = std::min(4 * round, kPeekedPartitionsMax)) {
    std::vector<Peek> peeks(std::min(round, count - seen));
    for (Peek& peek : peeks) peek.partition = static_cast<std::uint32_t>((first + seen++) % count);
    COT_CO_TRY(co_await x_.Reserve(bytes_ + (peeks.size() * kConsumePageBytes)));
    COT_CO_TRY(co_await ReadOffsets(&peeks));
    const auto look = [&](std::size_t i) { return PeekAt(&peeks[i]); };
    co_await runtime::ForEachAtOnce(&x_.world.executor(), peeks.size(), peeks.size(), &look);
    for (Peek& peek : peeks) {
      if (!is_full()) COT_CO_TRY(co_await ConsumeFrom(&peek));
    }
  }
  co_return std::move(rows_);
}

// Reading them in the transaction would make it conflict with the consumers of other partitions.
Task<SqlStatus> Consumer::ReadOffsets(std::vector<Peek>* peeks) {
  std::vector<std::string> keys;
  keys.reserve(peeks->size());
  for (const Peek& peek : *peeks) keys.push_back(group_.KeyOf(peek.partition));
  Work reader(x_.session.database, txn::Isolation::kReadCommitted);
  Work& from = x_.work.effects()->has_sought ? x_.work : reader;
  COT_CO_ASSIGN(const auto values, co_await from.GetMany(std::move(keys)));
  for (std::size_t i = 0; i < values.size(); ++i)
    COT_CO_TRY(ParseRelayRow(values[i].value_or(""), (*peeks)[i].consumed));
  co_return SqlStatus();
}

Task<void> Consumer::PeekAt(Peek* peek) {
  peek->page = co_await ReadNext(peek->partition, &peek->consumed);
  peek->from = FirstUnconsumed(peek->consumed);
}

Task<SqlResult<TopicPage>> Consumer::ReadNext(std::uint32_t partition,
                                              effects::Consumed* consumed) {
  for (;;) {
    COT_CO_ASSIGN(TopicPage page,
                  co_await ReadPageInStatement(&x_, group_.PartitionOf(partition),
                                               FirstUnconsumed(*consumed), kConsumePageBytes));
    if (!consumed->topic_id().empty() || consumed->next() >= page.extent.start) co_return page;
    consumed->set_next(page.extent.start);
  }
}

Task<SqlStatus> Consumer::ConsumeFrom(Peek* peek) {
  COT_CO_ASSIGN(TopicPage page, std::move(peek->page));
  const bool is_replaced =
      !peek->consumed.topic_id().empty() && !group_.IsOfThisTopic(peek->consumed);
  if (page.next == peek->from && peek->from >= page.extent.start && !is_replaced)
    co_return SqlStatus();
  COT_CO_ASSIGN(auto locked, co_await group_.Lock(peek->partition, txn::IfLocked::kSkip));
  if (!locked) co_return SqlStatus();
  effects::Consumed& consumed = *locked;
  if (consumed.topic_id().empty()) consumed.set_next(page.extent.start);
  for (bool has_page = FirstUnconsumed(consumed) == peek->from; !is_full(); has_page = false) {
    if (!has_page) {
      COT_CO_ASSIGN(page, co_await ReadNext(peek->partition, &consumed));
    }
    const std::int64_t from = FirstUnconsumed(consumed);
    if (from < page.extent.start) {
      co_return std::unexpected(group_.WithSeekHint(
          {.state = "72000",
           .message =
               fmt::format("offsets {} to {} of topic \"{}\", partition {}, were removed "
                           "before they were consumed",
                           from, page.extent.start - 1, group_.topic().name, peek->partition)},
          peek->partition));
    }
    // A record whose rows the statement cannot see waits for a later one.
    COT_CO_ASSIGN(const std::size_t visible, co_await CountWithinSnapshot(&x_, page.records));
    if (visible < page.records.size()) {
      page.next = page.extent.stable = page.records[visible].offset;
      page.records.resize(visible);
    }
    COT_CO_TRY(TakePage(page, consumed));
    consumed.set_topic_id(group_.TopicId());
    if (page.next == from || page.next >= page.extent.stable) break;
  }
  co_return co_await group_.StoreAndReport(peek->partition, std::move(consumed));
}

SqlStatus Consumer::TakePage(const TopicPage& page, effects::Consumed& consumed) {
  std::int64_t end = page.next;
  const TopicRecord* last = nullptr;
  for (const TopicRecord& record : page.records) {
    if (is_full()) {
      end = record.offset;
      break;
    }
    if (ConsumptionOf(consumed, record.offset) != Consumption::kNotConsumed) continue;
    COT_ASSIGN(rows_.emplace_back(), RowOfTopicRecord(record, group_.topic().name, as_bytes_));
    bytes_ += BytesOfTopicRecord(record);
    last = &record;
  }
  if (last != nullptr) SetWitness(consumed, *last);
  MarkConsumed(consumed, FirstUnconsumed(consumed), end);
  return {};
}

Call ConsumeAs(Row arguments, Execution* x, bool as_bytes) {
  COT_CO_ASSIGN(GroupOfTopic group,
                co_await OpenGroup(x, as_bytes ? "consume_bytes" : "consume", &arguments, 2));
  const std::int64_t most = arguments[2].is_null() ? kConsumeDefault : arguments[2].integer();
  if (most < 1) co_return Refuse("22023", "argument \"max\" must be at least 1");
  Consumer consumer(group, static_cast<std::size_t>(most), as_bytes);
  COT_CO_ASSIGN(std::vector<Row> rows, co_await consumer.Run());
  co_return SessionRecords(TopicOutputs(as_bytes), std::move(rows));
}

/// The offset that coterie.seek means.
Task<SqlResult<std::int64_t>> FindSeekTarget(GroupOfTopic* group, std::uint32_t partition,
                                             std::int64_t offset) {
  COT_CO_ASSIGN(const TopicPage page,
                co_await ReadPageInStatement(&group->execution(), group->PartitionOf(partition),
                                             node::Queues::kEnd, 1));
  if (offset == kSeekEarliest) co_return page.extent.start;
  if (offset == kSeekLatest) co_return page.extent.stable;
  if (offset >= page.extent.start && offset <= page.extent.end) co_return offset;
  SqlError error = NoSuchOffset(group->PartitionOf(partition), offset);
  error.detail = fmt::format("It begins at {} and ends at {}.", page.extent.start, page.extent.end);
  co_return std::unexpected(std::move(error));
}

}  // namespace

Call Consume(Row arguments, Execution* x) { return ConsumeAs(std::move(arguments), x, false); }

Call ConsumeBytes(Row arguments, Execution* x) { return ConsumeAs(std::move(arguments), x, true); }

Call Consumed(Row arguments, Execution* x) {
  COT_CO_ASSIGN(GroupOfTopic group, co_await OpenGroup(x, "consumed", &arguments, 4));
  COT_CO_ASSIGN(const std::uint32_t partition,
                CheckPartitionOf(group.topic(), arguments[2].integer()));
  const std::int64_t offset = arguments[3].integer();
  COT_CO_ASSIGN(const TopicPage own,
                co_await ReadExistingOffset(x, group.PartitionOf(partition), offset));
  COT_CO_TRY(co_await CheckWithinSnapshot(x, &own));
  COT_CO_ASSIGN(auto locked, co_await group.Lock(partition, txn::IfLocked::kWait));
  effects::Consumed consumed = std::move(locked).value_or(effects::Consumed());
  const Consumption before = ConsumptionOf(consumed, offset);
  if (before == Consumption::kConsumed) co_return Datum(false);
  if (before == Consumption::kForgotten) {
    co_return std::unexpected(SqlError{
        .state = "55000",
        .message = fmt::format("it is no longer known whether offset {} was consumed", offset),
        .detail = fmt::format("The group has skipped records in more than {} places since then.",
                              kConsumedGapsMax)});
  }
  // The markers and aborted records of Kafka's transactions leave no gap.
  if (offset > consumed.next()) {
    COT_CO_ASSIGN(const TopicPage gap, co_await ReadPageInStatement(x, group.PartitionOf(partition),
                                                                    consumed.next(), 1));
    const std::int64_t first = gap.records.empty() ? gap.next : gap.records.front().offset;
    MarkConsumed(consumed, consumed.next(), std::min(first, offset));
  }
  MarkConsumed(consumed, offset, offset + 1);
  if (!own.records.empty()) SetWitness(consumed, own.records.front());
  COT_CO_TRY(group.Store(partition, std::move(consumed)));
  co_return Datum(true);
}

Call Seek(Row arguments, Execution* x) {
  COT_CO_ASSIGN(GroupOfTopic group, co_await OpenGroup(x, "seek", &arguments, 2));
  std::uint32_t partition = 0;
  std::uint32_t end = group.topic().partitions;
  if (!arguments[2].is_null()) {
    COT_CO_ASSIGN(partition, CheckPartitionOf(group.topic(), arguments[2].integer()));
    end = partition + 1;
  }
  const std::int64_t wanted = arguments[3].is_null() ? kSeekEarliest : arguments[3].integer();
  x->work.effects()->has_sought = true;
  for (; partition < end; ++partition) {
    COT_CO_TRY(co_await LockRelayRow(x, group.KeyOf(partition), txn::IfLocked::kWait));
    COT_CO_ASSIGN(const std::int64_t offset, co_await FindSeekTarget(&group, partition, wanted));
    effects::Consumed consumed;
    consumed.set_next(offset);
    // The last offset may be a transaction's marker, which is no witness.
    COT_CO_ASSIGN(const TopicPage before,
                  co_await ReadPageInStatement(x, group.PartitionOf(partition),
                                               std::max<std::int64_t>(offset - 2, 0), 1));
    if (!before.records.empty()) SetWitness(consumed, before.records.front());
    COT_CO_TRY(co_await group.StoreAndReport(partition, std::move(consumed)));
  }
  co_return Datum::Text("");
}

}  // namespace coterie::sql::effect_calls
