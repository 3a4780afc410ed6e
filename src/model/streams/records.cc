#include "model/streams/records.h"

#include <algorithm>
#include <limits>

#include "base/assert.h"
#include "base/coding.h"
#include "model/streams/batch.h"

namespace coterie::streams {

namespace {

std::uint64_t ZigZag(std::int64_t n) {
  return (static_cast<std::uint64_t>(n) << 1) ^ static_cast<std::uint64_t>(n >> 63);
}
void PutSigned(std::string& out, std::int64_t n) { PutVarint(out, ZigZag(n)); }

// Every produced record passes the three functions that are always inlined. That keeps their
// arguments in registers, and drops the fields that a caller does not use.

/// False: damaged.
[[gnu::always_inline]] inline bool GetSigned(std::string_view& in, std::int64_t& out) {
  if (in.empty()) return false;
  std::uint64_t n = static_cast<unsigned char>(in[0]);
  if (n < 0x80) {
    in.remove_prefix(1);
  } else if (in.size() > 1 && static_cast<unsigned char>(in[1]) < 0x80) {
    n = (n & 0x7f) | std::uint64_t{static_cast<unsigned char>(in[1])} << 7;
    in.remove_prefix(2);
  } else {
    std::string_view rest = in;
    const auto longer = GetVarint(rest);
    if (!longer) return false;
    n = *longer;
    in = rest;
  }
  out = static_cast<std::int64_t>(n >> 1) ^ -static_cast<std::int64_t>(n & 1);
  return true;
}

/// Its length, -1 for none, and the bytes. False: damaged.
[[gnu::always_inline]] inline bool GetField(std::string_view& in,
                                            std::optional<std::string_view>& out) {
  std::int64_t length = 0;
  if (!GetSigned(in, length) || length < -1 || length > std::ssize(in)) return false;
  out.reset();
  if (length < 0) return true;
  out.emplace(in.data(), static_cast<std::size_t>(length));
  in.remove_prefix(out->size());
  return true;
}

/// False, and `left` is unchanged: it does not begin with a whole record.
[[gnu::always_inline]] inline bool TakeRecord(std::string_view& left, Record& record) {
  std::string_view in = left;
  std::int64_t length = 0;
  if (!GetSigned(in, length) || length < 1 || length > std::ssize(in)) return false;
  record.bytes = {left.data(), in.data() + length};
  in = {in.data() + 1, in.data() + length};  // without its attributes
  std::int64_t offset = 0;
  if (!GetSigned(in, record.time_delta) || !GetSigned(in, offset)) return false;
  if (offset < 0 || offset > std::numeric_limits<std::int32_t>::max()) return false;
  record.offset_delta = static_cast<std::int32_t>(offset);
  if (!GetField(in, record.key) || !GetField(in, record.value)) return false;
  std::int64_t headers = 0;
  if (!GetSigned(in, headers) || headers < 0 || headers > std::ssize(in)) return false;
  if (headers == 0 && !in.empty()) return false;
  record.headers = static_cast<std::uint32_t>(headers);
  record.header_bytes = in;
  left.remove_prefix(record.bytes.size());
  return true;
}

void PutField(std::string& out, std::optional<std::string_view> bytes) {
  PutSigned(out, bytes ? static_cast<std::int64_t>(bytes->size()) : -1);
  if (bytes) out.append(*bytes);
}

template <class T>
void PutBigEndian(std::string& out, T n) {
  for (int shift = 8 * (sizeof(T) - 1); shift >= 0; shift -= 8) {
    out.push_back(static_cast<char>(static_cast<std::make_unsigned_t<T>>(n) >> shift));
  }
}

}  // namespace

RecordReader::RecordReader(std::string_view batch) {
  const auto head = ReadHead(batch);
  COT_ASSERT(head && !head->compressed());
  left_ = batch.substr(kBatchHeadBytes, head->bytes - kBatchHeadBytes);
}

std::optional<Record> RecordReader::Next() {
  Record record;
  if (!TakeRecord(left_, record)) return std::nullopt;
  return record;
}

std::optional<RecordSummary> SummarizeRecords(std::string_view batch) {
  const auto head = ReadHead(batch);
  COT_ASSERT(head && !head->compressed());
  std::string_view left = batch.substr(kBatchHeadBytes, head->bytes - kBatchHeadBytes);
  RecordSummary summary;
  std::int32_t seen = 0;
  while (!left.empty()) {
    Record record;
    if (!TakeRecord(left, record) || record.offset_delta != seen++) return std::nullopt;
    const std::int64_t time_ms = head->TimeAt(record.time_delta);
    if (time_ms != kNoTimestamp) summary.oldest_ms = std::min(summary.oldest_ms, time_ms);
    summary.newest_ms = std::max(summary.newest_ms, time_ms);
    summary.lacks_key |= !record.key;
  }
  if (seen != head->records) return std::nullopt;
  return summary;
}

std::optional<Headers> HeadersOf(const Record& record) {
  // Two bytes of a record make a header, and a compressed batch may hold millions of them.
  constexpr std::uint32_t kHeadersMax = 100'000;
  if (record.headers > kHeadersMax) return std::nullopt;
  Headers headers;
  std::string_view in = record.header_bytes;
  for (std::uint32_t i = 0; i < record.headers; ++i) {
    std::optional<std::string_view> name;
    std::optional<std::string_view> value;
    if (!GetField(in, name) || !name || !GetField(in, value)) return std::nullopt;
    headers.emplace_back(*name, value);
  }
  if (!in.empty()) return std::nullopt;
  return headers;
}

std::uint32_t HashOfKey(std::string_view key) {
  // murmur2
  constexpr std::uint32_t kMix = 0x5bd1e995;
  auto hash = static_cast<std::uint32_t>(key.size()) ^ 0x9747b28c;
  const auto byte = [&](std::size_t i) -> std::uint32_t {
    return static_cast<std::uint8_t>(key[i]);
  };
  std::size_t at = 0;
  for (; at + 4 <= key.size(); at += 4) {
    std::uint32_t word = byte(at) | byte(at + 1) << 8 | byte(at + 2) << 16 | byte(at + 3) << 24;
    word *= kMix;
    word ^= word >> 24;
    word *= kMix;
    hash = hash * kMix ^ word;
  }
  for (std::size_t i = key.size(); i > at; --i) hash ^= byte(i - 1) << (8 * (i - 1 - at));
  if (at < key.size()) hash *= kMix;
  hash ^= hash >> 13;
  hash *= kMix;
  return (hash ^ hash >> 15) & 0x7fffffff;
}

std::string MakeBatch(std::span<const NewRecord> records, Writer writer) {
  COT_ASSERT(!records.empty());
  const std::int64_t first_ms = records.front().time_ms;
  const auto newest = std::ranges::max_element(records, {}, &NewRecord::time_ms);
  std::string body;
  std::string one;
  for (std::size_t i = 0; i < records.size(); ++i) {
    one.assign(1, '\0');
    PutSigned(one, records[i].time_ms - first_ms);
    PutSigned(one, static_cast<std::int64_t>(i));
    PutField(one, records[i].key);
    PutField(one, records[i].value);
    PutSigned(one, static_cast<std::int64_t>(records[i].headers.size()));
    for (const auto& [name, value] : records[i].headers) {
      PutField(one, name);
      PutField(one, value);
    }
    PutSigned(body, static_cast<std::int64_t>(one.size()));
    body += one;
  }
  std::string covered;
  covered.reserve(kBatchHeadBytes + body.size());
  PutBigEndian(covered, writer.attributes);
  PutBigEndian(covered, static_cast<std::int32_t>(records.size() - 1));
  PutBigEndian(covered, first_ms);
  PutBigEndian(covered, newest->time_ms);
  PutBigEndian(covered, writer.producer);
  PutBigEndian(covered, writer.epoch);
  PutBigEndian(covered, writer.sequence);
  PutBigEndian(covered, static_cast<std::int32_t>(records.size()));
  covered += body;
  std::string batch;
  batch.reserve(kBatchHeadBytes + body.size());
  constexpr std::int32_t kBeforeSum = 4 + 1 + 4;  // epoch, format, sum
  PutBigEndian(batch, std::int64_t{0});
  PutBigEndian(batch, static_cast<std::int32_t>(kBeforeSum + covered.size()));
  PutBigEndian(batch, std::int32_t{-1});
  batch.push_back(2);
  PutBigEndian(batch, Crc32c(covered));
  return batch.append(covered);
}

std::string MakeMarker(std::int64_t producer, std::int16_t epoch, bool committed,
                       std::int64_t at_ms) {
  std::string key;  // the format of the marker, and which it is
  PutBigEndian(key, std::int16_t{0});
  PutBigEndian(key, static_cast<std::int16_t>(committed ? 1 : 0));
  std::string value;  // its format, and the epoch of a coordinator, which nobody compares
  PutBigEndian(value, std::int16_t{0});
  PutBigEndian(value, std::int32_t{0});
  const NewRecord record{.key = key, .value = value, .time_ms = at_ms};
  constexpr std::uint16_t kTransactionalControl = 0x30;
  return MakeBatch({&record, 1}, {producer, epoch, -1, kTransactionalControl});
}

}  // namespace coterie::streams
