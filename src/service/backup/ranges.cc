#include "node/kind/ranges.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "base/text.h"
#include "clock/wall_interval.h"
#include "node/control/borders.h"
#include "service/backup/archive_protocol.h"
#include "service/backup/changed_spans.h"
#include "service/backup/cut.h"
#include "service/backup/history_holds.h"
#include "service/backup/mutants.h"
#include "service/backup/span_pages.h"
#include "service/files/export.h"
#include "storage/backup_block_encoder.h"
#include "txn/block_entry.h"
#include "txn/sorted_block.h"
#include "txn/writes.h"

namespace coterie::node::backup {

using runtime::Task;
using storage::BackupKind;

namespace {

constexpr Duration kDigestBlockTime = 500ms;
constexpr Duration kCheckingMax = 5s;
constexpr Duration kSplitAheadPatience = 3s;
constexpr std::size_t kShardsAtOnce = 1000;

constexpr std::size_t kChangedKeysAtOnce = 32;

std::optional<txn::WrittenQuery> ParseToken(std::string_view token) {
  const std::size_t dash = token.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto mark = text::ParseUnsigned(token.substr(0, dash), 16);
  const auto at = text::ParseUnsigned(token.substr(dash + 1), 16);
  if (!mark || !at || *at == 0) return std::nullopt;
  return txn::WrittenQuery{*mark, *at};
}

class RangesCut final : public Cut {
 public:
  /// `mark`: by which the leaders know it; 0: they do not. With a `base`, it is a patch of that
  /// cut.
  RangesCut(Place place, clock::HybridTime at, std::uint64_t mark,
            const std::optional<txn::WrittenQuery>& base)
      : place_(std::move(place)), at_(at), mark_(mark) {
    if (base) {
      changed_.emplace(*base, place_.files != nullptr);
      return;
    }
    for (const std::string& prefix : place_.filter.key_prefixes)
      spans_.push_back({.keys = {prefix, PrefixEnd(prefix)}});
    if (!spans_.empty()) return;
    for (const CutSection& section : kCutSections)
      spans_.push_back({.keys = {std::string(section.begin), std::string(section.end)}});
  }

  std::string token() const override {
    return mark_ == 0 ? "" : fmt::format("{:x}-{:x}", mark_, at_.value);
  }

  std::string moment() const override {
    const std::uint64_t ms = clock::PhysicalMs(at_);
    return fmt::format("{:%Y-%m-%d %H:%M:%S}.{:03} UTC",
                       fmt::gmtime(static_cast<std::time_t>(ms / 1000)), ms % 1000);
  }

  std::uint64_t at_ms() const override { return clock::PhysicalMs(at_); }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    COT_CO_ASSIGN(const bool more, co_await ReadRows(block));
    if (place_.digest_only) {
      const std::string bytes = EncodeRowsDigest(std::exchange(summed_, {}));
      block->Add("", {.kind = BackupKind::kStateRow, .bytes = bytes});
    }
    co_return more;
  }

 private:
  clock::HybridTime read_time() const {
    return COT_BACKUP_MUTANT(kReadNow) ? clock::HybridTime() : at_;
  }

  Task<Result<bool>> ReadRows(storage::BackupBlockWriter* block) {
    const Instant began = place_.world.Now();
    while (!block->full()) {
      // Checking chunks and listing changes add no rows, and the client waits for the block.
      if ((place_.skip_unreadable || changed_) && place_.world.Now() >= began + kCheckingMax) break;
      if (place_.digest_only && place_.world.Now() >= began + kDigestBlockTime) break;
      if (spans_.empty() && rows_.empty() && (!changed_ || changed_->done())) co_return false;
      co_await NextStep(*place_.job);
      co_await hold_.RenewIfDue();
      if (rows_.empty() && pages_) {
        COT_CO_ASSIGN(std::vector<txn::Item> rows, co_await pages_->Next());
        std::ranges::move(rows, std::back_inserter(rows_));
        AddRowsBeforeChunk(*block);
        if (pages_->done()) EndSpan();
        continue;
      }
      COT_CO_ASSIGN(const auto past, BeginCutRead(place_, read_time()));
      if (!rows_.empty()) {
        COT_CO_TRY(co_await ReadChunk(past.get(), block));
        AddRowsBeforeChunk(*block);
      } else if (!spans_.empty()) {
        COT_CO_TRY(co_await ReadSpans(past.get(), block));
      } else {
        COT_CO_ASSIGN(std::vector<ReplacedSpan> changed, co_await changed_->Next(past.get()));
        std::ranges::move(changed, std::back_inserter(spans_));
      }
    }
    co_return true;
  }

  /// Reads the first page of the first span, or several spans of one key each.
  Task<Status> ReadSpans(RangeTransaction* past, storage::BackupBlockWriter* block) {
    std::vector<ScanPart> parts;
    for (const ReplacedSpan& span : spans_) {
      parts.push_back({.begin = span.keys.begin, .end = span.keys.end});
      if (parts.size() == kChangedKeysAtOnce || span.keys.end != span.keys.begin + '\0' ||
          IsChunk(span.keys.begin))
        break;
    }
    COT_CO_ASSIGN(std::vector<ScanPage> pages, co_await past->ScanMany(std::move(parts)));
    for (ScanPage& page : pages) {
      ReplacedSpan& span = spans_.front();
      if (changed_)
        block->Add("", {.kind = BackupKind::kStateReset, .bytes = EncodeReplacedSpan(span)});
      std::ranges::move(page.items, std::back_inserter(rows_));
      AddRowsBeforeChunk(*block);
      if (!page.next.empty() && page.next != span.keys.end) {
        span.keys.begin = std::move(page.next);
        pages_.emplace(place_, read_time(), span.keys,
                       past->BordersIn(span.keys.begin, span.keys.end));
        break;
      }
      EndSpan();
    }
    co_return Ok();
  }

  void EndSpan() {
    spans_.pop_front();
    pages_.reset();
  }

  bool IsChunk(std::string_view key) const {
    return place_.files != nullptr && files::ChunkExport::IsChunkRow(key);
  }

  void AddRowsBeforeChunk(storage::BackupBlockWriter& block) {
    for (; !rows_.empty() && !IsChunk(rows_.front().key()); rows_.pop_front()) {
      const std::string& key = rows_.front().key();
      if (place_.files == nullptr ||
          (!files::ChunkExport::IsCellRow(key) && !files::ChunkExport::IsIndexRow(key)))
        Add(rows_.front(), block);
    }
  }

  void Add(const txn::Item& item, storage::BackupBlockWriter& block) {
    encoded_.clear();
    PutLengthPrefixed(encoded_, item.key());
    encoded_ += item.value();
    // Whoever coordinates them goes on with the cluster's own records as soon as they are back.
    const bool passing = item.key() < kFirstUserKey;
    const storage::BackupRecord record{
        .kind = BackupKind::kItem, .passing = passing, .bytes = encoded_};
    if (!place_.digest_only) {
      block.Add(item.key(), record);
      return;
    }
    summed_.digest.Add(record);
    summed_.bytes += encoded_.size();
  }

  /// Adds the next rows of the chunk that is first in `rows_`.
  Task<Status> ReadChunk(RangeTransaction* past, storage::BackupBlockWriter* block) {
    if (!export_) {
      COT_CO_ASSIGN(const auto unused,
                    co_await past->Get(files::ChunkExport::GarbageRowOf(rows_.front().key())));
      if (!unused) export_.emplace(*place_.files, rows_.front());
      checking_ = !unused && place_.skip_unreadable;
    }
    if (checking_) {
      // Rows cannot be taken back, so the whole chunk is read once before any is added.
      const Result<std::vector<txn::Item>> rows = co_await export_->Next();
      if (rows && !rows->empty()) co_return Ok();
      checking_ = false;
      if (rows) {
        export_.emplace(*place_.files, rows_.front());
        co_return Ok();
      }
    } else if (export_) {
      COT_CO_ASSIGN(const std::vector<txn::Item> rows, co_await export_->Next());
      for (const txn::Item& row : rows) Add(row, *block);
      if (!rows.empty()) co_return Ok();
    }
    export_.reset();
    rows_.pop_front();
    co_return Ok();
  }

  const Place place_;
  const clock::HybridTime at_;
  const std::uint64_t mark_;
  std::optional<ChangedSpans> changed_;  // of a patch
  std::deque<ReplacedSpan> spans_;       // that are still to be read
  std::optional<SpanPages> pages_;       // the rest of the first
  std::string encoded_;                  // a buffer for one row
  RowsDigest summed_;                    // since the last block
  CutHold hold_{*place_.holds, place_.keyspace, clock::PhysicalMs(at_)};
  std::deque<txn::Item> rows_;  // that are read and not added; the first is a chunk
  std::optional<files::ChunkExport> export_;
  bool checking_ = false;  // the rows of `export_` are discarded
};

/// Some key of each shard: so all of their leaders say what time it is. With a `mark` other than 0,
/// they also track their writes from now on.
Task<Status> LookAtAll(RangeTransaction* transaction, const Place* place, std::uint64_t mark) {
  const auto program = std::make_shared<const std::string>(txn::EncodeWrittenQuery({.mark = mark}));
  const View view = place->directory.Find(place->keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  std::vector<ScanPart> parts;
  for (const placement::Shard& shard : view.keyspace->shards) {
    parts.push_back({.begin = shard.begin, .end = shard.begin + '\0', .limit = 1});
    if (mark != 0) {
      parts.back().end += '\0';  // a read of one key runs no program
      parts.back().program = program;
    }
    const bool last = shard.id == view.keyspace->shards.back().id;
    if (!last && parts.size() < kShardsAtOnce) continue;
    COT_CO_TRY(co_await transaction->ScanMany(std::move(parts)));
    parts.clear();
  }
  co_return Ok();
}

struct Item {
  std::string key;
  std::string value;
};

std::optional<Item> Decode(const storage::BackupRecord& record) {
  std::string_view in = record.bytes;
  const auto key = GetLengthPrefixed(in);
  if (!key || key->empty() || record.kind != BackupKind::kItem) return std::nullopt;
  return Item{std::string(*key), std::string(in)};
}

Task<Status> PutAll(RangeTransaction* transaction, const std::vector<Item>* items) {
  transaction->AllowLargeValues();
  for (const Item& item : *items) COT_CO_TRY(transaction->Put(item.key, item.value));
  co_return Ok();
}

/// Takes the first records off `records` as a sorted block, as far as they are in order; "": they
/// are too few. The cluster's own keys are in use while a keyspace is restored, so it ends at them.
std::string TakeSortedBlock(std::string_view& records) {
  static constexpr Knob kIngestedBytesMin("restore.ingested_bytes", 32U << 10, 64);
  std::string block;
  std::size_t expanded_bytes = 0;
  std::string_view rest = records;
  for (std::string_view last = kFirstUserKey, behind = rest; !rest.empty(); rest = behind) {
    const auto record = storage::NextRecord(behind);
    if (!record || record->kind != BackupKind::kItem) break;
    std::string_view value = record->bytes;
    const auto key = GetLengthPrefixed(value);
    if (!key || *key <= last || records.size() - behind.size() > txn::kLargePairBytesMax) break;
    if (block.empty()) block.reserve(std::min(records.size(), txn::kBlockBytesMax));
    txn::AppendBlockEntry(block, block.empty() ? std::string_view() : last, *key, value);
    expanded_bytes += key->size() + value.size();
    last = *key;
  }
  if (expanded_bytes < kIngestedBytesMin.value() || block.size() > txn::kBlockBytesMax) {
    return {};
  }
  records = rest;
  return block;
}

/// Begins a new shard at `key` if the block that starts there would nearly fill the old one. Keys
/// ascend, so that split has nothing to copy. After an error the shard splits later, by its size.
Task<Status> SplitAheadOfBlock(const Place* place, std::string key, std::uint64_t bytes,
                               Instant deadline) {
  Ranges& ranges = *place->directory.ranges();
  deadline = std::min(deadline, place->world.Now() + kSplitAheadPatience);
  // Two blocks that come together would otherwise each begin a shard.
  const runtime::Semaphore::Permit permit = co_await place->splitting->Acquire(1, deadline);
  if (!permit) co_return Fail(ErrorCode::kTimedOut, "another block is splitting a shard");
  COT_CO_ASSIGN(const Ranges::Heat heat, co_await ranges.HeatOf(place->keyspace, deadline));
  const placement::ClusterMapPtr map = place->directory.map();
  const placement::Keyspace* const keyspace = map->Find(place->keyspace);
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  const placement::Shard& shard = keyspace->ShardOf(key);
  const auto load = heat.loads.find(shard.id);
  const std::uint64_t limit = SplitBytesInCluster(heat.limits.split_bytes, map->nodes.size());
  if (limit == 0 || load == heat.loads.end() || shard.begin == key) co_return Ok();
  const std::uint64_t held = load->second.bytes();
  if (held < limit / 4 || held + bytes <= limit / 4 * 3) co_return Ok();
  co_return co_await ranges.SplitBeforeLoad(place->keyspace, std::move(key), deadline);
}

/// False: some of its keys have been there before.
Task<Result<bool>> IngestBlock(const Place* place, std::string block, Instant deadline) {
  txn::BlockReader first(block);
  first.Next();
  std::ignore = co_await SplitAheadOfBlock(place, std::string(first.key()), block.size(), deadline);
  std::vector<std::string> blocks;
  blocks.push_back(std::move(block));
  COT_CO_ASSIGN(
      const std::vector<std::string> refused,
      co_await place->directory.ranges()->Ingest(place->keyspace, std::move(blocks), deadline));
  co_return refused.empty();
}

/// Takes some records off `records`, and writes them in one transaction.
Task<Status> PutSome(const Place* place, std::string_view* records, Instant deadline) {
  std::vector<Item> items;
  for (const storage::BackupRecord& record : TakeSome(*records)) {
    auto item = Decode(record);
    if (!item) co_return Fail(ErrorCode::kMalformed, "a record of another model");
    items.push_back(std::move(*item));
  }
  const auto put = [&items](RangeTransaction& transaction) { return PutAll(&transaction, &items); };
  COT_CO_TRY(co_await place->directory.ranges()->Run(place->keyspace, put, deadline));
  co_return Ok();
}

bool IsFileCell(storage::BackupRecord record) {
  return files::ChunkExport::IsCellRow(GetLengthPrefixed(record.bytes).value_or(""));
}

bool HasFileCells(std::string_view records) {
  while (const auto record = storage::NextRecord(records)) {
    if (IsFileCell(*record)) return true;
  }
  return false;
}

/// Ingests what is sorted and new, and writes the rest in transactions.
Task<Status> RestoreRecords(const Place* place, std::string_view rest, Instant deadline) {
  for (bool ingests = place->directory.ranges()->CanIngest(); !rest.empty();) {
    std::string_view behind = rest;
    if (std::string block = ingests ? TakeSortedBlock(behind) : ""; !block.empty()) {
      // A refusal means that the request has come before, so the rest is not vacant either.
      COT_CO_ASSIGN(ingests, co_await IngestBlock(place, std::move(block), deadline));
      if (ingests) rest = behind;
    } else {
      COT_CO_TRY(co_await PutSome(place, &rest, deadline));
    }
  }
  co_return Ok();
}

}  // namespace

Task<Result<CutPtr>> CutRanges(Place place, Instant deadline) {
  Ranges* const ranges = place.directory.ranges();
  if (ranges == nullptr) co_return Fail(ErrorCode::kNotReplica, place.keyspace);
  if (place.alone) {  // a client that has no quorum uses salvage.h
    co_return Fail(ErrorCode::kTooFewReplicas,
                   "a majority is needed to tell which of its transactions are committed");
  }
  std::uint64_t mark = 0;
  const std::optional<txn::WrittenQuery> base = ParseToken(place.cursor);
  if (!place.cursor.empty()) {
    if (!base && place.cursor != kCursorNow)
      co_return Fail(ErrorCode::kInvalidArgument, "The token of the base backup is invalid.");
    mark = place.world.random().Next() | 1;
  }
  const auto look = [&place, mark](RangeTransaction& transaction) {
    return LookAtAll(&transaction, &place, mark);
  };
  COT_CO_TRY(co_await ranges->Run(place.keyspace, look, deadline));
  // Later than all that was acknowledged before: this node's clock follows those of the leaders.
  COT_CO_ASSIGN(const auto now, ranges->Begin(place.keyspace, {}, deadline));
  const clock::HybridTime at = now->began();
  co_return std::make_unique<RangesCut>(std::move(place), at, mark, base);
}

Task<Status> RestoreRanges(const Place* place, const Returned* returned, Instant deadline) {
  Ranges* const ranges = place->directory.ranges();
  if (ranges == nullptr) co_return Fail(ErrorCode::kNotReplica, place->keyspace);
  // The cells of files alternate with the rows of their chunks, and are in key order only by
  // themselves. The keyspace may have a temporary name, so the keys alone decide.
  std::string_view rest = returned->block.records;
  if (!HasFileCells(rest)) co_return co_await RestoreRecords(place, rest, deadline);
  std::string cells;
  std::string others;
  cells.reserve(rest.size());
  while (const auto record = storage::NextRecord(rest))
    storage::AppendBackupRecord(IsFileCell(*record) ? cells : others, *record);
  COT_CO_TRY(co_await RestoreRecords(place, cells, deadline));
  co_return co_await RestoreRecords(place, others, deadline);
}

}  // namespace coterie::node::backup
