#include "backup/part_sink.h"

#include <set>
#include <utility>

#include "keyspace/events.h"
#include "keyspace/files.h"

namespace coterie::cli {
namespace {

/// Finds a missing or truncated file of the base by reading the last block that is needed of each.
Status CheckIndexedFiles(OpenBackup& backup, const std::vector<IndexedBlock>& index) {
  std::set<std::pair<std::uint64_t, std::string_view>> checked;
  std::set<std::uint64_t> layers;
  for (std::size_t i = index.size(); i-- > 0;) {
    const IndexedBlock& indexed = index[i];
    const std::size_t known = checked.size() + layers.size();
    checked.emplace(indexed.place.backup, indexed.place.file);
    checked.emplace(indexed.whole.backup, indexed.whole.file);
    layers.insert(indexed.layers.begin(), indexed.layers.end());
    if (checked.size() + layers.size() != known) COT_TRY(LoadIndexedBlock(backup, indexed));
  }
  return Ok();
}

}  // namespace

Result<KeyspaceBase> KeyspaceBase::Of(OpenBackup& backup, const std::string& keyspace,
                                      bool may_patch) {
  KeyspaceBase base;
  // A reference to the base's event keys would break when a shredded one is erased there.
  if (backup.manifest.since.empty() || keyspace == keyspace::kEventKeys) return base;
  COT_ASSIGN(OpenBackup* const since, backup.Earlier(backup.manifest.since.front().id));
  base.saved = since->manifest.Find(keyspace);
  if (base.saved == nullptr) return base;
  const std::vector<BackupPart>& parts = base.saved->parts;
  // An object that the base lacks may be readable by now, without any write.
  if (may_patch && !base.saved->partial && parts.size() == 1 && !parts.front().token.empty()) {
    auto index = ReadBlockIndex(*since, keyspace);
    storage::BackupDigest digest;
    if (index) {
      for (const IndexedBlock& block : *index) digest.Add(block.digest);
    }
    if (index && digest.SameAs(parts.front().digest)) {
      COT_TRY(CheckIndexedFiles(backup, *index));
      base.token = parts.front().token;
      base.index = std::move(*index);
      return base;
    }
  }
  COT_ASSIGN(base.blocks, EarlierBlocks::Of(*since, keyspace));
  return base;
}

PartSink::PartSink(OpenBackup& backup, const KeyspaceBase& base, const std::string& keyspace,
                   BackupPart& part)
    : part_(part), writer_(backup, base.blocks ? &*base.blocks : nullptr, part.file) {
  if (part.token.empty()) return;
  index_.emplace(backup, keyspace);
  if (base.token.empty()) return;
  patcher_.emplace(RangePatcher::Output{backup, writer_, *index_, part}, base.index,
                   keyspace == keyspace::kFilesKeyspace);
}

Status PartSink::Begin() {
  COT_TRY(writer_.Begin());
  return index_ ? index_->Begin() : Ok();
}

Status PartSink::Write(std::string_view bytes, const storage::BackupBlock& block,
                       const storage::BackupDigest& digest) {
  COT_TRY(writer_.Write(bytes));
  return index_ ? index_->Add(block, digest, writer_) : Ok();
}

Status PartSink::End() {
  if (patcher_) COT_TRY(patcher_->End());
  part_.only_changes = patcher_ && !patcher_->met_unknown();
  part_.stored = writer_.stored();
  part_.linked = writer_.linked();
  COT_TRY(writer_.End());
  return index_ ? index_->End() : Ok();
}

}  // namespace coterie::cli
