#include "sql/catalog/layout.h"

#include <algorithm>

#include "base/assert.h"
#include "base/status.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

std::string Numbered(char space, std::uint32_t number) {
  std::string key{kLayout, space};
  for (int shift = 24; shift >= 0; shift -= 8) key += static_cast<char>(number >> shift);
  return key;
}

void AppendCount(std::size_t count, std::string& out) {
  while (count >= 0x80) {
    out += static_cast<char>(count | 0x80);
    count >>= 7;
  }
  out += static_cast<char>(count);
}

bool TakeCount(std::string_view& bytes, std::size_t* count) {
  *count = 0;
  for (int shift = 0; shift < 35 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    *count |= std::size_t{byte & 0x7Fu} << shift;
    if ((byte & 0x80) == 0) return true;
  }
  return false;
}

std::unexpected<SqlError> NotOurs() {
  return std::unexpected(SqlError{.state = "XX001",
                                  .message = "a record of the database cannot be read",
                                  .hint = "Something else has written to its keyspace."});
}

}  // namespace

std::string VersionKey() { return {kLayout, 'v'}; }
std::string SlotKey(std::string_view name) { return std::string{kLayout, 'r'}.append(name); }
std::string MessageKey(std::string_view unique) { return std::string{kLayout, 'l'}.append(unique); }
std::string TurnKey() { return {kLayout, 'w'}; }
std::string StoragesKey() { return {kLayout, 'n'}; }
std::string AdvisoryKey(std::string_view lock) { return std::string{kLayout, 'a'}.append(lock); }
std::string TenureKey(std::uint64_t tenure) {
  std::string out{kLayout, 'o'};
  for (int shift = 56; shift >= 0; shift -= 8) out += static_cast<char>(tenure >> shift);
  return out;
}
std::string EntryKey(Oid oid) { return Numbered('c', oid); }
std::string ChangesKey(std::uint64_t version) {
  return Numbered('d', static_cast<std::uint32_t>(version % kChangesKept));
}
std::string SequenceKey(Oid oid) { return Numbered('s', oid); }
std::string GarbageKey(std::uint32_t storage) { return Numbered('g', storage); }
std::string StatisticsKey(std::uint32_t storage) { return Numbered('m', storage); }
std::uint32_t StorageOfStatistics(std::string_view key) {
  std::uint32_t storage = 0;
  for (const char c : key.substr(2, 4)) storage = storage << 8 | static_cast<unsigned char>(c);
  return storage;
}
std::string PreparedKey(std::string_view gid) {
  return std::string{kLayout, 'p'}.append(gid).append(1, '\0');
}
std::string StorageKey(std::uint32_t storage) { return Numbered('t', storage); }
std::string ChunksKey(std::uint32_t storage) { return Numbered('u', storage); }
std::uint32_t StorageOf(std::string_view key) {
  if (key.size() < 6 || key[0] != kLayout || (key[1] != 't' && key[1] != 'u')) return 0;
  std::uint32_t storage = 0;
  for (const char c : key.substr(2, 4)) storage = storage << 8 | static_cast<unsigned char>(c);
  return storage;
}

std::string EncodeGarbage(Garbage garbage) {
  std::string out{kLayout, garbage.ended ? 'e' : 'b'};
  AppendValue(type_oid::kInt8, Datum(garbage.noted_ns), out);
  return out;
}

SqlResult<Garbage> DecodeGarbage(std::string_view bytes) {
  if (bytes.size() < 2 || bytes.front() != kLayout) return NotOurs();
  const bool ended = bytes[1] == 'e';
  bytes.remove_prefix(2);
  COT_ASSIGN(const Datum noted, TakeValue(type_oid::kInt8, bytes));
  return Garbage{.ended = ended, .noted_ns = noted.integer()};
}

std::string ReferenceKey(std::string row_key) {
  row_key.push_back('\0');
  return row_key;
}

std::string EncodeValues(std::span<const Oid> types, std::span<const Datum> values) {
  std::string out;
  AppendValues(types, values, out);
  return out;
}

void AppendValues(std::span<const Oid> types, std::span<const Datum> values, std::string& out) {
  COT_ASSERT(types.size() == values.size());
  out += kLayout;
  AppendCount(values.size(), out);
  const std::size_t nulls = out.size();
  out.resize(nulls + (values.size() + 7) / 8);
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i].is_null()) {
      out[nulls + i / 8] = static_cast<char>(out[nulls + i / 8] | 1 << i % 8);
    } else {
      AppendValue(types[i], values[i], out);
    }
  }
}

SqlResult<StoredValues> OpenValues(std::size_t most, std::string_view bytes) {
  StoredValues out;
  if (!OpenStored(most, bytes, &out)) return NotOurs();
  return out;
}

SqlResult<std::size_t> DecodeValues(std::span<const Oid> types, std::string_view bytes,
                                    std::span<Datum> out) {
  COT_ASSIGN(StoredValues stored, OpenValues(types.size(), bytes));
  const std::size_t wanted = std::min(stored.count, out.size());
  for (std::size_t i = 0; i < wanted; ++i) {
    if (stored.IsNull(i)) {
      out[i] = Datum();
    } else {
      COT_ASSIGN(out[i], TakeValue(types[i], stored.bytes));
    }
  }
  return wanted;
}

std::string EncodeEntry(std::string_view row_key, std::string_view values) {
  std::string out;
  out.reserve(row_key.size() + values.size() + 3);
  AppendEntryHead(row_key, out);
  out += values;
  return out;
}

void AppendEntryHead(std::string_view row_key, std::string& out) {
  out += kLayout;
  AppendCount(row_key.size(), out);
  out += row_key;
}

SqlResult<IndexEntry> DecodeEntry(std::string_view bytes) {
  std::size_t size = 0;
  if (bytes.empty() || bytes.front() != kLayout) return NotOurs();
  bytes.remove_prefix(1);
  if (!TakeCount(bytes, &size) || size > bytes.size()) return NotOurs();
  return IndexEntry{.row_key = bytes.substr(0, size), .values = bytes.substr(size)};
}

}  // namespace coterie::sql
