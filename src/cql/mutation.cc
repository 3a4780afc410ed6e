#include "cql/mutation.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>

#include "base/contains.h"
#include "cql/index.h"
#include "cql/schema/define_view.h"
#include "cql/schema/options.h"
#include "cql/types/key.h"
#include "cql/view_entries.h"
#include "model/tables/row_writer.h"

namespace coterie::cql {
namespace {

using ast::Assignment;
using ast::Modify;

constexpr std::size_t kRowsMax = 100'000;
constexpr std::size_t kWriteBytesMax = 30u << 20;
constexpr std::size_t kRecordOverhead = 64;
/// A record in the request, the mutation, the journal and the engine's batch.
constexpr std::size_t kRecordCopies = 4;

/// nullopt: it is absent or unset.
CqlResult<std::optional<Value>> Attribute(const std::optional<Expression>& attribute,
                                          const Context& context) {
  if (!attribute || attribute->IsUnset(context)) return std::optional<Value>();
  COT_ASSIGN(Value value, attribute->Evaluate(context));
  return std::optional<Value>(std::move(value));
}

/// The annotation must last as long as any cell of its row, and a write reads nothing. So each TTL
/// is rounded up to a power of two with a column of its own, where no shorter TTL replaces it.
void AnnotateClustering(const Mutation& mutation, const std::string& key, tables::WriteTime time,
                        tables::RowWriter& writer) {
  const auto exact = mutation.exact_rows.find(key);
  if (exact == mutation.exact_rows.end() ||
      exact->second == NormalizedClustering(*mutation.plan->table, key))
    return;
  const auto bits = static_cast<unsigned>(std::bit_width(static_cast<std::uint64_t>(mutation.ttl)));
  if (bits > 0) time.expires_s = time.now_s + (std::uint64_t{1} << bits);
  writer.Set(tables::kFirstAnnotation + bits, exact->second, time);
}

}  // namespace

bool Mutation::reads() const { return std::ranges::any_of(plan->operations, &Operation::reads); }

CqlResult<Mutation> EvaluateMutation(const Call& call, const BoundModify& statement) {
  Mutation mutation{.plan = statement.plan, .context = call.ContextOf(*statement.bindings)};
  const Context& context = mutation.context;
  if (mutation.plan->json) {
    COT_ASSIGN(ModifyPlan expanded, ExpandJson(*mutation.plan, context));
    for (const Operation& operation : expanded.operations) {
      COT_TRY(context.Reserve(sizeof operation + MemoryOf(operation.value.constant)));
    }
    mutation.expanded = std::make_shared<ModifyPlan>(std::move(expanded));
    mutation.plan = mutation.expanded.get();
  }
  const ModifyPlan& plan = *mutation.plan;
  COT_ASSIGN(mutation.partitions, plan.where.Partitions(context));
  if (plan.deletes_ranges()) {
    COT_ASSIGN(mutation.ranges, plan.where.Slices(context));
  } else if (!plan.is_static_only()) {
    const bool exact = plan.kind != Modify::Kind::kDelete && HasDecimalClustering(*plan.table);
    COT_ASSIGN(mutation.rows, plan.where.Prefixes(context, exact ? &mutation.exact_rows : nullptr));
  }
  if (mutation.partitions.size() * (mutation.rows.size() + mutation.ranges.size()) > kRowsMax) {
    return Invalid("A statement may name at most {} rows", kRowsMax);
  }
  COT_ASSIGN(const std::optional<Value> timestamp, Attribute(plan.timestamp, context));
  if (timestamp) {
    if (!*timestamp || (*timestamp)->empty()) return Invalid("Invalid null value of timestamp");
    mutation.timestamp = DecodeInteger(**timestamp);
  }
  COT_ASSIGN(const std::optional<Value> ttl, Attribute(plan.ttl, context));
  mutation.ttl = ttl ? DecodeInteger(ttl->value_or("")) : plan.default_ttl;
  if (mutation.ttl < 0 || mutation.ttl > kTtlMax)
    return Invalid("A TTL must be between 0 and {}, but was {}", kTtlMax, mutation.ttl);
  return mutation;
}

/// Writes one row, and adds its entries in indexes and views when it is destroyed.
class MutationWriter::Row {
 public:
  /// The elements of a list by their paths.
  using List = std::map<std::string, tables::Cell>;

  /// `clustering` null: the static row. `current` null: the statement reads no list.
  Row(tables::WriteRequest& request, const Table& table, const std::string& partition,
      const std::string* clustering, const tables::Partition* current,
      const tables::WriteTime& time)
      : request_(request),
        table_(table),
        partition_(partition),
        clustering_(clustering),
        current_(current),
        time_(time),
        writer_(
            request, table.version.id, partition,
            clustering == nullptr ? std::nullopt : std::optional<std::string_view>(*clustering)) {}
  Row(const Row&) = delete;
  ~Row() {
    if (written_.empty()) return;
    if (clustering_ != nullptr) written_.clustering = *clustering_;
    for (const View& view : table_.views) {
      if (clustering_ != nullptr) AddViewEntry(request_, table_, view, partition_, written_);
    }
    for (const Index& index : table_.indexes) {
      AddIndexEntries(
          request_, table_, index, partition_, written_, clustering_ == nullptr,
          RangeContains(cleared_, index.column) ? std::optional(ClearTime()) : std::nullopt);
    }
  }

  void SetMarker() {
    writer_.SetMarker(time_);
    if (has_entries())
      written_.marker = {.timestamp = time_.timestamp, .expires_s = time_.expires_s};
  }
  void Set(const Column& column, std::optional<std::string> path, const Value& value) {
    if (current_ != nullptr && column.type.id == TypeId::kList && column.type.is_multi_cell())
      EditList(Current(column), path, value);
    if (!value)
      return path ? writer_.DeleteElement(column.id, *path, time_)
                  : writer_.Delete(column.id, time_);
    // Every element repeats the row's key. The request is refused before it takes much memory.
    if (path)
      key_bytes_ +=
          partition_.size() + (clustering_ == nullptr ? 0 : clustering_->size()) + kRecordOverhead;
    if (too_large()) return;
    if (path) writer_.SetElement(column.id, *path, *value, time_);
    if (!path) writer_.Set(column.id, *value, time_);
    if (has_entries())
      written_.cells.push_back(
          {column.id, std::move(path), *value, time_.timestamp, time_.expires_s});
  }
  /// Deletes the elements that are older than this write, so that its own stay.
  void Clear(const Column& column) {
    writer_.Delete(column.id, ClearTime());
    if (!table_.indexes.empty()) cleared_.push_back(column.id);
  }
  tables::RowWriter& writer() { return writer_; }
  const Table& table() const { return table_; }
  bool too_large() const { return key_bytes_ > kWriteBytesMax; }

  /// As in Cassandra, a list shows the earlier operations of its statement, but not those of other
  /// statements of a batch. Requires: the statement reads.
  List& Current(const Column& column) {
    const auto [list, is_new] = lists_.try_emplace(column.id);
    if (!is_new) return list->second;
    const std::vector<tables::Row>& rows = current_->rows;
    const auto row = clustering_ == nullptr
                         ? rows.end()
                         : std::ranges::find(rows, *clustering_, &tables::Row::clustering);
    const RowView view(table_, partition_, current_->statics, row == rows.end() ? nullptr : &*row);
    for (const tables::Cell& cell : view.CellsOf(column))
      list->second.emplace_hint(list->second.end(), cell.path.value_or(""), cell);
    return list->second;
  }

 private:
  bool has_entries() const { return !table_.indexes.empty() || !table_.views.empty(); }
  tables::WriteTime ClearTime() const { return {time_.timestamp - 1, time_.now_s}; }

  /// Resolves the write against the list as the store will. Without a `path` it deletes the list.
  void EditList(List& list, const std::optional<std::string>& path, const Value& value) const {
    if (!path) {
      std::erase_if(list, [this](const auto& element) {
        return element.second.timestamp <= time_.timestamp;
      });
      return;
    }
    const auto known = list.find(*path);
    if (!value) {
      if (known != list.end() && known->second.timestamp <= time_.timestamp) list.erase(known);
      return;
    }
    tables::Cell cell{.value = *value, .timestamp = time_.timestamp, .expires_s = time_.expires_s};
    const auto rank = [](const tables::Cell& of) {
      return std::tie(of.timestamp, of.expires_s, of.value);
    };
    if (known == list.end() || rank(cell) > rank(known->second)) list[*path] = std::move(cell);
  }

  tables::WriteRequest& request_;
  const Table& table_;
  const std::string& partition_;
  const std::string* const clustering_;
  const tables::Partition* const current_;
  const tables::WriteTime time_;
  tables::RowWriter writer_;
  tables::Row written_;
  std::vector<tables::ColumnId> cleared_;
  std::map<tables::ColumnId, List> lists_;
  std::size_t key_bytes_ = 0;
};

void MutationWriter::AddElements(const Column& column, const std::string& value, bool prepends,
                                 Row& row) {
  const Type& type = column.type;
  Values parts = Split(type, value).value_or(Values());
  // What is prepended later sorts earlier, and each statement's elements keep their order.
  std::uint32_t sequence = list_elements_;
  list_elements_ += parts.size();
  if (prepends) sequence = UINT32_MAX - list_elements_;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (type.id == TypeId::kUser) {
      if (parts[i]) row.Set(column, FieldPath(i), parts[i]);
    } else if (type.id == TypeId::kList) {
      std::string path;
      tables::PutOrdered(path, prepends ? -now_us_ : now_us_);
      AppendInteger(path, sequence++, 4);
      AppendInteger(path, node_, 3);
      row.Set(column, std::move(path), parts[i]);
    } else {
      const std::string& key = *parts[i];
      Element element =
          ElementOf(type, key, type.id == TypeId::kMap ? std::string_view(*parts[++i]) : "");
      row.Set(column, std::move(element.path), std::move(element.value));
    }
  }
}

CqlStatus MutationWriter::ApplyToElement(const Operation& operation, const Context& context,
                                         const Value& value, Row& row) {
  const Column& column = *operation.column;
  if (operation.field) {
    row.Set(column, FieldPath(*operation.field), value);
    return {};
  }
  COT_ASSIGN(const Value key, operation.key->Evaluate(context));
  if (!key) return Invalid("Invalid null key or index for column {}", column.name);
  if (column.type.id != TypeId::kList) {
    Element element = ElementOf(column.type, *key, value.value_or(""));
    Value stored;
    if (value) stored = std::move(element.value);
    row.Set(column, std::move(element.path), stored);
    return {};
  }
  const Row::List& cells = row.Current(column);
  const std::int64_t index = DecodeInteger(*key);
  if (index < 0 || index >= std::ssize(cells))
    return Invalid("List index {} out of bound, list has size {}", index, cells.size());
  row.Set(column, std::next(cells.begin(), index)->first, value);
  return {};
}

CqlStatus MutationWriter::Apply(const Operation& operation, const Context& context, Row& row) {
  if (operation.value.IsUnset(context)) return {};
  COT_ASSIGN(const Value value, operation.value.Evaluate(context));
  if (operation.key || operation.field) return ApplyToElement(operation, context, value, row);
  const Column& column = *operation.column;
  const Type& type = column.type;
  const Assignment::Kind kind = operation.kind;
  if (kind == Assignment::Kind::kDelete ||
      (kind == Assignment::Kind::kSet && !type.is_multi_cell())) {
    if (value && value->size() > UINT16_MAX && IsInViewKey(row.table(), column))
      return Invalid(
          "Column {} is in the key of a materialized view, and may have at most 65535 bytes",
          column.name);
    row.Set(column, std::nullopt, value);
  } else if (type.id == TypeId::kCounter) {
    if (!value) return Invalid("Invalid null value for counter increment");
    const std::int64_t amount = DecodeInteger(*value);
    if (kind == Assignment::Kind::kSubtract && amount == INT64_MIN)
      return Invalid("The negation of {} overflows", amount);
    row.writer().AddToCounter(column.id, kind == Assignment::Kind::kSubtract ? -amount : amount);
  } else if (kind != Assignment::Kind::kSubtract) {
    if (kind == Assignment::Kind::kSet) row.Clear(column);
    if (value) AddElements(column, *value, kind == Assignment::Kind::kPrepend, row);
  } else if (value && type.id == TypeId::kList) {
    std::vector<std::string> paths;
    for (const auto& [path, cell] : row.Current(column)) {
      if (Satisfies(type, value, ast::Operator::kContains, cell.value)) paths.push_back(path);
    }
    for (std::string& path : paths) row.Set(column, std::move(path), std::nullopt);
  } else if (value) {
    for (const Value& key : Split(SetOf(type.parts.front()), *value).value_or(Values())) {
      row.Set(column, KeyOf(type.parts.front(), *key), std::nullopt);
    }
  }
  return {};
}

CqlStatus MutationWriter::Write(const Mutation& mutation, const std::string& partition,
                                const tables::Partition& current, tables::WriteRequest& request) {
  const std::size_t before = request.records.size();
  COT_TRY(AddRecords(mutation, partition, current, request));
  std::size_t bytes = 0;
  for (const tables::RecordUpdate& record : std::span(request.records).subspan(before)) {
    bytes += kRecordOverhead + record.key.size() + record.fields.size();
  }
  return mutation.context.Reserve(kRecordCopies * bytes);
}

CqlStatus MutationWriter::AddRecords(const Mutation& mutation, const std::string& partition,
                                     const tables::Partition& current,
                                     tables::WriteRequest& request) {
  const ModifyPlan& plan = *mutation.plan;
  const Table& table = *plan.table;
  const std::uint64_t now_s = mutation.context.now_s;
  const tables::WriteTime time{mutation.timestamp.value_or(timestamp_), now_s,
                               mutation.ttl == 0 ? 0 : now_s + mutation.ttl};
  if (time.timestamp == tables::kNoTimestamp)
    return Invalid("Out of bound timestamp, must be greater than {}", tables::kNoTimestamp);
  if (!RangeContains(request.tables, table.version)) request.tables.push_back(table.version);
  // As in Cassandra, a conditional batch can delete a partition and fill it again.
  const tables::WriteTime deleted{time.timestamp - (conditional_ ? 1 : 0), now_s};
  if (plan.deletes_ranges() && !plan.where.restricts_clustering()) {
    tables::DeletePartition(request, table.version.id, partition, deleted);
    return {};
  }
  for (const tables::Slice& range : mutation.ranges) {
    tables::DeleteSlice(request, table.version.id, partition, range, deleted);
  }
  const auto write_row = [&](const std::string* clustering) -> CqlStatus {
    Row row(request, table, partition, clustering, mutation.reads() ? &current : nullptr, time);
    if (clustering != nullptr && plan.kind == Modify::Kind::kInsert) row.SetMarker();
    if (clustering != nullptr) AnnotateClustering(mutation, *clustering, time, row.writer());
    if (clustering != nullptr && plan.kind == Modify::Kind::kDelete && plan.operations.empty())
      row.writer().DeleteRow(table.clustering_columns == 0 ? deleted : time);
    for (const Operation& operation : plan.operations) {
      if (operation.column->is_static() == (clustering == nullptr))
        COT_TRY(Apply(operation, mutation.context, row));
    }
    if (row.too_large()) return Invalid("A write to one shard may have at most 30 MiB");
    return {};
  };
  const bool has_statics = std::ranges::any_of(
      plan.operations, [](const Operation& o) { return o.column->is_static(); });
  if (plan.is_static_only()) return write_row(nullptr);
  std::size_t checked_bytes = 0;
  for (const std::string& clustering : mutation.rows) {
    const std::size_t before = request.records.size();
    COT_TRY(write_row(&clustering));
    // As in Cassandra, a static counter or list changes once for each row that IN names.
    if (has_statics) COT_TRY(write_row(nullptr));
    for (const tables::RecordUpdate& record : std::span(request.records).subspan(before)) {
      checked_bytes += record.key.size() + record.fields.size();
    }
    if (checked_bytes > kWriteBytesMax)
      return Invalid("A write to one shard may have at most 30 MiB");
  }
  return {};
}

}  // namespace coterie::cql
