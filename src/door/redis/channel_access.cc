#include "door/redis/channel_access.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>

#include "keyspace/redis_database.h"
#include "keyspace/redis_patterns.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

/// Client libraries subscribe to these on their own, for Sentinel and for client-side caching.
constexpr std::string_view kServerChannels[] = {"+switch-master", "+replica-reconf-done",
                                                "+slave-reconf-done", "__redis__:invalidate"};

/// The key that a notification is about; nullopt if `family` has no notifications. `rest` is what
/// follows the database in the channel's name.
std::optional<std::string_view> NotifiedKey(std::string_view family, std::string_view rest,
                                            std::string_view message) {
  if (family == "__keyspace" || family == "__subkeyspace") return rest;
  if (family == "__keyevent") return message;
  if (family == "__subkeyspaceitem") return rest.substr(0, rest.find('\n'));
  if (family == "__subkeyspaceevent") return rest.substr(rest.find('|') + 1);
  if (family != "__subkeyevent") return std::nullopt;
  const std::size_t colon = message.find(':');  // "length:key|fields"
  const auto length = ParseInteger(message.substr(0, colon));
  return message.substr(colon + 1, static_cast<std::size_t>(length.value_or(0)));
}

}  // namespace

ChannelAccess ChannelAccessOf(const access::Rights& rights, const placement::ClusterMap& map,
                              std::string_view keyspace) {
  const placement::Keyspace* const selected = map.Find(keyspace);
  const bool serves_redis =
      selected != nullptr && coterie::keyspace::HoldsOnlyRedisData(selected->promise);
  const std::string_view whole = serves_redis ? keyspace : access::kEveryKeyspace;
  if (rights.AllowsAll(access::kRead, whole) && rights.AllowsAll(access::kWrite, whole)) {
    return {.subscribe = true, .publish = true};
  }
  ChannelAccess granted;
  for (const auto& [name, one] : map.keyspaces) {
    if (one.promise.redis_database == keyspace::kNoRedisDatabase ||
        !coterie::keyspace::HoldsOnlyRedisData(one.promise))
      continue;
    granted.subscribe = granted.subscribe || rights.AllowsSome(access::kRead, name);
    granted.publish = granted.publish || rights.AllowsSome(access::kWrite, name);
  }
  return granted;
}

bool MaySubscribe(const AclRules& rules, ChannelAccess granted, std::string_view channel,
                  bool pattern) {
  if (rules.decides_channels()) return rules.AllowsChannel(channel, pattern);
  return granted.subscribe || IsServerChannel(channel);
}

bool IsServerChannel(std::string_view channel) {
  return std::ranges::find(kServerChannels, channel) != std::end(kServerChannels);
}

bool MayPublish(const AclRules& rules, ChannelAccess granted, std::string_view channel) {
  return rules.decides_channels() ? rules.AllowsChannel(channel, false) : granted.publish;
}

bool MaySeeMessage(const access::Rights& rights, const placement::ClusterMap& map,
                   std::string_view channel, std::string_view message) {
  constexpr std::string_view kSeparator = "__:";
  const std::size_t at = channel.find('@');
  const std::size_t end = channel.find(kSeparator, at);
  if (end == std::string_view::npos) return true;
  const auto database = ParseInteger(channel.substr(at + 1, end - at - 1));
  const auto key =
      NotifiedKey(channel.substr(0, at), channel.substr(end + kSeparator.size()), message);
  if (!database || !key) return true;
  // All keyspaces without a number share -1.
  const placement::Keyspace* const source =
      *database < 0 ? nullptr : map.FindDatabase(static_cast<std::uint32_t>(*database));
  const std::string_view name =
      source == nullptr ? access::kEveryKeyspace : std::string_view(source->promise.name);
  return rights.AllowsKey(access::kRead, name, *key);
}

}  // namespace coterie::door::redis
