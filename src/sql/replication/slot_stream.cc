#include "sql/replication/slot_stream.h"

#include <fmt/format.h>

#include <algorithm>

#include "resilience/backoff.h"
#include "service/feeds/range_feed.h"
#include "sql/catalog/publications.h"
#include "sql/replication/slots.h"
#include "sql/replication/transaction_sender.h"
#include "sql/state/cluster_services.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Follows a database's change feed from the beginning of a millisecond, with the catalog of each
/// commit, and sends the transactions that commit at `sent_` or later.
class SlotStream final : public ChangeStream {
 public:
  SlotStream(SessionState& session, AcquiredSlot slot, const StreamRequest& request)
      : session_(session),
        world_(session.database.world()),
        slot_(std::move(slot)),
        end_(request.end),
        sent_(std::max<Lsn>(request.start, slot_.record().confirmed())),
        context_(session.MakeContext()),
        style_(context_->call.style),
        // A function that only peeks must leave the slot where it is.
        unconfirmed_end_(end_ != 0 ? UINT64_MAX : request.start) {}

  Task<SqlStatus> Open(const StreamRequest* request) {
    COT_CO_ASSIGN(plugin_, NewOutputPlugin(slot_.record().plugin(), request->options));
    if (request->needs_text && plugin_->is_binary()) {
      co_return Refuse("0A000", fmt::format("output plugin \"{}\" produces binary output, but the "
                                            "function expects text",
                                            slot_.record().plugin()));
    }
    COT_CO_ASSIGN(const Lsn current, co_await CurrentLsn(&session_));
    if (request->start > current) {
      co_return Refuse("22023", fmt::format("requested starting point {} is ahead of the current "
                                            "position {}",
                                            ShownLsn(request->start), ShownLsn(current)));
    }
    COT_CO_TRY(co_await CheckPublications());
    co_await AwaitLsn(&world_, sent_);
    Work past(session_.database, txn::Isolation::kSnapshot, TimeBeforeLsn(sent_));
    SqlResult<CatalogPtr> catalog = co_await session_.database.CatalogOf(&past);
    if (!catalog) co_return Explained(catalog.error());
    UseCatalog(*catalog);
    const node::Position from{.shard = slot_.record().keyspace(), .at = MsOfLsn(sent_)};
    feed_ = std::make_unique<node::RangeFeed>(world_, *session_.database.host.services->shards,
                                              session_.database.keyspace(), from);
    if (end_ != 0) co_return SqlStatus();
    plugin_->context.encoding = request->encoding;
    slot_.record().mutable_consumer()->set_streams(true);
    co_return co_await slot_.Save();
  }

  Task<SqlStatus> Run(ChangeSink* sink) override {
    sink_ = sink;
    for (resilience::Backoff backoff(resilience::kBackgroundRetry); !IsOver();) {
      COT_CO_TRY(session_.database.CheckExists());
      COT_CO_TRY(CheckMayReplicate(session_));
      COT_CO_TRY(session_.CheckRunning());
      Result<feed::Page> page = co_await feed_->Next(kPageBytes, world_.Now() + PollTime());
      if (page) {
        backoff.Reset();
        const SqlStatus taken = co_await TakePage(&*page);
        if (!taken) co_return Explained(taken.error());
      } else if (page.error().code == ErrorCode::kFeedBehind) {
        co_return SlotIsLost(slot_.name());
      } else if (end_ != 0 || node::IsOver(page.error())) {
        co_return std::unexpected(ErrorOf(page.error()));
      } else {
        co_await runtime::Sleep(world_.executor(), std::min<Duration>(backoff.Next(), 1s));
      }
      co_await Flush();
      if (IsSaveDue()) std::ignore = co_await Save();
    }
    co_return SqlStatus();
  }

  Lsn sent() const override { return sent_; }

  void Confirm(Lsn written, Lsn flushed, Lsn applied) override {
    catalog::ReplicationSlot& record = slot_.record();
    record.mutable_consumer()->set_written(written);
    record.mutable_consumer()->set_applied(applied);
    record.mutable_consumer()->set_reply_time(TimestampNow(world_));
    flushed = std::min(flushed, sent_);
    if (flushed <= record.confirmed()) return;
    // Debezium takes a slot for lost if its restart_lsn has passed the last commit that it has
    // seen.
    if (const Lsn commit = std::min(flushed, last_end_); commit > record.confirmed())
      record.set_restart(std::max<Lsn>(record.restart(), LsnOfMs(MsOfLsn(commit))));
    record.set_confirmed(flushed);
  }

  Task<SqlStatus> Close() override {
    transaction_.reset();
    feed_.reset();
    slot_.record().mutable_consumer()->set_streams(false);
    SqlStatus saved;
    if (selection_ != nullptr && (end_ == 0 || slot_.record().confirmed() != saved_))
      saved = co_await Save();
    co_await slot_.Release();
    co_return saved;
  }

 private:
  static constexpr std::size_t kPageBytes = 256U << 10;

  static std::string ShownLsn(Lsn lsn) { return ToText(type_oid::kPgLsn, LsnDatum(lsn), {}); }

  Duration PollTime() const { return end_ != 0 ? Duration(50ms) : Duration(1s); }
  bool IsOver() const { return stopped_ || (end_ != 0 && sent_ >= end_); }

  std::unexpected<SqlError> Explained(SqlError error) const {
    return error.Is("72000") ? SlotIsLost(slot_.name()) : std::unexpected(std::move(error));
  }

  // A misspelled name would otherwise confirm every change without sending it.
  Task<SqlStatus> CheckPublications() {
    if (plugin_->publications() == nullptr) co_return SqlStatus();
    COT_CO_ASSIGN(const CatalogPtr latest, co_await session_.database.LatestCatalog());
    for (const std::string& name : *plugin_->publications()) {
      if (FindPublication(*latest, name) == nullptr)
        co_return Refuse("42704", fmt::format("publication \"{}\" does not exist", name));
    }
    co_return SqlStatus();
  }

  void UseCatalog(const CatalogPtr& catalog) {
    if (selection_ != nullptr && selection_->catalog() == catalog) return;
    selection_ = std::make_unique<TableSelection>(session_, catalog, plugin_->publications());
    style_.names = plugin_->context.names = &selection_->names();
    plugin_->context.style = &style_;
  }

  Task<void> Flush() {
    const bool goes_on = co_await sink_->Flush(/*whole=*/true);
    stopped_ = stopped_ || !goes_on;
  }

  Task<SqlStatus> TakePage(feed::Page* page) {
    for (feed::Change& change : *page->mutable_changes()) {
      if (transaction_ != nullptr && transaction_->at() != change.at()) COT_CO_TRY(co_await Send());
      if (IsOver()) co_return SqlStatus();
      if (transaction_ == nullptr) {
        transaction_ =
            std::make_unique<TransactionBuffer>(session_, change.at(), selection_->catalog());
      }
      if (transaction_->AddCatalogChange(change)) continue;
      COT_CO_ASSIGN(const CatalogPtr catalog, transaction_->CatalogAfter());
      UseCatalog(catalog);
      COT_CO_TRY(transaction_->Add(change, *selection_));
    }
    if (transaction_ != nullptr) {
      const bool whole = MsOf(*transaction_) < page->resolved_ms();
      Task<SqlStatus> step = whole ? Send() : transaction_->Write();
      COT_CO_TRY(co_await std::move(step));
    }
    if (!IsOver()) AdvanceTo(LsnOfMs(page->resolved_ms()));
    co_return SqlStatus();
  }

  static std::uint64_t MsOf(const TransactionBuffer& transaction) {
    return clock::PhysicalMs(clock::HybridTime(transaction.at()));
  }

  void AdvanceTo(Lsn lsn) { sent_ = std::max(sent_, end_ != 0 ? std::min(lsn, end_) : lsn); }

  Task<SqlStatus> Send() {
    const std::unique_ptr<TransactionBuffer> transaction = std::move(transaction_);
    COT_CO_ASSIGN(const CatalogPtr catalog, transaction->CatalogAfter());
    UseCatalog(catalog);
    const TransactionLsns lsns =
        counter_.Next(MsOf(*transaction), transaction->keys(), !transaction->replaced().empty());
    if (lsns.commit() < sent_ || (end_ != 0 && lsns.commit() >= end_)) {
      AdvanceTo(lsns.commit());
      co_return SqlStatus();
    }
    const SendingParts parts{.session = &session_,
                             .transaction = transaction.get(),
                             .selection = selection_.get(),
                             .plugin = plugin_.get(),
                             .sink = sink_};
    COT_CO_ASSIGN(const Sent sent, co_await SendTransaction(parts, lsns));
    stopped_ = sent == Sent::kStopped;
    if (stopped_) co_return SqlStatus();
    sent_ = lsns.end();
    if (sent == Sent::kNothing) co_return SqlStatus();
    last_end_ = sent_;
    unconfirmed_end_ = std::max(unconfirmed_end_, sent_);
    sent_at_ = world_.Now();
    co_await Flush();
    co_return SqlStatus();
  }

  // Each save is a commit, which an idle database should seldom pay for.
  bool IsSaveDue() const {
    const Instant now = world_.Now();
    return end_ == 0 && now - saved_at_ >= (now - sent_at_ < 30s ? Duration(500ms) : Duration(5s));
  }

  Task<SqlStatus> Save() {
    catalog::ReplicationSlot& record = slot_.record();
    // Some consumers confirm only commits. While those have all, the slot follows the clock, or an
    // idle database would lose it.
    if (record.confirmed() >= unconfirmed_end_) record.set_confirmed(sent_);
    record.mutable_consumer()->set_sent(sent_);
    saved_at_ = world_.Now();
    saved_ = record.confirmed();
    return slot_.Save();
  }

  SessionState& session_;
  runtime::World& world_;
  AcquiredSlot slot_;
  const Lsn end_;
  Lsn sent_;
  const std::shared_ptr<const Context> context_;
  TextStyle style_;
  Lsn unconfirmed_end_;  // the consumer has all that was sent once it confirms this
  Lsn last_end_ = 0;     // of the last transaction that was sent
  Lsn saved_ = slot_.record().confirmed();
  Instant saved_at_ = world_.Now();
  Instant sent_at_ = world_.Now();
  std::unique_ptr<OutputPlugin> plugin_;
  std::unique_ptr<TableSelection> selection_;
  std::unique_ptr<node::RangeFeed> feed_;
  LsnCounter counter_;
  std::unique_ptr<TransactionBuffer> transaction_;  // null: the last change ended one
  ChangeSink* sink_ = nullptr;
  bool stopped_ = false;
};

}  // namespace

Task<SqlResult<std::unique_ptr<ChangeStream>>> OpenSlotStream(SessionState* session,
                                                              StreamRequest request) {
  COT_CO_ASSIGN(AcquiredSlot slot, co_await AcquiredSlot::Acquire(session, request.slot));
  auto stream = std::make_unique<SlotStream>(*session, std::move(slot), request);
  const SqlStatus opened = co_await stream->Open(&request);
  if (opened) co_return std::move(stream);
  std::ignore = co_await stream->Close();
  co_return std::unexpected(opened.error());
}

}  // namespace coterie::sql
