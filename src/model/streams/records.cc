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
std::optional<std::int64_t> GetSigned(std::string_view& in) {
  const auto n = GetVarint(in);
  if (!n) return std::nullopt;
  return static_cast<std::int64_t>(*n >> 1) ^ -static_cast<std::int64_t>(*n & 1);
}

/// Its length, -1 for none, and the bytes. False: damaged.
bool GetField(std::string_view& in, std::optional<std::string_view>& out) {
  const auto length = GetSigned(in);
  if (!length || *length < -1 || *length > static_cast<std::int64_t>(in.size())) return false;
  out.reset();
  if (*length < 0) return true;
  out = in.substr(0, static_cast<std::size_t>(*length));
  in.remove_prefix(static_cast<std::size_t>(*length));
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
  std::string_view in = left_;
  const auto length = GetSigned(in);
  if (!length || *length < 1 || *length > static_cast<std::int64_t>(in.size())) {
    return std::nullopt;
  }
  const std::string_view after = in.substr(static_cast<std::size_t>(*length));
  in = in.substr(1, static_cast<std::size_t>(*length) - 1);  // without its attributes
  Record record;
  const auto time = GetSigned(in);
  const auto offset = GetSigned(in);
  if (!time || !offset || *offset < 0 || *offset > std::numeric_limits<std::int32_t>::max()) {
    return std::nullopt;
  }
  record.time_delta = *time;
  record.offset_delta = static_cast<std::int32_t>(*offset);
  if (!GetField(in, record.key) || !GetField(in, record.value)) return std::nullopt;
  const auto headers = GetSigned(in);
  if (!headers || *headers < 0 || *headers > static_cast<std::int64_t>(in.size())) {
    return std::nullopt;
  }
  record.headers = static_cast<std::uint32_t>(*headers);
  record.header_bytes = in;
  if (record.headers == 0 && !in.empty()) return std::nullopt;
  record.bytes = left_.substr(0, left_.size() - after.size());
  left_ = after;
  return record;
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
