#include "backup/selective_restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"

namespace coterie::cli {
namespace {

constexpr Knob kRestoreBatchRows("restore.batch_rows", 1000);
constexpr Knob kRestoreBatchBytes("restore.batch_bytes", 256U << 10);

/// False: `visit` wants no more.
Result<bool> VisitBlock(const storage::BackupBlock& block, const BlockPlace& place,
                        const RecordVisitor& visit) {
  std::string_view records = block.records;
  while (const auto record = storage::NextRecord(records)) {
    COT_ASSIGN(const bool more, visit(*record, place));
    if (!more) return false;
  }
  return true;
}

}  // namespace

Status VisitRecords(OpenBackup& backup, std::span<const BackupPart> parts,
                    const RecordVisitor& visit) {
  for (const BackupPart& part : parts) {
    BackupReader reader(backup, part.file);
    bool last = false;
    for (std::uint64_t number = 0; !last; ++number) {
      COT_ASSIGN(const StoredBlock stored, reader.Next());
      const auto block = storage::ReadBackupBlock(stored.bytes);
      if (!block || block->number != number) {
        return Fail(ErrorCode::kDamagedBackup,
                    fmt::format("{}/{} lacks a block", backup.dir(), part.file));
      }
      COT_ASSIGN(const bool more, VisitBlock(*block, stored.place, visit));
      if (!more) return Ok();
      last = block->last;
    }
  }
  return Ok();
}

Status VisitRecordsAt(OpenBackup& backup, const std::vector<BlockPlace>& places,
                      const RecordVisitor& visit) {
  for (const BlockPlace& place : places) {
    COT_ASSIGN(const StoredBlock stored, backup.Load(place));
    COT_ASSIGN(const storage::BackupBlock block, storage::ReadBackupBlock(stored.bytes));
    COT_ASSIGN(const bool more, VisitBlock(block, place, visit));
    if (!more) break;
  }
  return Ok();
}

Result<BackupRow> ParseBackupRow(std::string_view bytes) {
  const auto key = GetLengthPrefixed(bytes);
  if (!key) return Fail(ErrorCode::kDamagedBackup, "a record is not a row");
  return BackupRow{*key, bytes};
}

RestoreTarget::RestoreTarget(const RestoreSpec& spec, AdminSession& session, Json declared)
    : declared_(std::move(declared)),
      copy_{.session = session, .cluster = spec.cluster, .bytes_per_second = spec.bytes_per_second},
      sender_(copy_, declared_, declared_["name"].Text()) {}

Status RestoreTarget::CatchUp() {
  COT_TRY(sender_.Send("step=check", ""));
  return Ok();
}

Result<std::vector<std::string>> RestoreTarget::Read(std::vector<std::string> key_prefixes) const {
  std::vector<std::string> records;
  const BackupCopy reading{.session = copy_.session,
                           .cluster = copy_.cluster,
                           .filter = {.key_prefixes = std::move(key_prefixes)},
                           .records = &records};
  COT_TRY(CopyOut(reading, declared_, nullptr));
  return records;
}

Status RestoreTarget::Compare(std::vector<std::string> key_prefixes,
                              const storage::BackupDigest& expected) const {
  const BackupCopy reading{
      .session = copy_.session,
      .cluster = copy_.cluster,
      .progress = TellProgress("Comparing"),
      .filter = {.key_prefixes = std::move(key_prefixes), .with_expired = true}};
  const Result<BackedUpKeyspace> now = CopyOut(reading, declared_, nullptr);
  EndProgress();
  if (!now) return std::unexpected(now.error());
  if (now->digest().SameAs(expected)) return Ok();
  return Fail(ErrorCode::kDamagedBackup,
              fmt::format("The restored table differs from the backup: found {}, expected {}.",
                          now->digest().ToText(), expected.ToText()));
}

Result<bool> RestoreTarget::WriteIf(const ConditionalWrite& write) {
  COT_ASSIGN(const std::string response,
             sender_.Send("step=write", node::backup::EncodeConditionalWrite(write)));
  COT_ASSIGN(const Json document, Json::Parse(response));
  sender_.Throttle();
  return document["applied"].Bool();
}

Status RestoreTarget::WriteBlock(const std::string& block) {
  // Only key-value keyspaces and event stores look at the backup's ID.
  COT_TRY(sender_.Send("backup=1", block));
  sender_.Throttle();
  return Ok();
}

Status WriteBatcher::Add(ConditionalWrite write) {
  for (const ConditionalWrite::Row& row : write.writes)
    bytes_ += row.key.size() + (row.value ? row.value->size() : 0);
  std::ranges::move(write.expected, std::back_inserter(batch_.expected));
  std::ranges::move(write.writes, std::back_inserter(batch_.writes));
  const bool full =
      batch_.writes.size() >= kRestoreBatchRows.value() || bytes_ >= kRestoreBatchBytes.value();
  return full ? Flush() : Ok();
}

Status WriteBatcher::Put(std::string key, std::string value) {
  ConditionalWrite write;
  write.writes.push_back({std::move(key), std::move(value)});
  return Add(std::move(write));
}

Status WriteBatcher::Flush() {
  bytes_ = 0;
  return batch_.writes.empty() ? Ok() : send_(std::exchange(batch_, {}));
}

}  // namespace coterie::cli
