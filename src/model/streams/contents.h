#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "coterie/streams.pb.h"
#include "storage/engine.h"

// What there is of a partition, as a backup has it: rows that do not name the partition's slot.
//
//     space u8 | rest of the key (length, bytes) | value (length, bytes)
//
// Spaces are those of layout.h: batches as their producers sent them, aborted transactions, and
// what its queues know. Those of kPartitions say where the partition begins and ends.
namespace coterie::streams {

struct ContentRow {
  char space = 0;
  std::string_view rest;  ///< of a batch, or an aborted transaction: its offset
  std::string_view value;
};
void Append(const ContentRow& row, std::string& out);
/// Takes the first off `rows`; nullopt: there is none, or none that a partition can have.
std::optional<ContentRow> NextRow(std::string_view& rows);

/// Reads them in steps. What transactions that are open have written is not there, as if they had
/// been aborted; what consumers of queues have is free. Producers are not remembered.
class ContentsReader {
 public:
  /// By producer, the offset from which its transactions are left out.
  using Omitted = std::map<std::int64_t, std::int64_t>;

  /// None may change, and all outlive it. `view` null: the latest state. `partition`: a
  /// layout::PartitionName.
  ContentsReader(const storage::Engine& engine, const storage::ReadView* view,
                 std::string partition, Omitted omitted = {})
      : engine_(engine), view_(view), name_(std::move(partition)), omitted_(std::move(omitted)) {}

  /// Leaves out the batches and aborted transactions before this offset. Before the first read.
  void SkipTo(std::int64_t offset) { from_ = offset; }
  /// Once a row was read, it includes the open transactions.
  const Omitted& omitted() const { return omitted_; }

  using Visit = std::function<void(const ContentRow& row)>;
  /// Goes on over some rows, for about a millisecond; false: that was all. Errors: kCorruptState,
  /// kIo.
  Result<bool> ReadSome(const Visit& visit);

 private:
  Status Give(std::string_view key, std::string_view value, const Visit& visit);
  Status GiveBatch(std::string_view value, const Visit& visit);
  void GiveExtent(std::int64_t end, const Visit& visit) const;

  const storage::Engine& engine_;
  const storage::ReadView* const view_;
  const std::string name_;
  Omitted omitted_;  // with the open transactions
  std::int64_t from_ = 0;
  std::optional<PartitionRecord> partition_;
  std::optional<std::int64_t> first_;  // of the first batch, once that is known
  std::size_t space_ = 0;              // that it goes on in,
  std::string next_;                   // at this key
};

}  // namespace coterie::streams
