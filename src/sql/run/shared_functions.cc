#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/kind/key_commands.h"
#include "sql/run/execution.h"
#include "sql/run/session_functions.h"
#include "sql/state/actor.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using Wish = AdvisoryLocks::Wish;

/// A lock has one number of 64 bits or two of 32: these are other locks than those.
std::string LockOf(const Row& arguments) {
  std::string out(1, static_cast<char>('0' + arguments.size()));
  for (const Datum& argument : arguments) {
    const auto number = static_cast<std::uint64_t>(argument.integer());
    for (int shift = arguments.size() == 1 ? 56 : 24; shift >= 0; shift -= 8)
      out += static_cast<char>(number >> shift);
  }
  return out;
}

template <bool kShared, bool kTransaction, bool kWaits>
Task<SqlResult<Datum>> TakeLock(Row arguments, Execution* x) {
  COT_CO_ASSIGN(const bool taken, co_await x->session.database.locks().Take(
                                      &x->session, Wish{.lock = LockOf(arguments),
                                                        .shared = kShared,
                                                        .transaction = kTransaction,
                                                        .waits = kWaits}));
  co_return kWaits ? Datum::Text("") : Datum(taken);
}

template <bool kShared>
Task<SqlResult<Datum>> GiveLock(Row arguments, Execution* x) {
  COT_CO_ASSIGN(const bool given,
                co_await x->session.database.locks().Give(&x->session, LockOf(arguments), kShared));
  co_return Datum(given);
}

Task<SqlResult<Datum>> GiveLocks(Row, Execution* x) {
  co_await x->session.database.locks().GiveAll(&x->session, false);
  co_return Datum::Text("");
}

SqlResult<Datum> TellChannel(std::span<const Datum> arguments, Execution& x) {
  const auto text = [](const Datum& value) {
    return value.is_null() ? std::string() : value.text();
  };
  COT_TRY(Notify(&x.session, text(arguments[0]), text(arguments[1])));
  return Datum::Text("");
}

SqlResult<Datum> UsageOfChannels(std::span<const Datum>, Execution& x) {
  return Datum(x.session.database.channels().Usage());
}

constexpr std::size_t kRedisWordsMax = 100;

/// A command rests on records that it does not write: below serializable nobody would notice that
/// those have changed.
Task<SqlResult<Datum>> CallRedis(Row arguments, Execution* x) {
  const SessionState& session = x->session;
  node::KeyCommands* const commands = session.database.host.key_commands;
  if (commands == nullptr) co_return Refuse("0A000", "this node does not serve Redis's commands");
  if (x->work.isolation() != txn::Isolation::kSerializable) {
    SqlError error{.state = "0A000", .message = "redis() needs a serializable transaction"};
    error.hint = "BEGIN ISOLATION LEVEL SERIALIZABLE, or send the statement alone.";
    co_return std::unexpected(std::move(error));
  }
  if (session.settings.IsOn("transaction_read_only"))
    co_return Refuse("25006", "cannot execute redis() in a read-only transaction");
  COT_CO_TRY(CheckMayChange(session));
  node::KeyCommands::Asked command{.keyspace = session.database.keyspace(), .words = {}};
  for (const Datum& word : arguments) {
    if (word.is_null()) co_return Refuse("22004", "a word of a command of Redis is null");
    command.words.push_back(word.text());
  }
  COT_CO_ASSIGN(node::RangeTransaction* const transaction, co_await x->work.Lend());
  command.rights = CurrentRights(session);
  const auto answer = co_await commands->RunIn(transaction, std::move(command));
  if (answer && *answer) COT_CO_TRY(CheckText(**answer));
  if (answer) co_return *answer ? Datum::Text(**answer) : Datum();
  const Error& error = answer.error();
  if (error.code == ErrorCode::kInvalidArgument) co_return Refuse("22000", error.message);
  if (error.code == ErrorCode::kUnimplemented) co_return Refuse("0A000", error.message);
  if (error.code == ErrorCode::kPermissionDenied) co_return Refuse("42501", error.message);
  co_return std::unexpected(ErrorOf(error));
}

}  // namespace

std::span<const SessionFunction> SharedFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> kAll = [] {
    std::vector<SessionFunction> all = {{.name = "pg_advisory_unlock_all",
                                         .since = 10,
                                         .arguments = {},
                                         .result = kVoid,
                                         .ask = GiveLocks},
                                        {.name = "redis",
                                         .since = 10,
                                         .arguments = std::vector<Oid>(kRedisWordsMax, 0),
                                         .result = kText,
                                         .strict = false,
                                         .defaults = kRedisWordsMax - 1,
                                         .on_keys = true,
                                         .ask = CallRedis},
                                        {.name = "pg_notify",
                                         .since = 10,
                                         .arguments = {kText, kText},
                                         .result = kVoid,
                                         .strict = false,
                                         .call = TellChannel},
                                        {.name = "pg_notification_queue_usage",
                                         .since = 10,
                                         .arguments = {},
                                         .result = kFloat8,
                                         .call = UsageOfChannels}};
    const std::pair<std::string_view, decltype(SessionFunction::ask)> locks[] = {
        {"pg_advisory_lock", TakeLock<false, false, true>},
        {"pg_advisory_lock_shared", TakeLock<true, false, true>},
        {"pg_advisory_xact_lock", TakeLock<false, true, true>},
        {"pg_advisory_xact_lock_shared", TakeLock<true, true, true>},
        {"pg_try_advisory_lock", TakeLock<false, false, false>},
        {"pg_try_advisory_lock_shared", TakeLock<true, false, false>},
        {"pg_try_advisory_xact_lock", TakeLock<false, true, false>},
        {"pg_try_advisory_xact_lock_shared", TakeLock<true, true, false>},
        {"pg_advisory_unlock", GiveLock<false>},
        {"pg_advisory_unlock_shared", GiveLock<true>}};
    for (const auto& [name, ask] : locks) {
      const Oid result = name.starts_with("pg_try") || name.contains("unlock") ? kBool : kVoid;
      all.push_back(
          {.name = name, .since = 10, .arguments = {kInt8}, .result = result, .ask = ask});
      all.push_back(
          {.name = name, .since = 10, .arguments = {kInt4, kInt4}, .result = result, .ask = ask});
    }
    return all;
  }();
  return kAll;
}

}  // namespace coterie::sql
