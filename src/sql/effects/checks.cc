#include "sql/effects/checks.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "service/relay/layout.h"
#include "service/relay/relay_client.h"
#include "sql/external/batch_inflater.h"
#include "sql/run/lock_keys.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kEffectRequestTimeout = 10s;
constexpr Duration kBacklogRefreshTimeout = 1s;
/// A replica may briefly report less than a client has already read.
constexpr int kOffsetLookups = 4;
constexpr Duration kOffsetLookupPause = 100ms;

/// `factor` multiplies the limit.
Task<SqlStatus> CheckRelayBacklog(Execution* x, std::size_t more, std::uint64_t factor) {
  const std::string& limit_text = x->session.settings.Get("coterie.backlog_limit");
  const auto limit = static_cast<std::uint64_t>(Kilobytes(limit_text).value_or(0)) * 1024 * factor;
  const std::uint64_t own = x->work.effects()->total_bytes() + more;
  node::RelayClient& relay = *ServicesOfEffects(*x).relay;
  const std::string& keyspace = x->session.database.keyspace();
  if (relay.BacklogOf(keyspace) + own <= limit) co_return SqlStatus();
  co_await relay.RefreshBacklog(keyspace, x->world.Now() + kBacklogRefreshTimeout);
  const std::uint64_t backlog = relay.BacklogOf(x->session.database.keyspace());
  if (backlog + own <= limit) co_return SqlStatus();
  co_return std::unexpected(SqlError{
      .state = "53400",
      .message = "the backlog of records and events would exceed coterie.backlog_limit",
      .detail = fmt::format("{} bytes wait for their destinations, and this transaction has {}. "
                            "The limit is {} bytes.",
                            backlog, own, limit),
      .hint = "\"coterie jobs\" shows which destination is failing."});
}

}  // namespace

SqlStatus CheckHasRelay(const SessionState& session, std::string_view function) {
  const Database::Host& host = session.database.host;
  if (host.services == nullptr || host.services->relay == nullptr)
    return Refuse("0A000", fmt::format("coterie.{}() is not available on this node", function));
  return {};
}

Task<SqlStatus> BeginEffects(Execution* x, std::string_view function, const Row* arguments,
                             std::span<const std::string_view> required) {
  COT_CO_TRY(CheckHasRelay(x->session, function));
  if (x->session.settings.IsOn("transaction_read_only")) {
    co_return Refuse(
        "25006", fmt::format("cannot execute coterie.{}() in a read-only transaction", function));
  }
  COT_CO_TRY(CheckMayChange(x->session));
  for (std::size_t i = 0; i < required.size(); ++i) {
    if (!(*arguments)[i].is_null()) continue;
    co_return Refuse("22004", fmt::format("argument \"{}\" of coterie.{}() must not be null",
                                          required[i], function));
  }
  co_return co_await x->work.OpenEffects();
}

Task<SqlStatus> AddBoundedEffect(Execution* x, effects::Effect effect) {
  const std::size_t bytes = effect.ByteSizeLong();
  if (bytes > relay::kEffectBytesMax) {
    co_return Refuse(
        "54000", fmt::format("a record or event of {} bytes exceeds the limit of {} bytes", bytes,
                             relay::kEffectBytesMax));
  }
  // A destination that is down must not at once stop the consumers of other topics.
  const bool consumes = effect.has_offset() || effect.has_ack();
  COT_CO_TRY(co_await CheckRelayBacklog(x, bytes, consumes ? 2 : 1));
  co_return co_await x->work.AddEffect(std::move(effect));
}

SqlResult<std::uint32_t> CheckPartitionOf(const node::StreamInfo& topic, std::int64_t partition) {
  if (partition >= 0 && std::cmp_less(partition, topic.partitions))
    return static_cast<std::uint32_t>(partition);
  return std::unexpected(
      SqlError{.state = "22023",
               .message = fmt::format("topic \"{}\" has no partition {}", topic.name, partition),
               .detail = fmt::format("Its partitions are 0 to {}.", topic.partitions - 1)});
}

Task<SqlResult<TopicPage>> ReadPageInStatement(Execution* x, node::StreamPartition partition,
                                               std::int64_t from, std::size_t bytes) {
  COT_CO_TRY(x->session.CheckRunning());
  BatchInflater inflater(x->world, x->session.memory);
  Result<TopicPage> page = co_await ReadTopicPage(ServicesOfEffects(*x).queues, &inflater,
                                                  partition, from, bytes, EffectDeadline(*x));
  if (page) co_return std::move(*page);
  // A read has no effect, so its failure must not pass for an unknown commit.
  page.error().outcome = Outcome::kNotApplied;
  if (SqlError error = ErrorOf(page.error()); error.state == "53200")
    co_return std::unexpected(std::move(error));
  co_return std::unexpected(
      SqlError{.state = page.error().code == ErrorCode::kNoStream ? "42704" : "58000",
               .message = fmt::format("could not read partition {} of topic \"{}\"",
                                      partition.number, partition.stream),
               .detail = Describe(page.error())});
}

SqlError NoSuchOffset(const node::StreamPartition& partition, std::int64_t offset) {
  return {.state = "22023",
          .message = fmt::format("partition {} of topic \"{}\" has no offset {}", partition.number,
                                 partition.stream, offset)};
}

Task<SqlResult<TopicPage>> ReadExistingOffset(Execution* x, node::StreamPartition partition,
                                              std::int64_t offset) {
  for (int lookup = 1; offset >= 0; ++lookup) {
    COT_CO_ASSIGN(TopicPage page, co_await ReadPageInStatement(x, partition, offset, 1));
    if (offset < page.extent.end) co_return page;
    if (lookup == kOffsetLookups) break;
    co_await runtime::Sleep(x->world.executor(), kOffsetLookupPause);
  }
  co_return std::unexpected(NoSuchOffset(partition, offset));
}

Task<SqlResult<std::size_t>> CountWithinSnapshot(Execution* x,
                                                 std::span<const TopicRecord> records) {
  const std::int64_t own = ServicesOfEffects(*x).relay->ProducerOf(x->session.database.keyspace());
  // A serializable transaction moves past the publisher at its commit, or fails there.
  if (x->work.isolation() == txn::Isolation::kSerializable ||
      std::ranges::count(records, own, &TopicRecord::producer) == 0) {
    co_return records.size();
  }
  COT_CO_ASSIGN(const auto stored, co_await x->work.Get(relay::StateKey(), &x->snapshot));
  effects::RelayState state;
  COT_CO_TRY(ParseRelayRow(stored.value_or(""), state));
  const auto is_newer = [&](const TopicRecord& one) {
    return one.producer == own && one.relay_batch > state.last_number();
  };
  co_return static_cast<std::size_t>(std::ranges::find_if(records, is_newer) - records.begin());
}

Task<SqlStatus> CheckWithinSnapshot(Execution* x, const TopicPage* page) {
  if (x->work.isolation() != txn::Isolation::kSnapshot || page->records.empty())
    co_return SqlStatus();
  COT_CO_ASSIGN(const std::size_t count,
                co_await CountWithinSnapshot(x, std::span(page->records).first(1)));
  if (count == 1) co_return SqlStatus();
  co_return std::unexpected(
      SqlError{.state = "40001",
               .message = "could not serialize access: the record is newer than the snapshot",
               .hint = "The transaction might succeed if retried."});
}

std::uint64_t HashOfTopicRecord(const TopicRecord& record) {
  auto hash = static_cast<std::uint64_t>(record.time_ms);
  for (const auto* const part : {&record.key, &record.value}) {
    if (*part) hash = XXH3_64bits_withSeed((*part)->data(), (*part)->size(), hash);
  }
  return hash | 1U;
}

Task<SqlResult<std::optional<std::string>>> LockRelayRow(Execution* x, std::string key,
                                                         txn::IfLocked if_locked) {
  std::vector<std::string> keys;
  keys.push_back(std::move(key));
  COT_CO_ASSIGN(const Work::Held held,
                co_await LockKeys(x, std::move(keys), txn::LockMode::kExclusive, if_locked));
  if (held.empty()) co_return std::optional<std::string>();
  co_return std::optional(held.begin()->second.value_or(""));
}

SqlStatus ParseRelayRow(const std::string& value, google::protobuf::MessageLite& out) {
  if (out.ParseFromString(value)) return {};
  return Refuse("XX001", "a record of the database's relay cannot be read");
}

Instant EffectDeadline(const Execution& x) {
  return std::min(x.session.deadline.value_or(Instant::max()),
                  x.world.Now() + kEffectRequestTimeout);
}

}  // namespace coterie::sql
