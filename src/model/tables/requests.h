#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/varint_reader.h"
#include "model/tables/cell.h"

// Reads and writes of one shard, as values and as bytes.
namespace coterie::tables {

/// A table as the client of a request knew it. A replica that knows a newer definition refuses.
struct TableVersion {
  TableId id = 0;
  std::uint64_t revision = 0;
  friend bool operator==(const TableVersion&, const TableVersion&) = default;
};

struct RecordUpdate {
  std::string key;
  std::string fields;  ///< a crdt LWW map of cells, without dots
};

struct CounterUpdate {
  std::string row;  ///< as for RowKey
  ColumnId column = 0;
  std::int64_t amount = 0;
};

/// Applied atomically, as one mutation.
struct WriteRequest {
  std::vector<TableVersion> tables;
  std::vector<RecordUpdate> records;
  std::vector<CounterUpdate> counters;

  bool empty() const { return records.empty() && counters.empty(); }
  std::size_t Bytes() const;
};

/// The cells from which the entries of a view or index have their timestamps.
struct EntrySource {
  TableId table = 0;
  std::optional<ColumnId> column{};  ///< of an index; a view's entries name their columns
  bool is_static = false;
};

struct ReadRequest {
  TableVersion table;
  /// The partitions whose IDs are in [from, to); `to` "": to the end. With `single`, only `from`.
  std::string from;
  std::string to;
  bool single = false;
  std::vector<Slice> slices{Slice()};  ///< ascending and disjoint
  bool reverse = false;                ///< the order of the rows in each partition
  /// Where to continue in the partition `from`: a Partition::resume.
  std::optional<std::string> resume;
  std::uint32_t rows_max = UINT32_MAX;
  std::uint32_t partition_rows_max = UINT32_MAX;
  std::uint64_t now_s = 0;  ///< what has expired by then is left out
  /// For `coterie recover`: a replica that has stopped serving for a split responds too.
  bool salvage = false;
  /// For a read of entries: the replica may leave out those that are stale.
  std::optional<EntrySource> entries_of{};
};

struct Cell {
  ColumnId column = 0;
  std::optional<std::string> path;  ///< of an element of a collection
  std::string value;
  Timestamp timestamp = 0;
  std::uint64_t expires_s = 0;  ///< 0: never
};

/// What is live of a row.
struct Row {
  std::string clustering;
  std::optional<Cell> marker;  ///< written by INSERT; it keeps a row without values alive
  std::vector<Cell> cells;     ///< by column, then by path
  bool empty() const { return !marker && cells.empty(); }
  /// Of memory, roughly.
  std::size_t Bytes() const;
};

struct Partition {
  std::string id;
  Row statics;
  std::vector<Row> rows;
  std::optional<std::string> resume;  ///< there may be more rows, beyond this clustering bound
  std::size_t Bytes() const;
};

struct ReadReply {
  std::vector<Partition> partitions;  ///< those without live data are left out
  std::optional<std::string> next;    ///< there may be more partitions, from this ID on
};

/// The Partition::resume that continues after the row with this clustering key.
inline std::string ResumeAfter(std::string_view clustering, bool reverse) {
  return reverse ? std::string(clustering) : std::string(clustering) + kAfterPrefix;
}
/// The Partition::resume after which no row follows.
inline std::string ResumeAtEnd(bool reverse) { return ResumeAfter("", reverse); }
/// The slices of `request` that remain to be read in a partition, in ascending order.
std::vector<Slice> RemainingSlices(const ReadRequest& request, std::string_view partition);

void Put(std::string& out, const WriteRequest& request);
void Put(std::string& out, const ReadRequest& request);
void Put(std::string& out, const ReadReply& reply);
// The caller checks `in` afterwards.
WriteRequest GetWriteRequest(VarintReader& in);
ReadRequest GetReadRequest(VarintReader& in);
ReadReply GetReadReply(VarintReader& in);

}  // namespace coterie::tables
