#include "door/admin/replace_keyspace.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "door/admin/pending_effects.h"
#include "keyspace/redis_database.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "node/control/apply_replace.h"
#include "node/control/operator_control.h"
#include "node/kind/stream_admin.h"
#include "placement/confinement.h"

namespace coterie::door::admin {
namespace {

/// For listing all streams of a keyspace, or all offsets in them.
constexpr Duration kListStreamsTimeout = 60s;
constexpr Duration kReplacementTimeout = 10s;

/// A restore has made its own checks. These are for a copy that an operator names.
Status CheckCopyFits(const node::Control& control, const keyspace::Promise& copy,
                     const std::string& name) {
  const placement::ClusterMapPtr map = control.map();
  const placement::Keyspace* const target = map->Find(name);
  if (target == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  if (control.IsBeingRestored(copy.name)) return Fail(ErrorCode::kBeingRestored, copy.name);
  // A copy may be older than its original's conversion to the Redis model.
  const auto model = [](const keyspace::Promise& promise) {
    return keyspace::HoldsRedis(promise) ? keyspace::Partition::kUsual : promise.partition;
  };
  if (model(copy) != model(target->promise)) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("'{}' and '{}' have different data models.", copy.name, name));
  }
  const keyspace::Placement& placed = target->promise.placement;
  if (placed.confined_to.empty() || placement::IsAtLeastAsConfined(copy.placement, placed))
    return Ok();
  return Fail(ErrorCode::kPromiseContradiction,
              fmt::format("'{0}' is less confined than '{1}'. Run `coterie keyspace alter {0} "
                          "--confine-to` first.",
                          copy.name, name));
}

Result<node::Replacement> ReplacementOf(const Call& call) {
  const auto shard = call.QueryNumber("shard");
  const auto number = call.QueryNumber("redis_database");
  if (!shard || !call.Query("with") || number.value_or(0) > keyspace::kNoRedisDatabase) {
    return Fail(ErrorCode::kInvalidArgument,
                "The query needs 'with', a keyspace, and 'shard', the ID of one of its shards.");
  }
  COT_TRY(keyspace::Complete({.name = call.name()}));
  node::Replacement wanted{.target = call.name(),
                           .shard = ShardId(*shard),
                           .keep_displaced = call.Query("keep_displaced") == "1",
                           .take_database = call.Query("take_database") == "1"};
  if (number) wanted.redis_database = static_cast<std::uint32_t>(*number);
  return wanted;
}

/// Replaces the streams of the default keyspace by those that `source` lists.
AsyncResponse ReplaceTopics(Call* call, std::string source) {
  node::StreamPlaces* const streams =
      call->parts.streams == nullptr ? nullptr : call->parts.streams->stream_places();
  if (streams == nullptr) co_return Fail(ErrorCode::kNotReplica, source);
  COT_CO_TRY(co_await streams->PublishPositions(source, call->Now() + kListStreamsTimeout));
  const Status listed = co_await streams->PublishStreams(source, call->Now() + kListStreamsTimeout);
  if (listed) co_return JsonReply({{"replaced", call->name()}, {"with", source}});
  co_return FailUnknown(
      listed.error().code,
      fmt::format("Only some topics of '{}' may be replaced, so run the command again: {}",
                  call->name(), listed.error().message));
}

}  // namespace

AsyncResponse ReplaceKeyspace(Call* call) {
  COT_CO_ASSIGN(const node::Replacement wanted, ReplacementOf(*call));
  const std::string source = call->QueryText("with");
  COT_CO_TRY(co_await call->parts.control->Newest(call->deadline));
  const placement::ClusterMapPtr map = call->parts.control->map();
  const placement::Keyspace* const home = map->KeyspaceOf(wanted.shard);
  if (home == nullptr) co_return Fail(ErrorCode::kNoKeyspace, source);
  const bool repeated = home->promise.name != source;
  const bool staged = keyspace::IsStagedFor(source, wanted.target);
  if (call->Query("topics") == "1") {
    if (!staged || repeated || wanted.target != keyspace::kStreamKeyspace ||
        !keyspace::HoldsStreams(home->promise))
      co_return Fail(ErrorCode::kInvalidArgument, "'topics' is only for a restore of 'streams'.");
    co_return co_await ReplaceTopics(call, source);
  }
  if (!staged && !repeated) {
    COT_CO_TRY(CheckCopyFits(*call->parts.control, home->promise, wanted.target));
    COT_CO_TRY(
        co_await AwaitEffectsBeforeDrop(call, wanted.target, call->Now() + kDropDeliveryTimeout));
  }
  // The default stream keyspace brings its catalog with it.
  node::StreamPlaces* streams = nullptr;
  if (staged && keyspace::HoldsStreams(home->promise) &&
      wanted.target != keyspace::kStreamKeyspace) {
    if (call->parts.streams != nullptr) streams = call->parts.streams->stream_places();
    if (streams == nullptr) co_return Fail(ErrorCode::kNotReplica, source);
  }
  if (streams != nullptr && !repeated)
    COT_CO_TRY(co_await streams->PublishPositions(source, call->Now() + kListStreamsTimeout));
  const node::SettingName setting{source, node::kReplacesSetting};
  COT_CO_TRY(co_await call->node.operators().Set(setting, node::ReplacementText(wanted),
                                                 call->Now() + kReplacementTimeout));
  if (streams != nullptr) {
    const Status listed =
        co_await streams->PublishStreams(wanted.target, call->Now() + kListStreamsTimeout);
    if (!listed) {
      co_return FailUnknown(
          listed.error().code,
          fmt::format("'{}' was replaced, and the cluster goes on listing its streams: {}",
                      wanted.target, listed.error().message));
    }
  }
  co_return JsonReply({{"replaced", wanted.target}, {"with", source}});
}

}  // namespace coterie::door::admin
