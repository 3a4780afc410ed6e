#include "backup/staged_keyspace.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <tuple>
#include <utility>

#include "backup/restore_claim.h"
#include "backup/restore_target.h"
#include "client/process.h"
#include "client/replace_keyspace.h"
#include "keyspace/files.h"
#include "keyspace/redis_database.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {

Status DropIfPresent(const ClusterChoice& cluster, const std::string& name) {
  const Result<Json> dropped =
      AskCluster(cluster, {.method = "DELETE", .path = "/keyspaces/" + name}, kChangePatience);
  if (dropped || dropped.error().code == ErrorCode::kNoKeyspace) return Ok();
  return std::unexpected(dropped.error());
}

StagedKeyspace::StagedKeyspace(const RestoreSpec& spec, const BackupCopy& reading,
                               std::string target)
    : spec_(spec),
      reading_(reading),
      target_(std::move(target)),
      name_(keyspace::StagedName(target_, reading.session.world().random().Next())) {}

StagedKeyspace::~StagedKeyspace() {
  spec_.pause.Forget(name_);
  // If this fails, the nodes drop it when its mark expires.
  if (may_exist_) std::ignore = DropIfPresent(spec_.cluster, name_);
}

Status StagedKeyspace::Create(keyspace::Promise promise, const Json* there) {
  COT_TRY(DropOtherAttempts());
  promise.name = name_;
  promise.redis_database = keyspace::kNoRedisDatabase;
  may_exist_ = true;
  COT_TRY(CreateForRestore(spec_.cluster, promise, /*name_database=*/true));
  created_ = true;
  COT_TRY(spec_.pause.Add(name_));
  // The swap passes the limits on in any case, and a target without a quorum may not report them.
  if (there != nullptr && !spec_.replace && promise.partition == keyspace::Partition::kRange)
    COT_TRY(CopyShardLimits());
  return Ok();
}

Status StagedKeyspace::DropOtherAttempts() const {
  COT_ASSIGN(const Json map, NewestMap(spec_.cluster, "/keyspaces", kChangePatience));
  for (const Json& each : map["keyspaces"].items()) {
    const std::string& other = each["name"].Text();
    if (other != name_ && keyspace::IsStagedFor(other, target_))
      COT_TRY(DropIfPresent(spec_.cluster, other));
  }
  return Ok();
}

Status StagedKeyspace::CopyShardLimits() const {
  const AdminRequest read{.method = "GET", .path = fmt::format("/keyspaces/{}/heat", target_)};
  COT_ASSIGN(const Json heat, AskCluster(spec_.cluster, read, kChangePatience));
  const Json& limits = heat["limits"];
  Json body = Json::Object();
  body.Set("split_bytes", fmt::to_string(limits["split_bytes"].Int()))
      .Set("split_requests", fmt::to_string(limits["split_requests"].Int()))
      .Set("merge", limits["merge"].Bool() ? "yes" : "no");
  const AdminRequest write{
      .method = "POST", .path = fmt::format("/keyspaces/{}/limits", name_), .body = body.ToText()};
  COT_TRY(AskCluster(spec_.cluster, write, kChangePatience));
  return Ok();
}

Status StagedKeyspace::SwapIn(const RedisNumber& number, bool reclaims_number) {
  if (!spec_.replace && target_ == keyspace::kFilesKeyspace) {
    // Objects would lose their bytes under another name.
    const Result<Json> there = DeclaredKeyspace(spec_.cluster, target_);
    if (there) COT_TRY(CheckEmpty(reading_, *there));
    if (!there && there.error().code != ErrorCode::kNoKeyspace)
      return std::unexpected(there.error());
  }
  COT_ASSIGN(const Json staged, DeclaredKeyspace(spec_.cluster, name_));
  // The default keyspace gets the offsets before it lists their streams, and would purge them.
  const bool listed_later =
      ArchiveModelOf(staged) == ArchiveModel::kStreams && target_ != keyspace::kStreamKeyspace;
  if (listed_later) {
    const Status paused = spec_.pause.Add(std::string(keyspace::kStreamKeyspace));
    if (!paused && paused.error().code != ErrorCode::kNoKeyspace) return paused;
  }
  const std::int64_t shard = staged["shards"][0]["id"].Int();
  if (spec_.before_swap) COT_TRY(spec_.before_swap(shard));
  const Result<std::string> claimed = ClaimForRestore(reading_, target_);
  if (!claimed && claimed.error().code != ErrorCode::kNoKeyspace)
    return NotApplied(claimed.error());
  std::string options = spec_.replace ? "" : "&keep_displaced=1";
  if (number.number)
    options +=
        fmt::format("&redis_database={}&take_database={:d}", *number.number, reclaims_number);
  const Result<Json> swapped = ReplaceKeyspace(spec_.cluster, target_, staged, options);
  const bool unknown = !swapped && swapped.error().outcome == Outcome::kUnknown;
  if (unknown && listed_later) {
    // Both marks stay until they expire, to keep the names and offsets of unlisted streams.
    spec_.pause.Forget(std::string(keyspace::kStreamKeyspace));
  } else if (swapped || unknown) {
    spec_.pause.Adopt(target_);
  }
  COT_TRY(swapped);
  may_exist_ = false;
  if (!spec_.replace) DropIfEmpty(keyspace::DisplacedName(static_cast<std::uint64_t>(shard)));
  return Ok();
}

Status StagedKeyspace::PublishTopics() {
  COT_ASSIGN(const Json staged, DeclaredKeyspace(spec_.cluster, name_));
  if (spec_.before_swap) COT_TRY(spec_.before_swap(staged["shards"][0]["id"].Int()));
  // Two restores that began together have missed each other, and would mix their topics.
  if (const Status alone = DropOtherAttempts(); !alone) return NotApplied(alone.error());
  if (const auto claimed = ClaimForRestore(reading_, target_); !claimed)
    return NotApplied(claimed.error());
  COT_TRY(ReplaceKeyspace(spec_.cluster, target_, staged, "&topics=1"));
  return Ok();
}

std::unexpected<Error> StagedKeyspace::NotApplied(Error error) const {
  if (created_) {
    const Result<Json> staged = DeclaredKeyspace(spec_.cluster, name_);
    if (!staged && staged.error().code == ErrorCode::kNoKeyspace) {
      return Fail(
          ErrorCode::kBeingRestored,
          fmt::format("Another restore has taken over '{}', or '{}' was dropped.", target_, name_));
    }
  }
  error.outcome = Outcome::kNotApplied;
  return std::unexpected(std::move(error));
}

void StagedKeyspace::DropIfEmpty(const std::string& displaced) const {
  const Result<Json> kept = DeclaredKeyspace(spec_.cluster, displaced);
  if (!kept && kept.error().code == ErrorCode::kNoKeyspace) return;
  if (kept && CheckEmpty(reading_, *kept) && DropIfPresent(spec_.cluster, displaced)) return;
  fmt::print(stderr,
             "Warning: what clients wrote to '{}' during the restore is now in keyspace '{}'. Drop "
             "that when you no longer need it.\n",
             target_, displaced);
}

}  // namespace coterie::cli
