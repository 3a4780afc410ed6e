#pragma once

#include <functional>
#include <optional>
#include <string>
#include <type_traits>

#include "base/knob.h"
#include "node/kind/ranges.h"
#include "service/files/pass_job.h"
#include "service/files/service.h"

namespace coterie::files {

/// The most rows of one scan.
inline std::uint32_t PageRowsMax() {
  constexpr Knob kPageRows{"files.page_rows", 1024};
  return static_cast<std::uint32_t>(kPageRows.value());
}

/// One attempt of a transaction on the metadata keyspace.
struct Metadata {
  Service& service;
  node::RangeTransaction& rows;
  const std::uint64_t now_ms;
  EventRows& events;  ///< that it has written

  template <class Message>
  Task<Result<std::optional<Message>>> Get(std::string key) {
    COT_CO_ASSIGN(const std::optional<std::string> bytes, co_await rows.Get(std::move(key)));
    co_return ParseRow<Message>(bytes);
  }
  Status Put(std::string key, const google::protobuf::MessageLite& value) {
    return rows.Put(std::move(key), value.SerializeAsString());
  }
  /// Lists a blob for collection after `delay`.
  Status ScheduleCollection(std::string_view blob, Duration delay);
  /// Removes the row of an object or part. Its blobs stay for a while, for downloads in progress.
  /// Of those that are shared, it releases the references.
  Status Discard(std::string key, const Object& object);
  /// Removes the rows with the bytes of a chunk that came from a backup, if it is one.
  Status RemoveRestored(std::string_view id, const Chunk& chunk);
};

using TransactionBody = std::function<Task<FileStatus>(Metadata*)>;
/// Commits `body`, and runs it again after a conflict. Without the keyspace the error is
/// NoSuchBucket.
Task<FileStatus> RunTransaction(Service* service, TransactionBody body, txn::Isolation isolation);

namespace internal {
template <class T>
Task<FileStatus> StoreResult(Task<FileResult<T>> task, FileResult<T>* result) {
  *result = co_await std::move(task);
  if (!*result) co_return std::unexpected(result->error());
  co_return FileStatus();
}
}  // namespace internal

/// The same for `function(metadata, arguments...)`, with its result.
template <txn::Isolation kIsolation = txn::Isolation::kSerializable, class T, class... Arguments>
Task<FileResult<T>> Transact(Service* service,
                             Task<FileResult<T>> (*function)(Metadata*, Arguments...),
                             std::type_identity_t<Arguments>... arguments) {
  FileResult<T> result;
  const auto body = [&](Metadata* metadata) {
    return internal::StoreResult(function(metadata, arguments...), &result);
  };
  COT_CO_TRY(co_await RunTransaction(service, body, kIsolation));
  co_return result;
}
/// For a transaction that only reads, so that writers never make it start again.
inline constexpr txn::Isolation kReadOnly = txn::Isolation::kSnapshot;

/// Iterates over the rows in [begin, end), in pages that grow while it goes straight on.
class RowCursor {
 public:
  static constexpr std::uint32_t kPageRowsMin = 8;
  RowCursor(Metadata& metadata, std::string begin, std::string end,
            std::uint32_t first_page = kPageRowsMin)
      : rows_(&metadata.rows),
        page_{.next = std::move(begin)},
        end_(std::move(end)),
        page_rows_(first_page) {}
  /// Over all rows with a prefix.
  RowCursor(Metadata& metadata, const std::string& prefix);

  /// Null at the end. The row is valid until the next call of this.
  Task<Result<const txn::Item*>> Peek();
  /// Requires: Peek has returned a row.
  void Pop() {
    COT_ASSERT(position_ < page_.items.size());
    ++position_;
  }
  /// Only moves forward.
  void SkipTo(const std::string& key);

 private:
  node::RangeTransaction* rows_;
  txn::ScanPage page_;
  std::string end_;
  std::uint32_t page_rows_;
  std::size_t position_ = 0;
};

Task<FileResult<std::vector<std::optional<std::string>>>> ReadRows(Metadata* metadata,
                                                                   std::vector<std::string> keys);
Task<FileResult<txn::ScanPage>> ReadPage(Metadata* metadata, txn::ScanPart part);
/// Calls `visit` for each row in [begin, end), outside any transaction, until one fails. Each
/// page is a step of `job`, unless that is null.
Task<FileStatus> VisitRows(Service* service, std::string begin, std::string end,
                           std::function<Task<FileStatus>(const txn::Item*)> visit,
                           PassJob* job = nullptr);

}  // namespace coterie::files
