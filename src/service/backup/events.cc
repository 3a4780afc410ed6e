#include "model/events/contents.h"

#include <fmt/format.h>

#include <utility>

#include "keyspace/events.h"
#include "model/events/import.h"
#include "model/events/layout.h"
#include "model/events/store.h"
#include "node/route/shard_client.h"
#include "service/backup/cut.h"

namespace coterie::node::backup {

using runtime::Task;
using storage::BackupKind;

namespace {

class EventsCut final : public Cut {
 public:
  EventsCut(Place place, ShardId shard, LoggedShard here, std::uint64_t last)
      : place_(std::move(place)),
        shard_(shard),
        replica_(here.replica),
        engine_(std::move(here.engine)),
        view_(engine_->View()),
        reader_(*engine_, view_.get()),
        last_(last) {}

  /// Makes it a cut of changes. `unchanged`: it has only the next cursor.
  void FollowFrom(std::uint64_t position, std::string next_cursor, bool unchanged) {
    reader_.SkipEventsTo(position);
    next_cursor_ = std::move(next_cursor);
    unchanged_ = unchanged;
  }

  std::string moment() const override { return fmt::format("event {}", last_); }
  std::int64_t revision() const override { return static_cast<std::int64_t>(last_); }
  bool IsHere() const override {
    const auto here = LoggedShardOf(place_.ordered, shard_);
    return here && here->replica == replica_;
  }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    const auto visit = [block](std::string_view key, const storage::BackupRecord& record) {
      block->Add(key, record);
    };
    while (!block->full()) {
      if (!IsHere()) co_return Fail(ErrorCode::kNotReplica, place_.keyspace);
      COT_CO_ASSIGN(const bool more, unchanged_ ? Result<bool>(false) : reader_.ReadSome(visit));
      if (!more && !next_cursor_.empty())
        block->Add("", {.kind = BackupKind::kMoment, .bytes = next_cursor_});
      if (!more) co_return false;
      co_await NextStep(*place_.job);
    }
    co_return true;
  }

 private:
  const Place place_;
  const ShardId shard_;
  Replica* const replica_;
  const std::shared_ptr<const storage::Engine> engine_;
  const std::unique_ptr<storage::ReadView> view_;
  events::ContentsReader reader_;
  const std::uint64_t last_;
  std::string next_cursor_;
  bool unchanged_ = false;
};

/// Errors: kNoKeyspace, kNotReplica.
Result<std::pair<ShardId, LoggedShard>> Here(const Place& place) {
  const View view = place.directory.Find(place.keyspace);
  if (view.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, place.keyspace);
  const ShardId shard = view.keyspace->shards.front().id;
  auto here = LoggedShardOf(place.ordered, shard);
  if (!here) return Fail(ErrorCode::kNotReplica, place.keyspace);
  return std::pair(shard, std::move(*here));
}

Task<Status> ProposeEventImport(Replica* replica, std::string command, Instant deadline) {
  if (replica == nullptr) co_return Fail(ErrorCode::kNotReplica);
  COT_CO_ASSIGN(const auto answer, co_await replica->Propose(std::move(command), deadline));
  const events::Reply& reply = static_cast<const events::Answer&>(*answer).reply;
  if (reply.error() != 0) co_return Fail(ErrorCode(reply.error()), reply.message());
  co_return Ok();
}

/// Also returns the shard's record as of the cut.
Task<Result<std::unique_ptr<EventsCut>>> OpenEventsCut(Place place, events::ShardRecord* shard,
                                                       Instant deadline) {
  COT_CO_ASSIGN(auto here, Here(place));
  if (!place.alone) COT_CO_TRY(co_await here.second.replica->ReadBarrier(deadline));
  COT_CO_ASSIGN(here, Here(place));
  COT_CO_ASSIGN(const auto meta, here.second.engine->Get(std::string(1, events::layout::kMeta)));
  if (meta && !shard->ParseFromString(*meta)) co_return Fail(ErrorCode::kCorruptState, "events");
  co_return std::make_unique<EventsCut>(std::move(place), here.first, std::move(here.second),
                                        shard->last());
}

}  // namespace

Task<Result<CutPtr>> CutEvents(Place place, Instant deadline) {
  events::ShardRecord shard;
  COT_CO_ASSIGN(auto cut, co_await OpenEventsCut(std::move(place), &shard, deadline));
  co_return CutPtr(std::move(cut));
}

// The cursor is the index of the log.
Task<Result<CutPtr>> CutEventChanges(Place place, std::uint64_t position, std::string cursor,
                                     Instant deadline) {
  events::ShardRecord shard;
  COT_CO_ASSIGN(auto cut, co_await OpenEventsCut(std::move(place), &shard, deadline));
  const std::string next = fmt::to_string(shard.index());
  cut->FollowFrom(position, next, next == cursor);
  co_return CutPtr(std::move(cut));
}

Task<Status> RestoreEvents(const Place* place, const Returned* returned, Instant deadline) {
  std::string_view rest = returned->block.records;
  do {
    std::string rows;
    for (const storage::BackupRecord& record : TakeSome(rest)) {
      if (record.kind != BackupKind::kEventRow) {
        co_return Fail(ErrorCode::kMalformed, "a record of another model");
      }
      rows += record.bytes;
    }
    const events::ImportPart part{
        .id = returned->backup, .last = returned->last && rest.empty(), .rows = rows};
    const ShardId shard = returned->shards.front();
    auto import = [shard, command = events::EncodeImport(part),
                   deadline](const Directory& at) mutable {
      return ProposeEventImport(at.Local(&Kind::log_replica, shard), std::move(command), deadline);
    };
    COT_CO_TRY(co_await place->shards.RunAtReplica<void>(shard, deadline, std::move(import)));
  } while (!rest.empty());
  co_return Ok();
}

}  // namespace coterie::node::backup
