#include "sql/run/large_rows.h"

#include <fmt/format.h>

#include <utility>

#include "base/coding.h"
#include "sql/catalog/layout.h"
#include "sql/run/row_version.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kRowHeadBytesMax = 8U << 10;
constexpr int kLargeRowReadsMax = 10;

using LoadedRow = SqlResult<std::optional<std::string>>;

/// For ReadChunks.
struct SnapshotChunks {
  Execution* x;
  auto GetMany(std::vector<std::string> keys) const {
    return x->work.GetMany(std::move(keys), &x->snapshot);
  }
};

SqlResult<LargeRow> DecodeLargeRow(std::string_view stored) {
  std::optional<LargeRow> row = LargeRow::Decode(stored);
  if (!row) return Refuse("XX001", "a record of the database cannot be read");
  return std::move(*row);
}

std::string EncodeRowHead(const Table& table, const Row& row) {
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < table.types.size(); ++count) {
    bytes += BytesOf(row[count]);
    if (bytes > kRowHeadBytesMax) break;
  }
  return EncodeValues(std::span(table.types).first(count), std::span(row).first(count));
}

}  // namespace

bool MayBeLarge(std::span<const Datum> row) {
  std::size_t bytes = 0;
  for (const Datum& value : row) {
    if (value.sharers() > 0) bytes += BytesOf(value);
  }
  return bytes > kInlineRowBytesMax;
}

Task<SqlStatus> PutLargeRow(Execution* x, const Table* table, std::string key, const Row* row) {
  std::string encoded = EncodeStoredRow(*x, *table, *row);
  if (encoded.size() <= kInlineRowBytesMax) {
    COT_CO_TRY(x->work.Put(std::move(key), std::move(encoded)));
    co_return co_await x->work.Flush();
  }
  if (encoded.size() > kRowBytesMax) {
    co_return Refuse("54000", fmt::format("row is too big: size {}, maximum size {}",
                                          encoded.size(), kRowBytesMax));
  }
  LargeRow large{
      .bytes = encoded.size(), .id = {}, .key = key, .head = EncodeRowHead(*table, *row)};
  PutFixed64(large.id, x->world.random().Next());
  PutFixed64(large.id, x->world.random().Next());
  for (std::size_t i = 0; i < large.chunks(); ++i) {
    if (x->work.IsFull()) COT_CO_TRY(co_await x->work.Flush());
    COT_CO_TRY(x->work.Put(large.ChunkKey(i), encoded.substr(i * kChunkBytes, kChunkBytes)));
    x->Spend(kChunkBytes);
    if (x->Count(0)) COT_CO_TRY(co_await x->Rest());
  }
  co_return x->work.Put(std::move(key), large.Encode());
}

Task<SqlStatus> RemoveChunks(Execution* x, std::string key) {
  COT_CO_ASSIGN(const std::optional<std::string> stored, co_await x->work.Get(std::move(key)));
  if (!stored || !IsLargeRow(*stored)) co_return SqlStatus();
  COT_CO_ASSIGN(const LargeRow large, DecodeLargeRow(*stored));
  for (std::size_t i = 0; i < large.chunks(); ++i) COT_CO_TRY(x->work.Remove(large.ChunkKey(i)));
  co_return SqlStatus();
}

std::optional<std::string> HeadOfLargeRow(std::string_view stored, std::size_t columns) {
  std::optional<LargeRow> large = LargeRow::Decode(stored);
  StoredValues head;
  if (!large || !OpenStored(kColumnsMax, large->head, &head) || head.count < columns)
    return std::nullopt;
  return std::move(large->head);
}

// The description and the chunks are read in different requests, which need not see one moment: a
// lock returns the newest version, and the transaction may have changed the row in between.
Task<SqlResult<bool>> LoadLargeRow(Execution* x, std::string* stored, std::size_t columns) {
  for (int reads = 0; IsLargeRow(*stored); ++reads) {
    if (reads == kLargeRowReadsMax)
      co_return Refuse("40001", "could not serialize access due to concurrent update");
    COT_CO_TRY(x->session.CheckRunning());
    COT_CO_ASSIGN(const LargeRow large, DecodeLargeRow(*stored));
    std::optional<std::string> row = HeadOfLargeRow(*stored, columns);
    if (!row) {
      COT_CO_TRY(co_await x->Reserve(2 * large.bytes));  // the record, and its values
      COT_CO_ASSIGN(row, co_await ReadChunks<LoadedRow>(&x->work, &large));
    }
    if (!row) {
      const SnapshotChunks earlier{x};
      COT_CO_ASSIGN(row, co_await ReadChunks<LoadedRow>(&earlier, &large));
    }
    Work latest(x->session.database, txn::Isolation::kReadCommitted);
    latest.ChargeTo(x->session.memory);
    if (!row) {
      COT_CO_TRY(latest.BeginStatement());
      COT_CO_ASSIGN(row, co_await ReadChunks<LoadedRow>(&latest, &large));
    }
    if (!row) {
      COT_CO_ASSIGN(row, co_await x->work.Get(large.key));
    }
    if (row == *stored && x->work.isolation() == txn::Isolation::kReadCommitted) {
      COT_CO_TRY(latest.BeginStatement());
      COT_CO_ASSIGN(row, co_await latest.Get(large.key));
    }
    if (!row) co_return false;
    if (*row == *stored) co_return Refuse("XX001", "a chunk of a large row is missing");
    *stored = std::move(*row);
  }
  x->Spend(stored->size());
  co_return true;
}

}  // namespace coterie::sql
