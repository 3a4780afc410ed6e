#include "sql/views/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <utility>

#include "base/knob.h"
#include "keyspace/traits.h"
#include "service/feeds/position.h"
#include "sql/external/topic_records.h"
#include "sql/types/extensions/hstore.h"
#include "sql/types/json.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"
#include "sql/views/outbox_log.h"
#include "sql/views/table_feed.h"
#include "sql/views/topic_source.h"

namespace coterie::sql {

using runtime::Task;
using view::Definition;

namespace {

constexpr std::size_t kPageBytes = 256u << 10;
constexpr std::size_t kLargePageBytes = 2u << 20;  // it has a large row
constexpr Knob kEventsAtOnce("views.events", 1000);
constexpr Duration kAnswerWithin = 5s;
/// From 1970 to 2000, in milliseconds.
constexpr std::int64_t kTimestampEpochMs = 946'684'800'000;

struct NamedType {
  std::string_view name;
  Oid type;
};
constexpr NamedType kKeyColumns[] = {
    {"key", type_oid::kText}, {"value", type_oid::kText}, {"keyspace", type_oid::kText}};
constexpr NamedType kEventColumns[] = {
    {"stream", type_oid::kText},   {"revision", type_oid::kInt8},    {"type", type_oid::kText},
    {"data", type_oid::kJson},     {"metadata", type_oid::kText},    {"category", type_oid::kText},
    {"position", type_oid::kInt8}, {"time", type_oid::kTimestamptz}, {"keyspace", type_oid::kText}};

Datum TextOrNull(std::string_view bytes) { return IsText(bytes) ? Datum::Text(bytes) : Datum(); }

/// As RowFeed wrote it.
Datum ValueOf(Oid type, const Json& json) {
  std::string text;
  if (json.kind == Json::Kind::kNull) return {};
  if (type == type_oid::kHstore) return Datum(HstoreOfJson(json));
  if (type == type_oid::kJson || type == type_oid::kJsonb || json.is_container()) {
    text = PrintJsonb(json);
  } else if (json.kind == Json::Kind::kTrue || json.kind == Json::Kind::kFalse) {
    text = json.kind == Json::Kind::kTrue ? "true" : "false";
  } else {
    text = json.text;
  }
  return FromText(type, -1, text, {}).value_or(Datum());
}

std::string NameOfTable(const Definition& table) { return table.schema() + "." + table.table(); }

/// Turns changes into rows. It owns all that it needs, so it can work off the reactor.
class ChangeReader {
 public:
  ChangeReader(const Definition& definition, std::string keyspace)
      : definition_(definition),
        keyspace_(std::move(keyspace)),
        table_(NameOfTable(definition)),
        joined_(definition.has_joined() ? NameOfTable(definition.joined()) : table_) {}

  Result<RowPage> Read(const feed::Page& page, RowPage out) const {
    for (const feed::Change& change : page.changes()) COT_TRY(Take(change, &out));
    return out;
  }

 private:
  Status Take(const feed::Change& change, RowPage* out) const {
    const bool of_table = definition_.rows() == Definition::TABLE;
    const bool own = of_table ? change.table() == table_ : change.table().empty();
    if (!own && !(of_table && change.table() == joined_)) return Ok();
    RowChange row{.moment = change.at(), .position = change.position(), .joined = !own};
    const Definition& table = own ? definition_ : definition_.joined();
    row.at = node::NumberOfPosition(change.position()) >> node::kChangesAtBits;
    if (!of_table) {
      if (!IsText(change.key())) return Ok();  // a record of other types, or the cluster's own
      row.key = change.key();
      if (change.has_before()) row.before = KeyRow(change.key(), change.before());
      if (change.has_after()) row.after = KeyRow(change.key(), change.after());
    } else {
      if (!change.has_before() && !change.has_after()) {
        if (definition_.mode() == Definition::OUTBOX) return Ok();  // what goes is nothing to it
        return Fail(ErrorCode::kFeedBehind, "All rows of the table went at once.");
      }
      std::string was;
      if (change.has_before())
        COT_TRY(ReadRow(table, change.before(), &was, &row.before.emplace()));
      if (change.has_after()) {
        const Status read = ReadRow(table, change.after(), &row.key, &row.after.emplace());
        if (!read && IsOutdatedRecord(change, read.error())) return Ok();
        COT_TRY(read);
      }
      if (!change.has_after()) row.key = was;
      // The same number may be another text, as 1.5 and 1.50.
      if (change.has_before() && change.has_after() && was != row.key) {
        RowChange gone = row;
        gone.key = std::move(was);
        gone.after.reset();
        row.before.reset();
        out->changes.push_back(std::move(gone));
      }
    }
    out->changes.push_back(std::move(row));
    return Ok();
  }
  /// Whether it is an old record of an insert log, which has no key, and lacks one of the view's
  /// columns. Another rebuild would not help, and this one warns of missed rows.
  bool IsOutdatedRecord(const feed::Change& change, const Error& error) const {
    return error.code == ErrorCode::kFeedBehind && IsTableOutbox(definition_) && change.scanned() &&
           change.key() == "null";
  }
  Row KeyRow(const std::string& key, const std::string& value) const {
    return {Datum(key), TextOrNull(value), Datum(keyspace_)};
  }
  static Status ReadRow(const Definition& table, const std::string& object, std::string* key,
                        Row* out) {
    Row& row = *out;
    row.resize(static_cast<std::size_t>(table.columns_size()));
    const auto json = ParseJsonb(object);
    if (!json && json.error().state == "54000")
      return Fail(ErrorCode::kMalformed, "A row is too large for a view: " + json.error().message);
    if (!json) return Ok();
    for (std::size_t i = 0; i < row.size(); ++i) {
      const view::Column& column = table.columns(static_cast<int>(i));
      const auto found = std::ranges::find(json->keys, column.name());
      if (found == json->keys.end())
        return Fail(ErrorCode::kFeedBehind, "The table has other columns by now.");
      row[i] =
          ValueOf(column.type(), json->items[static_cast<std::size_t>(found - json->keys.begin())]);
    }
    Row values;
    std::vector<Oid> types;
    for (const std::uint32_t column : table.key()) {
      values.push_back(row[column]);
      types.push_back(table.columns(static_cast<int>(column)).type());
    }
    *key = KeyText(types, values);
    return Ok();
  }

  const Definition definition_;
  const std::string keyspace_, table_, joined_;
};

class FeedRows final : public RowSource {
 public:
  FeedRows(runtime::World& world, const Definition& definition, const std::string& keyspace,
           bool by_time, std::unique_ptr<node::Feed> feed)
      : world_(world),
        reader_(std::make_shared<ChangeReader>(definition, keyspace)),
        by_time_(by_time),
        splits_transactions_(IsTableOutbox(definition)),
        feed_(std::move(feed)) {}

  Task<Result<RowPage>> Next(Instant until) override {
    COT_CO_ASSIGN(feed::Page page, co_await feed_->Next(kPageBytes, until));
    RowPage out{.next = page.next()};
    const std::size_t dot = std::min(out.next.find('.'), out.next.size());
    const auto position = node::ParsePosition(std::string_view(out.next).substr(0, dot));
    if (!position) co_return Fail(ErrorCode::kMalformed, "the position of a change");
    // Rows come along with their table.
    const bool filling = dot < out.next.size() && out.next.substr(dot) != node::kWithoutFilling;
    out.bytes = page.ByteSizeLong();
    const bool full = out.bytes >= kPageBytes;
    out.at = by_time_ && (position->given == 0 || splits_transactions_) ? position->at - 1
                                                                        : position->at;
    out.scanning = position->scan.has_value();
    const bool cut = filling || (by_time_ ? position->given != 0 : full);
    out.whole = out.scanning || !cut || splits_transactions_;
    out.more = out.scanning || cut || full;
    out.quiet = page.changes().empty();
    if (out.bytes < kLargePageBytes) co_return reader_->Read(page, std::move(out));
    const auto rows = std::make_shared<Result<RowPage>>(std::move(out));
    std::function<void()> read = [reader = reader_, page = std::move(page), rows] {
      *rows = reader->Read(page, std::move(**rows));
    };
    co_await world_.Offload(std::move(read));
    co_return std::move(*rows);
  }

 private:
  runtime::World& world_;
  const std::shared_ptr<const ChangeReader> reader_;
  const bool by_time_;
  const bool splits_transactions_;  // so their size has no limit
  const std::unique_ptr<node::Feed> feed_;
};

class EventRows final : public RowSource {
 public:
  /// `read`: from where on, and what.
  EventRows(const node::ViewHost& host, const std::string& keyspace, ShardId shard,
            events::Read read)
      : host_(host), keyspace_(keyspace), shard_(shard), read_(std::move(read)) {}

  Task<Result<RowPage>> Next(Instant until) override {
    runtime::World& world = *host_.world;
    events::Request request;
    events::Read& read = *request.mutable_read() = read_;
    read.set_count(static_cast<std::uint32_t>(kEventsAtOnce.value()));
    const Duration wait = std::max(until - world.Now(), Duration::zero());
    read.set_wait_ms(static_cast<std::uint32_t>(wait / std::chrono::milliseconds(1)));
    COT_CO_ASSIGN(const events::Reply reply,
                  co_await host_.events->Ask(keyspace_, std::move(request),
                                             world.Now() + wait + kAnswerWithin));
    if (reply.error() != 0) {
      co_return Fail(ErrorCode(static_cast<std::uint16_t>(reply.error())), reply.message());
    }
    const placement::ClusterMapPtr map = host_.directory->map();
    const placement::Keyspace* const found = map->Find(keyspace_);
    if (found == nullptr || found->shards.front().id != shard_) {
      co_return Fail(ErrorCode::kNoKeyspace, keyspace_);  // another one may have its name by now
    }
    RowPage out{.whole = !reply.more(), .more = reply.more(), .quiet = reply.found().empty()};
    out.bytes = reply.ByteSizeLong();
    for (const events::Found& one : reply.found()) out.changes.push_back(RowOf(one.event()));
    read_.set_from(std::max(read_.from(), reply.next()));
    out.at = std::max<std::uint64_t>(read_.from(), 1) - 1;
    out.next = PositionAt(out.at);
    co_return std::move(out);
  }

 private:
  /// Events are counted from 1 in each keyspace, so it says which one is meant.
  std::string PositionAt(std::uint64_t event) const {
    return fmt::format("{}-{}", shard_.value, event);
  }
  RowChange RowOf(const events::Event& event) const {
    const std::string& stream = event.stream();
    RowChange row{.key = fmt::format("{}@{}", stream, event.revision()), .moment = event.at_ms()};
    row.at = event.position();
    row.position = PositionAt(event.position());
    const std::int64_t time = (static_cast<std::int64_t>(event.at_ms()) - kTimestampEpochMs) * 1000;
    row.after = {TextOrNull(stream),
                 Datum(static_cast<std::int64_t>(event.revision())),
                 TextOrNull(event.type()),
                 event.json() ? TextOrNull(event.data()) : Datum(),
                 TextOrNull(event.metadata()),
                 TextOrNull(std::string_view(stream).substr(0, stream.find('-'))),
                 Datum(static_cast<std::int64_t>(event.position())),
                 Datum(time),
                 Datum(keyspace_)};
    return row;
  }

  const node::ViewHost& host_;
  const std::string& keyspace_;
  const ShardId shard_;
  events::Read read_;
};

/// As COPY writes it, where `between` stands between values.
void AppendCopied(std::string_view text, char between, std::string& out) {
  for (const char c : text) {
    if (c == '\\' || c == between) out += '\\';
    out += c;
  }
}

}  // namespace

Result<std::unique_ptr<RowSource>> OpenRows(const node::ViewHost& host,
                                            const Definition& definition, int source,
                                            const std::string& position) {
  if (definition.rows() == Definition::TOPIC)
    return OpenTopicRows(host, definition.table(), position);
  const std::string& keyspace = definition.from(source);
  const placement::ClusterMapPtr map = host.directory->map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr) return Fail(ErrorCode::kNoKeyspace, keyspace);
  if (definition.rows() == Definition::EVENTS) {
    const ShardId shard = found->shards.front().id;
    const std::string own = fmt::format("{}-", shard.value);
    std::uint64_t taken = 0;
    if (!position.empty()) {
      if (!position.starts_with(own)) return Fail(ErrorCode::kFeedPosition, position);
      std::from_chars(position.data() + own.size(), position.data() + position.size(), taken);
    }
    events::Read read;
    read.set_from(taken + 1);
    read.set_known(true);
    return std::make_unique<EventRows>(host, keyspace, shard, std::move(read));
  }
  const bool by_time = keyspace::TraitsOf(found->promise).model == keyspace::Model::kRanges;
  const std::string from = position.empty() ? std::string(node::Feeds::kStart) : position;
  const auto open_feed = [&] {
    if (IsTableOutbox(definition)) return OpenOutboxFeed(host, definition, from);
    if (by_time && definition.rows() == Definition::TABLE)
      return OpenTableFeed(host, definition, keyspace, from);
    return host.feeds->Open(keyspace, from);
  };
  COT_ASSIGN(std::unique_ptr<node::Feed> feed, open_feed());
  return std::make_unique<FeedRows>(*host.world, definition, keyspace, by_time, std::move(feed));
}

Result<std::unique_ptr<RowSource>> OpenNewestRows(const node::ViewHost& host,
                                                  const Definition& definition, int source,
                                                  std::string stream) {
  if (definition.rows() != Definition::EVENTS) return OpenRows(host, definition, source, "");
  const std::string& keyspace = definition.from(source);
  const placement::ClusterMapPtr map = host.directory->map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr) return Fail(ErrorCode::kNoKeyspace, keyspace);
  events::Read read;
  read.set_from(stream.empty() ? 1 : 0);  // a position, or a revision
  read.set_stream(std::move(stream));
  return std::make_unique<EventRows>(host, keyspace, found->shards.front().id, std::move(read));
}

std::vector<view::Column> ColumnsOf(Definition::Rows rows) {
  std::vector<view::Column> out;
  const auto add = [&out](const NamedType& one) {
    out.emplace_back().set_name(std::string(one.name));
    out.back().set_type(one.type);
  };
  if (rows == Definition::KEYS) std::ranges::for_each(kKeyColumns, add);
  if (rows == Definition::EVENTS) std::ranges::for_each(kEventColumns, add);
  if (rows != Definition::TOPIC) return out;
  for (const SessionFunction::Output& one : TopicOutputs(/*as_bytes=*/false))
    add({.name = one.name, .type = one.type});
  return out;
}

std::string KeyText(const std::vector<Oid>& types, const Row& values) {
  const char between = values.size() > 1 ? ':' : '\\';
  std::string out;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (i > 0) out += between;
    if (values[i].is_null()) {
      out += "\\N";
    } else {
      AppendCopied(ToText(types[i], values[i], {}), between, out);
    }
  }
  return out;
}

}  // namespace coterie::sql
