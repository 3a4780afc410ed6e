#include "cql/index_range.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "cql/read_steps.h"
#include "cql/types/key.h"
#include "model/tables/token.h"

namespace coterie::cql {

using runtime::Task;

namespace {

/// A page begins with a scan of so many rows, to learn what share of them matches.
constexpr Knob kSampledRows("cql_range_sampled_rows", 256);
/// Reading a row by its key costs about as much as scanning so many.
constexpr std::size_t kScannedPerLookup = 16;
constexpr Knob kListedBytesMax("cql_range_listed_bytes", 4U << 20, 1024);
constexpr std::size_t kListingReadsMax = 512;
constexpr Knob kRangeEntriesAtOnce("cql_range_entries", 100);

/// The keys of the texts that begin with `prefix`.
tables::Slice KeysWithPrefix(const Type& type, const std::string& prefix) {
  std::string key = KeyOf(type, prefix + 'a');
  key.resize(key.rfind('a'));
  return {key, PrefixEnd(key)};
}

/// The keys that a filter allows; nullopt: they are no range.
std::optional<tables::Slice> KeysOf(const Filter& filter) {
  const Type& type = filter.restriction->type;
  if (filter.text) {
    const std::optional<std::string> prefix = filter.text->RequiredPrefix();
    return prefix ? std::optional(KeysWithPrefix(type, *prefix)) : std::nullopt;
  }
  const tables::Slice all;
  const tables::Slice equal = tables::PrefixSlice(KeyOf(type, *filter.values.front()));
  switch (filter.restriction->op) {
    case ast::Operator::kGreater:
      return tables::Slice{equal.end, all.end};
    case ast::Operator::kGreaterOrEqual:
      return tables::Slice{equal.begin, all.end};
    case ast::Operator::kLess:
      return tables::Slice{all.begin, equal.begin};
    default:
      return tables::Slice{all.begin, equal.end};
  }
}

const std::string& TargetKeyOf(const IndexEntry& entry) { return entry.row->clustering; }

}  // namespace

const Index* FindRangeIndex(const Table& table, const Restriction& restriction) {
  const bool like = restriction.op == ast::Operator::kLike;
  if (restriction.is_tuple || (!like && !restriction.is_bound())) return nullptr;
  for (const Index& index : table.indexes) {
    if (index.column != restriction.column().id || index.scans || !index.built) continue;
    // A bound compares the stored text, and not what an analyzer has made of it.
    if (like ? &index == restriction.text_index : Analyzer(index).is_identity()) return &index;
  }
  return nullptr;
}

IndexRange::IndexRange(IndexLookup lookup, const std::vector<Filter>& filters)
    : lookup_(std::move(lookup)) {
  for (const Filter& filter : filters) {
    if (FindRangeIndex(*lookup_.table, *filter.restriction) != lookup_.index) continue;
    const std::optional<tables::Slice> keys = KeysOf(filter);
    if (!keys) continue;
    filters_.push_back(&filter);
    keys_ = {std::max(keys_.begin, keys->begin), std::min(keys_.end, keys->end)};
  }
  scans_ = filters_.empty();
}

Task<Result<tables::ReadReply>> IndexRange::Read(Engine* engine, const tables::ReadRequest* request,
                                                 node::Quorums quorums) {
  if (keys_.empty()) co_return tables::ReadReply();
  lookup_.quorums = std::move(quorums);
  if (listed_ && !listed_->shard_end.empty() && request->from >= listed_->shard_end)
    listed_.reset();
  if (!listed_ && !PrefersScan()) {
    COT_CO_ASSIGN(const bool fits, co_await List(engine, request));
    scans_ = !fits;
    if (scans_) listed_.reset();
  }
  if (!listed_) co_return co_await Scan(engine, request);

  const std::vector<IndexEntry>& all = listed_->entries;
  const auto first =
      std::ranges::lower_bound(all, EntriesOfRequest(lookup_, *request).begin, {}, TargetKeyOf);
  auto last =
      std::ranges::next(first, static_cast<std::ptrdiff_t>(kRangeEntriesAtOnce.value()), all.end());
  // A row may have several entries, of which all but one are stale.
  while (last != all.end() && TargetKeyOf(*last) == TargetKeyOf(*(last - 1))) ++last;
  EntryBatch batch{.entries = std::span(first, last), .shard_end = listed_->shard_end};
  if (last != all.end()) batch.ends_at = TargetKeyOf(*(last - 1));
  co_return co_await ReadIndexedRows(engine, &lookup_, request, std::move(batch));
}

bool IndexRange::PrefersScan() const {
  return scans_ || scanned_ < kSampledRows.value() || matched_ * kScannedPerLookup > scanned_;
}

Task<Result<tables::ReadReply>> IndexRange::Scan(Engine* engine,
                                                 const tables::ReadRequest* request) {
  tables::ReadRequest read = *request;
  if (!scans_ && scanned_ < kSampledRows.value())
    read.rows_max = static_cast<std::uint32_t>(kSampledRows.value() - scanned_);
  COT_CO_ASSIGN(tables::ReadReply reply,
                co_await engine->tables().Read(lookup_.keyspace->stored_name, &read,
                                               lookup_.quorums, engine->Deadline()));
  if (scans_) co_return reply;
  for (const tables::Partition& partition : reply.partitions) {
    const auto count = [&](const tables::Row* row) {
      const RowView view(*lookup_.table, partition.id, partition.statics, row);
      ++scanned_;
      if (std::ranges::all_of(filters_, [&view](const Filter* one) { return one->Matches(&view); }))
        ++matched_;
    };
    if (partition.rows.empty()) count(nullptr);
    for (const tables::Row& row : partition.rows) count(&row);
  }
  co_return reply;
}

Task<Result<tables::ReadReply>> IndexRange::ReadEntries(Engine* engine, std::string shard,
                                                        const tables::ReadRequest* read) {
  std::string end;
  COT_CO_ASSIGN(tables::ReadReply reply, co_await engine->tables().ReadShard(
                                             lookup_.keyspace->stored_name, std::move(shard), read,
                                             lookup_.quorums, engine->Deadline(), &end));
  ++listed_->reads;
  // The shard may have been split since the last read.
  std::string& known = listed_->shard_end;
  if (!end.empty() && (known.empty() || end < known)) known = std::move(end);
  co_return reply;
}

bool IndexRange::IsOverLimit() const {
  return listed_->bytes > kListedBytesMax.value() || listed_->reads > kListingReadsMax;
}

// An index's partitions sort by the length of their keys first. So this finds each length that
// occurs, and reads the range within it. Numbers and times have only one.
Task<Result<bool>> IndexRange::List(Engine* engine, const tables::ReadRequest* request) {
  listed_ = Listing();
  tables::ReadRequest probe{.table = {lookup_.index->id, request->table.revision},
                            .rows_max = 1,
                            .now_s = request->now_s};
  while (true) {
    if (IsOverLimit()) co_return false;
    COT_CO_ASSIGN(tables::ReadReply found, co_await ReadEntries(engine, request->from, &probe));
    if (found.partitions.empty() && !found.next) break;
    if (found.partitions.empty()) {
      probe.from = std::move(*found.next);
      continue;
    }
    const std::string& id = found.partitions.front().id;
    const std::string length_prefix = id.substr(0, id.size() - tables::PartitionKeyOf(id).size());
    COT_CO_ASSIGN(const bool fits, co_await ListKeysOfLength(engine, request, length_prefix));
    if (!fits) co_return false;
    probe.from = length_prefix + tables::Slice().end;
  }
  const std::string& end = listed_->shard_end;
  for (const tables::Partition& partition : listed_->partitions) {
    for (const tables::Row& row : partition.rows) {
      if (end.empty() || std::string_view(row.clustering).substr(1) < end)
        listed_->entries.push_back({tables::PartitionKeyOf(partition.id), &row});
    }
  }
  std::ranges::sort(listed_->entries, {}, TargetKeyOf);
  co_return true;
}

Task<Result<bool>> IndexRange::ListKeysOfLength(Engine* engine, const tables::ReadRequest* request,
                                                std::string length_prefix) {
  tables::ReadRequest read{.table = {lookup_.index->id, request->table.revision},
                           .from = length_prefix + keys_.begin,
                           .to = length_prefix + keys_.end,
                           .slices = {EntriesOfRequest(lookup_, *request)},
                           .now_s = request->now_s,
                           .entries_of = SourceForSkipping(*lookup_.table, lookup_.index)};
  while (!IsOverLimit()) {
    COT_CO_ASSIGN(tables::ReadReply reply, co_await ReadEntries(engine, request->from, &read));
    read.resume = EndAtIncompletePartition(reply);
    for (tables::Partition& partition : reply.partitions) {
      listed_->bytes += partition.Bytes();
      listed_->partitions.push_back(std::move(partition));
    }
    if (!reply.next) co_return true;
    read.from = std::move(*reply.next);
  }
  co_return false;
}

}  // namespace coterie::cql
