// Writes the surviving rows of a range keyspace in the form of an ordinary backup, and says what is
// missing or in doubt.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <unordered_set>
#include <utility>

#include "backup/effect_rows.h"
#include "backup/effects.h"
#include "backup/object_audit.h"
#include "backup/salvage.h"
#include "backup/sql_repair.h"
#include "backup/surviving_ranges.h"
#include "backup/writer.h"
#include "base/coding.h"
#include "base/prefix_end.h"
#include "base/text.h"
#include "client/listed.h"
#include "coterie/sql.pb.h"
#include "keyspace/files.h"
#include "model/files/redundancy.h"
#include "sql/catalog/layout.h"
#include "txn/two_steps.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kListedTransactionsMax = 1000;
/// For a catalog whose counter is lost: far above the OIDs in use, and half of sql::kLastRowType.
constexpr std::uint32_t kUnusedOid = 1U << 27U;

using KeySpan = std::pair<std::string, std::string>;

/// Where the users' keys begin; the cluster's own records are before it.
constexpr char kFirstUserKey[] = "\1";

/// In the order in which a restore needs them (service/backup/ranges.cc).
std::array<KeySpan, 3> InternalSpans() {
  const std::string due("\0saga/due/", 10);
  return {KeySpan{"", due}, KeySpan{PrefixEnd(due), kFirstUserKey}, KeySpan{due, PrefixEnd(due)}};
}

bool SpanOverlaps(const KeySpan& span, const std::string& prefix) {
  return span.first < PrefixEnd(prefix) && (span.second.empty() || prefix < span.second);
}

Status AddSalvagedRow(PartWriter& writer, const std::string& key, std::string_view value) {
  std::string bytes;
  PutLengthPrefixed(bytes, key);
  bytes += value;
  return writer.Add(
      key, {.kind = storage::BackupKind::kItem, .passing = key < kFirstUserKey, .bytes = bytes});
}

/// What the rows of a keyspace say about its SQL database, if it has one.
class SalvagedCatalog {
 public:
  void Add(const std::string& key, const std::string& value) {
    has_version_ = has_version_ || key == version_key_;
    has_rows_ = has_rows_ || sql::StorageOf(key) != 0;
    if (!key.starts_with(entries_)) return;
    catalog::Entry entry;
    if (!entry.ParseFromString(value) || entry.what_case() == catalog::Entry::WHAT_NOT_SET) return;
    has_entries_ = true;
    const catalog::Relation& relation = entry.relation();
    for (const catalog::Index& index : relation.indexes())
      names_[index.storage()] = "index " + Printable(index.name());
    names_[relation.storage()] =
        (relation.kind() == "S" ? "sequence " : "table ") + Printable(relation.name());
    names_.erase(0);
  }

  bool is_database() const { return has_version_ || has_entries_ || has_rows_; }
  /// Without its version, which is in the last shard, a catalog counts as empty.
  bool lacks_version() const { return has_entries_ && !has_version_; }

  /// "": nothing that is known.
  std::string ObjectsIn(const KeySpan& span) const {
    std::vector<std::string> names;
    if (is_database() && SpanOverlaps(span, entries_))
      names.emplace_back("the catalog, without which a table cannot be read");
    for (const auto& [storage, name] : names_) {
      if (SpanOverlaps(span, sql::StorageKey(storage))) {
        names.push_back(name);
      } else if (name.starts_with("table ") && SpanOverlaps(span, sql::ChunksKey(storage))) {
        names.push_back("rows above 1 MiB of " + name);
      }
    }
    return Listed(names);
  }

 private:
  const std::string version_key_ = sql::VersionKey();
  const std::string entries_ = sql::EntryKey(0).substr(0, 2);
  bool has_version_ = false;
  bool has_entries_ = false;
  bool has_rows_ = false;
  std::map<std::uint32_t, std::string> names_;  // by storage
};

Status SaveRowsAndCatalog(SurvivingRanges& ranges, PartWriter& writer, SalvagedCatalog& found) {
  COT_TRY(ranges.Scan(kFirstUserKey, "", [&](const std::string& key, const std::string& value) {
    found.Add(key, value);
    return AddSalvagedRow(writer, key, value);
  }));
  if (!found.lacks_version()) return Ok();
  catalog::Version version;
  version.set_number(1);
  version.set_next_oid(kUnusedOid);
  return AddSalvagedRow(writer, sql::VersionKey(), version.SerializeAsString());
}

/// Saves file storage as service/files/export.h describes. The objects decide which blobs are
/// saved, and not the garbage rows: a lagging shard may still list a committed blob as garbage.
class FileSalvage {
 public:
  FileSalvage(AdminSession& session, std::vector<const NodeView*> nodes, SurvivingRanges& ranges,
              PartWriter& writer)
      : session_(session), nodes_(std::move(nodes)), ranges_(ranges), writer_(writer) {}

  /// Returns the warnings about unreadable objects.
  Result<std::vector<std::string>> Run() {
    const std::string cells = files::RowKey(files::Table::kRestored);
    const auto note = [this](const auto& key, const auto& value) { return NoteBlobs(key, value); };
    COT_TRY(ranges_.Scan(files::RowKey(files::Table::kObjects), cells, note));
    COT_TRY(ranges_.Scan(PrefixEnd(cells), "", note));
    const auto save = [this](const auto& key, const auto& value) { return SaveRow(key, value); };
    COT_TRY(ranges_.Scan(kFirstUserKey, cells, save));
    COT_TRY(ranges_.Scan(PrefixEnd(cells), "", save));
    return audit_.Warnings();
  }

 private:
  Status NoteBlobs(const std::string& key, const std::string& value) {
    files::Object object;
    if (!IsObjectRow(key) || !object.ParseFromString(value)) return Ok();
    for (const files::Blob& blob : object.blobs()) {
      if (!blobs_.insert(blob.id()).second && !blob.id().empty()) shared_.insert(blob.id());
    }
    return Ok();
  }

  Status Add(const std::string& key, const std::string& value) {
    audit_.Add(key, value);
    return AddSalvagedRow(writer_, key, value);
  }

  // Shards of different ages may disagree on references, so these are derived from the objects.
  Status SaveObject(const std::string& key, const std::string& value) {
    files::Object object;
    if (!object.ParseFromString(value)) return Add(key, value);
    // A part is also in its object if the upload was completed in a shard that is newer.
    const std::string_view rest = files::RestOf(key);
    const std::string bucket(key.starts_with(files::RowKey(files::Table::kParts))
                                 ? ""
                                 : rest.substr(0, rest.find_first_of("/:")));
    for (files::Blob& blob : *object.mutable_blobs()) {
      blob.clear_reference();
      if (!shared_.contains(blob.id())) continue;
      blob.set_reference(files::MakeReference(bucket, ++references_));
      COT_TRY(Add(files::ReferenceKey(files::Table::kReferences, blob), bucket));
    }
    return Add(key, object.SerializeAsString());
  }

  Status SaveRow(const std::string& key, const std::string& value) {
    const auto is = [&key](files::Table table) { return key.starts_with(files::RowKey(table)); };
    if (is(files::Table::kGarbage) || is(files::Table::kReferences) || is(files::Table::kReleased))
      return Ok();
    if (IsObjectRow(key)) return SaveObject(key, value);
    if (!is(files::Table::kChunks) && !is(files::Table::kInline)) return Add(key, value);
    const std::string id(files::RestOf(key));
    if (!blobs_.contains(id.substr(0, files::kIdBytes))) return Ok();
    if (is(files::Table::kInline)) return Add(key, value);
    // A chunk is saved whole or not at all. Without its row, reads of the object fail.
    Result<files::Chunk> chunk = files::ParseChunk(value);
    if (!chunk) return Ok();
    std::vector<std::string> cells;
    COT_TRY(chunk->restored() ? ReadCellRows(id, cells) : ReadFragments(id, *chunk, cells));
    if (cells.size() != CountCells(*chunk)) return Ok();
    COT_TRY(Add(key, files::AsRestored(*chunk).SerializeAsString()));
    for (std::size_t i = 0; i < cells.size(); ++i)
      COT_TRY(Add(files::RowKey(files::Table::kRestored, files::Numbered(id, i)), cells[i]));
    return Ok();
  }

  static std::size_t CountCells(const files::Chunk& chunk) {
    return std::size_t{files::CountStripes(chunk)} * chunk.redundancy().data();
  }

  Status ReadCellRows(const std::string& id, std::vector<std::string>& cells) {
    const std::string prefix = files::RowKey(files::Table::kRestored, id);
    return ranges_.Scan(prefix, PrefixEnd(prefix), [&cells](const auto&, const std::string& cell) {
      cells.push_back(cell);
      return Ok();
    });
  }

  /// Asks each survivor that has a fragment. Each goes on where the one before has failed.
  Status ReadFragments(const std::string& id, const files::Chunk& chunk,
                       std::vector<std::string>& cells) {
    for (const NodeView* const node : nodes_) {
      const bool holds = std::ranges::any_of(
          chunk.fragments(), [node](const auto& fragment) { return fragment.node() == node->id; });
      while (holds && cells.size() < CountCells(chunk)) {
        const std::string query =
            fmt::format("salvage=chunk&chunk={}&stripe={}", text::PercentEncode(id),
                        cells.size() / chunk.redundancy().data());
        const Result<std::string> read = AskSurvivor(session_, *node, keyspace::kFilesKeyspace,
                                                     query, chunk.SerializeAsString());
        if (!read || read->empty()) break;
        for (std::string_view rest = *read; !rest.empty();) {
          const auto cell = GetLengthPrefixed(rest);
          if (!cell) return Fail(ErrorCode::kMalformed, "the cells of a chunk");
          cells.emplace_back(*cell);
        }
      }
    }
    return Ok();
  }

  AdminSession& session_;
  const std::vector<const NodeView*> nodes_;
  SurvivingRanges& ranges_;
  PartWriter& writer_;
  std::unordered_set<std::string> blobs_;
  std::unordered_set<std::string> shared_;  // of these, those that several rows have
  std::uint64_t references_ = 0;
  ObjectAudit audit_;
};

SurvivingRanges OpenSurvivingRanges(AdminSession& session, const SalvagePlan& plan) {
  std::vector<SurvivingRanges::Replica> replicas;
  for (const SurvivingReplica& replica : plan.replicas) {
    const auto call = [&session, &plan,
                       &replica](const txn::Request& request) -> Result<txn::Reply> {
      COT_ASSIGN(const std::string bytes,
                 AskSurvivor(session, *replica.node, plan.keyspace["name"].Text(),
                             fmt::format("salvage=range&shard={}", replica.shard),
                             request.SerializeAsString()));
      txn::Reply reply;
      if (!reply.ParseFromString(bytes) || !reply.absorbed().has_last())
        return Fail(ErrorCode::kMalformed, "a reply of a range replica");
      return reply;
    };
    replicas.push_back({.node = replica.node->name, .shard = replica.shard, .call = call});
  }
  return SurvivingRanges(std::move(replicas));
}

std::string FileTablesIn(const KeySpan& span) {
  using enum files::Table;
  std::vector<std::string> names;
  for (const auto& [table, name] :
       {std::pair(kBuckets, "the buckets"), std::pair(kChunks, "the locations of chunks"),
        std::pair(kInline, "the bytes of small objects"), std::pair(kObjects, "the objects"),
        std::pair(kUploads, "the open uploads"), std::pair(kVersions, "the old versions")}) {
    if (SpanOverlaps(span, files::RowKey(table))) names.emplace_back(name);
  }
  return Listed(names);
}

void WarnOfMissingKeys(const SurvivingRanges& ranges, const SalvagedCatalog& found,
                       BackedUpKeyspace& saved) {
  for (const SurvivingRanges::Replica& replica : ranges.replicas()) {
    if (!replica.failure) continue;
    saved.partial = true;
    saved.warnings.push_back(fmt::format("Cannot read shard {} on {}: {}", replica.shard,
                                         replica.node, Describe(*replica.failure)));
  }
  for (const KeySpan& span : ranges.missing()) {
    const std::string objects =
        saved.name == keyspace::kFilesKeyspace ? FileTablesIn(span) : found.ObjectsIn(span);
    saved.partial = true;
    saved.warnings.push_back(
        fmt::format("MISSING: the keys from {} to {}{}{}.",
                    span.first.empty() ? "the start" : QuotedKey(span.first),
                    span.second.empty() ? "the end" : "before " + QuotedKey(span.second),
                    objects.empty() ? "" : ", with all or part of: ", objects));
  }
}

void WarnOfUndecided(const SurvivingRanges& ranges, BackedUpKeyspace& saved) {
  const std::string prepared = sql::PreparedKey("").substr(0, 2);
  std::size_t count = 0;
  for (const auto& [id, transaction] : ranges.transactions()) {
    if (transaction.state != txn::PENDING || ++count > kListedTransactionsMax) continue;
    std::string name = fmt::format("transaction {:x}.{:x}", id.first, id.second);
    if (const std::string& anchor = transaction.owner.anchor();
        txn::IsPrepared(transaction.owner) && anchor.starts_with(prepared)) {
      name = "prepared transaction " + QuotedKey(anchor.substr(2, anchor.find('\0') - 2));
    }
    saved.warnings.push_back(
        fmt::format("Undecided: {}. Its unresolved writes, from key {} to {}, were left out.", name,
                    QuotedKey(transaction.first_key), QuotedKey(transaction.last_key)));
  }
  if (count > kListedTransactionsMax) {
    saved.warnings.push_back(
        fmt::format("{} more transactions are undecided.", count - kListedTransactionsMax));
  }
}

// An idle shard cannot be told from one that lags, so several shards never count as one snapshot.
void WarnOfSkew(const SurvivingRanges& ranges, bool is_database, BackedUpKeyspace& saved) {
  const auto& replicas = ranges.replicas();
  const bool changed = std::ranges::any_of(
      replicas, [](const auto& replica) { return replica.used && replica.changed; });
  const bool several = std::ranges::count(replicas, true, &SurvivingRanges::Replica::used) > 1;
  if (changed || several) {
    saved.warnings.push_back(fmt::format("{}, so a recent transaction may be saved in part.",
                                         changed
                                             ? "It changed while it was read"
                                             : "Its shards may be at different points in time"));
  }
  if (is_database && (changed || several || saved.partial)) {
    MarkForSqlRepair(saved);
    saved.warnings.emplace_back(
        "Indexes may be wrong and constraints violated. The restore rebuilds the indexes and lists "
        "each violated constraint. Sequences may be behind their tables, and materialized views "
        "may differ from theirs.");
  }
}

}  // namespace

Result<BackedUpKeyspace> SalvageRanges(AdminSession& session, const SalvagePlan& plan,
                                       OpenBackup& backup) {
  BackedUpKeyspace saved{.name = plan.keyspace["name"].Text(), .declared = plan.keyspace};
  SurvivingRanges ranges = OpenSurvivingRanges(session, plan);
  const auto& replicas = ranges.replicas();
  if (std::ranges::all_of(replicas, [](const auto& one) { return one.failure.has_value(); })) {
    return std::unexpected(*replicas.front().failure);
  }
  PartWriter writer(backup, saved.name + ".1.blocks");
  COT_TRY(writer.Begin());
  SalvagedCatalog found;
  if (saved.name == keyspace::kFilesKeyspace) {
    FileSalvage salvage(session, plan.survivors, ranges, writer);
    COT_ASSIGN(saved.warnings, salvage.Run());
    saved.partial = !saved.warnings.empty();
  } else {
    COT_TRY(SaveRowsAndCatalog(ranges, writer, found));
  }
  for (const auto& [begin, end] : InternalSpans()) {
    COT_TRY(ranges.Scan(begin, end, [&](const std::string& key, const std::string& value) {
      if (key == RelayStateKey()) MarkEffects(saved.declared);
      return AddSalvagedRow(writer, key, value);
    }));
  }
  COT_ASSIGN(BackupPart part, writer.End());
  part.moment = "salvaged from " + plan.moment;
  saved.parts.push_back(std::move(part));
  WarnOfMissingKeys(ranges, found, saved);
  if (HasEffects(saved.declared)) {
    saved.warnings.emplace_back(
        "Its topics, queues and events are saved as of other times, so effects of its "
        "transactions may be lost, repeated or without their rows.");
  }
  WarnOfUndecided(ranges, saved);
  std::vector<SurvivingReplica> used;
  for (std::size_t i = 0; i < replicas.size(); ++i) {
    if (replicas[i].used) used.push_back(plan.replicas[i]);
  }
  WarnOfSkew(ranges, found.is_database(), saved);
  WarnOfUnappliedEntries(used, saved);
  return saved;
}

}  // namespace coterie::cli
