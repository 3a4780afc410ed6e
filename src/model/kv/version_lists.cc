#include "model/kv/version_lists.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "base/varint_reader.h"
#include "model/kv/history.h"
#include "model/kv/mutants.h"
#include "model/kv/state.h"

namespace coterie::kv {
namespace {

constexpr char kVersionListSpace = 'g';
constexpr Knob kListEntriesMax{"kv.list_entries", 256};
constexpr std::size_t kListBytesMax = std::size_t{64} << 10;

struct ListedVersion {
  std::string_view key;
  Revision revision = 0;
  Revision replaced = 0;
  bool live = false;
};

struct VersionList {
  Revision stamp = 0;
  std::vector<ListedVersion> versions;
};

std::string VersionListRecord(std::uint64_t number) {
  std::string record(1, kVersionListSpace);
  PutBigEndian64(record, number);
  return record;
}

Result<std::uint64_t> NumberOfVersionList(std::string_view record) {
  record.remove_prefix(1);
  const auto number = GetBigEndian64(record);
  if (!number) return Fail(ErrorCode::kCorruptState, "kv: the name of a version list");
  return *number;
}

void AppendListed(std::string& out, const ListedVersion& version) {
  PutVarint(out, (static_cast<std::uint64_t>(version.revision) * 2) + (version.live ? 1 : 0));
  PutVarint(out, static_cast<std::uint64_t>(version.replaced));
  PutLengthPrefixed(out, version.key);
}

std::string EncodeVersionList(Revision stamp, std::string_view entries) {
  std::string out;
  PutVarint(out, static_cast<std::uint64_t>(stamp));
  return out.append(entries);
}

Result<VersionList> ParseVersionList(std::string_view bytes) {
  VarintReader in(bytes);
  VersionList list{.stamp = in.Signed(), .versions = {}};
  bool sound = true;
  while (!in.rest().empty()) {
    const std::uint64_t first = in.Varint();
    const auto revision = static_cast<Revision>(first / 2);
    const Revision replaced = in.Signed();
    sound = sound && replaced >= 0 && replaced < revision && revision <= list.stamp;
    list.versions.push_back(
        {.key = in.View(), .revision = revision, .replaced = replaced, .live = first % 2 == 1});
  }
  if (!sound || !in.ok()) return Fail(ErrorCode::kCorruptState, "kv: version list");
  return list;
}

// No record is overwritten while there are lists, so one without a version is older than they all.
void DeleteReplaced(const StoredForms& forms, const ListedVersion& version, storage::Batch& batch) {
  if (forms.MayBeVersioned(version.replaced)) {
    batch.Delete(layout::KeyRecord(version.key, version.replaced));
  }
  if (forms.MayBeUnversioned(version.replaced) && !COT_KV_MUTANT(kKeepUnversioned)) {
    batch.Delete(UnversionedRecord(version.key));
  }
}

}  // namespace

void VersionWriter::Write(std::string_view key, const Head& head, std::string_view value,
                          Revision replaced) {
  batch_.Put(layout::KeyRecord(key, head.mod), layout::EncodeVersion(head, value));
  AppendListed(entries_,
               {.key = key, .revision = head.mod, .replaced = replaced, .live = head.live()});
  newest_ = std::max(newest_, head.mod);
  if (++entry_count_ >= kListEntriesMax.value() || entries_.size() >= kListBytesMax) EndList();
}

void VersionWriter::EndList() {
  if (std::exchange(entry_count_, 0) == 0) return;
  VersionLists& lists = state_.lists;
  lists.last_stamp = std::max(lists.last_stamp, newest_);
  batch_.Put(VersionListRecord(lists.end++), EncodeVersionList(lists.last_stamp, entries_));
  entries_.clear();
}

// The lists are rewritten in ascending order, so that after a crash in between, the search from the
// last one back still finds all that remain.
Status LoadVersionLists(StoreState& state, Revision revision) {
  constexpr std::size_t kBatchBytesMax = std::size_t{4} << 20;
  state.lists = {.last_stamp = revision};
  auto at = state.engine->Iterate(layout::SpaceBegin(kVersionListSpace),
                                  layout::SpaceEnd(kVersionListSpace));
  at->SeekToFirst();
  if (!at->Valid()) return at->status();
  COT_ASSIGN(state.lists.first, NumberOfVersionList(at->key()));
  std::optional<std::string> first_newer;
  for (at->SeekToLast(); at->Valid(); at->Prev()) {
    COT_ASSIGN(const std::uint64_t number, NumberOfVersionList(at->key()));
    state.lists.end = std::max(state.lists.end, number + 1);
    if (VarintReader(at->value()).Signed() <= revision) break;
    first_newer = at->key();
  }
  COT_TRY(at->status());
  if (!first_newer) return Ok();
  storage::Batch batch;
  for (at->Seek(*first_newer); at->Valid(); at->Next()) {
    COT_ASSIGN(const VersionList list, ParseVersionList(at->value()));
    std::string kept;
    for (const ListedVersion& version : list.versions) {
      if (version.revision <= revision) {
        AppendListed(kept, version);
      } else if (!COT_KV_MUTANT(kKeepOrphans)) {
        batch.Delete(layout::KeyRecord(version.key, version.revision));
      }
    }
    batch.Put(std::string(at->key()), EncodeVersionList(revision, kept));
    if (batch.bytes() >= kBatchBytesMax) COT_TRY(state.engine->Write(std::exchange(batch, {})));
  }
  COT_TRY(at->status());
  at.reset();
  return state.engine->Write(std::move(batch));
}

void DropVersionLists(StoreState& state, storage::Batch& batch) {
  if (std::exchange(state.lists.first, state.lists.end) == state.lists.end) return;
  batch.DeleteRange(layout::SpaceBegin(kVersionListSpace), layout::SpaceEnd(kVersionListSpace));
}

Result<bool> PurgeVersionLists(StoreState& state, Revision upto, std::size_t records_max) {
  VersionLists lists = state.lists;
  storage::Batch batch;
  std::size_t seen = 0;
  std::uint64_t replaced = 0;
  for (; lists.first < lists.end && lists.first_stamp <= upto && seen < records_max;
       ++lists.first) {
    COT_ASSIGN(const auto bytes, state.engine->Get(VersionListRecord(lists.first)));
    if (!bytes) continue;  // a snapshot that was sent in two attempts may lack a purged one
    COT_ASSIGN(const VersionList list, ParseVersionList(*bytes));
    lists.first_stamp = list.stamp;
    if (list.stamp > upto) break;
    std::size_t deletions = 0;
    std::string_view first_deleted;
    for (const ListedVersion& version : list.versions) {
      if (version.replaced != 0) DeleteReplaced(state.forms, version, batch);
      replaced += version.replaced != 0 ? 1 : 0;
      if (version.live) continue;
      batch.Delete(layout::KeyRecord(version.key, version.revision));
      if (deletions++ == 0 || version.key < first_deleted) first_deleted = version.key;
    }
    if (deletions >= DeadRanges::kKeysMin) COT_TRY(RecordDeletedRun(state, first_deleted));
    batch.Delete(VersionListRecord(lists.first));
    seen += list.versions.size() + 1;
  }
  if (!batch.empty()) COT_TRY(state.engine->Write(std::move(batch)));
  state.lists = lists;
  state.purged_changes += replaced;
  state.purged_bytes += replaced * state.recent_put_bytes / StoreState::kRecentPuts;
  return lists.first < lists.end && lists.first_stamp <= upto;
}

}  // namespace coterie::kv
