#include "service/redis/log_prewriter.h"

#include <algorithm>

#include "base/knob.h"
#include "model/kv/minitransaction.h"
#include "model/redis/commands/sliced_run.h"

namespace coterie::redis::ordered {
namespace {

// Of one transaction, which a replica applies in one event-loop iteration.
constexpr Knob kPrewrittenRecordsMax{"redis.prewritten_records", 2048, 8};
constexpr std::size_t kPrewrittenBytesMax = 256U << 10;
constexpr Duration kPrewriteTimeout = 30s;

}  // namespace

void LogPrewriter::Begin(const Identity& owner) {
  owner_ = owner;
  marked_ = false;
  pending_.clear();
  pending_bytes_ = 0;
  objects_.kv().options.term = objects_.leading_term;
}

void LogPrewriter::Put(std::string record, std::string value) {
  const std::size_t bytes = record.size() + value.size();
  if (pending_.size() >= kPrewrittenRecordsMax.value() ||
      pending_bytes_ + bytes > kPrewrittenBytesMax) {
    Flush();
  }
  pending_.push_back({std::move(record), std::move(value)});
  pending_bytes_ += bytes;
}

void LogPrewriter::Finish() {
  Flush();
  KvTransaction& kv = objects_.kv();
  if (kv.error()) return;
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace != nullptr) records_.ShowPrewritten(keyspace->store(), owner_);
  const std::string mark = DroppedRecord(owner_);
  if (!kv.Get(mark)) return kv.Refuse(Lose().error());
  kv.Erase(mark);
}

void LogPrewriter::Flush() {
  if (!objects_.kv().error()) objects_.sliced->Await(ProposePending());
  pending_.clear();
  pending_bytes_ = 0;
}

std::unexpected<Error> LogPrewriter::Lose() {
  lost_ = true;
  return Fail(ErrorCode::kContended, "a large command");
}

runtime::Task<Status> LogPrewriter::ProposePending() {
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace == nullptr) co_return Lose();
  const std::string mark = DroppedRecord(owner_);
  kv::Revision marked_at = 0;
  COT_CO_TRY(keyspace->store().VisitRange(mark, "", [&marked_at](auto, auto, kv::Revision at) {
    marked_at = at;
    return false;
  }));
  if (marked_ != (marked_at != 0)) co_return Lose();
  std::vector<std::pair<std::string_view, std::string_view>> sorted;
  sorted.reserve(pending_.size() + 1);
  for (const auto& [record, value] : pending_) sorted.emplace_back(record, value);
  sorted.emplace_back(mark, std::string_view());
  std::ranges::sort(sorted);
  std::string items;
  for (const auto& [record, value] : sorted) {
    if (marked_ && record == mark) {
      kv::AppendItem(items, {.key = record, .compared = marked_at});
    } else {
      kv::AppendItem(items,
                     {.key = record, .absent = true, .fate = kv::MiniItem::kPut, .value = value});
    }
  }
  std::string command = kv::EncodeMinitransaction(
      {.decided_at = keyspace->store().revision(), .events_together = true, .items = items});
  kv::AppendOptions(command, {.term = objects_.leading_term, .stored = true});
  auto answer =
      co_await keyspace->replica().Propose(std::move(command), world_.Now() + kPrewriteTimeout);
  if (!answer) {
    answer.error().outcome = Outcome::kNotApplied;  // at most, it has left garbage
    co_return std::unexpected(std::move(answer.error()));
  }
  COT_CO_ASSIGN(const bool written, Succeeded(**answer));
  if (!written) co_return Lose();
  marked_ = true;
  history_.OnChange(pending_bytes_);
  co_return Ok();
}

}  // namespace coterie::redis::ordered
