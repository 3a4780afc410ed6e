#include "sql/stats/record.h"

#include <algorithm>
#include <cmath>
#include <string_view>
#include <tuple>
#include <utility>

#include "coterie/sql.pb.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Far above any real count or time, and low enough that sums of them do not overflow.
constexpr std::int64_t kStoredCountMax = std::int64_t{1} << 50;
constexpr std::int64_t kStoredTimeMax = std::int64_t{3} << 61;

std::string EncodeSampledValues(Oid type, const Row& values) {
  std::string out;
  for (const Datum& value : values) AppendValue(type, value, out);
  return out;
}

bool DecodeSampledValues(Oid type, std::string_view bytes, Row* out) {
  while (!bytes.empty()) {
    SqlResult<Datum> value = TakeValue(type, bytes);
    if (!value || value->is_null()) return false;
    out->push_back(std::move(*value));
  }
  return true;
}

void EncodeColumnStatistics(const ColumnStatistics& column, catalog::ColumnStatistics* out) {
  out->set_column(static_cast<std::uint32_t>(column.column + 1));
  out->set_index(column.index);
  out->set_part(static_cast<std::uint32_t>(column.part));
  out->set_type(column.type);
  out->set_sampled(static_cast<std::uint32_t>(column.sampled));
  out->set_null_share(column.null_share);
  out->set_average_width(column.average_width);
  out->set_distinct(column.distinct);
  out->set_correlation(column.correlation);
  out->set_common_values(EncodeSampledValues(column.type, column.common_values));
  for (const double share : column.common_shares) out->add_common_shares(share);
  out->set_bounds(EncodeSampledValues(column.type, column.bounds));
}

std::optional<ColumnStatistics> DecodeColumnStatistics(const catalog::ColumnStatistics& stored) {
  ColumnStatistics out{.column = static_cast<std::uint16_t>(stored.column()) - 1,
                       .index = stored.index(),
                       .part = static_cast<std::uint16_t>(stored.part()),
                       .type = stored.type(),
                       .sampled = static_cast<double>(stored.sampled()),
                       .null_share = stored.null_share(),
                       .average_width = stored.average_width(),
                       .distinct = stored.distinct(),
                       .correlation = stored.correlation()};
  out.common_shares.assign(stored.common_shares().begin(), stored.common_shares().end());
  const auto is_share = [](double share) { return share >= 0 && share <= 1; };
  const bool valid =
      DecodeSampledValues(out.type, stored.common_values(), &out.common_values) &&
      DecodeSampledValues(out.type, stored.bounds(), &out.bounds) &&
      out.common_values.size() == out.common_shares.size() && out.bounds.size() != 1 &&
      is_share(out.null_share) && std::ranges::all_of(out.common_shares, is_share) &&
      std::isfinite(out.distinct) && out.average_width >= 0 && out.average_width <= INT32_MAX;
  if (!valid) return std::nullopt;
  return out;
}

}  // namespace

bool ColumnStatistics::Describes(Oid now) const {
  const auto is_text = [](Oid one) { return one == type_oid::kText || one == type_oid::kVarchar; };
  return now == type || (is_text(now) && is_text(type));
}

const ColumnStatistics* TableStatistics::OfColumn(int column, Oid type) const {
  const auto found = std::ranges::find(columns, column, &ColumnStatistics::column);
  return found != columns.end() && found->Describes(type) ? &*found : nullptr;
}

const ColumnStatistics* TableStatistics::OfExpression(Oid index, int part) const {
  const auto found = std::ranges::find_if(columns, [&](const ColumnStatistics& one) {
    return one.column < 0 && one.index == index && one.part == part;
  });
  return found == columns.end() ? nullptr : &*found;
}

void RowChanges::Add(const RowChanges& more) {
  changed += more.changed;
  added += more.added;
  last_ns = std::max(last_ns, more.last_ns);
}

std::int64_t StatisticsRecord::EstimatedRows() const {
  return std::max<std::int64_t>(0, rows + changes.added);
}

bool StatisticsRecord::IsNewerThan(const StatisticsRecord& other) const {
  return std::tie(sampled_ns, revision) > std::tie(other.sampled_ns, other.revision);
}

std::string EncodeStatistics(Oid table, const StatisticsRecord& record) {
  catalog::Statistics out;
  out.set_table(table);
  out.set_revision(record.revision);
  out.set_sampled_ns(record.sampled_ns);
  out.set_rows(record.rows);
  out.set_analyzed(record.statistics != nullptr);
  if (record.statistics != nullptr) {
    for (const ColumnStatistics& column : record.statistics->columns)
      EncodeColumnStatistics(column, out.add_columns());
  }
  out.set_changed(record.changes.changed);
  out.set_added(record.changes.added);
  out.set_changed_ns(record.changes.last_ns);
  out.set_claimed_until_ns(record.claimed_until_ns);
  return out.SerializeAsString();
}

std::optional<StoredStatistics> DecodeStatistics(const std::string& bytes) {
  catalog::Statistics stored;
  if (!stored.ParseFromString(bytes) || stored.table() == 0) return std::nullopt;
  const auto count = [](std::int64_t n) {
    return std::clamp(n, -kStoredCountMax, kStoredCountMax);
  };
  const auto moment = [](std::int64_t ns) {
    return std::clamp<std::int64_t>(ns, 0, kStoredTimeMax);
  };
  StatisticsRecord record{.revision = stored.revision(),
                          .sampled_ns = moment(stored.sampled_ns()),
                          .rows = std::max<std::int64_t>(0, count(stored.rows())),
                          .changes = {.changed = count(stored.changed()),
                                      .added = count(stored.added()),
                                      .last_ns = moment(stored.changed_ns())},
                          .claimed_until_ns = moment(stored.claimed_until_ns())};
  if (stored.analyzed()) {
    auto statistics = std::make_shared<TableStatistics>();
    for (const catalog::ColumnStatistics& one : stored.columns()) {
      std::optional<ColumnStatistics> column = DecodeColumnStatistics(one);
      if (!column) return std::nullopt;
      statistics->columns.push_back(std::move(*column));
    }
    record.statistics = std::move(statistics);
  }
  return StoredStatistics{.table = stored.table(), .record = std::move(record)};
}

}  // namespace coterie::sql
