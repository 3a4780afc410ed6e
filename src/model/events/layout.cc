#include "model/events/layout.h"

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::events::layout {

std::string EventKey(std::uint64_t position) {
  std::string key(1, kEvents);
  PutBigEndian64(key, position);
  return key;
}

std::string PlaceKey(std::uint64_t slot, std::uint64_t number) {
  std::string key(1, kPlaces);
  PutBigEndian64(key, slot);
  PutBigEndian64(key, number);
  return key;
}

std::string IdKey(std::uint64_t slot, std::string_view id) {
  std::string key(1, kIds);
  PutBigEndian64(key, slot);
  return key.append(id);
}

std::uint64_t NumberIn(std::string_view key) {
  COT_ASSERT(key.size() >= 8);
  key.remove_prefix(key.size() - 8);
  return *GetBigEndian64(key);
}

std::string Number(std::uint64_t number) {
  std::string value;
  PutBigEndian64(value, number);
  return value;
}

std::string GroupKey(std::string_view stream, std::string_view group) {
  std::string key(1, kSubscriptions);
  PutLengthPrefixed(key, stream);
  return key.append(group);
}

}  // namespace coterie::events::layout
