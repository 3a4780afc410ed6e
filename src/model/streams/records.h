#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::streams {

/// One record of a batch that is not compressed; its views are into that.
struct Record {
  std::int32_t offset_delta = 0;  ///< from the batch's base
  std::int64_t time_delta = 0;    ///< from the batch's first time
  std::optional<std::string_view> key{};
  std::optional<std::string_view> value{};  ///< with a key, none: the key is gone
  std::uint32_t headers = 0;                ///< how many there are
  std::string_view header_bytes{};
  std::string_view bytes{};  ///< all of it
};
using Headers = std::vector<std::pair<std::string_view, std::optional<std::string_view>>>;
/// nullopt: damaged.
std::optional<Headers> HeadersOf(const Record& record);

/// Goes through the records of a batch. Requires: ReadHead knows it, and it is not compressed.
class RecordReader {
 public:
  explicit RecordReader(std::string_view batch);
  /// nullopt: there are no more, or what follows is damaged.
  std::optional<Record> Next();
  /// All bytes were records. Requires: Next has answered nullopt.
  bool whole() const { return left_.empty(); }

 private:
  std::string_view left_;
};

inline constexpr std::int64_t kNoTimestamp = -1;

/// What a topic's settings need to know about the records of a batch.
struct RecordSummary {
  std::int64_t oldest_ms = INT64_MAX;  ///< of the records that have a timestamp
  std::int64_t newest_ms = kNoTimestamp;
  bool lacks_key = false;  ///< some record does
};
/// nullopt: the records are damaged, or are not those that the head announces, with offsets from 0
/// on. It is faster than a RecordReader, and has the same requirements.
std::optional<RecordSummary> SummarizeRecords(std::string_view batch);

/// Names the header of a record that queues give to nobody before a date, which is its value:
/// decimal milliseconds.
inline constexpr std::string_view kDueHeader = "coterie.due-ms";
/// By which Kafka's clients choose a key's partition, so that everybody agrees: its remainder.
std::uint32_t HashOfKey(std::string_view key);

struct NewRecord {
  std::optional<std::string_view> key{};
  std::optional<std::string_view> value{};
  Headers headers{};
  std::int64_t time_ms = 0;
};
/// Who writes a batch; by default nobody who has a number.
struct Writer {
  std::int64_t producer = -1;
  std::int16_t epoch = -1;
  std::int32_t sequence = -1;
  std::uint16_t attributes = 0;
};
/// An uncompressed batch of these, whose base is 0. Requires: there are some.
std::string MakeBatch(std::span<const NewRecord> records, Writer writer = {});
/// The control batch that says how a transaction has ended.
std::string MakeMarker(std::int64_t producer, std::int16_t epoch, bool committed,
                       std::int64_t at_ms);

}  // namespace coterie::streams
