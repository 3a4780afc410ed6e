#include "door/redis/channel_access.h"

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "keyspace/redis_database.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

/// Client libraries subscribe to these on their own, for Sentinel and for client-side caching.
constexpr std::string_view kServerChannels[] = {"+switch-master", "+replica-reconf-done",
                                                "+slave-reconf-done", "__redis__:invalidate"};

}  // namespace

ChannelAccess ChannelAccessOf(const access::Rights& rights, const placement::ClusterMap& map,
                              std::string_view keyspace) {
  const placement::Keyspace* const selected = map.Find(keyspace);
  const bool serves_redis = selected != nullptr && KindOf(selected->promise) != kNobody;
  const std::string_view whole = serves_redis ? keyspace : access::kEveryKeyspace;
  if (rights.AllowsAll(access::kRead, whole) && rights.AllowsAll(access::kWrite, whole)) {
    return {.subscribe = true, .publish = true};
  }
  ChannelAccess granted;
  for (const auto& [name, one] : map.keyspaces) {
    if (one.promise.redis_database == keyspace::kNoRedisDatabase) continue;
    granted.subscribe = granted.subscribe || rights.AllowsSome(access::kRead, name);
    granted.publish = granted.publish || rights.AllowsSome(access::kWrite, name);
  }
  return granted;
}

bool MaySubscribe(const AclRules& rules, ChannelAccess granted, std::string_view channel,
                  bool pattern) {
  if (rules.decides_channels()) return rules.AllowsChannel(channel, pattern);
  return granted.subscribe ||
         std::ranges::find(kServerChannels, channel) != std::end(kServerChannels);
}

bool MayPublish(const AclRules& rules, ChannelAccess granted, std::string_view channel) {
  return rules.decides_channels() ? rules.AllowsChannel(channel, false) : granted.publish;
}

bool MaySeeMessage(const access::Rights& rights, const placement::ClusterMap& map,
                   std::string_view channel, std::string_view message) {
  constexpr std::string_view kByKey = "__keyspace@", kByEvent = "__keyevent@", kSeparator = "__:";
  const bool by_key = channel.starts_with(kByKey);
  if (!by_key && !channel.starts_with(kByEvent)) return true;
  channel.remove_prefix(kByKey.size());
  const std::size_t end = channel.find(kSeparator);
  const auto database = ParseInteger(channel.substr(0, end));
  if (end == std::string_view::npos || !database) return true;
  // All keyspaces without a number share -1.
  const placement::Keyspace* const source =
      *database < 0 ? nullptr : map.FindDatabase(static_cast<std::uint32_t>(*database));
  const std::string_view name =
      source == nullptr ? access::kEveryKeyspace : std::string_view(source->promise.name);
  return rights.AllowsKey(access::kRead, name,
                          by_key ? channel.substr(end + kSeparator.size()) : message);
}

}  // namespace coterie::door::redis
