#include "service/redis/other_database.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/status.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/range_kind.h"
#include "node/kind/ranges.h"
#include "service/redis/range_jobs.h"
#include "service/redis/transaction_state.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;
using Run = std::function<Task<std::string>(Context context, OwnedWords words)>;

constexpr int kTriesMax = 16;
constexpr std::string_view kNo = ":0\r\n", kYes = ":1\r\n";
constexpr std::string_view kDeletedInExec = "*1\r\n:1\r\n";

/// Where the number of a database is among the words; 0: it is not given.
std::size_t DatabaseAt(const Command& command, const auto& words) {
  if (command.id == CommandId::kMove) return 2;
  std::size_t at = 0;
  for (std::size_t i = 3; i < words.size(); ++i) {
    if (IsWord(words[i], "replace")) continue;
    if (!IsWord(words[i], "db") || i + 1 == words.size()) return 0;  // malformed: not for here
    at = ++i;
  }
  return at;
}

std::string ErrorReply(std::string_view text) {
  std::string out;
  Reply(out).Error(text);
  return out;
}

/// The keyspace with that number; nullptr with the error in `error`.
const placement::Keyspace* Find(const Context& context, std::int64_t database, std::string& error) {
  constexpr std::int64_t kMax = std::numeric_limits<std::uint32_t>::max();
  const placement::Keyspace* keyspace =
      database > kMax ? nullptr : context.map->FindDatabase(static_cast<std::uint32_t>(database));
  if (keyspace != nullptr) {
    const std::uint8_t kind = KindOf(keyspace->promise);
    if (kind == kKv || kind == kRanges) return keyspace;
    error =
        ErrorReply(fmt::format("ERR database {} is a {} keyspace: keys are copied and moved "
                               "between {} keyspaces",
                               database, KindText(kind), KindText(kKv)));
    return nullptr;
  }
  error = ErrorReply("ERR DB index is out of range");
  return nullptr;
}

/// Several commands in one step, if `watched` is still so; "": it is not.
Task<std::string> Exec(const Run* run, Context context, std::vector<QueuedCommand> commands,
                       std::vector<Watched> watched, std::string hold_word) {
  context.command = &RowOf(CommandId::kExec);
  context.transaction = nullptr;
  context.operation = EncodeExec(commands, watched);
  OwnedWords words = {"EXEC"};
  if (!hold_word.empty()) words.push_back(std::move(hold_word));
  std::string reply = co_await (*run)(std::move(context), std::move(words));
  if (reply == "*-1\r\n") co_return "";
  co_return reply;
}

QueuedCommand Queued(CommandId id, const std::string& key) {
  return {&RowOf(id), {std::string(RowOf(id).name), key}};
}

/// A key as it is, and when it expires.
struct Taken {
  std::vector<Watched> watched;  ///< by MOVE
  std::string payload, expires_at_ms;

  bool HasValueOf(const Taken& other) const {
    return payload == other.payload && expires_at_ms == other.expires_at_ms;
  }
};

/// Takes the replies to DUMP and PEXPIRETIME. Returns "", or else the command's reply.
std::string ParseTaken(std::string_view dump, std::string_view expiry, Taken& taken) {
  if (dump == "$-1\r\n") return std::string(kNo);
  if (dump.starts_with('-')) return std::string(dump);
  taken.payload = BytesOf(dump);
  taken.expires_at_ms = std::to_string(std::max<std::int64_t>(IntegerOf(expiry).value_or(0), 0));
  return "";
}

std::optional<Objects::Version> WatchedVersion(std::string_view reply) {
  return reply.starts_with('$') ? DecodeVersion(BytesOf(reply)) : std::nullopt;
}

std::string UnfinishedMoveReply() {
  return Encoded({ErrorCode::kContended, Outcome::kUnknown,
                  "MOVE copied the key but could not finish. Check it in both databases."},
                 2);
}

/// The reply is the key's encoded version, or an error.
Task<std::string> WatchMovedKey(const Run* run, Context context, std::string key) {
  context.command = &RowOf(CommandId::kWatch);
  context.transaction = nullptr;
  return (*run)(std::move(context), {"WATCH", std::move(key)});
}

/// Acquires or releases the key. The reply comes after the writes that were queued before.
Task<std::string> ChangeHold(const Run* run, Context context, const std::string& key,
                             std::string_view word) {
  return Exec(run, std::move(context), {Queued(CommandId::kExists, key)}, {}, std::string(word));
}

/// "": taken; else what is to be answered.
Task<std::string> Take(const Run* run, Context context, std::string key, Taken* taken) {
  const std::vector<QueuedCommand> reads = {Queued(CommandId::kDump, key),
                                            Queued(CommandId::kPexpiretime, key)};
  std::string reply;
  for (int tries = 0; reply.empty(); ++tries) {
    if (tries == kTriesMax) {
      co_return Encoded({ErrorCode::kContended, Outcome::kNotApplied, "MOVE"}, context.protocol);
    }
    reply = co_await WatchMovedKey(run, context, key);
    const auto version = WatchedVersion(reply);
    if (!version) co_return reply;
    if (context.command->id == CommandId::kMove) taken->watched = {{key, *version}};
    reply = co_await Exec(run, context, reads, taken->watched, std::string());
  }
  const auto elements = ElementsOf(reply);
  if (!elements || elements->size() != 2) co_return reply;
  co_return ParseTaken(elements->front(), elements->back(), *taken);
}

/// Replies as COPY does.
Task<std::string> RestoreTaken(const Run* run, Context target, std::string key, Taken taken,
                               bool replaces) {
  OwnedWords restore = {"RESTORE", std::move(key), taken.expires_at_ms};
  restore.push_back(std::move(taken.payload));
  restore.emplace_back("ABSTTL");
  if (replaces) restore.emplace_back("REPLACE");
  target.command = &RowOf(CommandId::kRestore);
  const std::string reply = co_await (*run)(std::move(target), std::move(restore));
  if (reply.starts_with("-BUSYKEY")) co_return std::string(kNo);
  co_return reply.starts_with('-') ? reply : std::string(kYes);
}

Task<std::string> CopyKey(const Run* run, Context context, Context target, OwnedWords words) {
  const bool replaces = std::ranges::any_of(words.begin() + 3, words.end(),
                                            [](auto& w) { return IsWord(w, "replace"); });
  Taken taken;
  std::string reply = co_await Take(run, std::move(context), words[1], &taken);
  if (!reply.empty()) co_return reply;
  co_return co_await RestoreTaken(run, std::move(target), words[2], std::move(taken), replaces);
}

Task<std::string> MoveHeldKey(const Run* run, Context context, Context target, std::string key) {
  std::string reply = co_await ChangeHold(run, context, key, kAcquireKeyWord);
  if (reply.starts_with('-')) co_return reply;
  Taken taken;
  reply = co_await Take(run, context, key, &taken);
  std::vector<Watched> watched = taken.watched;
  if (reply.empty()) reply = co_await RestoreTaken(run, target, key, std::move(taken), false);
  if (reply != kYes) {
    std::ignore = co_await ChangeHold(run, context, key, kReleaseKeyWord);  // or it times out
    co_return reply;
  }
  std::vector<QueuedCommand> removal = {Queued(CommandId::kDel, key)};
  reply = co_await Exec(run, context, std::move(removal), std::move(watched),
                        std::string(kReleaseKeyWord));
  if (reply == kDeletedInExec) co_return std::string(kYes);
  co_return reply.contains("(outcome unknown)") ? reply : UnfinishedMoveReply();
}

/// MOVE from a keyspace of ranges. One transaction locks, reads and deletes the key, and commits
/// once the target has its copy.
class RangeMove {
 public:
  /// All arguments outlive it.
  RangeMove(const Run& run, RangeJobs& ranges, const Context& source, const Context& target,
            const std::string& key)
      : run_(run), ranges_(ranges), source_(source), target_(target), key_(key) {}

  Task<std::string> Execute() {
    // This also removes an expired key that is too large for one transaction.
    std::string watch_reply = co_await WatchMovedKey(&run_, source_, key_);
    const auto version = WatchedVersion(watch_reply);
    if (!version) co_return watch_reply;
    if (!version->exists) co_return std::string(kNo);
    const auto body = [this](node::RangeTransaction& transaction) { return Attempt(&transaction); };
    const Status done = co_await ranges_.RunLocked(key_, body, source_.memory, source_.deadline);
    if (done) co_return std::string(kYes);
    if (copied_) co_return UnfinishedMoveReply();
    co_return reply_.empty() ? Encoded(done.error(), source_.protocol) : reply_;
  }

 private:
  Task<Status> Attempt(node::RangeTransaction* transaction) {
    if (!reply_.empty()) co_return Abort(reply_);
    // In this order, a key that expires in between is absent, and not one without a TTL.
    COT_CO_ASSIGN(const std::string expiry,
                  co_await OnSource(transaction, CommandId::kPexpiretime));
    COT_CO_ASSIGN(std::string reply, co_await OnSource(transaction, CommandId::kDump));
    Taken taken;
    reply = ParseTaken(reply, expiry, taken);
    if (!reply.empty()) co_return Abort(reply);
    if (copied_ && !copied_->HasValueOf(taken)) co_return Abort(UnfinishedMoveReply());
    if (!copied_) {
      // RESTORE could queue behind a writer that waits for a MOVE in the opposite direction.
      reply = co_await WatchMovedKey(&run_, target_, key_);
      const auto version = WatchedVersion(reply);
      if (!version) co_return Abort(reply);
      if (version->exists) co_return Abort(kNo);
    }
    // A key that is too large to delete must be refused before it is copied.
    COT_CO_ASSIGN(const std::string deleted, co_await OnSource(transaction, CommandId::kDel));
    if (deleted != kYes) co_return Abort(deleted);
    if (copied_) co_return Ok();
    reply = co_await RestoreTaken(&run_, target_, key_, taken, false);
    if (reply != kYes) co_return Abort(reply);
    copied_ = std::move(taken);
    co_return Ok();
  }

  Task<Result<std::string>> OnSource(node::RangeTransaction* transaction, CommandId id) {
    return ranges_.RunIn(transaction, Queued(id, key_), source_.memory);
  }

  /// Any error ends the transaction without effect. The client gets `reply` in its place.
  Status Abort(std::string_view reply) {
    reply_ = std::string(reply);
    return Fail(ErrorCode::kInvalidArgument, "MOVE");
  }

  const Run& run_;
  RangeJobs& ranges_;
  const Context& source_;
  const Context& target_;
  const std::string& key_;
  std::optional<Taken> copied_;  // outlasts an attempt that loses its locks
  std::string reply_;
};

}  // namespace

std::optional<std::int64_t> TargetDatabase(const Command& command, Words words) {
  if (command.id != CommandId::kMove && command.id != CommandId::kCopy) return std::nullopt;
  const std::size_t at = DatabaseAt(command, words);
  return at == 0 ? std::nullopt : ParseInteger(words[at]);
}

bool NamesOtherDatabase(const Context& context, const OwnedWords& words) {
  const CommandId id = context.command->id;
  if (id != CommandId::kMove && id != CommandId::kCopy) return false;
  const std::size_t at = DatabaseAt(*context.command, words);
  const auto database = at == 0 ? std::nullopt : ParseInteger(words[at]);
  return database && *database >= 0 && *database != context.keyspace->promise.redis_database;
}

Task<std::string> RunOnOtherDatabase(Run run, RangeJobs* ranges, Context context,
                                     OwnedWords words) {
  const auto database = ParseInteger(words[DatabaseAt(*context.command, words)]);
  std::string error;
  context.protocol = 2;  // the steps compare replies with RESP2's nulls
  Context target = context;
  target.keyspace = Find(context, *database, error);
  if (target.keyspace == nullptr) co_return error;
  if (context.command->id == CommandId::kCopy) {
    co_return co_await CopyKey(&run, std::move(context), std::move(target), std::move(words));
  }
  if (ranges != nullptr) {
    RangeMove range_move(run, *ranges, context, target, words[1]);
    co_return co_await range_move.Execute();
  }
  co_return co_await MoveHeldKey(&run, std::move(context), std::move(target), words[1]);
}

}  // namespace coterie::redis::ordered
