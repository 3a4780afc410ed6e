// pg_snapshot and txid_snapshot. A value is held in the wire's format: the number of transactions
// in progress in four bytes, and then xmin, xmax and those in eight bytes each.
#include "sql/types/transaction_snapshots.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <optional>
#include <vector>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

namespace {

struct TransactionSnapshot {
  std::uint64_t xmin = 0;
  std::uint64_t xmax = 0;
  std::vector<std::uint64_t> in_progress{};

  /// It may list a transaction twice.
  bool IsValid() const {
    const auto is_id = [](std::uint64_t id) { return static_cast<std::uint32_t>(id) != 0; };
    return is_id(xmin) && is_id(xmax) && xmin <= xmax && std::ranges::is_sorted(in_progress) &&
           (in_progress.empty() || (in_progress.front() >= xmin && in_progress.back() < xmax));
  }
  std::string Held() && {
    in_progress.erase(std::ranges::unique(in_progress).begin(), in_progress.end());
    return MakeTransactionSnapshot(xmin, xmax, in_progress);
  }
};

std::optional<TransactionSnapshot> ReadTransactionSnapshot(std::string_view bytes) {
  WireReader reader(bytes);
  const std::uint64_t count = reader.BigEndian(4);
  TransactionSnapshot out{.xmin = reader.BigEndian(8), .xmax = reader.BigEndian(8)};
  if (!reader.ok() || reader.rest().size() != 8 * count) return std::nullopt;
  while (!reader.rest().empty()) out.in_progress.push_back(reader.BigEndian(8));
  return out.IsValid() ? std::optional(std::move(out)) : std::nullopt;
}

SqlResult<std::string> TransactionSnapshotFromText(Oid, std::string_view text, const TextStyle&) {
  std::string_view rest = text;
  const auto take = [&rest](std::uint64_t& number, char after) {
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t\n\r\f\v"), rest.size()));
    if (rest.starts_with('+')) rest.remove_prefix(1);
    const auto read = std::from_chars(rest.data(), rest.data() + rest.size(), number);
    rest.remove_prefix(static_cast<std::size_t>(read.ptr - rest.data()));
    if (read.ec != std::errc()) return false;
    if (!rest.starts_with(after)) return rest.empty() && after == ',';
    rest.remove_prefix(1);
    return true;
  };
  TransactionSnapshot snapshot;
  bool good = take(snapshot.xmin, ':') && take(snapshot.xmax, ':');
  while (good && !rest.empty()) good = take(snapshot.in_progress.emplace_back(), ',');
  if (!good || !snapshot.IsValid()) return BadText("pg_snapshot", text);
  return std::move(snapshot).Held();
}

std::string TransactionSnapshotToText(Oid, std::string_view value, const TextStyle&) {
  const TransactionSnapshot snapshot = ReadTransactionSnapshot(value).value();
  return fmt::format("{}:{}:{}", snapshot.xmin, snapshot.xmax,
                     fmt::join(snapshot.in_progress, ","));
}

SqlResult<std::string> TransactionSnapshotFromBinary(Oid, std::string_view bytes,
                                                     const TextStyle&) {
  std::optional<TransactionSnapshot> snapshot = ReadTransactionSnapshot(bytes);
  if (!snapshot) return Refuse("22P03", "invalid external pg_snapshot data");
  return std::move(*snapshot).Held();
}

TransactionSnapshot SnapshotArgument(const Datum& value) {
  return ReadTransactionSnapshot(value.text()).value();
}

}  // namespace

std::string MakeTransactionSnapshot(std::uint64_t xmin, std::uint64_t xmax,
                                    std::span<const std::uint64_t> in_progress) {
  std::string out;
  AppendBigEndian(in_progress.size(), 4, out);
  AppendBigEndian(xmin, 8, out);
  AppendBigEndian(xmax, 8, out);
  for (const std::uint64_t id : in_progress) AppendBigEndian(id, 8, out);
  return out;
}

namespace functions {

COT_SQL_TYPE(kTransactionSnapshotMethods, "pg_snapshot txid_snapshot"){
    .from_text = TransactionSnapshotFromText,
    .to_text = TransactionSnapshotToText,
    .from_binary = TransactionSnapshotFromBinary,
    .to_binary = [](Oid, std::string_view value) { return std::string(value); },
    .is_valid = [](Oid,
                   std::string_view value) { return ReadTransactionSnapshot(value).has_value(); },
    .ordered = false};

COT_SQL(SnapshotXmin, "pg_snapshot_xmin") {
  return Integer(static_cast<std::int64_t>(SnapshotArgument(a[0]).xmin));
}
COT_SQL(SnapshotXmax, "pg_snapshot_xmax") {
  return Integer(static_cast<std::int64_t>(SnapshotArgument(a[0]).xmax));
}
COT_SQL(SnapshotInProgress, "pg_snapshot_xip") {
  Row ids;
  const TransactionSnapshot snapshot = SnapshotArgument(a[0]);
  for (const std::uint64_t id : snapshot.in_progress)
    ids.push_back(Integer(static_cast<std::int64_t>(id)));
  return ArrayOf(types[0] == type_oid::kTxidSnapshot ? type_oid::kInt8 : type_oid::kXid8,
                 std::move(ids));
}
COT_SQL(VisibleInSnapshot, "pg_visible_in_snapshot") {
  const auto id = static_cast<std::uint64_t>(a[0].integer());
  const TransactionSnapshot snapshot = SnapshotArgument(a[1]);
  return Datum(id < snapshot.xmax && !std::ranges::binary_search(snapshot.in_progress, id));
}
COT_SQL(Xid8ToXid, "xid8toxid") { return Integer(static_cast<std::uint32_t>(a[0].integer())); }
COT_SQL(CompareXid8, "xid8cmp") {
  return Integer(a[0].integer() < a[1].integer() ? -1 : a[0].integer() > a[1].integer() ? 1 : 0);
}

}  // namespace functions

}  // namespace coterie::sql
