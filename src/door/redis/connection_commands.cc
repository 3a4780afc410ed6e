// How a connection begins one command: the door's own checks, MULTI, and who runs it.
#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <span>
#include <utility>

#include "base/knob.h"
#include "door/redis/connection.h"
#include "door/redis/door_state.h"
#include "door/redis/flush_all.h"
#include "door/redis/info_command.h"
#include "door/redis/lanes.h"
#include "door/redis/migration.h"
#include "door/redis/new_databases.h"
#include "keyspace/redis_database.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/range_kind.h"

namespace coterie::door::redis {
namespace {

/// The log is told once in so long of connections that were ended because HTTP came.
constexpr Duration kHttpPause = 60s;
/// The connection's own commands of one EXEC that run before other clients are served.
constexpr Knob kQueuedBatch{"redis.queued_batch", 1000};

/// Redis's answer to a name it does not know, with the beginning of the arguments.
void UnknownCommand(Words words, Reply& reply) {
  std::string text =
      fmt::format("ERR unknown command '{:.128}', with args beginning with: ", words[0]);
  std::size_t shown = 0;
  for (const std::string_view word : words.subspan(1)) {
    if (shown >= 128) break;
    const std::string_view part = word.substr(0, 128 - shown);
    text += fmt::format("'{}' ", part);
    shown += part.size() + 3;
  }
  reply.Error(text);
}

/// Whether these are the words of an HTTP request: a page in a browser of this machine can send any
/// body, with commands in it, but not choose the lines before.
bool IsHttp(const Command* row, Words words) {
  if (row == nullptr && (IsWord(words[0], "post") || IsWord(words[0], "host:"))) return true;
  const bool request_line = words.size() == 3 && words[2].starts_with("HTTP/");
  return request_line && (row == nullptr || !row->AcceptsWords(words.size()));
}

/// Commands of the connection that may be queued between MULTI and EXEC: those that leave its
/// keyspace, protocol and subscriptions as they are.
bool MayBeQueued(const Command& row, Words words) {
  switch (row.id) {
    case CommandId::kClient:
      return !IsWord(words[1], "reply");
    case CommandId::kAcl:
    case CommandId::kAuth:
    case CommandId::kCoterie:
    case CommandId::kHello:
    case CommandId::kMonitor:
    case CommandId::kPsubscribe:
    case CommandId::kPunsubscribe:
    case CommandId::kSelect:
    case CommandId::kSsubscribe:
    case CommandId::kSync:
    case CommandId::kSubscribe:
    case CommandId::kSunsubscribe:
    case CommandId::kUnsubscribe:
      return false;
    case CommandId::kConfig:
      return !IsWord(words[1], "set") || !WaitingCommands::IsOne(row, words);
    case CommandId::kDebug:
      return !WaitingCommands::IsOne(row, words);
    default:
      return true;
  }
}

/// Whether a command that the door answers as well is about the keyspace this time.
bool IsAboutKeyspace(const Command& row, Words words, const placement::Keyspace* keyspace) {
  if (keyspace == nullptr || (row.kinds & KindOf(keyspace->promise)) == 0) return false;
  const auto is_one_of = [&](std::initializer_list<std::string_view> names) {
    return words.size() > 1 && std::ranges::any_of(names, [&](std::string_view name) {
             return IsWord(words[1], name);
           });
  };
  switch (row.id) {
    case CommandId::kScript:
      return is_one_of({"load", "exists", "flush"});
    case CommandId::kFunction:
      return !is_one_of({"help", "kill"});
    case CommandId::kMemory:
      return is_one_of({"usage"});
    default:
      return false;
  }
}

/// Whether PUBSUB is asked about the subscribers of the whole cluster.
bool AsksSubscribers(Words words) {
  if (IsWord(words[1], "channels") || IsWord(words[1], "shardchannels")) return words.size() <= 3;
  if (IsWord(words[1], "numpat")) return words.size() == 2;
  return IsWord(words[1], "numsub") || IsWord(words[1], "shardnumsub");
}

/// Whether a command that was queued in MULTI may ask other nodes, as it does outside of one.
bool WaitsWhenQueued(CommandId id) {
  return id == CommandId::kPubsub || id == CommandId::kConfig || id == CommandId::kInfo;
}

/// Publishes `queued[first]` and the commands of its name that follow it, and asks the other nodes
/// about their subscribers once. Returns how many received each message, the last one first.
template <class Queued>
runtime::Task<std::vector<std::uint64_t>> PublishQueued(DoorState* door, std::span<Queued> queued,
                                                        std::size_t first) {
  constexpr std::size_t kChannelBytesMax = 1U << 20U;
  const Command* const command = queued[first].command;
  const bool shard = command->id == CommandId::kSpublish;
  std::vector<std::string> channels;
  std::vector<std::uint64_t> receivers;
  std::size_t bytes = 0;
  for (const Queued& one : queued.subspan(first)) {
    const bool full = channels.size() == kQueuedBatch.value() || bytes > kChannelBytesMax;
    if (full || one.command != command) break;
    receivers.push_back(door->publisher.Publish(one.words[1], one.words[2], shard));
    bytes += channels.emplace_back(one.words[1]).size();
  }
  const auto elsewhere = co_await door->subscribers.Receivers(std::move(channels), shard);
  for (std::size_t i = 0; i < receivers.size(); ++i) receivers[i] += elsewhere[i];
  std::ranges::reverse(receivers);
  co_return receivers;
}

}  // namespace

Executor* Connection::ExecutorOfDoor(const Command& row, Words words) {
  if (row.id == CommandId::kPubsub && AsksSubscribers(words)) return &door_.subscribers;
  if (row.id == CommandId::kCluster) {
    return door_.cluster.MustWait(*this, words) ? &door_.cluster : nullptr;
  }
  if (row.id == CommandId::kSelect) {
    return DatabaseToCreate(*door_.directory.map(), row, words) ? &door_.waiting : nullptr;
  }
  if (row.id == CommandId::kInfo || row.id == CommandId::kConfig || row.id == CommandId::kSync)
    RefreshKeyspace();
  if (row.id == CommandId::kSync) return &door_.waiting;
  if (row.id == CommandId::kInfo) {
    const bool counts = StartKeyCounts(door_, words);
    return counts || ReportsKeyspaceMemory(context_.keyspace, words) ? &door_.waiting : nullptr;
  }
  if (SessionCommands::IsOne(row, words)) {
    RefreshKeyspace();
    return context_.keyspace != nullptr ? &door_.sessions : nullptr;
  }
  if (row.id == CommandId::kCoterie && words.size() == 2 && IsWord(words[1], "conflicts")) {
    RefreshKeyspace();
    const bool merges =
        context_.keyspace != nullptr && (KindOf(context_.keyspace->promise) & kCells) != 0;
    return merges && door_.cells != nullptr ? &door_.waiting : nullptr;
  }
  if (WaitingCommands::CountsCopies(row)) {
    RefreshKeyspace();
    const placement::Keyspace* const keyspace = context_.keyspace;
    if (keyspace == nullptr || KindOf(keyspace->promise) != kKv) return nullptr;
    return write_epochs_.NoteWait(keyspace->shards.front()) ? &door_.waiting : nullptr;
  }
  if (!WaitingCommands::IsOne(row, words)) return nullptr;
  // Other keyspaces tell of no changes.
  const placement::Keyspace* const keyspace = context_.keyspace;
  const bool of_keyspace = keyspace != nullptr && KindOf(keyspace->promise) == kKv;
  return row.id == CommandId::kDebug || of_keyspace ? &door_.waiting : nullptr;
}

void Connection::EndHttp() {
  closing_ = true;
  const Instant now = door_.world.Now();
  if (door_.http_told_at && now - *door_.http_told_at < kHttpPause) return;
  door_.http_told_at = now;
  door_.world.log().Warn("redis",
                         "client {} at {} sent HTTP: disconnected. A page in a browser may be "
                         "trying to run commands here",
                         id, peer);
}

bool Connection::Admits(const Command* row, Words words, Reply& reply) {
  if (row == nullptr) {
    UnknownCommand(words, reply);
    return false;
  }
  if (!row->AcceptsWords(words.size())) {
    WrongArguments(row->name, reply);
    return false;
  }
  if (const std::string error = SubcommandError(*row, words); !error.empty()) {
    reply.Error(error);
    return false;
  }
  if (subscribed() && context_.protocol == 2 && (row->flags & kSubscribed) == 0) {
    reply.Error(
        fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING "
                    "/ QUIT / RESET are allowed in this context",
                    row->name));
    return false;
  }
  return true;
}

bool Connection::BeginOne(Words words) {
  Reply reply(out_, context_.protocol);
  const Command* row = FindCommand(words[0]);
  begun_ = row;
  if (traveller_ != nullptr && (row == nullptr || !MayRunOnAnyLane(*row))) return leaving_ = true;
  ++door_.stats.commands;
  if (IsHttp(row, words)) {
    EndHttp();
    return false;
  }
  if (!Admits(row, words, reply)) {
    transaction_.OnRefused();
    return false;
  }
  if (door_.monitors > 0) door_.TellMonitors(*this, *row, words);
  last_command = row;
  context_.command = row;
  context_.client = id;
  context_.transaction = &transaction_;
  context_.blocked = &blocked_;
  context_.session = session_.get();
  if (!user_->Allows(*row, words, reply)) {
    Refused(*row);
    return false;
  }
  if (discarding_ && Discards(*row, reply)) return false;
  if (transaction_.queueing() && !ReserveQueued(*row, words, reply)) {
    transaction_.OnRefused();
    return false;
  }
  if ((row->kinds & kDoor) == 0) return BeginOnKeyspace(*row, words, reply);
  if ((row->kinds & ~kDoor) != 0) RefreshKeyspace();
  if (IsAboutKeyspace(*row, words, context_.keyspace)) return BeginOnKeyspace(*row, words, reply);
  return BeginOnDoor(*row, words, reply);
}

bool Connection::BeginOnDoor(const Command& row, Words words, Reply& reply) {
  const bool ends = row.id == CommandId::kQuit || row.id == CommandId::kReset;
  if (transaction_.queueing() && !ends) {
    QueueLocal(row, words, reply);
    return false;
  }
  if (tracking != nullptr && row.id != CommandId::kClient) tracking->caching = false;
  if (row.id == CommandId::kPublish || row.id == CommandId::kSpublish) {
    BeginPublish(row, words, reply);
    return false;
  }
  if (door_.options.access != nullptr && ConnectionUser::Takes(row, words)) {
    Suspend(user_.get(), words);
    return true;
  }
  if (Executor* const executor = ExecutorOfDoor(row, words); executor != nullptr) {
    Suspend(executor, words);
    return true;
  }
  if (RunDoorCommand(door_, *this, words, reply)) {
    door_.records.Answered(row, {});
    return false;
  }
  // COTERIE DELIF key value: DELIF key value.
  if (const Command* own = row.id == CommandId::kCoterie ? FindCommand(words[1]) : nullptr;
      own != nullptr && (own->id == CommandId::kDelif || own->id == CommandId::kPexpireif)) {
    return BeginOne(words.subspan(1));
  }
  // COTERIE ID: the rest of the words are a command of their own.
  if (!context_.operation.empty()) return BeginOne(words.subspan(3));
  return BeginOnKeyspace(row, words, reply);
}

void Connection::BeginPublish(const Command& row, Words words, Reply& reply) {
  const bool shard = row.id == CommandId::kSpublish;
  const std::size_t here = door_.publisher.Publish(words[1], words[2], shard);
  const std::size_t begin = out_.size();  // behind the message, if it came to this connection
  reply.Integer(static_cast<std::int64_t>(here));
  if (door_.subscribers.alone()) return;
  held_.push_back({begin, out_.size(), last_command, {}, true});
  published_.push_back({std::string(words[1]), shard, here});
}

void Connection::Refused(const Command& row) {
  transaction_.OnRefused();
  if (row.id == CommandId::kMulti) discarding_ = true;
  if (row.id == CommandId::kExec || row.id == CommandId::kDiscard) EndTransaction();
}

bool Connection::Discards(const Command& row, Reply& reply) {
  switch (row.id) {
    case CommandId::kQuit:
    case CommandId::kReset:
      return false;
    case CommandId::kExec:
      reply.Error("EXECABORT Transaction discarded because MULTI was refused.");
      EndTransaction();
      return true;
    case CommandId::kDiscard:
      reply.Ok();
      EndTransaction();
      return true;
    default:
      reply.Error(fmt::format(
          "ERR {} is not run: the MULTI before it was refused; DISCARD or EXEC ends that",
          ToUpper(row.name)));
      return true;
  }
}

void Connection::EndTransaction() {
  discarding_ = false;
  transaction_.Reset();
  locals_ = std::vector<Local>();
  locals_bytes_ = 0;
}

void Connection::QueueLocal(const Command& row, Words words, Reply& reply) {
  if (!MayBeQueued(row, words)) {
    transaction_.OnRefused();
    return reply.Error(fmt::format("ERR {} is not served inside MULTI", ToUpper(row.name)));
  }
  for (const std::string_view word : words) locals_bytes_ += word.size();
  const Transaction::Limits limits = Transaction::LimitsOf(context_);
  if (locals_.size() >= limits.commands || locals_bytes_ > limits.bytes) {
    transaction_.OnRefused();
    return reply.Error(limits.ErrorText());
  }
  locals_.push_back({transaction_.queued(), &row, OwnedWords(words.begin(), words.end())});
  reply.Simple("QUEUED");
}

runtime::Task<std::string> Connection::WithLocals(std::string exec, std::vector<Local> locals) {
  const auto elements = ElementsOf(exec);
  if (!elements) co_return exec;  // an error, or a watched key was changed: nothing was run
  std::string out;
  Reply(out, context_.protocol).Array(elements->size() + locals.size());
  std::size_t next = 0;
  std::vector<std::uint64_t> receivers;  // of the next messages, the last one first
  for (std::size_t i = 0; i < locals.size(); ++i) {
    const Local& local = locals[i];
    const CommandId command = local.command->id;
    for (; next < std::min(local.place, elements->size()); ++next) out += (*elements)[next];
    const std::vector<std::string_view> words(local.words.begin(), local.words.end());
    Reply reply(out, context_.protocol);
    last_command = context_.command = local.command;
    if (command == CommandId::kPublish || command == CommandId::kSpublish) {
      if (receivers.empty()) receivers = co_await PublishQueued(&door_, std::span(locals), i);
      reply.Integer(static_cast<std::int64_t>(receivers.back()));
      receivers.pop_back();
    } else if (Executor* const executor =
                   WaitsWhenQueued(command) ? ExecutorOfDoor(*local.command, words) : nullptr) {
      context_.deadline = door_.world.Now() + door_.options.RequestTimeout();
      const std::string answer = co_await executor->Run(context_, local.words);
      out += answer;
    } else {
      RunDoorCommand(door_, *this, words, reply);
    }
    if ((i + 1) % kQueuedBatch.value() == 0) co_await runtime::Yield(door_.world.executor());
  }
  for (; next < elements->size(); ++next) out += (*elements)[next];
  co_return out;
}

// Clients that read again before the flush is applied are sent their keys one by one.
void Connection::InvalidateIfFlushing(const Command& row) {
  const bool flush = row.id == CommandId::kFlushdb || row.id == CommandId::kFlushall;
  const bool queueing = transaction_.queueing();
  const bool runs = queueing ? flush_queued_ && row.id == CommandId::kExec : flush;
  flush_queued_ = queueing && (flush_queued_ || flush);
  if (runs) door_.tracking.InvalidateAll(context_.keyspace->promise.name);
}

bool Connection::Redirects(const Command& row, Words words, Reply& reply) {
  if (cluster.reads_anywhere && !MayChange(row)) return false;
  const std::string moved = door_.slot_masters.Redirect(context_, cluster.mode, words);
  if (moved.empty()) return false;
  reply.Error(moved);
  Refused(row);
  return true;
}

bool Connection::BeginOnKeyspace(const Command& row, Words words, Reply& reply) {
  RefreshKeyspace();
  if (context_.keyspace == nullptr) {
    reply.Error(Error{
        ErrorCode::kNoKeyspace, Outcome::kNotApplied,
        fmt::format("No keyspace has database {}.", keyspace::SignedRedisDatabase(database))});
    Refused(row);
    return false;
  }
  const std::uint8_t kind =
      pipeline_ != nullptr ? std::uint8_t{kKv} : KindOf(context_.keyspace->promise);
  Executor* executor = door_.ExecutorOf(row, kind, words);
  if (executor == nullptr) {
    reply.Error(RefusalOf(row, kind, door_.HintFor(row, *context_.map)));
    Refused(row);
    return false;
  }
  const std::string_view refusal =
      FlushRefusal(*context_.map, context_.keyspace->promise.name, row.id, transaction_.queueing());
  if (!refusal.empty()) {
    reply.Error(refusal);
    Refused(row);
    return false;
  }
  if (cluster.redirected()) {
    if (Redirects(row, words, reply)) return false;
    if (!queueing() && ClusterCommands::IsSentToEachMaster(cluster, context_))
      executor = &door_.cluster;
  }
  if (tracking != nullptr && !door_.tracking.OnCommand(*this, row, words, reply)) {
    Refused(row);
    return false;
  }
  if (kind == kKv) {
    InvalidateIfFlushing(row);
    if (MayChange(row)) write_epochs_.NoteWrite(context_.keyspace->shards.front());
    door_.tracking.NoteWriteOrder(context_.keyspace->promise.name, row, words);
    if (executor == &door_.ordered && AddToPipeline(row, words)) return true;
  }
  const std::size_t begin = out_.size();
  // What waits already is run before what crosses later; and a reply that is left out has no place.
  const bool may_cross =
      crossings_ != nullptr && executor == door_.cells.get() && !has_suspended() && !filtering_;
  if (may_cross && crossings_->Add(context_, words)) {
    held_.push_back({begin, begin, &row, {}, false, true});
    return false;
  }
  node::WriteTicket ticket;
  switch (executor->Begin(context_, words, out_, ticket)) {
    case Step::kDone:
      door_.records.Answered(row, {});
      door_.records.Found(row, std::string_view(out_).substr(begin));
      if (!locals_.empty() && !transaction_.queueing()) EndTransaction();  // DISCARD
      return false;
    case Step::kAcked:
      if (ticket.number != 0) {
        held_.push_back({begin, out_.size(), &row, ticket});
      } else {
        door_.records.Answered(row, {});
      }
      return false;
    case Step::kSuspend:
      break;
  }
  if (traveller_ != nullptr && executor != &door_.ordered) executor = door_.first_lane.get();
  if (DatabaseToCreate(*context_.map, row, words)) executor = &door_.waiting;
  if (!OtherFlushedDatabases(context_).empty()) executor = &door_.waiting;
  Suspend(executor, words);
  return true;
}

void Connection::FilterReply(std::size_t begin) {
  if (out_.size() > begin && out_[begin] == '-') {
    ++door_.stats.errors;
    door_.records.Error(begun_, std::string_view(out_).substr(begin));
  }
  if (reply_mode == ReplyMode::kOn) return;
  if (reply_mode == ReplyMode::kSkipNext) {  // by CLIENT REPLY SKIP itself, which is silent
    reply_mode = ReplyMode::kSkip;
  } else if (reply_mode == ReplyMode::kSkip) {
    reply_mode = ReplyMode::kOn;
  }
  // What SUBSCRIBE and its like tell is a message, as in Redis.
  const bool is_message = last_command != nullptr && (last_command->flags & kPubSub) != 0 &&
                          last_command->id != CommandId::kPublish &&
                          last_command->id != CommandId::kSpublish;
  if (is_message && out_.size() > begin && out_[begin] != '-') return;
  out_.resize(begin);
  while (!held_.empty() && held_.back().begin >= begin) {
    if (held_.back().published) published_.pop_back();
    held_.pop_back();
  }
}

}  // namespace coterie::door::redis
