#include "model/tables/requests.h"

#include <algorithm>

namespace coterie::tables {
namespace {

constexpr std::uint64_t kSingleFlag = 1;
/// Only sent for a shard that is being split.
constexpr std::uint64_t kSalvageFlag = 2;
constexpr std::uint64_t kEntriesFlag = 4;

void PutOptional(std::string& out, const std::optional<std::string>& bytes) {
  PutVarint(out, bytes.has_value());
  if (bytes) PutLengthPrefixed(out, *bytes);
}

std::optional<std::string> GetOptional(VarintReader& in) {
  return in.Flag() ? std::optional(in.Bytes()) : std::nullopt;
}

void PutVersion(std::string& out, const TableVersion& table) {
  PutVarint(out, table.id);
  PutVarint(out, table.revision);
}

TableVersion GetVersion(VarintReader& in) { return {in.Varint(), in.Varint()}; }

void PutEntrySource(std::string& out, const EntrySource& source) {
  PutVarint(out, source.table);
  PutVarint(out, source.column.has_value());
  if (source.column) PutVarint(out, *source.column);
  PutVarint(out, source.is_static);
}

EntrySource GetEntrySource(VarintReader& in) {
  return {.table = in.Varint(),
          .column = in.Flag() ? std::optional(in.Varint32()) : std::nullopt,
          .is_static = in.Flag()};
}

void PutCell(std::string& out, const Cell& cell) {
  PutVarint(out, cell.column);
  PutOptional(out, cell.path);
  PutLengthPrefixed(out, cell.value);
  PutVarint(out, static_cast<std::uint64_t>(cell.timestamp));
  PutVarint(out, cell.expires_s);
}

Cell GetCell(VarintReader& in) {
  return {in.Varint32(), GetOptional(in), in.Bytes(), in.Signed(), in.Varint()};
}

void PutRow(std::string& out, const Row& row) {
  PutLengthPrefixed(out, row.clustering);
  PutVarint(out, row.marker.has_value());
  if (row.marker) PutCell(out, *row.marker);
  PutList(out, row.cells, [&](const Cell& cell) { PutCell(out, cell); });
}

Row GetRow(VarintReader& in) {
  return {in.Bytes(), in.Flag() ? std::optional(GetCell(in)) : std::nullopt,
          in.List([&] { return GetCell(in); })};
}

}  // namespace

std::size_t Row::Bytes() const {
  std::size_t bytes = sizeof(Row) + clustering.size();
  for (const Cell& cell : cells) {
    bytes += sizeof cell + cell.value.size() + (cell.path ? cell.path->size() : 0);
  }
  return bytes;
}

std::size_t Partition::Bytes() const {
  std::size_t bytes = id.size() + statics.Bytes();
  for (const Row& row : rows) bytes += row.Bytes();
  return bytes;
}

std::size_t WriteRequest::Bytes() const {
  constexpr std::size_t kOverhead = 16;
  std::size_t bytes = 0;
  for (const RecordUpdate& record : records) {
    bytes += record.key.size() + record.fields.size() + kOverhead;
  }
  for (const CounterUpdate& counter : counters) bytes += counter.row.size() + 4 * kOverhead;
  return bytes;
}

std::vector<Slice> RemainingSlices(const ReadRequest& request, std::string_view partition) {
  std::vector<Slice> slices = request.slices;
  if (!request.resume || partition != request.from) return slices;
  for (Slice& slice : slices) {
    if (request.reverse) {
      slice.end = std::min(slice.end, *request.resume);
    } else {
      slice.begin = std::max(slice.begin, *request.resume);
    }
  }
  std::erase_if(slices, [](const Slice& slice) { return slice.empty(); });
  return slices;
}

void Put(std::string& out, const WriteRequest& request) {
  PutList(out, request.tables, [&](const TableVersion& table) { PutVersion(out, table); });
  PutList(out, request.records, [&](const RecordUpdate& record) {
    PutLengthPrefixed(out, record.key);
    PutLengthPrefixed(out, record.fields);
  });
  PutList(out, request.counters, [&](const CounterUpdate& counter) {
    PutLengthPrefixed(out, counter.row);
    PutVarint(out, counter.column);
    PutVarint(out, static_cast<std::uint64_t>(counter.amount));
  });
}

WriteRequest GetWriteRequest(VarintReader& in) {
  return {in.List([&] { return GetVersion(in); }),
          in.List([&] { return RecordUpdate{in.Bytes(), in.Bytes()}; }),
          in.List([&] { return CounterUpdate{in.Bytes(), in.Varint32(), in.Signed()}; })};
}

void Put(std::string& out, const ReadRequest& request) {
  PutVersion(out, request.table);
  PutLengthPrefixed(out, request.from);
  PutLengthPrefixed(out, request.to);
  PutVarint(out, (request.single ? kSingleFlag : 0) | (request.salvage ? kSalvageFlag : 0) |
                     (request.entries_of ? kEntriesFlag : 0));
  PutList(out, request.slices, [&](const Slice& slice) {
    PutLengthPrefixed(out, slice.begin);
    PutLengthPrefixed(out, slice.end);
  });
  PutVarint(out, request.reverse);
  PutOptional(out, request.resume);
  PutVarint(out, request.rows_max);
  PutVarint(out, request.partition_rows_max);
  PutVarint(out, request.now_s);
  if (request.entries_of) PutEntrySource(out, *request.entries_of);
}

ReadRequest GetReadRequest(VarintReader& in) {
  const TableVersion table = GetVersion(in);
  std::string from = in.Bytes();
  std::string to = in.Bytes();
  const std::uint64_t flags = in.Varint();
  return {
      .table = table,
      .from = std::move(from),
      .to = std::move(to),
      .single = (flags & kSingleFlag) != 0,
      .slices = in.List([&] { return Slice{in.Bytes(), in.Bytes()}; }),
      .reverse = in.Flag(),
      .resume = GetOptional(in),
      .rows_max = in.Varint32(),
      .partition_rows_max = in.Varint32(),
      .now_s = in.Varint(),
      .salvage = (flags & kSalvageFlag) != 0,
      .entries_of = (flags & kEntriesFlag) != 0 ? std::optional(GetEntrySource(in)) : std::nullopt};
}

void Put(std::string& out, const ReadReply& reply) {
  PutList(out, reply.partitions, [&](const Partition& partition) {
    PutLengthPrefixed(out, partition.id);
    PutRow(out, partition.statics);
    PutList(out, partition.rows, [&](const Row& row) { PutRow(out, row); });
    PutOptional(out, partition.resume);
  });
  PutOptional(out, reply.next);
}

ReadReply GetReadReply(VarintReader& in) {
  const auto partition = [&] {
    return Partition{in.Bytes(), GetRow(in), in.List([&] { return GetRow(in); }), GetOptional(in)};
  };
  return {in.List(partition), GetOptional(in)};
}

}  // namespace coterie::tables
