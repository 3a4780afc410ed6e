#include "import/postgres/follower.h"

#include <fmt/format.h>

#include "base/byte_reader.h"
#include "base/coding.h"
#include "client/process.h"

namespace coterie::cli::postgres {

/// Takes the fields of a replication message [PG15 §55.9]. Past its end it gives zeros.
class MessageReader : public ByteReader {
 public:
  using ByteReader::ByteReader;

  std::uint32_t Oid() { return static_cast<std::uint32_t>(BigEndian(4)); }
  char Letter() { return static_cast<char>(Byte()); }
  std::string Text() { return std::string(TakeUntilZero()); }
  PgResult<ChangedRow> Row(std::size_t columns) {
    ChangedRow row{.values = Tuple(BigEndian(2))};
    for (std::size_t i = 0; i < row.values.size(); ++i) {
      const char kind = Letter();
      if (kind == 'u') row.unchanged.push_back(i);
      if (kind == 't') row.values[i] = Take(BigEndian(4));
    }
    if (!ok() || row.values.size() != columns) return Stop("the source has sent a damaged row");
    return row;
  }
};

PgStatus Follower::Start() {
  COT_ASSIGN(std::vector<SourceTable> tables, ListTables(source_));
  for (SourceTable& table : tables) tables_[table.oid] = std::move(table);
  position_ = received_ = state_.applied;
  // A long transaction here must not make the source give up.
  COT_TRY(stream_.Execute("SET wal_sender_timeout = 0"));
  return stream_.BeginCopy(fmt::format(
      "START_REPLICATION SLOT {0} LOGICAL {1} (proto_version '1', publication_names '{0}')",
      state_.slot, LsnToText(state_.applied)));
}

PgStatus Follower::Advance(std::uint64_t until) {
  constexpr int kWaitMs = 100;
  const Instant end = MonotonicNow() + 1s;
  COT_TRY(SendStatus(/*wants_reply=*/true));
  while (commit_ != 0 || (received_ < until && MonotonicNow() < end)) {
    COT_ASSIGN(const std::optional<std::string_view> data, stream_.GetData(kWaitMs));
    if (!data) {
      return std::unexpected(
          ImportError{.message = "source: it has ended the stream", .is_transient = true});
    }
    if (!data->empty()) {
      COT_TRY(TakeOrIsolate(*data));
    } else if (commit_ == 0) {
      if (!is_open_) lag_seconds_ = 0;
      COT_TRY(Commit());
      if (until != UINT64_MAX) COT_TRY(SendStatus(/*wants_reply=*/true));
    }
  }
  COT_TRY(Commit());
  return SendStatus(/*wants_reply=*/false);
}

PgStatus Follower::SendStatus(bool wants_reply) {
  std::string status = "r";
  for (const std::uint64_t number : {received_, position_, position_, std::uint64_t{0}})
    PutBigEndian64(status, number);
  status += wants_reply ? '\1' : '\0';
  return stream_.PutData(status);
}

// The transactions before one that fails may need the target's schema as it is now. So the import
// tries once more, and commits those first.
PgStatus Follower::TakeOrIsolate(std::string_view data) {
  PgStatus taken = Take(data);
  if (taken || taken.error().is_transient || state_.was_taken_over()) return taken;
  taken.error().is_transient =
      is_open_ && commit_ != 0 && std::exchange(failed_commit_, commit_) != commit_;
  return taken;
}

PgStatus Follower::Take(std::string_view data) {
  MessageReader message(data);
  if (message.Letter() == 'k') {
    if (commit_ == 0) received_ = std::max(received_, message.BigEndian(8));
    return {};
  }
  message.Take(2 * sizeof(std::uint64_t));  // its position, and the source's
  const std::uint64_t sent_us = message.BigEndian(8);
  const char kind = message.Letter();
  if (kind == 'R') return TakeRelation(message);
  if (kind == 'T') return TakeTruncate(message);
  if (kind == 'I' || kind == 'U' || kind == 'D') return TakeChange(kind, message);
  if (kind == 'B') {
    const std::uint64_t commit = message.BigEndian(8);
    if (commit == failed_commit_) COT_TRY(Commit());
    commit_ = commit;
  }
  if (kind != 'C') return {};
  message.Take(1 + sizeof(std::uint64_t));  // flags, and the commit's position
  received_ = message.BigEndian(8);
  lag_seconds_ =
      static_cast<double>(static_cast<std::int64_t>(sent_us - message.BigEndian(8))) / 1e6;
  commit_ = 0;
  return {};
}

// A changed table can go on once its owner has changed it here in the same way.
PgStatus Follower::TakeRelation(MessageReader& message) {
  const std::uint32_t oid = message.Oid();
  message.Text();
  message.Text();
  message.Letter();
  const auto copied = state_.copied.find(oid);
  if (copied == state_.copied.end()) return {};
  SourceTable table = tables_[oid];
  table.name = copied->second.name;
  table.columns.clear();
  for (std::uint64_t left = message.BigEndian(2); left > 0; --left) {
    message.Letter();
    table.columns.push_back(message.Text());
    message.Take(2 * sizeof(std::uint32_t));  // its type and modifier
  }
  COT_ASSIGN(
      const auto here,
      target_.Query(fmt::format(
          "SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = "
          "to_regclass({}) AND attnum > 0 AND NOT attisdropped AND attgenerated = ''",
          QuoteText(table.name))));
  std::map<std::string, std::string> types;
  for (const std::vector<std::string>& column : here) types[column[0]] = column[1];
  table.types.clear();
  for (const std::string& column : table.columns) table.types.push_back(types[column]);
  problems_.erase(oid);
  if (types.size() != here.size())  // the target lacks a column
    problems_[oid] =
        "its columns have changed at the source. Make the same change here, and resume";
  std::unique_ptr<TableChanges>& changes = changes_of_[oid];
  if (changes != nullptr) COT_TRY(Located(changes->Flush(), *changes));
  changes = std::make_unique<TableChanges>(target_, std::move(table));
  return {};
}

PgResult<TableChanges*> Follower::ChangesOf(std::uint32_t table) {
  const auto changes = changes_of_.find(table);
  if (changes == changes_of_.end() || commit_ < state_.copied[table].lsn) return nullptr;
  if (problems_.contains(table)) COT_TRY(Located(Stop(problems_[table]), *changes->second));
  if (!std::exchange(is_open_, true)) {
    COT_TRY(state_.Begin());
    // Neither triggers nor foreign keys act again. Keys may need the operators of extensions.
    COT_TRY(target_.Execute(
        "SET LOCAL session_replication_role = replica; SELECT set_config('search_path', "
        "string_agg(extnamespace::regnamespace::text, ','), true) FROM pg_extension"));
  }
  ++changes_;
  return changes->second.get();
}

PgStatus Follower::Located(PgStatus status, const TableChanges& table) const {
  if (status || status.error().is_transient) return status;
  return Stop(fmt::format("table {}, at or before LSN {}: {}", table.table().name,
                          LsnToText(std::max(commit_, received_)), status.error().message));
}

PgStatus Follower::TakeChange(char kind, MessageReader& message) {
  constexpr std::size_t kBufferedBytesMax = 8U << 20;
  COT_ASSIGN(TableChanges* const table, ChangesOf(message.Oid()));
  if (table == nullptr) return {};
  const std::size_t columns = table->table().columns.size();
  const std::size_t bytes_before = table->bytes();
  const bool has_old_row = message.Letter() != 'N';
  COT_ASSIGN(ChangedRow first, message.Row(columns));
  if (kind == 'I') {
    table->Insert(std::move(first.values));
  } else if (kind == 'D') {
    COT_TRY(Located(table->Delete(first.values), *table));
  } else if (has_old_row) {
    message.Letter();
    COT_ASSIGN(ChangedRow after, message.Row(columns));
    COT_TRY(Located(table->Update(&first.values, std::move(after)), *table));
  } else {
    COT_TRY(Located(table->Update(nullptr, std::move(first)), *table));
  }
  buffered_ += table->bytes() - bytes_before;
  return buffered_ >= kBufferedBytesMax ? Flush() : PgStatus();
}

// TRUNCATE would refuse a table whose referencing table's copy has this transaction already.
PgStatus Follower::TakeTruncate(MessageReader& message) {
  std::uint64_t left = message.BigEndian(4);
  message.Letter();
  for (; left > 0; --left) {
    COT_ASSIGN(TableChanges* const table, ChangesOf(message.Oid()));
    if (table == nullptr) continue;
    COT_TRY(Located(table->Flush(), *table));
    COT_TRY(target_.Execute("DELETE FROM ONLY " + table->table().name));
  }
  return {};
}

PgStatus Follower::Flush() {
  buffered_ = 0;
  for (const auto& [oid, table] : changes_of_) COT_TRY(Located(table->Flush(), *table));
  return {};
}

PgStatus Follower::Commit() {
  if (is_open_) {
    COT_TRY(Flush());
    COT_TRY(state_.CommitChanges(received_));
  }
  is_open_ = false;
  position_ = received_;
  return {};
}

}  // namespace coterie::cli::postgres
