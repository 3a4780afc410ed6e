// Backups of wide-column keyspaces: the schema, then the live rows of each table and index.
#include "keyspace/tables.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "model/tables/row_writer.h"
#include "service/backup/cut.h"
#include "service/tables/table_client.h"

namespace coterie::node::backup {
namespace {

using runtime::Task;

constexpr Duration kReadTimeout = 30s;

class TablesCut final : public Cut {
 public:
  TablesCut(const Place& place, const placement::Keyspace& keyspace)
      : job_(*place.job),
        client_(place.world, place.shards),
        keyspace_(keyspace),
        key_prefixes_(place.filter.key_prefixes),
        table_(keyspace_.schema->tables.begin()) {
    if (!place.filter.with_expired)
      request_.now_s = static_cast<std::uint64_t>(client_.NextTimestamp() / 1'000'000);
    std::string bound;
    do {
      // Without a quorum, a write may be on any one of the survivors.
      replicas_[bound] = place.alone ? client_.CountReachable(keyspace.promise.name, bound)
                                     : keyspace.promise.replicas / 2 + 1;
      if (replicas_[bound] == 0) lost_.push_back(keyspace.ShardOf(bound).id.value);
      bound = NextShardBound(keyspace, bound);
    } while (!bound.empty());
  }

  std::string moment() const override {
    return fmt::format("the time at which each row was read{}{}",
                       lost_.empty() ? "" : ", without shards ", fmt::join(lost_, ", "));
  }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    if (!std::exchange(has_schema_, true) && keyspace_.schema->revision > 0 &&
        IsWanted(kSchemaKey)) {
      block->Add("",
                 {storage::BackupKind::kTableSchema, false, EncodeSchemaRecord(*keyspace_.schema)});
    }
    runtime::World& world = client_.world();
    while (!block->full()) {
      if (table_ == keyspace_.schema->tables.end()) co_return false;
      if (!IsWanted(tables::TablePrefix(table_->first))) {
        ++table_;
        continue;
      }
      request_.table = {table_->first, table_->second.revision};
      tables::ReadReply reply;
      if (const std::uint32_t replicas = replicas_[shard_bound_]; replicas > 0) {
        COT_CO_ASSIGN(
            reply, co_await client_.ReadShard(keyspace_.promise.name, shard_bound_, &request_,
                                              AnyReplicas(replicas), world.Now() + kReadTimeout));
      }
      Advance(reply, *block);
      co_await NextStep(job_);
    }
    co_return true;
  }

 private:
  bool IsWanted(std::string_view prefix) const {
    return key_prefixes_.empty() || std::ranges::count(key_prefixes_, prefix) > 0;
  }

  void Advance(const tables::ReadReply& reply, storage::BackupBlockWriter& block) {
    for (const tables::Partition& partition : reply.partitions) {
      const bool resumed = request_.resume && partition.id == request_.from;
      if (!resumed) Add(partition.id, partition.statics, true, block);
      for (const tables::Row& row : partition.rows) Add(partition.id, row, false, block);
      if (!partition.resume) continue;
      request_.from = partition.id;
      request_.resume = partition.resume;
      return;
    }
    request_.resume.reset();
    request_.from = reply.next.value_or("");
    if (reply.next) return;
    shard_bound_ = NextShardBound(keyspace_, shard_bound_);
    if (shard_bound_.empty()) ++table_;
  }

  /// A record is the bound of its shard and a write of one row. Index entries belong to the shard
  /// of their row, and not to that of their own token.
  void Add(const std::string& partition, const tables::Row& row, bool is_static,
           storage::BackupBlockWriter& block) const {
    if (row.empty()) return;
    tables::WriteRequest write;
    tables::RowWriter(write, table_->first, partition,
                      is_static ? std::nullopt : std::optional<std::string_view>(row.clustering))
        .Copy(row);
    std::string bytes;
    PutVarint(bytes, keyspace_.shards.size());
    PutLengthPrefixed(bytes, shard_bound_);
    tables::Put(bytes, write);
    const bool expires =
        (row.marker && row.marker->expires_s != 0) ||
        std::ranges::any_of(row.cells, [](const auto& cell) { return cell.expires_s != 0; });
    block.Add(tables::PartitionKeyOf(partition), {storage::BackupKind::kTableRow, expires, bytes});
  }

  runtime::Job& job_;
  TableClient client_;
  const placement::Keyspace keyspace_;
  const std::vector<std::string> key_prefixes_;
  std::map<std::string, std::uint32_t> replicas_;  // to read from, by the bound of the shard
  std::vector<std::uint64_t> lost_;                // shards
  std::map<std::uint64_t, placement::TableSchema::Table>::const_iterator table_;
  std::string shard_bound_;
  tables::ReadRequest request_;
  bool has_schema_ = false;
};

Task<Status> RestoreSchema(Control* control, View view, std::string_view record, Instant deadline) {
  if (view.keyspace->schema->revision > 0) {
    if (EncodeSchemaRecord(*view.keyspace->schema) == record) co_return Ok();
    co_return Fail(ErrorCode::kNotEmpty, "The keyspace has a schema already.");
  }
  std::optional<placement::TableSchema> schema = DecodeSchemaRecord(record);
  if (!schema) co_return Fail(ErrorCode::kDamagedBackup, "the schema of tables");
  co_return co_await control->ChangeSchema(
      view.keyspace->promise.name, view.keyspace->shards.front().id, std::move(*schema), deadline);
}

}  // namespace

Result<CutPtr> CutTables(const Place& place) {
  const View view = place.directory.Find(place.keyspace);
  if (view.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, place.keyspace);
  return std::make_unique<TablesCut>(place, *view.keyspace);
}

Task<Status> RestoreTables(const Place* place, const Returned* returned, Instant deadline) {
  const View view = place->directory.Find(place->keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  // A read at QUORUM must find every row as soon as the restore has ended.
  const std::uint32_t replicas = std::max<std::uint32_t>(view.keyspace->promise.write,
                                                         view.keyspace->promise.replicas / 2 + 1);
  std::vector<TableWrite> writes;
  std::string_view rest = returned->block.records;
  while (const auto record = storage::NextRecord(rest)) {
    if (record->kind == storage::BackupKind::kTableSchema) {
      COT_CO_TRY(
          co_await RestoreSchema(&place->directory.control(), view, record->bytes, deadline));
      continue;
    }
    VarintReader in(record->bytes);
    const std::uint64_t shards = in.Varint();
    const std::string_view bound = in.View();
    tables::WriteRequest row = tables::GetWriteRequest(in);
    if (record->kind != storage::BackupKind::kTableRow || !in.Finished()) {
      co_return Fail(ErrorCode::kMalformed, "a record of another model");
    }
    if (shards != view.keyspace->shards.size()) {
      co_return Fail(ErrorCode::kInvalidArgument,
                     "A wide-column keyspace must be restored with the same number of shards.");
    }
    if (writes.empty() || writes.back().partition != bound) {
      writes.push_back({place->keyspace, std::string(bound), {}, AnyReplicas(replicas)});
    }
    std::ranges::move(row.records, std::back_inserter(writes.back().request.records));
  }
  TableClient client(place->world, place->shards);
  COT_CO_TRY(co_await client.WriteAll(&writes, deadline));
  co_return Ok();
}

}  // namespace coterie::node::backup
