#include "service/backup/stream_shard_reader.h"

#include <utility>

#include "node/kind/stream_replica.h"

namespace coterie::node::backup {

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

runtime::Task<Result<StreamShardReader::Rows>> StreamShardReader::ReadSome(std::string partition) {
  co_await NextStep(job_);
  const IdleAtExit step(job_);
  COT_CO_TRY(CheckSameReplica());
  if (reader_ == nullptr) {
    streams::ContentsReader::Omitted omitted = omitted_[partition];
    reader_ = std::make_unique<streams::ContentsReader>(*here_.engine, view_.get(),
                                                        std::move(partition), std::move(omitted));
  }
  Rows read;
  const auto visit = [&read](const streams::ContentRow& row) {
    Append(row, read.rows.emplace_back(row.space, std::string()).bytes);
  };
  COT_CO_ASSIGN(read.more, reader_->ReadSome(visit));
  if (!read.more) reader_.reset();
  co_return read;
}

}  // namespace coterie::node::backup
