#include "node/shards/lost_state.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "base/coding.h"
#include "etcd/rpc.pb.h"
#include "json/writer.h"
#include "keyspace/redis_database.h"
#include "model/kv/import.h"
#include "model/kv/range_reader.h"
#include "node/host/config.h"
#include "placement/cluster_map.h"
#include "runtime/disk.h"
#include "runtime/jobs.h"
#include "runtime/world.h"
#include "storage/backup_block.h"

namespace coterie::node {

using runtime::Task;
using storage::BackupKind;

namespace {

constexpr std::string_view kRecordsFile = "records.blocks";

struct Written {
  std::uint64_t bytes = 0;
  storage::BackupDigest digest;
};

Task<Result<Written>> WriteRecords(runtime::World* world, const kv::Store* store,
                                   std::string path) {
  COT_CO_ASSIGN(const auto file, co_await world->disk().Open(path, runtime::Disk::Mode::kCreate));
  etcdserverpb::RangeRequest everything;
  everything.set_key(std::string(1, '\0'));
  everything.set_range_end(std::string(1, '\0'));
  COT_CO_ASSIGN(const auto reader,
                kv::RangeReader::Open(*store, std::move(everything), {.unmeasured = true}));
  Written written;
  storage::BackupBlockWriter block;
  const auto add = [&](std::string_view key, const storage::BackupRecord& record) {
    written.digest.Add(record);
    block.Add(key, record);
  };
  for (const std::int64_t id : store->LeaseIds()) {
    const auto lease = store->FindLease(id, /*with_keys=*/false);
    const std::string bytes = kv::EncodeImportedLease({id, lease->granted_ttl_seconds});
    add({}, {.kind = BackupKind::kLease, .passing = true, .bytes = bytes});
  }
  runtime::Job job(*world, {.kind = runtime::JobKind::kBackup, .subject = "a lost group"});
  std::uint64_t number = 0;
  for (bool more = true; more;) {
    COT_CO_ASSIGN(const auto part, reader->NextPart());
    more = part.has_value();
    std::string_view rest = more ? std::string_view(*part) : std::string_view();
    while (const auto next = kv::RangeReader::NextKeyValue(rest)) {
      add(next->key, {.kind = BackupKind::kKeyValue, .bytes = next->bytes});
    }
    while (block.full() || !more) {
      std::string bytes = block.Finish(number++, !more);
      const std::uint64_t at = std::exchange(written.bytes, written.bytes + bytes.size());
      COT_CO_TRY(co_await file->Write(at, std::move(bytes)));
      if (block.empty()) break;
    }
    co_await job.Pace({.done = more ? part->size() : 0});
  }
  COT_CO_TRY(co_await file->Sync());
  co_return written;
}

/// As backup/files.cc reads it.
std::string ManifestOf(runtime::World& world, const std::string& cluster,
                       const placement::Keyspace& keyspace, std::int64_t revision,
                       const Written& written, bool authentication) {
  const keyspace::Promise& promise = keyspace.promise;
  constexpr std::int64_t kSecond = 1'000'000'000;
  json::Object settings{{"replicas", promise.replicas},
                        {"conflict", ToText(promise.conflict)},
                        {"durability", ToText(promise.durability)}};
  if (!promise.placement.confined_to.empty())
    settings.Add("confine_to", json::ArrayOf(promise.placement.confined_to));
  const json::Object declared{{"name", promise.name},
                              {"replication", ToText(promise.replication)},
                              {"promise", settings},
                              {"shards", json::Array().Add(json::Object())},
                              {"redis_database", json::Value::Raw(keyspace::RedisDatabaseText(
                                                     promise.redis_database, "null"))}};
  const json::Object part{{"file", kRecordsFile},
                          {"moment", fmt::format("revision {}", revision)},
                          {"revision", revision},
                          {"bytes", written.bytes},
                          {"records", written.digest.records},
                          {"passing", written.digest.passing},
                          {"sum", fmt::format("{:016x}", written.digest.sum)}};
  const json::Object saved{
      {"name", promise.name}, {"parts", json::Array().Add(part)}, {"declared", declared}};
  json::Object manifest{
      {"format", 1},
      {"id", fmt::format("{:016x}", world.random().Next() | 1)},
      {"cluster", cluster},
      {"version", ""},
      {"begun_s", world.DateNow().latest_ns / kSecond},
      {"complete", true},
      {"authentication", authentication},
      {"note",
       fmt::format("What one machine had of {} when all of its replicas were lost.", promise.name)},
      {"keyspaces", json::Array().Add(saved)}};
  // The checksum covers the text before its own member.
  const std::uint32_t checksum =
      Crc32c(std::string_view(manifest.text()).substr(0, manifest.text().size() - 1));
  return manifest.Add("checksum", fmt::format("{:08x}", checksum)).text() + "\n";
}

}  // namespace

Task<Status> KeepAsBackup(runtime::World* world, const NodeConfig* config, const kv::Store* store,
                          const placement::Keyspace* keyspace, bool authentication) {
  const kv::Revision revision = store->revision();
  if (revision == 1) co_return Ok();
  runtime::Disk& disk = world->disk();
  const std::string all = config->data_dir + "/lost";
  const std::string dir = all + "/" + keyspace->promise.name;
  const std::string fresh = dir + ".tmp";
  COT_CO_TRY(co_await disk.Remove(fresh));
  COT_CO_TRY(co_await disk.MakeDir(fresh));
  COT_CO_ASSIGN(const Written written,
                co_await WriteRecords(world, store, fmt::format("{}/{}", fresh, kRecordsFile)));
  COT_CO_TRY(co_await runtime::ReplaceFile(
      disk, fresh + "/manifest.json",
      ManifestOf(*world, config->cluster, *keyspace, revision, written, authentication)));
  COT_CO_TRY(co_await disk.Remove(dir));
  COT_CO_TRY(co_await disk.Rename(fresh, dir));
  COT_CO_TRY(co_await disk.SyncDir(all));
  COT_CO_TRY(co_await disk.SyncDir(config->data_dir));
  world->log().Warn(
      "node",
      "all replicas of '{}' were lost and it was recreated; what this node had of it "
      "is kept: coterie backup restore {} --as NAME{}",
      keyspace->promise.name, dir,
      HasEncryptionKey(*config) ? " (of a copy by `coterie encryption decrypt`)" : "");
  co_return Ok();
}

}  // namespace coterie::node
