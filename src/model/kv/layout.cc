#include "model/kv/layout.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::kv::layout {
namespace {

// A zero byte of a key is written 00 FF and the key is ended by 00 01, so that a key sorts before
// every longer key it begins.
constexpr char kEscape = '\x00';
constexpr char kEscapedZero = '\xff';
constexpr char kTerminator = '\x01';
constexpr std::size_t kRevisionBytes = 8;
// For escaped zeros, and for what an engine of many owners puts in front.
constexpr std::size_t kRoom = 32;

enum Tag : char { kTombstone = 0, kVersion = 1 };
enum EventTag : char { kDeleted = 0, kPut = 1 };

std::uint64_t Bits(std::int64_t v) { return static_cast<std::uint64_t>(v); }
std::int64_t Signed(std::uint64_t v) { return static_cast<std::int64_t>(v); }

void PutBigEndian32(std::string& out, std::uint32_t v) {
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(v >> shift));
}

}  // namespace

std::string SpaceBegin(char space) { return std::string(1, space); }
std::string SpaceEnd(char space) { return std::string(1, static_cast<char>(space + 1)); }

void AppendKeyPrefix(std::string& out, std::string_view key) {
  const std::size_t begin = out.size();
  const auto zeros = static_cast<std::size_t>(std::ranges::count(key, kEscape));
  const std::size_t end = begin + key.size() + zeros + 3;
  out.resize_and_overwrite(end, [=](char* bytes, std::size_t /*size*/) {
    char* to = bytes + begin;
    *to++ = kKeys;
    if (zeros == 0) {
      to = std::ranges::copy(key, to).out;
    } else {
      // The second byte stays only behind a zero, which saves a branch that keys would mispredict.
      for (const char c : key) {
        to[0] = c;
        to[1] = kEscapedZero;
        to += c == kEscape ? 2 : 1;
      }
    }
    to[0] = kEscape;
    to[1] = kTerminator;
    return end;
  });
}

std::string KeyPrefix(std::string_view key) {
  std::string out;
  out.reserve(key.size() + 3 + kRevisionBytes + kRoom);
  AppendKeyPrefix(out, key);
  return out;
}

std::string KeyRecord(std::string_view key, Revision revision) {
  COT_ASSERT(revision >= 0);
  std::string out = KeyPrefix(key);
  PutBigEndian64(out, ~Bits(revision));
  return out;
}

std::string KeyRangeEnd(std::string_view range_end) {
  COT_ASSERT(!range_end.empty());
  if (range_end == std::string_view("\0", 1)) return SpaceEnd(kKeys);
  return KeyPrefix(range_end);
}

std::string AfterVersions(std::string_view prefix) {
  std::string out(prefix);
  out.append(kRevisionBytes + 1, '\xff');
  return out;
}

std::optional<ParsedKeyRecord> ParseKeyRecord(std::string_view record) {
  if (record.size() < 3 + kRevisionBytes || record[0] != kKeys) return std::nullopt;
  const std::string_view prefix = record.substr(0, record.size() - kRevisionBytes);
  if (prefix[prefix.size() - 2] != kEscape || prefix.back() != kTerminator) return std::nullopt;
  std::string_view tail = record.substr(prefix.size());
  return ParsedKeyRecord{prefix, Signed(~*GetBigEndian64(tail))};
}

std::optional<std::string_view> UserKey(std::string_view prefix, std::string& scratch) {
  if (prefix.size() < 3) return std::nullopt;
  std::string_view escaped = prefix.substr(1, prefix.size() - 3);
  if (escaped.find(kEscape) == std::string_view::npos) return escaped;
  bool sound = true;
  scratch.resize_and_overwrite(escaped.size(), [&](char* to, std::size_t /*size*/) {
    std::size_t size = 0;
    for (std::size_t i = 0; sound && i < escaped.size(); ++i) {
      to[size++] = escaped[i];
      if (escaped[i] == kEscape) sound = ++i < escaped.size() && escaped[i] == kEscapedZero;
    }
    return size;
  });
  if (!sound) return std::nullopt;
  return scratch;
}

std::string KeyOfBound(std::string_view bound) {
  std::string key;
  for (std::size_t i = 1; i < bound.size(); ++i) {
    const char c = bound[i];
    if (c == kEscape && (++i == bound.size() || bound[i] != kEscapedZero)) break;
    key.push_back(c);
  }
  return key;
}

std::string EncodeVersion(const Head& head, std::string_view value) {
  std::string out;
  out.reserve(head.live() ? value.size() + 20 : 1);
  AppendVersion(out, head, value);
  return out;
}

void AppendVersion(std::string& out, const Head& head, std::string_view value) {
  if (!head.live()) return out.push_back(kTombstone);
  COT_ASSERT(head.create > 0 && head.create <= head.mod);
  out.push_back(kVersion);
  PutVarint(out, Bits(head.mod - head.create));
  PutVarint(out, Bits(head.version));
  PutVarint(out, Bits(head.lease));
  out.append(value);
}

std::optional<ParsedVersion> ParseVersion(Revision revision, std::string_view bytes) {
  if (bytes.empty() || bytes[0] < kTombstone || bytes[0] > kVersion) return std::nullopt;
  ParsedVersion parsed;
  parsed.head.mod = revision;
  if (bytes[0] == kTombstone) return bytes.size() == 1 ? std::optional(parsed) : std::nullopt;
  bytes.remove_prefix(1);
  const auto age = GetVarint(bytes);
  if (!age || *age >= Bits(revision)) return std::nullopt;
  const auto version = GetVarint(bytes);
  if (!version || Signed(*version) <= 0) return std::nullopt;
  const auto lease = GetVarint(bytes);
  if (!lease) return std::nullopt;
  parsed.head.create = revision - Signed(*age);
  parsed.head.version = Signed(*version);
  parsed.head.lease = Signed(*lease);
  parsed.head.value_bytes = bytes.size();
  parsed.value = bytes;
  return parsed;
}

std::string EventRecord(Revision revision, std::uint32_t sub) {
  COT_ASSERT(revision >= 0);
  std::string out;
  out.reserve(13 + kRoom);
  out.push_back(kEvents);
  PutBigEndian64(out, Bits(revision));
  PutBigEndian32(out, sub);
  return out;
}

std::optional<EventPosition> ParseEventRecord(std::string_view record) {
  if (record.size() != 13 || record[0] != kEvents) return std::nullopt;
  record.remove_prefix(1);
  const auto revision = GetBigEndian64(record);
  std::uint32_t sub = 0;
  for (const char c : record) sub = sub << 8 | static_cast<unsigned char>(c);
  return EventPosition{Signed(*revision), sub};
}

void AppendEvent(std::string& out, bool put, Revision revision, Revision prev_mod,
                 std::string_view key) {
  COT_ASSERT(prev_mod < revision);
  out.push_back(put ? kPut : kDeleted);
  PutVarint(out, prev_mod == 0 ? 0 : Bits(revision - prev_mod));
  out.append(key);
}

std::string EncodeEvent(bool put, Revision revision, Revision prev_mod, std::string_view key) {
  std::string out;
  out.reserve(key.size() + 11);
  AppendEvent(out, put, revision, prev_mod, key);
  return out;
}

std::optional<ParsedEvent> ParseEvent(Revision revision, std::string_view bytes) {
  if (bytes.empty() || bytes[0] < kDeleted || bytes[0] > kPut) return std::nullopt;
  const bool put = bytes[0] == kPut;
  bytes.remove_prefix(1);
  const auto distance = GetVarint(bytes);
  if (!distance || *distance >= Bits(revision)) return std::nullopt;
  return ParsedEvent{put, *distance == 0 ? 0 : revision - Signed(*distance), bytes};
}

std::string LeaseRecord(std::int64_t id) {
  std::string out(1, kLeases);
  PutBigEndian64(out, Bits(id));
  return out;
}

std::optional<std::int64_t> ParseLeaseRecord(std::string_view record) {
  if (record.size() != 9 || record[0] != kLeases) return std::nullopt;
  record.remove_prefix(1);
  return Signed(*GetBigEndian64(record));
}

std::string EncodeLease(const Lease& lease) {
  std::string out;
  PutVarint(out, Bits(lease.ttl_seconds));
  PutVarint(out, lease.granted_at.value);
  return out;
}

std::optional<Lease> ParseLease(std::string_view bytes) {
  const auto ttl = GetVarint(bytes);
  if (!ttl) return std::nullopt;
  const auto index = GetVarint(bytes);
  if (!index) return std::nullopt;
  return Lease{Signed(*ttl), LogIndex(*index)};
}

std::string AttachmentPrefix(std::int64_t lease) {
  std::string out(1, kAttachments);
  PutBigEndian64(out, Bits(lease));
  return out;
}

std::string AttachmentRecord(std::int64_t lease, std::string_view key) {
  std::string out = AttachmentPrefix(lease);
  out.append(key);
  return out;
}

std::string MetaRecord() { return "mstate"; }

std::string EncodeMeta(const Meta& meta) {
  std::string out;
  PutVarint(out, kFormat);
  PutVarint(out, meta.index.value);
  PutVarint(out, meta.term.value);
  PutVarint(out, Bits(meta.revision));
  PutVarint(out, Bits(meta.compacted + 1));
  return out;
}

Result<Meta> ParseMeta(std::string_view bytes) {
  const auto format = GetVarint(bytes);
  if (!format) return Fail(ErrorCode::kCorruptState, "kv: state record");
  if (*format > kFormat) return Fail(ErrorCode::kNewerData, "kv: record format");
  const auto index = GetVarint(bytes);
  const auto term = index ? GetVarint(bytes) : std::nullopt;
  const auto revision = term ? GetVarint(bytes) : std::nullopt;
  const auto compacted = revision ? GetVarint(bytes) : std::nullopt;
  if (!compacted || Signed(*revision) < 1)
    return Fail(ErrorCode::kCorruptState, "kv: state record");
  return Meta{LogIndex(*index), Term(*term), Signed(*revision), Signed(*compacted) - 1};
}

std::string PurgeRecord() { return "mpurge"; }
std::string ImportRecord() { return "mimport"; }

std::string EncodePurge(const PurgeCursor& cursor) {
  std::string out;
  PutVarint(out, Bits(cursor.next.revision));
  PutVarint(out, cursor.next.sub);
  PutVarint(out, Bits(cursor.finished + 1));
  return out;
}

std::optional<PurgeCursor> ParsePurge(std::string_view bytes) {
  const auto revision = GetVarint(bytes);
  const auto sub = revision ? GetVarint(bytes) : std::nullopt;
  const auto finished = sub ? GetVarint(bytes) : std::nullopt;
  if (!finished) return std::nullopt;
  return PurgeCursor{{Signed(*revision), static_cast<std::uint32_t>(*sub)}, Signed(*finished) - 1};
}

}  // namespace coterie::kv::layout
