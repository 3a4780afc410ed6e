#include "model/redis/commands/places.h"

#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/layout.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::string_view kReserved("\0redis/", 7);
constexpr std::string_view kBehindKey("\0\1", 2);
constexpr char kOdd = '\2';                     // in front of keys that are not as they are
constexpr char kHeader = '\1', kExpiry = '\2';  // behind kBehindKey
constexpr std::size_t kPrefixBytes = kReserved.size() + 2;

bool IsOdd(std::string_view key) { return key.empty() || key.substr(0, 1) <= kFirstPlace; }

/// A record by its name.
struct Name {
  char kind = 'k';  ///< k, h, x, e, s; 0: of no key
  std::string_view key;
  std::string_view rest;  ///< of e and s: behind the key
};
Name NameOf(std::string_view record) {
  if (!record.starts_with('\0')) return {.key = record, .rest = {}};
  const bool of_key = record.size() >= kPrefixBytes && record.starts_with(kReserved) &&
                      record[kPrefixBytes - 1] == '/';
  if (!of_key) return {.kind = 0, .key = {}, .rest = record};
  const char kind = record[kReserved.size()];
  record.remove_prefix(kPrefixBytes);
  if (kind != 'e' && kind != 's') return {kind, record, {}};
  const auto size = GetBigEndian64(record);
  if (!size || *size > record.size()) return {.kind = 0, .key = {}, .rest = record};
  return {kind, record.substr(0, *size), record.substr(*size)};
}

/// A key as it lies, ended by kBehindKey.
std::string Ended(std::string_view key) {
  std::string ended = kv::layout::KeyPrefix(key);
  if (IsOdd(key)) {
    ended.front() = kOdd;
  } else {
    ended.erase(0, 1);
  }
  return ended;
}

}  // namespace

std::string PlaceOfKey(std::string_view key) {
  std::string place = Ended(key);
  place.resize(place.size() - kBehindKey.size());
  return place;
}

KeyRange PlacesOfHead(std::string_view key) {
  std::string end = Ended(key);
  return {end.substr(0, end.size() - kBehindKey.size()), end + static_cast<char>(kExpiry + 1)};
}

std::string BehindKey(std::string_view key) {
  std::string end = Ended(key);
  ++end.back();
  return end;
}

std::string PlaceOf(std::string_view record) {
  const Name name = NameOf(record);
  switch (name.kind) {
    case 0:
      return std::string(record);
    case 'k':
      return PlaceOfKey(name.key);
    case 'h':
      return Ended(name.key) + kHeader;
    case 'x':
      return Ended(name.key) + kExpiry;
    default:
      return (Ended(name.key) + name.kind).append(name.rest);
  }
}

std::string Section::PlaceOf(std::string_view record) const {
  COT_ASSERT(record.starts_with(records));
  return places + std::string(record.substr(records.size()));
}

std::string Section::RecordAt(std::string_view place) const {
  COT_ASSERT(place.starts_with(places));
  return records + std::string(place.substr(places.size()));
}

std::optional<Section> SectionOf(std::string_view record) {
  const Name name = NameOf(record);
  if (name.kind == 0) {
    if (!record.starts_with(kReserved)) return std::nullopt;
    return Section{std::string(kReserved), std::string(kReserved)};
  }
  if (name.kind != 'e' && name.kind != 's') return std::nullopt;
  return Section{std::string(record.substr(0, record.size() - name.rest.size())),
                 Ended(name.key) + name.kind};
}

std::optional<Placed> PlacedAt(std::string_view place) {
  if (place < kFirstPlace) return std::nullopt;
  const std::size_t end = place.find(kBehindKey);
  const std::size_t begin = place.front() == kOdd ? 1 : 0;
  std::string ended = "k";
  ended.append(place.substr(begin, end - begin)).append(kBehindKey);
  std::string scratch;
  const auto key = kv::layout::UserKey(ended, scratch);
  if (!key || IsOdd(*key) != (begin == 1)) return std::nullopt;
  Placed placed{.key = std::string(*key), .record = {}};
  if (end == place.npos) {
    placed.record = StringRecord(placed.key);
    return placed;
  }
  const std::string_view rest = place.substr(end + kBehindKey.size());
  if (rest.empty()) return std::nullopt;
  if (rest == std::string_view(&kHeader, 1)) placed.record = HeaderRecord(placed.key);
  if (rest == std::string_view(&kExpiry, 1)) placed.record = ExpiryRecord(placed.key);
  return placed;
}

}  // namespace coterie::redis::ordered
