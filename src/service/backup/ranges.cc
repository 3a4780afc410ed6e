#include "node/kind/ranges.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "clock/wall_interval.h"
#include "node/control/borders.h"
#include "node/settings/range_settings.h"
#include "service/backup/cut.h"
#include "service/backup/mutants.h"
#include "service/files/export.h"
#include "txn/sorted_block.h"
#include "txn/writes.h"

namespace coterie::node::backup {

using runtime::Task;
using storage::BackupKind;

namespace {

constexpr Duration kReadPatience = 10s;
constexpr Duration kCheckingMax = 5s;
constexpr Duration kSplitAheadPatience = 3s;
constexpr std::size_t kShardsAtOnce = 1000;
/// What is read is kept for some minutes, and again for some more while there is anybody who reads.
constexpr std::uint64_t kHeldMs = 10 * 60 * 1000;
constexpr Duration kHoldAgain = 180s;

struct Span {
  std::string_view begin;
  std::string_view end;
};
constexpr std::string_view kUsers("\1", 1);
/// Where coordinators look for sagas to work on (service/saga/rows.h).
constexpr std::string_view kDue("\0saga/due/", 10);
constexpr std::string_view kAfterDue("\0saga/due0", 10);
/// In this order all comes back: first what is the users' own, of which SQL has the version of its
/// catalog last; then what the cluster keeps there; then what has somebody go on with that.
constexpr std::array kSpans = {Span{kUsers, ""}, Span{"", kDue}, Span{kAfterDue, kUsers},
                               Span{kDue, kAfterDue}};

class RangesCut final : public Cut {
 public:
  RangesCut(Place place, clock::HybridTime at) : place_(std::move(place)), at_(at) {
    for (const std::string& prefix : place_.filter.key_prefixes)
      spans_.emplace_back(prefix, PrefixEnd(prefix));
    if (spans_.empty()) {
      for (const Span& span : kSpans) spans_.emplace_back(span.begin, span.end);
    }
    next_ = spans_.front().first;
  }

  std::string moment() const override {
    const std::uint64_t ms = clock::PhysicalMs(at_);
    return fmt::format("{:%Y-%m-%d %H:%M:%S}.{:03} UTC",
                       fmt::gmtime(static_cast<std::time_t>(ms / 1000)), ms % 1000);
  }

  std::uint64_t at_ms() const override { return clock::PhysicalMs(at_); }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    const Instant began = place_.world.Now();
    while (!block->full()) {
      // Checking chunks adds no rows, and the client waits for the block.
      if (place_.skip_unreadable && place_.world.Now() >= began + kCheckingMax) break;
      if (span_ == spans_.size() && chunks_.empty()) co_return false;
      co_await NextStep(*place_.job);
      co_await Hold();
      const TransactionOptions then{.as_of =
                                        COT_BACKUP_MUTANT(kReadNow) ? clock::HybridTime() : at_};
      const Instant deadline = place_.world.Now() + kReadPatience;
      COT_CO_ASSIGN(const auto past,
                    place_.directory.ranges()->Begin(place_.keyspace, then, deadline));
      if (!chunks_.empty()) {
        COT_CO_TRY(co_await ReadChunk(past.get(), block));
        continue;
      }
      ScanPart part{.begin = next_, .end = spans_[span_].second};
      COT_CO_ASSIGN(ScanPage page, co_await past->ScanSome(std::move(part)));
      for (txn::Item& item : page.items) {
        if (place_.files != nullptr && files::ChunkExport::IsChunkRow(item.key())) {
          chunks_.push_back(std::move(item));
        } else if (place_.files == nullptr || (!files::ChunkExport::IsCellRow(item.key()) &&
                                               !files::ChunkExport::IsIndexRow(item.key()))) {
          Add(item, *block);
        }
      }
      next_ = std::move(page.next);
      if (!next_.empty()) continue;
      if (++span_ < spans_.size()) next_ = spans_[span_].first;
    }
    co_return true;
  }

 private:
  static void Add(const txn::Item& item, storage::BackupBlockWriter& block) {
    std::string bytes;
    PutLengthPrefixed(bytes, item.key());
    bytes += item.value();
    // Whoever coordinates them goes on with the cluster's own records as soon as they are back.
    const bool passing = item.key() < kUsers;
    block.Add(item.key(), {.kind = BackupKind::kItem, .passing = passing, .bytes = bytes});
  }

  /// Adds the next rows of the first of `chunks_`.
  Task<Status> ReadChunk(RangeTransaction* past, storage::BackupBlockWriter* block) {
    if (!export_) {
      COT_CO_ASSIGN(const auto unused,
                    co_await past->Get(files::ChunkExport::GarbageRowOf(chunks_.front().key())));
      if (!unused) export_.emplace(*place_.files, chunks_.front());
      checking_ = !unused && place_.skip_unreadable;
    }
    if (checking_) {
      // Rows cannot be taken back, so the whole chunk is read once before any is added.
      const Result<std::vector<txn::Item>> rows = co_await export_->Next();
      if (rows && !rows->empty()) co_return Ok();
      checking_ = false;
      if (rows) {
        export_.emplace(*place_.files, chunks_.front());
        co_return Ok();
      }
    } else if (export_) {
      COT_CO_ASSIGN(const std::vector<txn::Item> rows, co_await export_->Next());
      for (const txn::Item& row : rows) Add(row, *block);
      if (!rows.empty()) co_return Ok();
    }
    export_.reset();
    chunks_.pop_front();
    co_return Ok();
  }

  /// A keyspace may forget faster than it is read.
  Task<void> Hold() {
    const Instant now = place_.world.Now();
    if (now < hold_at_) co_return;
    hold_at_ = now + kHoldAgain;
    const std::uint64_t until_ms = clock::MiddleMs(place_.world.WallNow()) + kHeldMs;
    // Where it cannot be said, it is read as far as it goes.
    (void)co_await place_.operators.Set({place_.keyspace, std::string(kHeldSetting)},
                                        fmt::to_string(until_ms), now + kReadPatience);
  }

  const Place place_;
  const clock::HybridTime at_;
  std::vector<std::pair<std::string, std::string>> spans_;
  std::size_t span_ = 0;
  std::string next_;
  Instant hold_at_{};
  std::deque<txn::Item> chunks_;  // of files, whose data has yet to be added
  std::optional<files::ChunkExport> export_;
  bool checking_ = false;  // the rows of `export_` are discarded
};

/// Some key of each shard: so all of their leaders say what time it is.
Task<Status> LookAtAll(RangeTransaction* transaction, const Place* place) {
  const View view = place->directory.Find(place->keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  std::vector<ScanPart> parts;
  for (const placement::Shard& shard : view.keyspace->shards) {
    parts.push_back({.begin = shard.begin, .end = shard.begin + '\0', .limit = 1});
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
  txn::BlockBuilder block;
  std::string_view rest = records;
  for (std::string_view last = kUsers, behind = rest; !rest.empty(); rest = behind) {
    const auto record = storage::NextRecord(behind);
    if (!record || record->kind != BackupKind::kItem) break;
    std::string_view value = record->bytes;
    const auto key = GetLengthPrefixed(value);
    if (!key || *key <= last || records.size() - behind.size() > txn::kLargePairBytesMax) break;
    block.Add(*key, value);
    last = *key;
  }
  if (block.expanded_bytes() < kIngestedBytesMin.value() || block.size() > txn::kBlockBytesMax) {
    return {};
  }
  records = rest;
  return block.Take();
}

/// Begins a new shard at `key` if the block that starts there would nearly fill the old one. Keys
/// ascend, so that split has nothing to copy. After an error the shard splits later, by its size.
Task<Status> SplitAheadOfBlock(const Place* place, std::string key, std::uint64_t bytes,
                               Instant deadline) {
  Ranges& ranges = *place->directory.ranges();
  deadline = std::min(deadline, place->world.Now() + kSplitAheadPatience);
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

}  // namespace

Task<Result<CutPtr>> CutRanges(Place place, Instant deadline) {
  Ranges* const ranges = place.directory.ranges();
  if (ranges == nullptr) co_return Fail(ErrorCode::kNotReplica, place.keyspace);
  if (place.alone) {  // a client that has no quorum uses salvage.h
    co_return Fail(ErrorCode::kTooFewReplicas,
                   "a majority is needed to tell which of its transactions are committed");
  }
  const auto look = [&place](RangeTransaction& transaction) {
    return LookAtAll(&transaction, &place);
  };
  COT_CO_TRY(co_await ranges->Run(place.keyspace, look, deadline));
  // Later than all that was acknowledged before: this node's clock follows those of the leaders.
  COT_CO_ASSIGN(const auto now, ranges->Begin(place.keyspace, {}, deadline));
  const clock::HybridTime at = now->began();
  co_return std::make_unique<RangesCut>(std::move(place), at);
}

Task<Status> RestoreRanges(const Place* place, const Returned* returned, Instant deadline) {
  Ranges* const ranges = place->directory.ranges();
  if (ranges == nullptr) co_return Fail(ErrorCode::kNotReplica, place->keyspace);
  std::string_view rest = returned->block.records;
  for (bool ingests = ranges->CanIngest(); !rest.empty();) {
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

}  // namespace coterie::node::backup
