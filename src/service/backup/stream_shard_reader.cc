#include "service/backup/stream_shard_reader.h"

#include <utility>

#include "model/streams/layout.h"
#include "node/kind/stream_replica.h"
#include "storage/nonblocking_read.h"

namespace coterie::node::backup {
namespace {

/// An import ignores these fields.
std::string ResumableExtent(std::string_view plain, std::uint64_t incarnation,
                            const streams::ContentsReader::Omitted& omitted) {
  streams::PartitionRecord extent;
  extent.set_slot(incarnation);
  for (const auto& [producer, first] : omitted) {
    streams::OpenTransaction& transaction = *extent.add_open();
    transaction.set_producer(producer);
    transaction.set_first(first);
  }
  return std::string(plain) + extent.SerializeAsString();  // protobuf merges the two
}

}  // namespace

runtime::Task<Status> StreamShardReader::CatchUp(Instant deadline) {
  const auto here = LoggedShardOf(ordered_, shard_);
  if (!here) co_return Fail(ErrorCode::kNotReplica);
  co_return co_await here->replica->ReadBarrier(deadline);
}

Status StreamShardReader::Begin() {
  const StreamReplica* const replica = ordered_.stream(shard_);
  if (replica == nullptr) return Fail(ErrorCode::kNotReplica);
  here_ = *LoggedShardOf(ordered_, shard_);
  ends_ = replica->store().RecordEnds();
  return Ok();
}

Status StreamShardReader::CheckSameReplica() const {
  const auto now = LoggedShardOf(ordered_, shard_);
  if (!now || now->replica != here_.replica) return Fail(ErrorCode::kNotReplica);
  return Ok();
}

Status StreamShardReader::TakeView(const StreamPlaces::Decisions& decisions) {
  COT_TRY(CheckSameReplica());
  const auto ends = std::move(ends_);
  if (!ends->complete) return Fail(ErrorCode::kNotReplica);
  here_ = *LoggedShardOf(ordered_, shard_);
  view_ = here_.engine->View();
  for (const streams::TransactionEnds::End& end : ends->all) {
    const auto decided = decisions.find(end.producer);
    if (end.decision > (decided == decisions.end() ? 0 : decided->second)) {
      omitted_[end.partition].try_emplace(end.producer, end.first);
    }
  }
  return Ok();
}

runtime::Task<Result<StreamShardReader::Rows>> StreamShardReader::ReadSome(
    std::string partition, std::optional<PartitionCursor> from) {
  co_await NextStep(job_);
  const IdleAtExit step(job_);
  COT_CO_TRY(CheckSameReplica());
  // The name contains the stream's random ID.
  const std::uint64_t incarnation = Crc32c(partition);
  if (reader_ == nullptr) {
    streams::ContentsReader::Omitted omitted = omitted_[partition];
    reader_ = std::make_unique<streams::ContentsReader>(*here_.engine, view_.get(),
                                                        std::move(partition), std::move(omitted));
    if (from && from->incarnation == incarnation) reader_->SkipTo(from->offset);
  }
  Rows read;
  std::unique_ptr<streams::ContentsReader> advanced;
  const auto visit = [&](streams::ContentRow row) {
    std::string extent;
    if (from && row.space == streams::layout::kPartitions) {
      extent = ResumableExtent(row.value, incarnation, advanced->omitted());
      row.value = extent;
    }
    Append(row, read.rows.emplace_back(row.space, std::string()).bytes);
  };
  // Each attempt advances a copy, so that it can be repeated after a cache miss.
  const streams::ContentsReader before = *reader_;
  const auto attempt = [&]() -> Result<bool> {
    COT_TRY(CheckSameReplica());
    read.rows.clear();
    advanced = std::make_unique<streams::ContentsReader>(before);
    return advanced->ReadSome(visit);
  };
  COT_CO_ASSIGN(read.more, co_await storage::ReadWithoutBlocking(attempt));
  reader_ = read.more ? std::move(advanced) : nullptr;
  co_return read;
}

}  // namespace coterie::node::backup
