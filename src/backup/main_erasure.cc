#include "backup/main_erasure.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "backup/restore_numbers.h"
#include "backup/restore_target.h"
#include "backup/staged_keyspace.h"
#include "keyspace/redis_database.h"
#include "runtime/real/real_world.h"
#include "storage/backup_block_encoder.h"

namespace coterie::cli {
namespace {

/// The revision follows, so a later attempt never overwrites a copy with other contents.
constexpr std::string_view kCopyOfMainPrefix = "coterie-displaced-main-";

}  // namespace

MainErasure::MainErasure(const RestoreSpec& spec, BackupCopy copy, const Json& declared)
    : spec_(spec),
      copy_(std::move(copy)),
      declared_(declared),
      fence_(fmt::format("&import={}", copy_.session.world().random().Next() | 1U)) {}

Result<std::int64_t> MainErasure::CopyAndErase() {
  COT_ASSIGN(const std::int64_t seen, ReadRevision());
  if (spec_.before_swap) COT_TRY(spec_.before_swap(0));
  Status erased = FreezeAndCopy(seen);
  if (erased) erased = SendStep("erase");
  if (!erased) {
    if (!SendStep("thaw")) return Unfinished(std::move(erased.error()));
    erased.error().outcome = Outcome::kNotApplied;
    return std::unexpected(std::move(erased.error()));
  }
  Result<std::int64_t> revision = ReadRevision();
  if (!revision) return Unfinished(std::move(revision.error()));
  return revision;
}

Status MainErasure::SendStep(std::string_view step, std::int64_t seen_revision) const {
  BlockSender sender(copy_, declared_, "main");
  COT_TRY(sender.Send(fmt::format("erasure={}&revision={}{}", step, seen_revision, fence_),
                      storage::EncodeBackupBlock({})));
  return Ok();
}

Result<std::int64_t> MainErasure::ReadRevision() const {
  BackupCopy reading = copy_;
  reading.importing = true;  // an erased keyspace refuses other reads
  COT_ASSIGN(const BackedUpKeyspace held, CopyOut(reading, declared_, nullptr));
  return held.moment().revision;
}

Status MainErasure::FreezeAndCopy(std::int64_t seen_revision) {
  COT_TRY(SendStep("freeze", seen_revision));
  const Result<BackedUpKeyspace> held = CopyOut(copy_, declared_, nullptr);
  // If it is erased already, the attempt that did so has left a copy.
  if (!held && held.error().code != ErrorCode::kBeingRestored) return std::unexpected(held.error());
  if (held && held->digest().records > 0) COT_TRY(KeepCopy(*held));
  COT_ASSIGN(const Json map, NewestMap(spec_.cluster, "/keyspaces", kChangePatience));
  for (const Json& each : map["keyspaces"].items()) {
    const std::string& name = each["name"].Text();
    if (!name.starts_with(kCopyOfMainPrefix)) continue;
    copies_.push_back(name);
    fmt::print(stderr, "Note: keyspace '{}' keeps what 'main' held, until 'main' is restored.\n",
               name);
  }
  return Ok();
}

Status MainErasure::KeepCopy(const BackedUpKeyspace& held) const {
  const std::int64_t revision = held.moment().revision;
  const std::string name = fmt::format("{}{}", kCopyOfMainPrefix, revision);
  const RestoreSpec spec{.cluster = spec_.cluster, .pause = spec_.pause, .replace = true};
  COT_ASSIGN(keyspace::Promise promise, PromiseForCopyOfMain(spec.cluster, name));
  StagedKeyspace staged(spec, copy_, name);
  COT_TRY(staged.Create(std::move(promise), nullptr));
  COT_ASSIGN(const Json target, DeclaredKeyspace(spec.cluster, staged.name()));
  COT_TRY(KeepClosedToRedisPatterns(spec.cluster, held, target));

  BlockSender sender(copy_, target, staged.name());
  const std::string query = fmt::format("revision={}{}", revision, fence_);
  BackupCopy reading = copy_;
  reading.take_block = [&](const std::string& bytes) -> Status {
    spec.pause.Renew();
    COT_TRY(sender.Send(query, bytes));
    return Ok();
  };
  COT_TRY(CopyOut(reading, declared_, nullptr, revision));
  COT_TRY(sender.Send(query + "&last=1", storage::EncodeBackupBlock({})));

  COT_ASSIGN(const BackedUpKeyspace copied, CopyOut(copy_, target, nullptr, revision));
  if (!copied.digest().SameAs(held.digest())) {
    return Fail(ErrorCode::kDamagedBackup,
                fmt::format("The copy of 'main' differs from it: found {}, expected {}.",
                            copied.digest().ToText(), held.digest().ToText()));
  }
  return staged.SwapIn({.number = keyspace::kNoRedisDatabase}, /*reclaims_number=*/false);
}

std::unexpected<Error> MainErasure::Unfinished(Error error) const {
  std::string state = "'main' may refuse requests until you run the command again with --replace.";
  for (const std::string& name : copies_)
    state += fmt::format(" Keyspace '{}' keeps what it held.", name);
  return PartlyApplied(std::move(error), state);
}

void MainErasure::DropCopies() const {
  for (const std::string& name : copies_) {
    if (const Status dropped = DropIfPresent(spec_.cluster, name); !dropped)
      fmt::print(stderr, "Warning: drop keyspace '{}' yourself. {}\n", name,
                 Describe(dropped.error()));
  }
}

}  // namespace coterie::cli
