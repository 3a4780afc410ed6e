// From the cuts of nodes into a backup or an archive.
#include <fmt/format.h>

#include <algorithm>
#include <list>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "backup/copy.h"
#include "backup/copy_sources.h"
#include "backup/generations.h"
#include "backup/object_audit.h"
#include "backup/part_sink.h"
#include "backup/stream_archive.h"
#include "base/coding.h"
#include "client/keyspace_view.h"
#include "clock/wall_interval.h"
#include "keyspace/files.h"
#include "keyspace/traits.h"
#include "runtime/real/real_world.h"
#include "service/backup/range_protocol.h"

namespace coterie::cli {
namespace {

constexpr Duration kEndCutTimeout = 8s;
constexpr Duration kUnreadableGrace = 15s;  // the node of a fragment may be restarting
constexpr Duration kKeepCutEvery = 15s;
/// Parts that are copied at once. A node holds only eight cuts, for all backups and archives.
constexpr std::size_t kPartsAtOnce = 8;
constexpr std::ptrdiff_t kPartsAtOneNode = 2;

/// One cut at one node, block after block.
class CutReader {
 public:
  static Result<CutReader> Begin(const BackupCopy& copy, const BackupSource& place,
                                 const std::string& keyspace, const std::string& query,
                                 const std::string& cursor = "") {
    const std::string filter = node::backup::EncodeFilter(copy.filter);
    AdminRequest request = RequestToSource(place, keyspace, "backup", query, filter + cursor);
    if (!request.body.empty()) request.query += cursor.empty() ? "&filter=1" : "&cursor=1";
    COT_ASSIGN(const std::string begun, copy.session.Ask(request, kBlockTimeout));
    COT_ASSIGN(Json cut, Json::Parse(begun));
    return CutReader(copy, place, keyspace, std::move(cut));
  }

  const Json& cut() const { return cut_; }
  BackupMoment moment() const {
    const std::int64_t at_ms = cut_["at_ms"].Int();
    return {cut_["revision"].Int(), at_ms != 0 ? static_cast<std::uint64_t>(at_ms) : begun_ms_};
  }

  Result<std::string> Next() { return Take(copy_.session.Ask(NextRequest(), kBlockTimeout)); }

  AdminRequest NextRequest() const { return BlockRequest(number_); }
  /// `bytes`: the result of NextRequest.
  Result<std::string> Take(Result<std::string> bytes) {
    if (!bytes && bytes.error().code != ErrorCode::kNotFound)  // its answer was lost
      bytes = copy_.session.Ask(NextRequest(), kBlockTimeout);
    ++number_;
    asked_at_ = MonotonicNow();
    // The caller opens another cut, and a node holds only a few.
    if (!bytes && bytes.error().code != ErrorCode::kConnectFailed) End();
    return bytes;
  }

  /// A node releases a cut that is idle, so this requests the last block again now and then.
  void KeepAlive() {
    if (MonotonicNow() < asked_at_ + kKeepCutEvery) return;
    std::ignore = copy_.session.Ask(BlockRequest(number_ - 1), kBlockTimeout);
    asked_at_ = MonotonicNow();
  }

  void End() {
    if (std::exchange(ended_, true)) return;
    const std::string query = fmt::format("cut={}&end=1", cut_["cut"].Text());
    std::ignore =
        copy_.session.Ask(RequestToSource(place_, keyspace_, "backup", query), kEndCutTimeout);
  }

 private:
  CutReader(const BackupCopy& copy, const BackupSource& place, const std::string& keyspace,
            Json cut)
      : copy_(copy),
        place_(place),
        keyspace_(keyspace),
        cut_(std::move(cut)),
        begun_ms_(clock::MiddleMs(copy.session.world().WallNow())) {}

  AdminRequest BlockRequest(std::uint64_t number) const {
    return RequestToSource(place_, keyspace_, "backup",
                           fmt::format("cut={}&block={}", cut_["cut"].Text(), number));
  }

  const BackupCopy& copy_;
  const BackupSource& place_;
  const std::string& keyspace_;
  Json cut_;
  std::uint64_t begun_ms_;
  std::uint64_t number_ = 0;
  Instant asked_at_{};
  bool ended_ = false;
};

/// One attempt to copy a keyspace. The nodes produce the blocks of several parts at once.
class KeyspaceCopy {
 public:
  /// All outlive it.
  struct Spec {
    const BackupCopy& copy;
    OpenBackup* to;  ///< null: the blocks are only read
    const KeyspaceBase& base;
    std::int64_t revision;
    ObjectAudit* audit;  ///< if not null, nodes leave out the chunks that they cannot read
  };
  KeyspaceCopy(Spec spec, BackedUpKeyspace& keyspace) : spec_(spec), keyspace_(keyspace) {}

  Status Run(const std::vector<BackupSource>& places) {
    keyspace_.parts.assign(places.size(), {});
    keyspace_.cursor.clear();
    const Status copied = CopyAll(places);
    for (OpenPart& open : open_) open.reader.End();
    return copied;
  }
  /// After an error: the node whose part has failed.
  const std::string& node() const { return node_; }
  /// Whether the error is one of the backup's files.
  bool write_failed() const { return write_failed_; }

 private:
  struct OpenPart {
    const BackupSource& place;
    BackupPart& part;
    CutReader reader;
    std::unique_ptr<PartSink> sink{};
    node::backup::StreamCursor cursor{};
  };

  Status CopyAll(const std::vector<BackupSource>& places) {
    const Instant began = MonotonicNow();
    for (std::size_t next = 0; next < places.size() || !open_.empty();) {
      KeepRate(spec_.copy.bytes_per_second, began, keyspace_.read());
      for (; next < places.size() && MayOpen(places[next]); ++next)
        COT_TRY(Open(places[next], next));
      std::vector<AdminRequest> requests;
      requests.reserve(open_.size());
      for (const OpenPart& open : open_) requests.push_back(open.reader.NextRequest());
      auto open = open_.begin();
      for (auto& response : spec_.copy.session.AskAll(std::move(requests), kBlockTimeout)) {
        node_ = open->place.name;
        COT_ASSIGN(const std::string bytes, open->reader.Take(std::move(response)));
        COT_ASSIGN(const storage::BackupBlock block, storage::ReadBackupBlock(bytes));
        COT_TRY(NoteWrite(Store(*open, bytes, block)));
        if (block.last) COT_TRY(NoteWrite(Close(*open)));
        if (spec_.copy.progress) spec_.copy.progress(keyspace_);
        open = block.last ? open_.erase(open) : std::next(open);
      }
    }
    return Ok();
  }

  bool MayOpen(const BackupSource& place) const {
    if (open_.empty()) return true;
    // The first part of streams has the consumers' offsets, which must be older than all records.
    if (ArchiveModelOf(keyspace_.declared) == ArchiveModel::kStreams &&
        &open_.front().part == &keyspace_.parts.front())
      return false;
    // At a low rate, the pause after a block of each part would outlast their cuts.
    const std::uint64_t rate = spec_.copy.bytes_per_second;
    if (rate != 0 && rate < storage::kBackupBlockBytesMost) return false;
    const auto is_there = [&place](const OpenPart& open) { return open.place.name == place.name; };
    return open_.size() < kPartsAtOnce && std::ranges::count_if(open_, is_there) < kPartsAtOneNode;
  }

  bool WantsDigestOnly() const {
    return spec_.to == nullptr && spec_.copy.records == nullptr &&
           keyspace_.declared["partition"].Text() == "range";
  }

  Status Open(const BackupSource& place, std::size_t position) {
    const BackupCopy& copy = spec_.copy;
    node_ = place.name;
    std::string query = "shards=" + place.shards;
    if (spec_.revision != 0) query += fmt::format("&revision={}", spec_.revision);
    if (!copy.prefix.empty()) query += "&prefix=" + copy.prefix;
    if (!copy.survivors.empty()) query += "&alone=1";
    if (copy.importing) query += "&importing=1";
    if (spec_.audit != nullptr) query += "&skip_unreadable=1";
    const bool resumable = spec_.to != nullptr && copy.survivors.empty();
    if (resumable) query += "&resumable=1";
    if (WantsDigestOnly()) query += "&digest_only=1";
    std::string cursor = spec_.base.token;
    if (cursor.empty() && resumable && keyspace_.declared["partition"].Text() == "range")
      cursor = node::backup::kCursorNow;
    COT_ASSIGN(CutReader reader, CutReader::Begin(copy, place, keyspace_.name, query, cursor));
    // The keyspace may have been converted since the cluster map was read.
    if (reader.cut()["redis_model"].Bool() && keyspace_.declared["partition"].IsNull())
      keyspace_.declared.Set("partition", ToText(keyspace::Partition::kBySlot));
    BackupPart& part = keyspace_.parts[position];
    part = {.file = fmt::format("{}.{}.blocks", FileStemOf(keyspace_.declared), position + 1),
            .moment = reader.cut()["moment"].Text(),
            .revision = reader.moment().revision,
            .at_ms = reader.moment().at_ms,
            .shard = place.position,
            .token = reader.cut()["token"].Text()};
    if (resumable) part.identity = static_cast<std::uint64_t>(reader.cut()["identity"].Int());
    if (position == 0 && spec_.base.blocks) part.base_read = spec_.base.saved->bytes();
    open_.push_back({place, part, std::move(reader)});
    if (spec_.to == nullptr) return Ok();
    auto& sink = open_.back().sink;
    sink = std::make_unique<PartSink>(*spec_.to, spec_.base, keyspace_.name, part);
    return NoteWrite(sink->Begin());
  }

  Status Store(OpenPart& open, const std::string& bytes, const storage::BackupBlock& block) {
    RangePatcher* const patcher = open.sink ? open.sink->patcher() : nullptr;
    open.part.read += bytes.size();
    if (spec_.copy.take_block) COT_TRY(spec_.copy.take_block(bytes));
    storage::BackupDigest digest;
    std::string_view records = block.records;
    while (const auto record = storage::NextRecord(records)) {
      if (keyspace_.name == keyspace::kFilesKeyspace) NoteFileRow(*record);
      if (patcher != nullptr) {
        COT_TRY(patcher->Add(*record));
        open.reader.KeepAlive();  // each record may touch another block of the base
        continue;
      }
      if (record->kind == storage::BackupKind::kStateRow && WantsDigestOnly()) {
        const auto rows = node::backup::DecodeRowsDigest(record->bytes);
        if (!rows) return Fail(ErrorCode::kMalformed, "the digest of a block");
        digest.Add(rows->digest);
        open.part.bytes += rows->bytes;
        continue;
      }
      digest.Add(*record);
      if (spec_.copy.records != nullptr) spec_.copy.records->emplace_back(record->bytes);
      if (open.part.identity != 0) AdvanceCursor(*record, open.cursor);
    }
    if (patcher != nullptr) return Ok();
    open.part.digest.Add(digest);
    open.part.bytes += bytes.size();
    return open.sink ? open.sink->Write(bytes, block, digest) : Ok();
  }

  void NoteFileRow(const storage::BackupRecord& record) {
    if (spec_.audit == nullptr || record.kind != storage::BackupKind::kItem) return;
    std::string_view value = record.bytes;
    const std::string_view key = GetLengthPrefixed(value).value_or("");
    spec_.audit->Add(key, value);
  }

  Status Close(OpenPart& open) {
    // An archive begins when the last part has ended, whichever part that is.
    if (open.part.identity != 0) {
      open.part.ended_ms = clock::MiddleMs(spec_.copy.session.world().WallNow());
      BackupPart& last = keyspace_.parts.back();
      if (last.ended_ms != 0) last.ended_ms = open.part.ended_ms;
    }
    keyspace_.cursor += node::backup::EncodeStreamCursor(open.cursor);
    open.reader.End();
    return open.sink ? open.sink->End() : Ok();
  }

  Status NoteWrite(Status status) {
    write_failed_ = !status;
    return status;
  }

  const Spec spec_;
  BackedUpKeyspace& keyspace_;
  std::list<OpenPart> open_;
  std::string node_;
  bool write_failed_ = false;
};

Result<BackupMoment> CopyChanges(const BackupCopy& copy, const BackupSource& place,
                                 const Json& declared, const ChangesReader::From& from,
                                 const ChangesReader::Take& take) {
  const std::string& keyspace = declared["name"].Text();
  std::string query = fmt::format("since={}", from.since);
  if (ArchiveModelOf(declared) == ArchiveModel::kStreams)
    query += "&resumable=1&shards=" + place.shards;
  if (from.skip_unreadable) query += "&skip_unreadable=1";
  COT_ASSIGN(CutReader reader, CutReader::Begin(copy, place, keyspace, query, from.cursor));
  const auto identity = static_cast<std::uint64_t>(reader.cut()["identity"].Int());
  if (identity != 0 && from.identity != 0 && identity != from.identity) {
    reader.End();
    return Fail(ErrorCode::kNoKeyspace, fmt::format("'{}' has been created again.", keyspace));
  }
  if (reader.cut()["redis_model"].Bool() && !HasRedisModel(declared)) {
    reader.End();
    return Fail(ErrorCode::kCompacted,
                fmt::format("Keyspace '{}' was converted to the Redis model after the backup. "
                            "Create another backup, and archive that one.",
                            keyspace));
  }
  for (bool last = false; !last;) {
    COT_ASSIGN(const std::string bytes, reader.Next());
    COT_ASSIGN(const storage::BackupBlock block, storage::ReadBackupBlock(bytes));
    std::string_view records = block.records;
    while (const auto record = storage::NextRecord(records)) COT_TRY(take(*record));
    last = block.last;
  }
  reader.End();
  return reader.moment();
}

}  // namespace

Result<BackedUpKeyspace> CopyOut(const BackupCopy& copy, const Json& declared, OpenBackup* to,
                                 std::int64_t revision, bool* unreadable) {
  if (unreadable != nullptr) *unreadable = false;
  BackedUpKeyspace keyspace{.name = declared["name"].Text(), .declared = declared, .parts = {}};
  KeyspaceBase base;
  if (to != nullptr) {
    COT_ASSIGN(base, KeyspaceBase::Of(*to, keyspace.name, declared["partition"].Text() == "range"));
  }
  const bool saves_files = to != nullptr && keyspace.name == keyspace::kFilesKeyspace;
  Instant skip_from = Instant::max();
  std::optional<ObjectAudit> audit;
  std::uint64_t furthest = 0;  // attempts that all fail at one place must end
  bool write_failed = false;
  const Status done = RetryAtSources(
      copy, declared,
      [&](const std::vector<BackupSource>& places, auto& avoided,
          Instant& retry_deadline) -> Status {
        if (copy.records != nullptr) copy.records->clear();
        if (MonotonicNow() >= skip_from) audit.emplace();
        if (audit && !base.token.empty()) {  // an audit needs all rows
          write_failed = true;
          COT_ASSIGN(base, KeyspaceBase::Of(*to, keyspace.name, /*may_patch=*/false));
        }
        KeyspaceCopy attempt({copy, to, base, revision, audit ? &*audit : nullptr}, keyspace);
        Status copied = attempt.Run(places);
        if (copied) return copied;
        write_failed = attempt.write_failed();
        avoided.insert(attempt.node());
        bool advanced = keyspace.bytes() > furthest;
        furthest = std::max(furthest, keyspace.bytes());
        if (saves_files && !audit && copied.error().code == ErrorCode::kTooFewReplicas) {
          skip_from = std::min(skip_from, MonotonicNow() + kUnreadableGrace);
          advanced = true;
        }
        if (advanced) retry_deadline = std::max(retry_deadline, MonotonicNow() + copy.retry_for);
        return copied;
      });
  if (!done && unreadable != nullptr)
    *unreadable = !write_failed && done.error().code != ErrorCode::kPermissionDenied;
  COT_TRY(done);
  if (audit) keyspace.warnings = audit->Warnings();
  keyspace.partial = !keyspace.warnings.empty();
  return keyspace;
}

struct ChangesReader::Known {
  std::vector<BackupSource> places;
};
ChangesReader::ChangesReader(const BackupCopy& copy, const Json& declared)
    : copy_(copy), declared_(declared), known_(std::make_unique<Known>()) {}
ChangesReader::~ChangesReader() = default;

Result<BackupMoment> ChangesReader::Read(const From& from, const std::function<void()>& restart,
                                         const Take& take) {
  BackupMoment reached;
  const auto read = [&](const std::vector<BackupSource>& places, auto& avoided,
                        Instant&) -> Status {
    restart();
    for (const BackupSource& place : places) {  // only streams can have several
      auto read_there = CopyChanges(copy_, place, declared_, from, take);
      if (!read_there) avoided.insert(place.name);
      if (!read_there) return std::unexpected(std::move(read_there.error()));
      if (&place == &places.front()) reached = *read_there;
    }
    known_->places = places;
    return Ok();
  };
  std::set<std::string> unused_avoided;
  Instant unused_deadline{};
  const std::vector<BackupSource> known = known_->places;
  if (known.empty() || !read(known, unused_avoided, unused_deadline))
    COT_TRY(RetryAtSources(copy_, declared_, read));
  return reached;
}

}  // namespace coterie::cli
