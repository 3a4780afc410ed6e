#include "import/postgres/table_changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace coterie::cli::postgres {
namespace {

std::string LiteralOf(const Field& value) { return value ? QuoteText(*value) : "NULL"; }

std::size_t BytesOfTuple(const Tuple& row) {
  constexpr std::size_t kValueBytes = 64;
  std::size_t bytes = 0;
  for (const Field& value : row) bytes += kValueBytes + (value ? value->size() : 0);
  return bytes;
}

void AppendCopyLine(const Tuple& row, std::string& out) {
  constexpr std::string_view kEscaped = "\\\t\n\r";
  constexpr std::string_view kLetters = "\\tnr";
  for (const Field& value : row) {
    if (&value != row.data()) out += '\t';
    for (const char c : value ? std::string_view(*value) : "") {
      const std::size_t special = kEscaped.find(c);
      if (special != std::string_view::npos) out += '\\';
      out += special == std::string_view::npos ? c : kLetters[special];
    }
    if (!value) out += "\\N";
  }
  out += '\n';
}

}  // namespace

TableChanges::TableChanges(PgConnection& target, SourceTable table)
    : target_(target), table_(std::move(table)) {
  for (std::size_t i = 0; i < table_.columns.size(); ++i) {
    if (std::ranges::count(table_.key, table_.columns[i]) == 0) continue;
    key_list_ += (key_.empty() ? "" : ", ") + QuoteName(table_.columns[i]);
    key_.push_back(i);
  }
}

std::unexpected<ImportError> TableChanges::Conflict() const {
  return Stop("a row that the source has changed is missing here");
}

std::string TableChanges::KeyOf(const Tuple& row) const {
  std::string out;
  for (const std::size_t at : key_) out += (out.empty() ? "(" : ",") + LiteralOf(row[at]);
  return out + ')';
}

void TableChanges::Insert(Tuple row) {
  bytes_ += BytesOfTuple(row);
  if (key_.empty()) {
    ++keyless_[std::move(row)];
    return;
  }
  Net& net = by_key_[KeyOf(row)];
  net.row = std::move(row);
}

PgResult<Tuple> TableChanges::CurrentRow(const Tuple& with_key) {
  if (const auto known = by_key_.find(KeyOf(with_key)); known != by_key_.end()) {
    const std::optional<Tuple>& row = known->second.row;
    return row ? PgResult<Tuple>(*row) : Conflict();
  }
  COT_ASSIGN(Tuple row, target_.QueryRow(fmt::format("SELECT {} FROM ONLY {} WHERE ({}) = {}",
                                                     table_.ColumnList(), table_.name, key_list_,
                                                     KeyOf(with_key))));
  if (row.empty()) return Conflict();
  return row;
}

PgStatus TableChanges::Update(const Tuple* before, ChangedRow after) {
  const Tuple old = before != nullptr ? *before : after.values;
  if (!after.unchanged.empty()) {
    COT_ASSIGN(Tuple current, key_.empty() ? PgResult<Tuple>(old) : CurrentRow(old));
    for (const std::size_t at : after.unchanged) after.values[at] = std::move(current[at]);
  }
  COT_TRY(Delete(old));
  Insert(std::move(after.values));
  return {};
}

PgStatus TableChanges::Delete(const Tuple& before) {
  if (key_.empty()) {
    bytes_ += BytesOfTuple(before);
    --keyless_[before];
    return {};
  }
  const auto [net, is_new] = by_key_.try_emplace(KeyOf(before), Net{.was_stored = true});
  if (!is_new && !net->second.row) return Conflict();
  net->second.row.reset();
  bytes_ += sizeof(*net) + net->first.size();
  return {};
}

// Texts are compared, because not every type has an equality, and equal values may differ.
PgStatus TableChanges::DeleteKeyless() {
  constexpr std::size_t kBytesForEachScan = 1U << 20;
  std::string columns;
  for (const std::string& column : table_.columns)
    columns += (columns.empty() ? "t." : ", t.") + QuoteName(column);
  for (auto next = keyless_.begin(); next != keyless_.end();) {
    std::string gone;
    std::uint64_t count = 0;
    for (; next != keyless_.end() && gone.size() < kBytesForEachScan; ++next) {
      const auto& [row, change] = *next;
      if (change >= 0) continue;
      gone += gone.empty() ? "(ROW(" : ",(ROW(";
      for (std::size_t i = 0; i < row.size(); ++i)
        gone += fmt::format("{}{}::{}", i == 0 ? "" : ",", LiteralOf(row[i]), table_.types[i]);
      gone += fmt::format(")::text,{})", -change);
      count += static_cast<std::uint64_t>(-change);
    }
    if (count == 0) break;
    COT_ASSIGN(
        const std::uint64_t deleted,
        target_.Execute(fmt::format(
            "DELETE FROM ONLY {0} WHERE ctid = ANY (ARRAY(SELECT id FROM (SELECT t.ctid AS id, "
            "gone.n, row_number() OVER (PARTITION BY gone.line) AS i FROM ONLY {0} t JOIN "
            "(VALUES {1}) gone (line, n) ON gone.line = ROW({2})::text) found WHERE i <= n))",
            table_.name, gone, columns)));
    if (deleted != count) return Conflict();
  }
  return {};
}

PgStatus TableChanges::DeleteStored() {
  constexpr std::size_t kKeysAtOnce = 500;
  std::vector<std::string_view> keys;
  for (const auto& [key, net] : by_key_) {
    if (net.was_stored) keys.emplace_back(key);
  }
  for (std::size_t begin = 0; begin < keys.size(); begin += kKeysAtOnce) {
    const auto some = std::span(keys).subspan(begin, std::min(kKeysAtOnce, keys.size() - begin));
    COT_ASSIGN(const std::uint64_t deleted,
               target_.Execute(fmt::format("DELETE FROM ONLY {} WHERE ({}) IN ({})", table_.name,
                                           key_list_, fmt::join(some, ","))));
    if (deleted != some.size()) return Conflict();
  }
  return {};
}

PgStatus TableChanges::Flush() {
  COT_TRY(key_.empty() ? DeleteKeyless() : DeleteStored());
  std::string lines;
  for (const auto& [key, net] : by_key_) {
    if (net.row) AppendCopyLine(*net.row, lines);
  }
  for (const auto& [row, change] : keyless_) {
    for (std::int64_t i = 0; i < change; ++i) AppendCopyLine(row, lines);
  }
  by_key_.clear();
  keyless_.clear();
  bytes_ = 0;
  if (lines.empty()) return {};
  COT_TRY(target_.BeginCopy(
      fmt::format("COPY {} {} FROM STDIN", table_.name,
                  table_.columns.empty() ? "" : "(" + table_.ColumnList() + ")")));
  COT_TRY(target_.PutData(lines));
  return target_.EndData();
}

}  // namespace coterie::cli::postgres
