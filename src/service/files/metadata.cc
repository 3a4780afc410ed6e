#include "service/files/metadata.h"

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "model/files/redundancy.h"

namespace coterie::files {
namespace {

/// A longer `request_timeout` in the configuration of the node replaces it.
constexpr Duration kTransactionTimeout = 15s;

Task<Status> RunAttempt(Metadata metadata, const TransactionBody* body, FileStatus* refusal) {
  *refusal = co_await (*body)(&metadata);
  if (*refusal) co_return Ok();
  // The coordinator decides by the original error whether to start again.
  const std::optional<Error> cause = refusal->error().cause;
  if (cause) *refusal = {};
  co_return std::unexpected(cause.value_or(Error{ErrorCode::kInvalidArgument}));
}

}  // namespace

Status Metadata::ScheduleCollection(std::string_view blob, Duration delay) {
  rows.AllowWhenFull(RowKey(Table::kGarbage));
  Garbage garbage;
  garbage.set_due_ms(now_ms + delay / 1ms);
  return Put(RowKey(Table::kGarbage, blob), garbage);
}

Status Metadata::Discard(std::string key, const Object& object) {
  for (const Blob& blob : object.blobs()) {
    if (!blob.reference().empty()) {
      COT_TRY(rows.Put(ReferenceKey(Table::kReleased, blob), "released"));
    } else if (!blob.id().empty()) {
      COT_TRY(ScheduleCollection(blob.id(), service.config().chunk_delete_delay));
    }
  }
  return rows.Remove(std::move(key));
}

Status Metadata::RemoveRestored(std::string_view id, const Chunk& chunk) {
  const std::uint32_t cells =
      chunk.restored() ? CountStripes(chunk) * chunk.redundancy().data() : 0;
  for (std::uint32_t cell = 0; cell < cells; ++cell)
    COT_TRY(rows.Remove(RowKey(Table::kRestored, Numbered(id, cell))));
  return Ok();
}

Task<FileStatus> RunTransaction(Service* service, TransactionBody body, txn::Isolation isolation) {
  const Instant deadline =
      service->world().Now() + std::max(kTransactionTimeout, service->config().request_timeout);
  // Another node may just have created the first bucket.
  if (service->generation() == 0)
    COT_CO_TRY(co_await service->directory().control().Newest(deadline));
  if (service->generation() == 0) co_return NoSuchBucket();
  const runtime::MemoryAccount account(service->world(), runtime::MemoryConsumer::kFiles);
  FileStatus refusal;
  EventRows events;
  const auto attempt = [&](node::RangeTransaction& rows) {
    events.clear();
    rows.ChargeTo(account);
    return RunAttempt({*service, rows, service->NowMs(), events}, &body, &refusal);
  };
  const auto committed = co_await service->directory().ranges()->Run(keyspace::kFilesKeyspace,
                                                                     attempt, deadline, isolation);
  if (!committed && refusal) co_return std::unexpected(committed.error());
  if (committed && refusal) service->DeliverSoon(std::move(events));
  co_return refusal;
}

RowCursor::RowCursor(Metadata& metadata, const std::string& prefix)
    : RowCursor(metadata, prefix, PrefixEnd(prefix)) {}

Task<Result<const txn::Item*>> RowCursor::Peek() {
  while (position_ == page_.items.size()) {
    if (page_.next.empty() || page_.next >= end_) co_return nullptr;
    txn::ScanPart part{page_.next, end_, std::min(page_rows_, PageRowsMax())};
    COT_CO_ASSIGN(page_, co_await rows_->ScanSome(std::move(part)));
    position_ = 0;
    page_rows_ = std::min(page_rows_ * 8, PageRowsMax());
  }
  co_return &page_.items[position_];
}

void RowCursor::SkipTo(const std::string& key) {
  while (position_ < page_.items.size() && page_.items[position_].key() < key) ++position_;
  if (page_.next.empty() || key <= page_.next) return;
  page_.next = key;
  if (position_ > 0) page_rows_ = kPageRowsMin;
}

Task<FileResult<std::vector<std::optional<std::string>>>> ReadRows(Metadata* metadata,
                                                                   std::vector<std::string> keys) {
  co_return co_await metadata->rows.GetMany(std::move(keys));
}

Task<FileResult<txn::ScanPage>> ReadPage(Metadata* metadata, txn::ScanPart part) {
  // A read of a key that is never written fixes the snapshot. A scan would wait for every writer.
  COT_CO_TRY(co_await metadata->rows.Get(part.begin + '\0'));
  co_return co_await metadata->rows.ScanSome(std::move(part));
}

Task<FileStatus> VisitRows(Service* service, std::string begin, std::string end,
                           std::function<Task<FileStatus>(const txn::Item*)> visit, PassJob* job) {
  for (txn::ScanPart part{std::move(begin), std::move(end), PageRowsMax()};
       !part.begin.empty() && part.begin < part.end;) {
    COT_CO_ASSIGN(txn::ScanPage page, co_await Transact<kReadOnly>(service, ReadPage, part));
    for (const txn::Item& row : page.items) COT_CO_TRY(co_await visit(&row));
    part.begin = std::move(page.next);
    if (job != nullptr) {
      co_await job->Step();
    } else {
      co_await runtime::Yield(service->world().executor());
    }
  }
  co_return FileStatus();
}

}  // namespace coterie::files
