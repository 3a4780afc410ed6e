// PREPARE TRANSACTION, COMMIT PREPARED and ROLLBACK PREPARED.

#include "sql/state/prepared.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/kind/two_steps.h"
#include "sql/catalog/layout.h"
#include "sql/effects/committing.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/serve/portal.h"
#include "sql/serve/sql_session.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/log_trimming.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kPatience = 30s;
constexpr std::size_t kNameBytesMax = 199;

std::unexpected<SqlError> Cannot(std::string_view what) {
  return Refuse("0A000", fmt::format("cannot PREPARE a transaction that {}", what));
}

}  // namespace

SqlStatus SqlSession::MayPrepare(std::string_view gid) const {
  if (gid.size() > kNameBytesMax)
    return Refuse("22023", fmt::format("transaction identifier \"{}\" is too long", gid));
  const bool own = std::ranges::any_of(
      work_->written(), [&](const auto& table) { return state_.temporary.contains(table.first); });
  if (own || state_.temporary_changed) return Cannot("has operated on temporary objects");
  if (!state_.listening.changes.empty() || !state_.listening.notifications.empty())
    return Cannot("has executed LISTEN, UNLISTEN, or NOTIFY");
  if (std::ranges::any_of(state_.cursors, [&](const auto& cursor) {
        return cursor.second.held && cursor.second.generation == generation_;
      })) {
    return Cannot("has created a cursor WITH HOLD");
  }
  if (state_.catalog_changed || !state_.roles.changes.empty())
    return Cannot("has changed tables, roles or other objects");
  if (std::ranges::any_of(state_.advisory, [](const auto& lock) {
        return std::ranges::any_of(lock.second.transaction, [](int held) { return held > 0; });
      })) {
    return Cannot("holds advisory locks until it ends");
  }
  if (schema_locks_.holds_explicit()) return Cannot("holds table locks");
  if (state_.activity.transaction_id != 0) return Cannot("has asked for its transaction ID");
  if (work_->shares_rows()) return Cannot("has locked rows FOR SHARE or FOR KEY SHARE");
  if (work_->isolation() == txn::Isolation::kSerializable &&
      (work_->has_written() || work_->has_locked()))
    return Cannot("is serializable: what it has read could change until it is committed");
  return {};
}

Task<SqlStatus> SqlSession::PrepareWork(std::string gid) {
  Database& database = state_.database;
  if (work_ == nullptr) work_ = std::make_unique<Work>(database, txn::Isolation::kReadCommitted);
  if (work_->has_unconfirmed_locks()) COT_CO_TRY(co_await work_->ConfirmLocks());
  // Deferred triggers may do what cannot be prepared.
  COT_CO_TRY(co_await CheckDeferredKeys(&state_, work_.get(), /*all=*/true));
  COT_CO_TRY(MayPrepare(gid));
  CloseCursors();
  std::unique_ptr<Work> work = std::move(work_);
  if (work->isolation() == txn::Isolation::kSerializable)  // it has only read
    work = std::make_unique<Work>(database, txn::Isolation::kReadCommitted);
  // A schema change must find it among the prepared ones, so it locks the catalog's version.
  COT_CO_TRY(co_await CheckTables(work.get(), /*may_lease=*/false));
  COT_CO_TRY(database.locks().Check(state_));
  Work reader(database, txn::Isolation::kReadCommitted);
  COT_CO_ASSIGN(const auto all, co_await ListPrepared(&reader, nullptr));
  if (all.size() >= kPreparedMax) {
    SqlError error{.state = "53200", .message = "maximum number of prepared transactions reached"};
    error.hint = "pg_prepared_xacts lists the open prepared transactions.";
    co_return std::unexpected(std::move(error));
  }
  std::string note = EncodePrepared(gid, state_.start.user, TimestampNow(database.world()));
  SqlStatus done = co_await work->Prepare(PreparedKey(gid), std::move(note));
  if (done) TrimChangeLogs(database, *work, *state_.catalog);
  if (!done && done.error().state == "42710")
    done.error().message = fmt::format("transaction identifier \"{}\" is already in use", gid);
  co_return done;
}

Task<SqlResult<std::string>> SqlSession::PrepareTransaction(std::string gid) {
  const Transaction was = std::exchange(transaction_, Transaction::kIdle);
  if (was == Transaction::kIdle)
    state_.Notice("WARNING", {.state = "25P01", .message = "there is no transaction in progress"});
  if (was != Transaction::kOpen) {
    Abandon();
    co_await LetGoOfLocks();
    co_return "ROLLBACK";
  }
  SqlStatus done = co_await PrepareWork(std::move(gid));
  if (!done) {
    Abandon();
    co_await LetGoOfLocks();
    co_return std::unexpected(std::move(done.error()));
  }
  Close(true);
  co_return "PREPARE TRANSACTION";
}

Task<SqlResult<std::string>> SqlSession::FinishPrepared(std::string gid, bool commits) {
  const std::string tag = commits ? "COMMIT PREPARED" : "ROLLBACK PREPARED";
  if (transaction_ != Transaction::kIdle)
    co_return Refuse("25001", fmt::format("{} cannot run inside a transaction block", tag));
  Database& database = state_.database;
  Work reader(database, txn::Isolation::kReadCommitted);
  COT_CO_ASSIGN(const auto found, co_await ListPrepared(&reader, &gid));
  const auto gone = [&gid] {
    return Refuse("42704",
                  fmt::format("prepared transaction with identifier \"{}\" does not exist", gid));
  };
  if (found.empty()) co_return gone();
  if (found.front().owner != state_.start.user && !CheckMayDefine(state_)) {
    SqlError error{.state = "42501", .message = "permission denied to finish prepared transaction"};
    error.hint = "Must be superuser or the user that prepared the transaction.";
    co_return std::unexpected(std::move(error));
  }
  node::TwoSteps& steps = *database.ranges().two_steps();
  const Instant deadline = database.world().Now() + kPatience;
  Status done;
  if (commits) {
    const auto at = co_await steps.CommitPrepared(database.keyspace(), found.front().key, deadline);
    if (!at) done = std::unexpected(at.error());
    NotePreparedCommit(database);
  } else {
    done = co_await steps.RollBackPrepared(database.keyspace(), found.front().key, deadline);
  }
  if (done) co_return tag;
  if (done.error().code == ErrorCode::kNotFound) co_return gone();
  SqlError error = ErrorOf(done.error());
  if (done.error().code == ErrorCode::kDamagedBackup) {
    error = {.state = "55000",
             .message = fmt::format("what \"{}\" has prepared is not there", gid)};
    error.hint = "Backups have no rows of transactions that were open: ROLLBACK PREPARED ends it.";
  }
  co_return std::unexpected(std::move(error));
}

}  // namespace coterie::sql
