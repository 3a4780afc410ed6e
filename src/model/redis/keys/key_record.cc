#include "model/redis/keys/key_record.h"

#include <algorithm>
#include <limits>

#include "base/coding.h"
#include "base/prefix_end.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::size_t kSectionBytes = kReservedPrefix.size() + 2;

// The first byte of a key record has the type in its high bits, and these in its low ones.
constexpr unsigned kHasExpiry = 1;
constexpr unsigned kHasFieldsDue = 2;
constexpr unsigned kHasIdentity = 4;
constexpr unsigned kPacked = 8;
constexpr unsigned kTypeShift = 4;

// A generated identity fits in a std::string without an allocation. The identity of a name begins
// with the name's length in 8 bytes, so its first byte is zero.
constexpr char kGeneratedTag = '\x80';
constexpr std::size_t kGeneratedBytes = 15;

constexpr unsigned kChunkShiftMax = 20;
constexpr std::uint64_t kChunkedBytesMax = std::uint64_t{512} << 20;

std::string SectionPrefix(char section, std::size_t more) {
  std::string out;
  out.reserve(kSectionBytes + more);
  out += kReservedPrefix;
  out += section;
  out += '/';
  return out;
}

/// What follows the section's prefix; nullopt: the record is in another section.
std::optional<std::string_view> InSection(char section, std::string_view record) {
  if (record.size() < kSectionBytes || !record.starts_with(kReservedPrefix) ||
      record[kSectionBytes - 2] != section || record[kSectionBytes - 1] != '/') {
    return std::nullopt;
  }
  return record.substr(kSectionBytes);
}

bool IsIdentity(std::string_view bytes) {
  if (bytes.starts_with(kGeneratedTag)) return bytes.size() == kGeneratedBytes;
  const auto length = GetBigEndian64(bytes);
  return length && *length == bytes.size();
}

bool GetDeadline(std::string_view& in, std::uint64_t& ms) {
  ms = GetVarint(in).value_or(0);
  return ms != 0 && ms <= static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
}

bool GetChunking(std::string_view& in, KeyRecord& record) {
  const std::uint64_t shift = GetVarint(in).value_or(0);
  if (shift == 0 || shift > kChunkShiftMax) return false;
  const auto bytes = GetVarint(in);
  if (!bytes || *bytes > kChunkedBytesMax) return false;
  record.chunk_shift = static_cast<std::uint8_t>(shift);
  record.chunked_bytes = *bytes;
  return in.empty();
}

bool GetPacking(std::string_view in, KeyRecord& record) {
  if (in.empty() || record.is_string()) return false;
  record.packing = static_cast<Packing>(in.front());
  in.remove_prefix(1);
  record.body = GetLengthPrefixed(in).value_or("");
  record.pack = in;
  return !record.body.empty() &&
         (record.packing == Packing::kInline || record.packing == Packing::kChunks);
}

}  // namespace

KeyRange WithPrefix(std::string prefix) {
  std::string end = PrefixEnd(prefix);
  if (end.empty()) end.push_back('\0');
  return {std::move(prefix), std::move(end)};
}

std::string StringRecord(std::string_view key) {
  if (IsPlainKey(key)) return std::string(key);
  std::string out = SectionPrefix('k', key.size());
  out += key;
  return out;
}

std::optional<std::string> KeyOfString(std::string_view record) {
  if (record.empty()) return std::nullopt;
  if (record.front() != '\0') return std::string(record);
  const auto key = InSection('k', record);
  if (!key || (!key->empty() && key->front() != '\0')) return std::nullopt;  // it would be plain
  return std::string(*key);
}

KeyRange PlainStrings() { return {std::string(1, '\1'), std::string(1, '\0')}; }
KeyRange EscapedStrings() { return WithPrefix(SectionPrefix('k', 0)); }

Identity Identity::OfName(std::string_view key) {
  std::string bytes;
  bytes.reserve(sizeof(std::uint64_t) + key.size());
  PutBigEndian64(bytes, key.size());
  bytes += key;
  return Identity(std::move(bytes));
}

// The revision comes first, so that the records of new identities sort behind older ones.
Identity Identity::Generate(std::int64_t revision, std::uint64_t unique) {
  std::string bytes;
  PutBigEndian64(bytes, static_cast<std::uint64_t>(revision));
  bytes.erase(0, 1);
  bytes.front() = kGeneratedTag;
  PutBigEndian64(bytes, unique);
  return Identity(std::move(bytes));
}

std::optional<Identity> Identity::Parse(std::string_view bytes) {
  if (!IsIdentity(bytes)) return std::nullopt;
  return Identity(std::string(bytes));
}

std::string OwnedPrefix(char section, const Identity& owner, std::size_t more) {
  std::string out = SectionPrefix(section, owner.bytes().size() + more);
  out += owner.bytes();
  return out;
}

std::size_t OwnedPrefixBytes(const Identity& owner) { return kSectionBytes + owner.bytes().size(); }

std::string EncodeKeyRecord(const KeyRecord& record) {
  constexpr std::size_t kVarintBytesMax = 10;
  unsigned first = unsigned{record.type} << kTypeShift;
  if (record.expires_at_ms != 0) first |= kHasExpiry;
  if (record.fields_due_ms != 0) first |= kHasFieldsDue;
  if (!record.identity.empty()) first |= kHasIdentity;
  if (record.packing != Packing::kNone) first |= kPacked;
  std::string out;
  out.reserve(1 + (record.expires_at_ms != 0 ? kVarintBytesMax : 0) +
              (record.identity.empty() ? 0 : kVarintBytesMax + record.identity.size()) +
              record.body.size() + record.pack.size());
  out += static_cast<char>(first);
  if (record.expires_at_ms != 0) PutVarint(out, record.expires_at_ms);
  if (record.fields_due_ms != 0) PutVarint(out, record.fields_due_ms);
  if (!record.identity.empty()) PutLengthPrefixed(out, record.identity);
  if (record.chunk_shift != 0) {
    PutVarint(out, record.chunk_shift);
    PutVarint(out, record.chunked_bytes);
  }
  if (record.packing == Packing::kNone) {
    out += record.body;
  } else {
    out += static_cast<char>(record.packing);
    PutLengthPrefixed(out, record.body);
    out += record.pack;
  }
  return out;
}

std::optional<KeyRecord> DecodeKeyRecord(std::string_view value) {
  if (value.empty()) return std::nullopt;
  const unsigned first = static_cast<unsigned char>(value.front());
  value.remove_prefix(1);
  KeyRecord record{.type = static_cast<std::uint8_t>(first >> kTypeShift)};
  if (record.type == 0) return std::nullopt;
  if ((first & kHasExpiry) != 0 && !GetDeadline(value, record.expires_at_ms)) return std::nullopt;
  if ((first & kHasFieldsDue) != 0 && !GetDeadline(value, record.fields_due_ms)) {
    return std::nullopt;
  }
  if ((first & kHasIdentity) != 0) {
    record.identity = GetLengthPrefixed(value).value_or("");
    if (!IsIdentity(record.identity)) return std::nullopt;
    if (record.is_string() && !GetChunking(value, record)) return std::nullopt;
  } else if (!record.is_string()) {
    return std::nullopt;
  }
  record.body = value;
  if ((first & kPacked) != 0 && !GetPacking(value, record)) return std::nullopt;
  return record;
}

std::string ChunkRecord(const Identity& owner, std::uint64_t index) {
  std::string out = OwnedPrefix('e', owner, sizeof index);
  PutBigEndian64(out, index);
  return out;
}

std::string AssembleString(const KeyRecord& record,
                           const std::function<std::string(const std::string&)>& read) {
  const auto owner = Identity::Parse(record.identity);
  if (!owner) return std::string(record.body);
  const std::size_t chunk_bytes = std::size_t{1} << record.chunk_shift;
  std::string out;
  out.reserve(record.chunked_bytes);
  while (out.size() < record.chunked_bytes) {
    const std::size_t end = std::min<std::size_t>(out.size() + chunk_bytes, record.chunked_bytes);
    out += read(ChunkRecord(*owner, out.size() / chunk_bytes));
    out.resize(end);
  }
  return out;
}

std::string DeadlineIndexRecord(std::uint64_t due_ms, std::string_view key) {
  std::string out = SectionPrefix('d', sizeof due_ms + key.size());
  PutBigEndian64(out, due_ms);
  out += key;
  return out;
}

KeyRange DeadlineIndex() { return WithPrefix(SectionPrefix('d', 0)); }

std::optional<IndexedDeadline> ParseDeadlineIndexRecord(std::string_view record) {
  std::string_view rest = InSection('d', record).value_or("");
  const auto due_ms = GetBigEndian64(rest);
  if (!due_ms) return std::nullopt;
  return IndexedDeadline{.due_ms = *due_ms, .key = rest};
}

std::string DroppedRecord(const Identity& owner) { return OwnedPrefix('r', owner); }
KeyRange DroppedIdentities() { return WithPrefix(SectionPrefix('r', 0)); }

std::optional<Identity> ParseDroppedRecord(std::string_view record) {
  return Identity::Parse(InSection('r', record).value_or(""));
}

KeyCleanup CleanupOf(std::string_view key, const KeyRecord& old) {
  KeyCleanup cleanup;
  if (old.due_ms() != 0) cleanup.erase = DeadlineIndexRecord(old.due_ms(), key);
  if (const auto owner = Identity::Parse(old.identity)) cleanup.put_empty = DroppedRecord(*owner);
  return cleanup;
}

const std::string& LayoutRecord() {
  static const std::string record = std::string(kReservedPrefix) + "setting/layout";
  return record;
}

std::string EncodeKeyLayout(const KeyLayout& layout) {
  return layout.complete ? "complete" : "<" + layout.next;
}

std::optional<KeyLayout> DecodeKeyLayout(std::string_view value) {
  if (value == "complete") return KeyLayout{.complete = true};
  if (!value.starts_with('<')) return std::nullopt;
  return KeyLayout{.next = std::string(value.substr(1))};
}

}  // namespace coterie::redis::ordered
