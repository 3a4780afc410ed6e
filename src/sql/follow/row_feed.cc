#include "sql/follow/row_feed.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "base/coding.h"
#include "base/prefix_end.h"
#include "base/text.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/names.h"
#include "sql/types/json.h"
#include "sql/types/json_value.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kPatience = 5s;
constexpr Duration kLargeRowTimeout = 60s;
constexpr std::size_t kNumberBytes = 4;
const std::string kEntries{kLayout, 'c'};
const std::string kRows{kLayout, 't'};

/// The number behind a key's first two bytes; 0: there is none.
std::uint32_t NumberIn(std::string_view key) {
  std::uint32_t number = 0;
  if (key.size() < 2 + kNumberBytes) return 0;
  for (const char byte : key.substr(2, kNumberBytes)) {
    number = number << 8 | static_cast<unsigned char>(byte);
  }
  return number;
}

/// A row's columns; false: it cannot be read.
bool Decode(const Table& table, std::string_view bytes, Row& row) {
  row = table.missing;
  return DecodeValues(table.types, bytes, row).has_value();
}

std::string ObjectOf(const Table& table, const Row& row, const std::vector<int>& columns,
                     const TextStyle& style) {
  std::string out;
  for (const int column : columns) {
    const catalog::Column& stored = table.stored.columns(column);
    if (stored.dropped()) continue;
    out += out.empty() ? '{' : ',';
    AppendJsonString(stored.name(), out);
    out += ':';
    AppendJsonValue(stored.type(), row[static_cast<std::size_t>(column)], style, out);
  }
  return out.empty() ? "{}" : out + '}';
}

std::string RowJson(const Table& table, const Row& row, const TextStyle& style) {
  std::vector<int> columns;
  for (int i = 0; i < table.stored.columns_size(); ++i) columns.push_back(i);
  return ObjectOf(table, row, columns, style);
}

std::string KeyJson(const Table& table, const Row& row, const TextStyle& style) {
  const catalog::Index* const primary = table.primary();
  if (primary == nullptr) return "null";
  std::vector<int> columns;
  for (const catalog::IndexPart& part : primary->parts()) {
    columns.push_back(static_cast<int>(part.column()) - 1);
  }
  return ObjectOf(table, row, columns, style);
}

/// Replaces the key and the encoded rows by JSON; false: they cannot be read.
bool ToJsonRows(const Table& table, CatalogPtr types, feed::Change* change) {
  const CatalogNames names(std::move(types), {});
  const TextStyle style{.names = &names};
  Row before, after;
  const bool reads = (!change->has_before() || Decode(table, change->before(), before)) &&
                     (!change->has_after() || Decode(table, change->after(), after));
  if (!reads) return false;
  change->set_key(KeyJson(table, change->has_after() ? after : before, style));
  if (change->has_before()) change->set_before(RowJson(table, before, style));
  if (change->has_after()) change->set_after(RowJson(table, after, style));
  return true;
}

/// ToJsonRows, also for a record of the insert log. That must be of the table which `change` names.
bool ToJsonChange(const TablePtr& table, CatalogPtr types, feed::Change* change) {
  if (table != InsertLogTable()) return ToJsonRows(*table, std::move(types), change);
  std::optional<LoggedInsert> logged = DecodeLoggedInsert(change->after());
  if (!logged || logged->table.name() != change->table()) return false;
  change->set_after(std::move(logged->values));
  // A rebuilt view expects today's columns, also of the records that its predecessor has left.
  const TablePtr now = change->scanned() ? types->Find(logged->table.oid()) : nullptr;
  const std::vector<Oid>& then = logged->table.types;
  const bool fits = now != nullptr && std::ranges::mismatch(then, now->types).in1 == then.end();
  return ToJsonRows(fits ? *now : logged->table, std::move(types), change);
}

}  // namespace

RowFeed::RowFeed(runtime::World& world, node::Ranges& ranges, std::string keyspace,
                 std::unique_ptr<node::Feed> changes, std::string_view within)
    : world_(world),
      ranges_(ranges),
      keyspace_(std::move(keyspace)),
      changes_(std::move(changes)),
      fills_(within != node::kWithoutFilling.substr(1)),
      within_(fills_ ? text::HexDecode(within).value_or("") : std::string()),
      schemas_{{kPublic, "public"}} {}

Task<Result<feed::Page>> RowFeed::Next(std::size_t bytes, Instant until) {
  feed::Page page;
  std::size_t taken = 0;
  for (int counted = 0;;) {
    if (!secured_.empty()) page.set_row_security(true);
    for (; counted < page.changes_size(); ++counted) taken += page.changes(counted).ByteSizeLong();
    const bool waits = filling_ || left_.empty() || TableOfLarge(left_.front()) != nullptr;
    if (counted > 0 && (waits || taken >= bytes)) break;
    if (filling_) {
      if (filling_->at.value + 1 == secured_at_) page.set_row_security(true);
      COT_CO_TRY(co_await FillSome(&page));
      continue;
    }
    if (left_.empty()) {
      COT_CO_ASSIGN(last_, co_await changes_->Next(bytes, until));
      std::ranges::move(*last_.mutable_changes(), std::back_inserter(left_));
      last_.clear_changes();
      if (!fills_) last_.mutable_next()->append(node::kWithoutFilling);
      if (left_.empty()) co_return last_;
      position_ = last_.from();
    }
    if (!known_) COT_CO_TRY(co_await LookUpTables(&left_.front()));
    if (!secured_.empty()) secured_at_ = left_.front().at();
    if (left_.front().at() == secured_at_) page.set_row_security(true);
    const TablePtr large = TableOfLarge(left_.front());
    if (large != nullptr) COT_CO_TRY(co_await AddLargeRow(large, left_.front(), &page));
    feed::Change change = std::move(left_.front());
    left_.pop_front();
    std::string position = change.position();
    if (large == nullptr) Take(std::move(change), page);
    if (filling_) {
      filling_->position = std::move(position);
    } else {
      position_ = std::move(position);
    }
    const bool nothing = left_.empty() && !filling_ && page.changes().empty();
    if (nothing && !outbox_.empty()) page.add_changes()->set_position(position_);
    if (nothing && world_.Now() >= until) break;
  }
  if (!secured_.empty()) page.set_row_security(true);
  const bool whole = left_.empty() && !filling_;
  page.set_next(filling_ ? position_ + kWithin + Hex(filling_->from)
                : whole  ? last_.next()
                         : position_ + std::string(fills_ ? "" : node::kWithoutFilling));
  page.set_resolved_ms(whole ? last_.resolved_ms() : 0);
  co_return page;
}

std::vector<std::string> RowFeed::PrefixesOf(const std::vector<std::string>& tables) const {
  if (!known_ || !database_) return {};
  std::set<std::string> prefixes{kEntries};
  if (!outbox_.empty()) prefixes.insert(InsertLogPrefix(0, view_));
  for (const auto& [storage, table] : by_storage_) {
    const bool needed = outbox_.empty() ? std::ranges::count(tables, NameOf(*table)) > 0
                                        : ReportsRowsOf(table, /*existing=*/false);
    if (needed) prefixes.insert(StorageKey(storage));
    // Each placement has its own log.
    if (!outbox_.empty()) prefixes.insert(InsertLogPrefix(storage, view_));
  }
  return {prefixes.begin(), prefixes.end()};
}

// A consumer that resumes within a transaction has already passed its entries before `first`.
Task<Status> RowFeed::LookUpTables(const feed::Change* first) {
  const std::string end = PrefixEnd(kEntries);
  const std::string passed = first->scanned() ? end : std::clamp(first->key(), kEntries, end);
  if (passed != end) COT_CO_TRY(co_await ReadEntries(first->at() - 1, passed, end));
  if (passed != kEntries) {
    COT_CO_ASSIGN(auto version, co_await ReadEntries(first->at(), kEntries, passed));
    // Positions count the changes of a millisecond, and the first one begins a transaction.
    const std::uint64_t count =
        node::NumberOfPosition(first->position()) % (1U << node::kChangesAtBits);
    if (!first->scanned() && count != 1 && secured_.empty()) {
      const auto secured = co_await WasSecuredBefore(first->at(), passed, std::move(version));
      if (!secured && secured.error().code == ErrorCode::kBeforeHistory)
        co_return Fail(ErrorCode::kFeedBehind);
      if (!secured) co_return std::unexpected(secured.error());
      if (*secured) secured_at_ = first->at();
    }
  }
  known_ = true;
  co_return Ok();
}

Task<Result<bool>> RowFeed::WasSecuredBefore(std::uint64_t at, std::string end,
                                             std::optional<std::string> version) {
  COT_CO_ASSIGN(const auto reader, ranges_.Begin(keyspace_, {.as_of = clock::HybridTime(at - 1)},
                                                 world_.Now() + kPatience));
  COT_CO_ASSIGN(const auto former, co_await reader->Get(VersionKey()));
  if (former == version) co_return false;
  COT_CO_ASSIGN(const auto entries, co_await reader->Scan(kEntries, std::move(end), 0));
  co_return std::ranges::any_of(entries, [](const txn::Item& item) {
    catalog::Entry entry;
    return entry.ParseFromString(item.value()) && entry.relation().row_security();
  });
}

Task<Result<std::optional<std::string>>> RowFeed::ReadEntries(std::uint64_t at, std::string begin,
                                                              std::string end) {
  COT_CO_ASSIGN(const auto reader, ranges_.Begin(keyspace_, {.as_of = clock::HybridTime(at)},
                                                 world_.Now() + kPatience));
  const auto version = co_await reader->Get(VersionKey());
  const auto entries = co_await reader->Scan(std::move(begin), std::move(end), 0);
  if (!version || !entries) {
    const Error& why = version ? entries.error() : version.error();
    if (why.code == ErrorCode::kBeforeHistory) co_return Fail(ErrorCode::kFeedBehind);
    co_return std::unexpected(why);
  }
  database_ = version->has_value();
  for (const txn::Item& item : *entries) {
    catalog::Entry entry;
    if (entry.ParseFromString(item.value())) Enter(entry);
  }
  co_return *version;
}

void RowFeed::Enter(const catalog::Entry& entry) {
  if (entry.has_schema()) schemas_[entry.schema().oid()] = entry.schema().name();
  if (entry.has_domain()) types_->Put(entry.domain());
  if (entry.has_relation()) types_->Put(entry.relation());
  if (entry.relation().row_security()) secured_.insert(entry.relation().oid());
  if (!entry.has_relation() || entry.relation().kind() != "r") return;
  const auto table = std::make_shared<Table>(entry.relation());
  tables_[table->oid()] = table;
  by_storage_[table->stored.storage()] = table;
}

std::string RowFeed::NameOf(const Table& table) const {
  const auto schema = schemas_.find(table.stored.schema());
  return (schema == schemas_.end() ? "" : schema->second + ".") + table.name();
}

/// A keyspace is a database from its first table on, whose catalog entries sort before the version.
bool RowFeed::IsOurs(const feed::Change& change) {
  database_ = database_ || change.key() == StoragesKey() || change.key() == VersionKey() ||
              (!change.scanned() && change.key() == EntryKey(NumberIn(change.key())));
  return database_ && change.key().starts_with(kLayout);
}

void RowFeed::Take(feed::Change change, feed::Page& page) {
  if (!IsOurs(change)) {
    *page.add_changes() = std::move(change);
    return;
  }
  if (change.key().starts_with(kEntries)) return TakeEntry(change, page);
  if (const TablePtr table = TableOf(change)) (void)AddRow(table, std::move(change), page);
}

TablePtr RowFeed::TableOf(const feed::Change& change) const {
  if (!database_ || !change.key().starts_with(kRows)) return nullptr;
  if (IsInsertLogKey(change.key()))
    return !outbox_.empty() && change.has_after() && !change.has_before() ? InsertLogTable()
                                                                          : nullptr;
  const auto table = by_storage_.find(NumberIn(change.key()));
  if (table == by_storage_.end() || !ReportsRowsOf(table->second, change.scanned())) return nullptr;
  return table->second;
}

bool RowFeed::ReportsRowsOf(TablePtr table, bool existing) const {
  if (outbox_.empty()) return true;
  // Amid the entries of one transaction, the parents may form a cycle.
  for (std::size_t left = tables_.size(); table != nullptr && left > 0; --left) {
    if (NameOf(*table) == outbox_) return existing || !HasOutboxMark(table->stored, view_);
    table = PartitionedParentOf(*types_, *table);
  }
  return false;
}

bool RowFeed::AddRow(const TablePtr& table, feed::Change change, feed::Page& page) const {
  change.set_table(outbox_.empty() ? NameOf(*table) : outbox_);
  if (!ToJsonChange(table, types_, &change)) return false;
  *page.add_changes() = std::move(change);
  return true;
}

TablePtr RowFeed::TableOfLarge(const feed::Change& change) const {
  return IsLargeRow(change.before()) || IsLargeRow(change.after()) ? TableOf(change) : nullptr;
}

Task<Status> RowFeed::LoadChunks(std::string* stored, std::uint64_t at) {
  if (!IsLargeRow(*stored)) co_return Ok();
  const std::optional<LargeRow> large = LargeRow::Decode(*stored);
  if (!large) co_return Fail(ErrorCode::kMalformed, "the description of a large row");
  COT_CO_ASSIGN(const auto reader, ranges_.Begin(keyspace_, {.as_of = clock::HybridTime(at)},
                                                 world_.Now() + kLargeRowTimeout));
  auto row = co_await ReadChunks<Result<std::optional<std::string>>>(reader.get(), &*large);
  if (!row && row.error().code == ErrorCode::kBeforeHistory) co_return Fail(ErrorCode::kFeedBehind);
  if (!row) co_return std::unexpected(std::move(row.error()));
  if (!*row) co_return Fail(ErrorCode::kFeedBehind, "The chunks of a large row are gone.");
  *stored = std::move(**row);
  co_return Ok();
}

Task<Status> RowFeed::AddLargeRow(TablePtr table, feed::Change change, feed::Page* page) {
  if (change.has_before())
    COT_CO_TRY(co_await LoadChunks(change.mutable_before(), change.at() - 1));
  if (change.has_after()) COT_CO_TRY(co_await LoadChunks(change.mutable_after(), change.at()));
  change.set_table(outbox_.empty() ? NameOf(*table) : outbox_);
  const auto shared = std::make_shared<std::optional<feed::Change>>(std::move(change));
  std::function<void()> convert = [table, types = std::make_shared<const Catalog>(*types_),
                                   shared] {
    if (!ToJsonChange(table, types, &**shared)) shared->reset();
  };
  co_await world_.Offload(std::move(convert));
  if (*shared) *page->add_changes() = std::move(**shared);
  co_return Ok();
}

std::vector<std::string> RowFeed::NewNamesOf(const catalog::Entry& entry) const {
  std::vector<std::string> names;
  if (entry.relation().kind() == "r") {
    const auto known = tables_.find(entry.relation().oid());
    std::string name = NameOf(Table(entry.relation()));
    if (known == tables_.end() || NameOf(*known->second) != name) names.push_back(std::move(name));
  }
  if (!entry.has_schema()) return names;
  for (const auto& [oid, table] : tables_) {
    if (table->stored.schema() != entry.schema().oid()) continue;
    std::string name = entry.schema().name() + "." + table->name();
    if (NameOf(*table) != name) names.push_back(std::move(name));
  }
  return names;
}

void RowFeed::AddEmptied(std::string table, const feed::Change& change, feed::Page& page) const {
  feed::Change& emptied = *page.add_changes();
  emptied.set_at(change.at());
  emptied.set_time_ms(change.time_ms());
  emptied.set_shard(change.shard());
  emptied.set_key("null");
  emptied.set_table(std::move(table));
  emptied.set_position(fills_ ? position_ : change.position());
}

void RowFeed::TakeEntry(const feed::Change& change, feed::Page& page) {
  const auto known = tables_.find(NumberIn(change.key()));
  const TablePtr before = known == tables_.end() ? nullptr : known->second;
  catalog::Entry entry;
  if (change.has_after() && !entry.ParseFromString(change.after())) return;
  const bool is_table = entry.has_relation() && entry.relation().kind() == "r";
  const std::uint32_t storage = is_table ? entry.relation().storage() : 0;
  const bool moved = before != nullptr && before->stored.storage() != storage;
  const std::string begin = StorageKey(storage);
  const bool goes_on = !within_.empty() && within_.starts_with(begin);
  const bool anew = is_table && (before == nullptr || moved) && !change.scanned();
  if ((moved || (anew && !fills_)) && !change.scanned() && !goes_on)
    AddEmptied(NameOf(before == nullptr ? Table(entry.relation()) : *before), change, page);
  if (reports_new_names_ && !change.scanned()) {
    for (std::string& name : NewNamesOf(entry)) AddEmptied(std::move(name), change, page);
  }
  if (moved) by_storage_.erase(before->stored.storage());
  if (!change.has_after()) {
    tables_.erase(NumberIn(change.key()));
    types_->Remove(NumberIn(change.key()));
  }
  secured_.erase(NumberIn(change.key()));
  Enter(entry);
  if (!anew || !fills_) return;
  if (!ReportsRowsOf(tables_.at(entry.relation().oid()), /*existing=*/false)) return;
  // What is written there at that very moment follows as changes.
  filling_ = {.table = tables_.at(entry.relation().oid()),
              .from = goes_on ? std::exchange(within_, {}) : begin,
              .at = clock::HybridTime(change.at() - 1),
              .position = {}};
}

Task<Status> RowFeed::FillSome(feed::Page* page) {
  const std::string end = PrefixEnd(filling_->table->prefix);
  COT_CO_ASSIGN(const auto reader,
                ranges_.Begin(keyspace_, {.as_of = filling_->at}, world_.Now() + kPatience));
  auto items = co_await reader->ScanSome({.begin = filling_->from, .end = end});
  if (!items && items.error().code == ErrorCode::kBeforeHistory)
    co_return Fail(ErrorCode::kFeedBehind);
  if (!items) co_return std::unexpected(std::move(items.error()));
  for (txn::Item& item : items->items) {
    const bool large = IsLargeRow(item.value());
    if (large && !page->changes().empty()) co_return Ok();  // it gets a page of its own
    std::string next = item.key() + '\0';
    feed::Change change;
    change.set_at(filling_->at.value);
    change.set_time_ms(clock::PhysicalMs(filling_->at));
    change.set_after(std::move(*item.mutable_value()));
    change.set_scanned(true);
    change.set_position(position_ + kWithin + Hex(next));
    if (large) {
      COT_CO_TRY(co_await AddLargeRow(filling_->table, std::move(change), page));
    } else {
      (void)AddRow(filling_->table, std::move(change), *page);
    }
    filling_->from = std::move(next);
    if (large) co_return Ok();
  }
  filling_->from = items->next;
  if (!filling_->from.empty()) co_return Ok();
  position_ = std::move(filling_->position);
  filling_.reset();
  co_return Ok();
}

}  // namespace coterie::sql
