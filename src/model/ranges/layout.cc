#include "model/ranges/layout.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "model/ranges/span_intents.h"

namespace coterie::ranges::layout {

namespace {
enum Tags : std::uint8_t {
  kHasValue = kPlainValue,
  kHasMoved = 2,
  kHasDepartures = 4,
  kAllTags = 7
};
}  // namespace

std::string VersionsEnd(std::string_view end) {
  return end.empty() ? kv::layout::SpaceEnd(kv::layout::kKeys) : kv::layout::KeyPrefix(end);
}

void AppendVersion(std::string& out, const Version& version) {
  const int tags = (version.removed ? 0 : kHasValue) | (version.moved > 0 ? kHasMoved : 0) |
                   (version.departures.empty() ? 0 : kHasDepartures);
  out.push_back(static_cast<char>(tags));
  if (version.moved > 0) PutVarint(out, version.moved);
  if (!version.departures.empty()) PutLengthPrefixed(out, version.departures);
  out.append(version.value);
}

std::string EncodeVersion(const Version& version) {
  std::string bytes;
  AppendVersion(bytes, version);
  return bytes;
}

std::optional<Version> ParseVersion(std::string_view bytes) {
  if (bytes.empty() || static_cast<std::uint8_t>(bytes[0]) > kAllTags) return std::nullopt;
  Version version{.removed = (bytes[0] & kHasValue) == 0};
  const bool has_moved = (bytes[0] & kHasMoved) != 0;
  const bool has_departures = (bytes[0] & kHasDepartures) != 0;
  bytes.remove_prefix(1);
  if (has_moved) {
    const auto moved = GetVarint(bytes);
    if (!moved) return std::nullopt;
    version.moved = *moved;
  }
  if (has_departures) {
    const auto departures = GetLengthPrefixed(bytes);
    if (!departures) return std::nullopt;
    version.departures = *departures;
  }
  version.value = bytes;
  return version;
}

std::string IntentsEnd(std::string_view end) {
  return end.empty() ? kv::layout::SpaceEnd(kIntents) : IntentKey(end);
}

std::string RunKey(std::uint64_t run, std::string_view key) {
  constexpr std::size_t kRegionBytes = 4;  // that a shared engine puts in front
  std::string record;
  record.reserve(kRegionBytes + kRunPrefixBytes + key.size());
  record.push_back(kRuns);
  PutBigEndian64(record, run);
  record.append(key);
  return record;
}

std::string RunEnd(std::uint64_t run, std::string_view end) {
  return RunKey(end.empty() ? run + 1 : run, end);
}

std::string RecordKey(const txn::Owner& owner) {
  std::string key(1, kRecords);
  kv::layout::AppendKeyPrefix(key, owner.anchor());
  PutBigEndian64(key, owner.id().began());
  PutBigEndian64(key, owner.id().number());
  return key;
}

std::optional<txn::Owner> OwnerOfRecord(std::string_view record) {
  constexpr std::size_t kIdBytes = 16;
  if (record.size() <= 1 + kIdBytes) return std::nullopt;
  std::string scratch;
  const auto anchor = kv::layout::UserKey(record.substr(1, record.size() - 1 - kIdBytes), scratch);
  if (!anchor) return std::nullopt;
  record.remove_prefix(record.size() - kIdBytes);
  txn::Owner owner;
  owner.set_anchor(std::string(*anchor));
  owner.mutable_id()->set_began(*GetBigEndian64(record));
  owner.mutable_id()->set_number(*GetBigEndian64(record));
  return owner;
}

namespace {
std::string RecordsBegin(std::string_view anchor) {
  std::string key(1, kRecords);
  kv::layout::AppendKeyPrefix(key, anchor);
  return key;
}
}  // namespace

std::vector<Span> SpansBehind(std::string_view key) {
  return {{std::string(1, kTombstones), kv::layout::SpaceEnd(kTombstones)},
          {SpanIntents::RecordsBegin(key), kv::layout::SpaceEnd(SpanIntents::kSpace)},
          {std::string(1, kGarbage), kv::layout::SpaceEnd(kGarbage)},
          {IntentKey(key), IntentsEnd({})},
          {kv::layout::KeyPrefix(key), VersionsEnd({})},
          {RecordsBegin(key), kv::layout::SpaceEnd(kRecords)},
          {std::string(1, kRuns), kv::layout::SpaceEnd(kRuns)}};
}

bool IsBehind(std::string_view record, std::string_view key) {
  if (record.empty()) return false;
  if (const auto garbage = ParseGarbage(record)) {
    return garbage->space == kRecords ? garbage->key >= RecordsBegin(key) : garbage->key >= key;
  }
  if (const auto tombstone = ParseTombstone(record)) {
    return tombstone->end.empty() || tombstone->end > key;
  }
  if (const auto intent = KeyOfIntent(record)) return *intent >= key;
  if (record[0] == SpanIntents::kSpace) return record >= SpanIntents::RecordsBegin(key);
  if (record[0] == kv::layout::kKeys) return record >= kv::layout::KeyPrefix(key);
  return record[0] == kRecords && record >= RecordsBegin(key);
}

std::string TombstoneKey(const RangeTombstone& tombstone) {
  std::string record(1, kTombstones);
  PutBigEndian64(record, tombstone.at.value);
  PutLengthPrefixed(record, tombstone.begin);
  return record.append(tombstone.end);
}

std::optional<RangeTombstone> ParseTombstone(std::string_view record) {
  if (record.empty() || record[0] != kTombstones) return std::nullopt;
  record.remove_prefix(1);
  const auto at = GetBigEndian64(record);
  const auto begin = at ? GetLengthPrefixed(record) : std::nullopt;
  if (!begin) return std::nullopt;
  return RangeTombstone{std::string(*begin), std::string(record), HybridTime(*at)};
}

std::string GarbageKey(HybridTime at, char space, std::string_view key) {
  std::string record(1, kGarbage);
  PutBigEndian64(record, at.value);
  record.push_back(space);
  return record.append(key);
}

std::string EncodeNeedless(const Needless& needless) {
  std::string value(1, needless.itself ? '\1' : '\0');
  PutVarint(value, needless.before.value);
  PutVarint(value, needless.bytes);
  return value;
}

std::optional<Needless> ParseNeedless(std::string_view value) {
  if (value.empty()) return std::nullopt;
  const bool itself = value[0] != 0;
  value.remove_prefix(1);
  const auto before = GetVarint(value);
  const auto bytes = GetVarint(value);
  if (!before || !bytes) return std::nullopt;
  return Needless{.before = HybridTime(*before), .itself = itself, .bytes = *bytes};
}

void KeyList::Add(std::string_view key) {
  const auto shared = static_cast<std::size_t>(std::ranges::mismatch(key, last_).in1 - key.begin());
  PutVarint(bytes_, shared);
  PutLengthPrefixed(bytes_, key.substr(shared));
  last_ = key;
}

std::optional<std::vector<std::string>> ParseKeyList(std::string_view bytes) {
  std::vector<std::string> keys;
  std::string key;
  while (!bytes.empty()) {
    const auto shared = GetVarint(bytes);
    const auto rest = shared ? GetLengthPrefixed(bytes) : std::nullopt;
    if (!rest || *shared > key.size()) return std::nullopt;
    key.resize(*shared);
    keys.push_back(key.append(*rest));
  }
  return keys;
}

std::optional<Garbage> ParseGarbage(std::string_view record) {
  if (record.empty() || record[0] != kGarbage) return std::nullopt;
  record.remove_prefix(1);
  const auto at = GetBigEndian64(record);
  if (!at || record.empty()) return std::nullopt;
  return Garbage{HybridTime(*at), record[0], record.substr(1)};
}

}  // namespace coterie::ranges::layout
