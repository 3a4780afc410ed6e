#include "sql/views/table_feed.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "service/feeds/position.h"
#include "sql/follow/row_feed.h"
#include "sql/views/outbox_log.h"

namespace coterie::sql {
namespace {

/// Reopens a feed of a whole database for the keys that its reader needs. The feed widens by itself
/// when the catalog changes, and is then narrowed again.
class NarrowingFeed final : public node::Feed {
 public:
  NarrowingFeed(const node::ViewHost& host, std::string database, std::vector<std::string> tables,
                bool is_outbox, std::unique_ptr<node::Feed> stored)
      : host_(host),
        database_(std::move(database)),
        tables_(std::move(tables)),
        is_outbox_(is_outbox),
        stored_(std::move(stored)) {}

  /// Before the first Next. `reader` has taken all of a page when it requests the next one.
  void SetReader(const RowFeed* reader) { reader_ = reader; }

  runtime::Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override {
    if (const std::optional<node::Position> narrow = Narrowed()) co_return Reopen(*narrow);
    auto page = co_await stored_->Next(bytes, until);
    if (page) position_ = node::ParsePosition(page->next());
    co_return page;
  }

 private:
  std::optional<node::Position> Narrowed() const {
    // A count of changes within a millisecond is valid only for the keys that were counted.
    if (!position_ || position_->given != 0 || !position_->prefixes.empty()) return std::nullopt;
    // Unpublished records may be left in the log of a placement that has no table any more.
    if (is_outbox_ && position_->scan) return std::nullopt;
    node::Position narrow = *position_;
    narrow.prefixes = reader_->PrefixesOf(tables_);
    if (narrow.prefixes.empty() || narrow.prefixes.size() > node::Position::kPrefixesMax)
      return std::nullopt;
    return narrow;
  }

  /// The empty change makes the view store the position. Its readers look there for changes that it
  /// lacks, and must not find those of other tables.
  Result<feed::Page> Reopen(const node::Position& narrow) {
    const std::string text = node::ToText(narrow);
    COT_ASSIGN(stored_, host_.feeds->OpenStored(database_, text));
    position_ = narrow;
    feed::Page page;
    page.set_from(text);
    page.set_next(text);
    page.add_changes()->set_position(text);
    return page;
  }

  const node::ViewHost host_;
  const std::string database_;
  const std::vector<std::string> tables_;
  const bool is_outbox_;
  std::unique_ptr<node::Feed> stored_;
  const RowFeed* reader_ = nullptr;
  std::optional<node::Position> position_;  // after the last page
};

}  // namespace

Result<std::unique_ptr<node::Feed>> OpenTableFeed(const node::ViewHost& host,
                                                  const view::Definition& definition,
                                                  const std::string& database,
                                                  const std::string& position,
                                                  const StoredFeedFilter& filter) {
  std::vector<std::string> tables{definition.schema() + "." + definition.table()};
  if (definition.has_joined())
    tables.push_back(definition.joined().schema() + "." + definition.joined().table());
  COT_ASSIGN(std::unique_ptr<node::Feed> stored, host.feeds->OpenStored(database, position));
  auto owned = std::make_unique<NarrowingFeed>(host, database, tables, IsTableOutbox(definition),
                                               std::move(stored));
  NarrowingFeed* const narrowing = owned.get();
  std::unique_ptr<node::Feed> changes = std::move(owned);
  if (filter) changes = filter(std::move(changes));
  const std::size_t dot = position.find(RowFeed::kWithin);
  auto rows = std::make_unique<RowFeed>(*host.world, *host.directory->ranges(), database,
                                        std::move(changes),
                                        dot == std::string::npos ? "" : position.substr(dot + 1));
  if (IsTableOutbox(definition)) {
    rows->ReportInsertsOf(tables.front(), definition.name());
  } else {
    rows->ReportNewNames();
  }
  narrowing->SetReader(rows.get());
  return rows;
}

}  // namespace coterie::sql
