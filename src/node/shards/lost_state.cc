#include "node/shards/lost_state.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "base/coding.h"
#include "base/json_quote.h"
#include "etcd/rpc.pb.h"
#include "keyspace/redis_database.h"
#include "model/kv/import.h"
#include "model/kv/range_reader.h"
#include "node/host/config.h"
#include "placement/cluster_map.h"
#include "runtime/disk.h"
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
    co_await runtime::Yield(world->executor());
  }
  COT_CO_TRY(co_await file->Sync());
  co_return written;
}

/// As backup/files.cc reads it.
std::string ManifestOf(runtime::World& world, const std::string& cluster,
                       const placement::Keyspace& keyspace, std::int64_t revision,
                       const Written& written) {
  const keyspace::Promise& promise = keyspace.promise;
  const std::string name = Quote(promise.name);
  constexpr std::int64_t kSecond = 1'000'000'000;
  const std::string declared = fmt::format(
      R"({{"name":{},"replication":"{}","promise":{{"replicas":{},)"
      R"("conflict":"{}","durability":"{}"}},)"
      R"("shards":[{{}}],"redis_database":{}}})",
      name, ToText(promise.replication), promise.replicas, ToText(promise.conflict),
      ToText(promise.durability), keyspace::RedisDatabaseText(promise.redis_database, "null"));
  const std::string part = fmt::format(
      R"({{"file":"{}","moment":"revision {}","revision":{},"bytes":{},"records":{},"passing":{},)"
      R"("sum":"{:016x}"}})",
      kRecordsFile, revision, revision, written.bytes, written.digest.records,
      written.digest.passing, written.digest.sum);
  const std::string text = fmt::format(
      R"({{"format":1,"id":"{:016x}","cluster":{},"version":"","begun_s":{},"complete":true,)"
      R"("note":"What one machine had of {} when all of its replicas were lost.",)"
      R"("keyspaces":[{{"name":{},"parts":[{}],"declared":{}}}])",
      world.random().Next() | 1, Quote(cluster), world.DateNow().latest_ns / kSecond, promise.name,
      name, part, declared);
  return fmt::format("{},\"checksum\":\"{:08x}\"}}\n", text, Crc32c(text));
}

}  // namespace

Task<Status> KeepAsBackup(runtime::World* world, const NodeConfig* config, const kv::Store* store,
                          const placement::Keyspace* keyspace) {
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
      ManifestOf(*world, config->cluster, *keyspace, revision, written)));
  COT_CO_TRY(co_await disk.Remove(dir));
  COT_CO_TRY(co_await disk.Rename(fresh, dir));
  COT_CO_TRY(co_await disk.SyncDir(all));
  COT_CO_TRY(co_await disk.SyncDir(config->data_dir));
  world->log().Warn("node",
                    "all replicas of '{}' were lost and it began anew; what this node had of it "
                    "is kept: coterie backup restore {} --as NAME",
                    keyspace->promise.name, dir);
  co_return Ok();
}

}  // namespace coterie::node
