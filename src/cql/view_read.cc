#include "cql/view_read.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "cql/parse/parse.h"
#include "cql/read_steps.h"
#include "cql/types/key.h"
#include "model/tables/token.h"
#include "runtime/at_once.h"

namespace coterie::cql {

using runtime::Task;

namespace {

constexpr Knob kViewEntriesAtOnce("cql_view_entries", 256);
constexpr Knob kViewReplyBytesMax("cql_view_reply_bytes", 1U << 20, 64);
/// Also for a small LIMIT, since the first entries may be stale.
constexpr std::size_t kViewEntriesMin = 16;
constexpr std::size_t kViewReadsAtOnce = 16;

/// Gives a row of the table the clustering key and values that it has in the view.
void ConvertToViewRow(ViewRef of, const tables::ViewEntryKey& key, tables::Row& row) {
  std::string exact;
  if (HasDecimalClustering(of.view->table)) {
    const RowView values(*of.base, key.base_partition, row, &row);
    for (const Column& column : of.view->table.clustering())
      PutLengthPrefixed(exact, values.Get(of.base->ColumnById(column.id)).value_or(""));
  }
  std::erase_if(row.cells,
                [](const tables::Cell& cell) { return cell.column >= tables::kFirstAnnotation; });
  if (!exact.empty())
    row.cells.push_back({.column = tables::kFirstAnnotation, .value = std::move(exact)});
  row.clustering = key.clustering;
}

/// One step of reading a view.
class ViewReader {
 public:
  ViewReader(const ViewAccess& access, const std::vector<Filter>& filters,
             const tables::ReadRequest& request, node::Quorums quorums)
      : access_(access), filters_(filters), request_(request), quorums_(std::move(quorums)) {}

  Task<Result<tables::ReadReply>> Run() {
    Engine& engine = *access_.engine;
    COT_CO_ASSIGN(const std::vector<PartitionRange> shards, ShardsToRead());
    const tables::ReadRequest read = EntryRequest(shards.size());
    if (read.slices.empty()) co_return reply_;
    const auto list = [&](std::size_t i) { return ListEntries(read, shards[i]); };
    co_await runtime::ForEachAtOnce(&engine.world().executor(), shards.size(), kViewReadsAtOnce,
                                    &list);
    COT_CO_TRY(failure_);
    std::erase_if(entries_, [this](const tables::Row& entry) { return !IsWanted(entry); });
    COT_CO_TRY(co_await ReadRows());
    if (!stale_.empty() && engine.index_cleanup().empty())
      engine.index_cleanup().Spawn(DeleteStaleViewEntries(access_, std::move(stale_)));
    if (horizon_) {
      const auto last = tables::ParseViewEntry(*horizon_);
      if (!last) co_return Fail(ErrorCode::kMalformed, "an entry of a materialized view");
      PartitionFor(*last).resume = tables::ResumeAfter(last->clustering, request_.reverse);
      reply_.next = std::string(last->partition) + tables::kAfterPrefix;
    }
    co_return std::move(reply_);
  }

 private:
  /// The table's partition, if the view's partition key determines it.
  std::optional<std::string> BasePartition() const {
    if (!request_.single) return std::nullopt;
    const Table& view = access_.of.view->table;
    const auto values =
        SplitPartitionKey(tables::PartitionKeyOf(request_.from), view.partition_columns);
    std::vector<std::string> parts;
    for (const Column& column : access_.of.base->partition_key()) {
      const auto own = std::ranges::find(view.partition_key(), column.id, &Column::id);
      if (own == view.partition_key().end()) return std::nullopt;
      parts.push_back(values[own->position]);
    }
    const std::string key = JoinPartitionKey(parts);
    return tables::PartitionId(tables::TokenOf(key), key);
  }

  Result<std::vector<PartitionRange>> ShardsToRead() const {
    if (const auto only = BasePartition())
      return std::vector<PartitionRange>{{*only, *only + tables::kAfterPrefix}};
    const node::View stored =
        access_.engine->tables().directory().Find(access_.keyspace->stored_name);
    if (stored.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace);
    std::vector<PartitionRange> shards;
    for (std::string from; shards.empty() || !from.empty(); from = shards.back().to)
      shards.push_back({from, node::NextShardBound(*stored.keyspace, from)});
    return shards;
  }

  tables::ReadRequest EntryRequest(std::size_t shards) const {
    const std::size_t wanted = std::min<std::size_t>(request_.rows_max, kViewEntriesAtOnce.value());
    const std::size_t each = std::max(std::min(wanted, 2 * wanted / shards), kViewEntriesMin);
    tables::ReadRequest read{.table = request_.table,
                             .from = ViewEntryPartition(),
                             .single = true,
                             .slices = {},
                             .reverse = request_.reverse,
                             .rows_max = static_cast<std::uint32_t>(each),
                             .now_s = request_.now_s};
    const std::string prefix = tables::kViewEntryMark + request_.from;
    if (request_.single) {
      for (const tables::Slice& slice : tables::RemainingSlices(request_, request_.from))
        read.slices.push_back({prefix + slice.begin, prefix + slice.end});
    } else {
      read.slices.push_back(
          {prefix + request_.resume.value_or(""),
           request_.to.empty() ? tables::Slice().end : tables::kViewEntryMark + request_.to});
    }
    std::erase_if(read.slices, [](const tables::Slice& slice) { return slice.empty(); });
    return read;
  }

  bool Precedes(const std::string& a, const std::string& b) const {
    return request_.reverse ? b < a : a < b;
  }

  /// It takes several reads if the shard has just been split.
  Task<void> ListEntries(tables::ReadRequest read, PartitionRange range) {
    read.entries_of = SourceForSkipping(*access_.of.base, nullptr);
    while (failure_) {
      std::string end;
      auto listed = co_await access_.engine->tables().ReadShard(access_.keyspace->stored_name,
                                                                range.from, &read, quorums_,
                                                                access_.engine->Deadline(), &end);
      if (!listed) {
        failure_ = std::unexpected(listed.error());
        break;
      }
      if (!listed->partitions.empty()) Merge(listed->partitions.front());
      if (end.empty() || (!range.to.empty() && end >= range.to)) break;
      range.from = std::move(end);
    }
  }

  /// Keeps the first entries, up to where every shard so far has been read.
  void Merge(tables::Partition& listed) {
    std::ranges::move(listed.rows, std::back_inserter(entries_));
    if (listed.resume) {
      std::string last =
          listed.resume->substr(0, listed.resume->size() - (request_.reverse ? 0 : 1));
      if (!horizon_ || Precedes(last, *horizon_)) horizon_ = std::move(last);
    }
    std::erase_if(entries_, [this](const tables::Row& entry) {
      return horizon_ && Precedes(*horizon_, entry.clustering);
    });
    std::ranges::sort(
        entries_, [this](const auto& a, const auto& b) { return Precedes(a, b); },
        &tables::Row::clustering);
    if (entries_.size() <= kViewEntriesAtOnce.value()) return;
    entries_.resize(kViewEntriesAtOnce.value());
    horizon_ = entries_.back().clustering;
  }

  bool IsWanted(const tables::Row& entry) const {
    const auto parsed = tables::ParseViewEntry(entry.clustering);
    if (!parsed) return true;  // ReadBaseRow reports it
    const tables::ViewEntryKey& key = *parsed;
    const tables::Row row{.clustering = std::string(key.base_clustering)};
    const RowView values(*access_.of.base, key.base_partition, row, &row);
    const auto slice = std::ranges::upper_bound(request_.slices, key.clustering, std::less<>(),
                                                &tables::Slice::end);
    return slice != request_.slices.end() && slice->begin <= key.clustering &&
           std::ranges::all_of(filters_,
                               [&values](const Filter& filter) { return filter.Matches(&values); });
  }

  tables::Partition& PartitionFor(const tables::ViewEntryKey& key) {
    if (reply_.partitions.empty() || reply_.partitions.back().id != key.partition)
      reply_.partitions.push_back({.id = std::string(key.partition)});
    return reply_.partitions.back();
  }

  Task<Status> ReadRows() {
    const auto read = [this](std::size_t i) {
      return ReadBaseRow(&access_, &entries_[i], quorums_);
    };
    std::size_t bytes = 0;
    std::size_t left = std::max(request_.rows_max, 1U);
    for (std::size_t next = 0; next < entries_.size();) {
      if (left == 0 || bytes >= kViewReplyBytesMax.value()) {
        horizon_ = entries_[next - 1].clustering;
        break;
      }
      auto rows = co_await ReadNextBatch<std::optional<tables::Row>>(
          &access_.engine->world().executor(), next, std::min(entries_.size() - next, left), &read);
      for (auto& result : rows) {
        COT_CO_ASSIGN(std::optional<tables::Row> row, std::move(result));
        const tables::Row& entry = entries_[next++];
        if (!row) {
          stale_.push_back(entry);
          continue;
        }
        const tables::ViewEntryKey key = *tables::ParseViewEntry(entry.clustering);
        ConvertToViewRow(access_.of, key, *row);
        bytes += row->Bytes();
        --left;
        PartitionFor(key).rows.push_back(std::move(*row));
      }
    }
    co_return Ok();
  }

  const ViewAccess& access_;
  const std::vector<Filter>& filters_;
  const tables::ReadRequest& request_;
  const node::Quorums quorums_;
  std::vector<tables::Row> entries_;  // in the order of the read
  /// The last entry that this step covers; nullopt: it covers all.
  std::optional<std::string> horizon_;
  std::vector<tables::Row> stale_;
  tables::ReadReply reply_;
  Status failure_;
};

}  // namespace

CqlResult<std::vector<Restriction>> BindViewFilter(const Keyspace& keyspace, ViewRef of) {
  COT_ASSIGN(const ast::ViewFilter filter, ParseViewFilter(of.view->where));
  ColumnSpecs no_variables;
  Binder binder(keyspace, *of.base, no_variables);
  COT_ASSIGN(Where where, BindWhere(binder, filter.relations));
  for (auto* const group : {&where.partition, &where.prefix, &where.bounds})
    std::ranges::move(*group, std::back_inserter(where.filters));
  return std::move(where.filters);
}

std::string NormalizeViewPartition(ViewRef of, std::string_view partition) {
  const Table& view = of.view->table;
  auto values = SplitPartitionKey(tables::PartitionKeyOf(partition), view.partition_columns);
  for (const Column& column : view.partition_key()) {
    if (of.base->ColumnById(column.id).kind != Column::Kind::kClustering) continue;
    const std::string encoded = KeyOf(column.type, values[column.position]);
    std::string_view rest = encoded;
    values[column.position] = TakeKey(rest, column.type);
  }
  const std::string key = JoinPartitionKey(values);
  return tables::PartitionId(tables::TokenOf(key), key);
}

Task<Result<tables::ReadReply>> ReadView(const ViewAccess* access,
                                         const std::vector<Filter>* filters,
                                         const tables::ReadRequest* request,
                                         node::Quorums quorums) {
  ViewReader reader(*access, *filters, *request, std::move(quorums));
  co_return co_await reader.Run();
}

}  // namespace coterie::cql
