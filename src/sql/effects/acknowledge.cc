// coterie.ack: a queue's message is processed by exactly one committed transaction.
#include <fmt/format.h>

#include <array>
#include <string>
#include <utility>

#include "clock/wall_interval.h"
#include "node/route/queue_rules.h"
#include "service/relay/layout.h"
#include "sql/effects/checks.h"
#include "sql/effects/functions.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql::effect_calls {

Call Ack(Row arguments, Execution* x) {
  static constexpr std::array<std::string_view, 2> kRequired = {"queue", "receipt"};
  COT_CO_TRY(co_await BeginEffects(x, "ack", &arguments, kRequired));
  COT_CO_ASSIGN(const node::StreamInfo queue,
                co_await FindTopic(&x->session, arguments[0].text(), access::kRead));
  const auto receipt = node::ReadReceipt(arguments[1].text());
  if (!receipt || receipt->partition >= queue.partitions)
    co_return Refuse("22023", fmt::format("invalid receipt for queue \"{}\"", queue.name));
  node::StreamPartition partition{.stream = queue.name, .number = receipt->partition};
  COT_CO_ASSIGN(const TopicPage page,
                co_await ReadExistingOffset(x, std::move(partition), receipt->offset));
  COT_CO_TRY(co_await CheckWithinSnapshot(x, &page));
  const bool exists = !page.records.empty() && page.records.front().offset == receipt->offset;
  std::string key = relay::AckKey(queue.name, receipt->partition, receipt->offset);
  COT_CO_ASSIGN(const auto stored, co_await LockRelayRow(x, key, txn::IfLocked::kWait));
  effects::Acknowledged acked;
  COT_CO_TRY(ParseRelayRow(stored.value_or(""), acked));
  if (!exists && acked.hash() == 0) {
    co_return std::unexpected(
        SqlError{.state = "55000",
                 .message = fmt::format("queue \"{}\" no longer has this message", queue.name),
                 .detail = "It is not known whether another transaction has acknowledged it."});
  }
  if (!exists) co_return Datum(false);
  const std::uint64_t hash = HashOfTopicRecord(page.records.front());
  const bool is_first = acked.hash() != hash;
  if (is_first) {
    acked.set_hash(hash);
    acked.set_time_ms(clock::MiddleMs(x->world.DateNow()));
    COT_CO_TRY(x->work.Put(std::move(key), acked.SerializeAsString()));
  }
  effects::Effect effect;
  effects::Ack& ack = *effect.mutable_ack();
  ack.set_topic(queue.name);
  ack.set_queue(node::OwnQueueOf(queue.name));
  ack.set_partition(receipt->partition);
  ack.set_offset(receipt->offset);
  ack.set_receipt(receipt->receipt);
  COT_CO_TRY(co_await AddBoundedEffect(x, std::move(effect)));
  co_return Datum(is_first);
}

}  // namespace coterie::sql::effect_calls
