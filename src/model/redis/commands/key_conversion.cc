// Converts keys from the shared layout to key records, in the order of the keys. Elements stay
// where they are: a converted collection has its name as its identity.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {
namespace {

// A page is small because its strings are read whole, and each may have 1.5 MiB.
constexpr Knob kConversionPage{"redis.conversion_page", 8};
constexpr std::size_t kConversionBytesMax = std::size_t{256} << 10;

/// The first `max` keys from `from` on that have any record of the shared layout.
std::vector<std::string> SharedKeysFrom(KvTransaction& kv, const std::string& from,
                                        std::size_t max) {
  std::vector<std::string> keys;
  const auto add = [&](const std::string& prefix, const KeyRange& range) {
    const KeyRange rest{std::max(range.begin, prefix + from), range.end};
    for (const auto& entry : kv.Scan(rest, max)) keys.push_back(entry.record.substr(prefix.size()));
  };
  const std::string escaped = EscapedStrings().begin;
  kv.GuardScans(true);
  add(escaped, {escaped, escaped + PlainStrings().begin});
  add("", PlainStrings());
  add(Headers().begin, Headers());
  if (!COT_ORDERED_MUTANT(kKeepStrayExpiry)) add(Expiries().begin, Expiries());
  kv.GuardScans(false);
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  keys.resize(std::min(keys.size(), max));
  return keys;
}

}  // namespace

void Objects::ConvertKey(const std::string& key) {
  Object& object = FindMutable(key);
  const auto erase = [this](const std::string& record) {
    const bool found = kv_.Get(record).has_value();
    if (found) kv_.Erase(record);
    return found;
  };
  const bool raw_string = erase(StringRecord(key));
  erase(ExpiryRecord(key));
  if (erase(HeaderRecord(key))) {
    erase(GarbageRecord(key));  // without the header it would be believed
    // A string that an etcd client has put hides the collection of its name.
    if (raw_string) kv_.Put(DroppedRecord(Identity::OfName(key)), "");
  }
  if (raw_string) ChunkIfLong(key, object);
  if (object.type != ObjectType::kNone) WriteKeyRecord(key, object);
}

std::size_t Objects::ConvertKeys(std::size_t max) {
  if (!redis_model() || layout().complete) return 0;
  const std::size_t bytes_max = kv_.bytes() + kConversionBytesMax;
  std::size_t converted = 0;
  const auto has_room = [&] { return converted < max && kv_.bytes() < bytes_max; };
  while (!layout_->complete && has_room() && !kv_.error()) {
    const auto keys = SharedKeysFrom(kv_, layout_->next, kConversionPage.value());
    layout_->complete = keys.empty();
    for (std::size_t i = 0; i < keys.size() && has_room(); ++i, ++converted) {
      ConvertKey(keys[i]);
      layout_->next = keys[i] + '\0';
    }
  }
  kv_.Put(LayoutRecord(), EncodeKeyLayout(*layout_));
  ForgetObjects();  // a missing key may have been given its name as its identity
  return converted;
}

}  // namespace coterie::redis::ordered
