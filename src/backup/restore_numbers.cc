#include "backup/restore_numbers.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <set>

#include "backup/restore_target.h"
#include "client/keyspace_view.h"
#include "keyspace/data_model.h"
#include "keyspace/redis_database.h"
#include "keyspace/redis_patterns.h"
#include "keyspace/reserved_names.h"

namespace coterie::cli {
namespace {

constexpr const char* kClosingQuery = "redis_patterns=0";

/// Nodes before version 13 ignore the query.
Status AlterForRestore(const ClusterChoice& cluster, const std::string& name, const Json& body,
                       bool closes) {
  COT_TRY(AskCluster(cluster,
                     {.method = "POST",
                      .path = "/keyspaces/" + name,
                      .query = closes ? kClosingQuery : "",
                      .body = body.ToText()},
                     kChangePatience));
  return Ok();
}

Status SetRedisDatabase(const ClusterChoice& cluster, const std::string& name, std::uint32_t number,
                        bool closes) {
  Json body = Json::Object();
  body.Set("redis_database", number == keyspace::kNoRedisDatabase ? Json() : Json(number));
  return AlterForRestore(cluster, name, body, closes);
}

/// A backup from before version 13 does not say, and may be that of a copy of `main`.
bool WasClosedToRedisPatterns(const BackedUpKeyspace& from) {
  const Result<keyspace::Promise> promise = PromiseFromJson(from.declared);
  if (promise && !keyspace::HasEtcdModel(*promise)) return false;
  return !from.declared["redis_patterns"].Bool() && !keyspace::IsDefaultRedisName(from.name);
}

/// Whether `owner` has its number only because a client came before the restore.
bool YieldsRedisNumber(const BackupCopy& reading, const BackupManifest& manifest,
                       const Json& owner) {
  const std::string& name = owner["name"].Text();
  const std::uint32_t number = RedisDatabaseOf(owner);
  const bool is_default = name == keyspace::DefaultKeyspaceOf(number);
  if (is_default && number != 0 && HasRedisModel(owner)) return true;  // SELECT has created it
  return (is_default || manifest.Find(name) != nullptr) && CheckEmpty(reading, owner).has_value();
}

}  // namespace

Result<std::uint32_t> FreeRedisNumber(const ClusterChoice& cluster, const BackupManifest& manifest,
                                      const BackedUpKeyspace& from) {
  COT_ASSIGN(const Json map, NewestMap(cluster, "/keyspaces", kChangePatience));
  std::set<std::uint32_t> taken;
  for (const Json& each : map["keyspaces"].items()) taken.insert(RedisDatabaseOf(each));
  std::uint32_t number = RedisDatabaseOf(from.declared);
  if (number != keyspace::kNoRedisDatabase && taken.contains(number)) {
    for (const BackedUpKeyspace& each : manifest.keyspaces)
      taken.insert(RedisDatabaseOf(each.declared));
    number = 0;
    while (taken.contains(number)) ++number;
  }
  return number;
}

Result<RedisNumber> ChooseRedisNumber(const RestoreSpec& spec, const BackupCopy& reading,
                                      const BackupManifest& manifest, const BackedUpKeyspace& from,
                                      const std::string& name, const Json* there) {
  const std::uint32_t had = RedisDatabaseOf(from.declared);
  if (name != from.name) {
    // Redis clients have no use for a copy of another protocol's data.
    const bool was_closed =
        had == keyspace::kNoRedisDatabase || keyspace::IsNonRedisName(from.name);
    return was_closed && there == nullptr ? RedisNumber{.number = keyspace::kNoRedisDatabase}
                                          : RedisNumber();
  }
  if (there != nullptr) {
    const std::uint32_t has = RedisDatabaseOf(*there);
    const bool needed = std::ranges::any_of(manifest.keyspaces, [has](const auto& other) {
      return RedisDatabaseOf(other.declared) == has;
    });
    const bool chosen =
        has != keyspace::kNoRedisDatabase && name != keyspace::kRedisKeyspace && !needed;
    if (has == had || spec.replace || chosen) return RedisNumber();
  }
  if (had == keyspace::kNoRedisDatabase) return RedisNumber{.number = had};
  COT_ASSIGN(const Json map, NewestMap(spec.cluster, "/keyspaces", kChangePatience));
  const std::vector<Json>& all = map["keyspaces"].items();
  const auto owner = std::ranges::find(all, had, RedisDatabaseOf);
  if (owner == all.end() || (*owner)["name"].Text() == name) return RedisNumber{.number = had};
  if (YieldsRedisNumber(reading, manifest, *owner))
    return RedisNumber{.number = had, .taken_from = (*owner)["name"].Text()};
  if (std::ranges::any_of(all, [&name](const Json& one) { return one["name"].Text() == name; }))
    return RedisNumber();
  COT_ASSIGN(const std::uint32_t number, FreeRedisNumber(spec.cluster, manifest, from));
  return RedisNumber{.number = number};
}

Status SetRedisNumber(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                      const std::string& name, const RedisNumber& chosen) {
  if (!chosen.number) return Ok();
  if (!chosen.taken_from.empty()) {
    COT_TRY(
        SetRedisDatabase(cluster, chosen.taken_from, keyspace::kNoRedisDatabase, /*closes=*/false));
  }
  return SetRedisDatabase(cluster, name, *chosen.number,
                          name != "main" && WasClosedToRedisPatterns(from));
}

Status KeepClosedToRedisPatterns(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                                 const Json& target) {
  const std::string& name = target["name"].Text();
  // Without that member, it has another data model, or gets the mark when version 13 is activated.
  if (target["redis_patterns"].IsNull() || name == "main" || !WasClosedToRedisPatterns(from))
    return Ok();
  return AlterForRestore(cluster, name, Json::Object(), /*closes=*/true);
}

void ReportRedisNumber(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                       const std::string& name, const RedisNumber& chosen) {
  if (name != from.name) return;
  const Result<Json> now = DeclaredKeyspace(cluster, name);
  if (!now) return;
  const std::uint32_t had = RedisDatabaseOf(from.declared), has = RedisDatabaseOf(*now);
  if (has != had) {
    fmt::print(stderr,
               "Warning: '{0}' was Redis database {1} and is database {2} in this cluster. "
               "`coterie keyspace alter {0} --redis-database N` changes that.\n",
               name, keyspace::RedisDatabaseText(had), keyspace::RedisDatabaseText(has));
  } else if (!chosen.taken_from.empty()) {
    fmt::print(stderr,
               "Note: keyspace '{}' gives Redis database {} to '{}', and keeps any keys that it "
               "has.\n",
               chosen.taken_from, had, name);
  }
}

}  // namespace coterie::cli
