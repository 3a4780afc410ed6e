#include "service/redis/commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "keyspace/redis_database.h"
#include "keyspace/traits.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/command_keys.h"
#include "model/redis/words/range_kind.h"
#include "node/route/client_session.h"
#include "node/route/directory.h"
#include "service/redis/blocked_clients.h"
#include "service/redis/commands_state.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/key_reservations.h"
#include "service/redis/long_exec.h"
#include "service/redis/other_database.h"
#include "service/redis/paxos.h"
#include "service/redis/raft.h"
#include "service/redis/range_jobs.h"
#include "service/redis/session_reads.h"
#include "service/redis/shards/across_shards.h"
#include "service/redis/shards/shard_routing.h"
#include "service/redis/transaction_state.h"
#include "service/redis/user_registers.h"
#include "service/redis/waiting.h"

namespace coterie::redis {

using ordered::BlockedClients;
using ordered::Job;
using ordered::KeyHold;
using ordered::RaftJobs;
using ordered::RangeJobs;
using ordered::Watched;
using runtime::Task;

namespace {

std::string Encoded(int protocol, const Error& error) {
  std::string out;
  Reply(out, protocol).Error(error);
  return out;
}

/// The last part of a request for changes is for the replica to confirm that it would have heard of
/// any.
constexpr Duration kToConfirm = 3s;

const std::string& NameOf(const Context& context) { return context.keyspace->promise.name; }

bool IsKv(const Context& context) { return KindOf(context.keyspace->promise) == kKv; }
bool IsByRange(const Context& context) { return KindOf(context.keyspace->promise) == kRanges; }

/// SCAN, KEYS, DBSIZE, RANDOMKEY.
bool ReadsAllKeys(const Command& command) {
  return !MayChange(command) && ordered::KeyspaceHandler(command.id) != nullptr;
}

/// Names the keyspace whose revisions a WATCH remembers. One that is dropped and created again
/// counts them anew, in another log.
std::string WatchScopeOf(const Context& context) {
  if (!IsKv(context) || context.keyspace->shards.empty()) return NameOf(context);
  return fmt::format("{}/{}", NameOf(context), context.keyspace->shards.front().id.value);
}

/// The key that a command is queued under: its first one. A view of its words.
std::string_view QueueOf(const Command& command, const OwnedWords& words) {
  if ((command.flags & kMovable) != 0 || command.first == 0) {
    const std::vector<std::string_view> views(words.begin(), words.end());
    const auto places = KeyPositions(command, views);
    return places && !places->empty() ? std::string_view(words[places->front()]) : "";
  }
  if (command.first <= 0 || static_cast<std::size_t>(command.first) >= words.size()) return "";
  return words[static_cast<std::size_t>(command.first)];
}

KeyHold HoldOf(const OwnedWords& exec) {
  if (exec.back() == ordered::kAcquireKeyWord) return KeyHold::kAcquire;
  return exec.back() == ordered::kReleaseKeyWord ? KeyHold::kRelease : KeyHold::kNone;
}

/// KEYS, DBSIZE, or the count of keys with a TTL.
Task<std::string> ScanAllKeys(RaftJobs& jobs, const Context& context, const OwnedWords& words) {
  if (context.operation == ordered::ExpiringKeys::kOperation) {
    return ordered::EncodeExpiring(jobs.CountExpiring(context.deadline));
  }
  std::optional<std::string> pattern;
  if (context.command->id == CommandId::kKeys) pattern = words[1];
  return jobs.AllKeys(std::move(pattern), context.protocol, context.deadline, context.memory);
}

/// The payload of one bulk string; nullopt if `reply` is anything else.
std::optional<std::string_view> BulkOf(std::string_view reply) {
  const std::size_t head = reply.find("\r\n");
  if (!reply.starts_with('$') || head == reply.npos || reply.size() < head + 4) return std::nullopt;
  return reply.substr(head + 2, reply.size() - head - 4);
}

}  // namespace

RaftJobs& OrderedCommands::State::Jobs(const std::string& keyspace, ShardId shard) {
  auto& slot = shard == ShardId() ? jobs[keyspace] : shard_jobs[shard];
  if (!slot) {
    slot = std::make_unique<RaftJobs>(
        world, cursors, scripting, [this, keyspace, shard] { return ReplicaOf(keyspace, shard); },
        parts.history);
    slot->keyspace_name = keyspace;
  }
  return *slot;
}

BlockedClients& OrderedCommands::State::Blocked(const Context& of) {
  auto& slot = blocked[{NameOf(of), of.shard}];
  if (!slot) {
    slot = std::make_unique<BlockedClients>(world, cursors, [this](Context context, OwnedWords w) {
      return RunOnRaft(std::move(context), std::move(w));
    });
  }
  return *slot;
}

RaftJobs& OrderedCommands::State::Jobs(const placement::ClusterMap& map,
                                       const placement::Keyspace& served, ShardId shard) {
  const keyspace::Promise& promise = served.promise;
  RaftJobs& found = Jobs(promise.name, shard);
  const ShardId log =
      shard != ShardId() || served.shards.empty() ? shard : served.shards.front().id;
  if (!found.ServeLog(log, map.version)) return found;
  found.database = keyspace::SignedRedisDatabase(promise.redis_database);
  // Where a leader is appointed, revisions that went with the one before it come again.
  found.revisions_recur = keyspace::TraitsOf(promise).appointed;
  found.shards = std::max<std::size_t>(served.shards.size(), 1);
  if (shard != ShardId()) {
    found.slots = placement::SlotsOfShard(ShardIndexOf(served, shard), found.shards);
  }
  if (!found.call_node && parts.call_at) {
    found.call_node = std::bind_front(&State::CallLeader, this, promise.name, shard);
  }
  return found;
}

RangeJobs& OrderedCommands::State::RangesOf(const Context& context) {
  auto& slot = range_jobs[NameOf(context)];
  if (!slot) {
    slot = std::make_unique<RangeJobs>(
        world, cursors, scripting, [this] { return parts.ranges ? parts.ranges() : nullptr; },
        NameOf(context));
    slot->being_restored = [this, name = NameOf(context)] {
      return parts.directory != nullptr && parts.directory->control().IsBeingRestored(name);
    };
  }
  slot->database = keyspace::SignedRedisDatabase(context.keyspace->promise.redis_database);
  return *slot;
}

Task<std::string> OrderedCommands::State::PassOn(Context context, OwnedWords words) {
  if (const auto other = OtherReactorOf(context)) {
    std::vector<Request> alone;
    alone.push_back({std::move(context), std::move(words)});
    auto replies = co_await RunOnReactor(*other, std::move(alone));
    co_return std::move(replies.front());
  }
  if (context.forwarded || !parts.pass_on) {
    co_return Encoded(context.protocol, {ErrorCode::kNotReplica, Outcome::kNotApplied,
                                         "keyspace " + NameOf(context)});
  }
  context.transaction = nullptr;
  std::string reply = co_await parts.pass_on(std::move(context), std::move(words));
  co_return reply;
}

/// Of a client whose reads ask for what it has seen: it has just changed what is here, or been
/// shown all keys.
void OrderedCommands::State::NoteHere(const Context& context) {
  if (context.session == nullptr || !context.session->read) return;
  node::KvKeyspace* const keyspace = ReplicaOf(context);
  if (keyspace == nullptr) return;
  const auto revision = static_cast<std::uint64_t>(keyspace->store().revision());
  context.session->seen[ShardIdOf(context)].Join(session::AtRevision(revision));
}

Task<std::string> OrderedCommands::State::Watch(Context context, OwnedWords words) {
  Transaction::State* transaction =
      context.transaction != nullptr ? context.transaction->state_.get() : nullptr;
  std::vector<std::string> keys(words.begin() + 1, words.end());
  std::vector<Watched> watched;
  std::string out;
  const bool by_range = IsByRange(context);
  if (by_range || ReplicaOf(context) != nullptr) {
    auto watching = by_range ? RangesOf(context).Watch(std::move(keys), context.deadline)
                             : Jobs(context).Watch(std::move(keys), context.deadline);
    auto seen = co_await std::move(watching);
    if (!seen) co_return Encoded(context.protocol, seen.error());
    watched = std::move(*seen);
  } else {
    // One key at a time: each is compared on its own when EXEC comes.
    for (std::string& key : keys) {
      Context passed = context;
      passed.protocol = 2;
      OwnedWords one = {words[0], key};
      const std::string reply = co_await PassOn(std::move(passed), std::move(one));
      const auto bulk = BulkOf(reply);
      const auto version = bulk ? ordered::DecodeVersion(*bulk) : std::nullopt;
      if (!version) co_return reply;
      watched.push_back({std::move(key), *version});
    }
  }
  Reply reply(out, context.protocol);
  if (transaction == nullptr) {
    reply.Bulk(ordered::EncodeVersion(watched.front().version));
    co_return out;
  }
  if (!transaction->watched.empty() && transaction->keyspace != WatchScopeOf(context)) {
    reply.Error("ERR keys of another keyspace are watched: UNWATCH first");
    co_return out;
  }
  if (transaction->watched.size() + watched.size() > Transaction::kWatchedMax) {
    reply.Error(fmt::format("ERR {} keys may be watched at most", Transaction::kWatchedMax));
    co_return out;
  }
  transaction->keyspace = WatchScopeOf(context);
  for (Watched& one : watched) transaction->watched.push_back(std::move(one));
  reply.Ok();
  co_return out;
}

Task<std::string> OrderedCommands::State::Exec(Context context, OwnedWords words) {
  Job job{.protocol = context.protocol,
          .deadline = context.deadline,
          .client = context.client,
          .exec = true,
          .memory = context.memory,
          .accesses = {.no_touch = context.no_touch},
          .hold = HoldOf(words)};
  if (context.forwarded && words.back() == ordered::kForwardedJobsWord) {
    std::string replies =
        co_await Jobs(context).ServeForwarded(std::move(context.operation), context.memory);
    co_return replies;
  }
  if (context.transaction == nullptr) {
    const bool decoded =
        co_await ordered::DecodeLongExec(&world, std::exchange(context.operation, {}), &job);
    if (!decoded) {
      co_return Encoded(context.protocol, {ErrorCode::kMalformed, Outcome::kNotApplied, "EXEC"});
    }
  } else {
    Transaction::State& transaction = *context.transaction->state_;
    const bool aborted = transaction.aborted;
    const bool elsewhere =
        !transaction.watched.empty() && transaction.keyspace != WatchScopeOf(context);
    job.commands = std::move(transaction.queued);
    job.watched = std::move(transaction.watched);
    transaction.Close();
    std::string out;
    Reply reply(out, context.protocol);
    if (aborted) reply.Error("EXECABORT Transaction discarded because of previous errors.");
    if (!aborted && elsewhere) {
      reply.Error("EXECABORT Transaction discarded: the watched keys are of another keyspace.");
    }
    if (!out.empty()) co_return out;
  }
  std::string reply;
  if (IsUnrouted(context)) reply = co_await RouteExec(&context, &job);
  if (!reply.empty()) co_return reply;
  if (IsByRange(context)) {
    reply = co_await RangesOf(context).Run(std::move(job));
    co_return reply;
  }
  if (ReplicaOf(context) == nullptr) {
    const Instant began = world.Now();
    context.operation = co_await ordered::EncodeLongExec(&world, &job);
    context.deadline += world.Now() - began;
    reply = co_await PassOn(std::move(context), std::move(words));
    co_return reply;
  }
  bool changes = false, all_keys = false;
  std::string queue;
  for (const auto& queued : job.commands) {
    all_keys = all_keys || ReadsAllKeys(*queued.command);
    if (!MayChange(*queued.command) && job.hold == KeyHold::kNone) continue;
    if (!changes) queue = QueueOf(*queued.command, queued.words);
    changes = true;
  }
  job.guards_keys = changes && all_keys;
  RaftJobs& jobs_here = Jobs(context);
  if (changes) {
    reply = co_await Submit(&context, std::move(queue), std::move(job));
  } else {
    SessionReads reads(context);
    reads.Ask(job);
    reply = co_await jobs_here.Read(std::move(job));
    reads.Note();
  }
  co_return reply;
}

Task<std::string> OrderedCommands::State::RunOnRaft(Context context, OwnedWords words) {
  std::string reply;
  const CommandId id = context.command->id;
  if (IsUnrouted(context) && id != CommandId::kExec &&
      !ordered::NamesOtherDatabase(context, words)) {
    co_return co_await RunUnrouted(std::move(context), std::move(words));
  }
  if (id == CommandId::kWatch) co_return co_await Watch(std::move(context), std::move(words));
  if (id == CommandId::kExec) co_return co_await Exec(std::move(context), std::move(words));
  const bool by_range = IsByRange(context);
  if (!by_range && context.blocked != nullptr && ordered::AsksToWait(*context.command, words)) {
    BlockedClients& clients = Blocked(context);
    reply = co_await clients.Run(std::move(context), std::move(words));
    co_return reply;
  }
  if (ordered::NamesOtherDatabase(context, words)) {
    const auto run = std::bind_front(&State::RunOnRaft, this);
    RangeJobs* const ranges = by_range ? &RangesOf(context) : nullptr;
    reply = co_await ordered::RunOnOtherDatabase(run, ranges, std::move(context), std::move(words));
    co_return reply;
  }
  if (by_range) {
    RangeJobs& jobs_here = RangesOf(context);
    reply = co_await jobs_here.RunOne(std::move(context), std::move(words));
    co_return reply;
  }
  if (ReplicaOf(context) == nullptr) {
    reply = co_await PassOn(std::move(context), std::move(words));
    co_return reply;
  }
  if (const auto listens = ordered::DecodeListens(context.operation)) {
    constexpr Duration kToAnswer = 1s;
    reply = co_await Jobs(context).Listen(words.back(), *listens, context.deadline - kToAnswer);
    co_return reply;
  }
  if (const auto since = ordered::DecodeFollows(context.operation)) {
    const Instant until = context.deadline - kToConfirm;
    co_return co_await Jobs(context).Follow(*since, until, context.deadline);
  }
  if (id == CommandId::kKeys || id == CommandId::kDbsize) {
    if (const auto page = ordered::DecodeExportPage(context.operation))
      co_return co_await Jobs(context).Export(*page, context.deadline, context.memory);
    reply = co_await ScanAllKeys(Jobs(context), context, words);
    NoteHere(context);
    co_return reply;
  }
  const bool changes = MayChange(*context.command);
  std::string queue(QueueOf(*context.command, words));
  Job job{.protocol = context.protocol, .deadline = context.deadline, .client = context.client};
  job.script_read = context.script_read;
  job.accesses.no_touch = context.no_touch;
  job.memory = std::exchange(context.memory, {});
  const auto attempt = ordered::DecodePopAttempt(context.operation);
  if (attempt) job.claimant = attempt->claimant;
  if (attempt ? attempt->is_retry : context.operation == ordered::kTakes) {
    job.awaited = ordered::AwaitedBy(*context.command, words);
  }
  job.commands.push_back({context.command, std::move(words)});
  RaftJobs& jobs_here = Jobs(context);
  if (changes) {
    reply = co_await Submit(&context, std::move(queue), std::move(job));
  } else {
    SessionReads reads(context);
    reads.Ask(job);
    reply = co_await jobs_here.Read(std::move(job));
    reads.Note();
  }
  co_return reply;
}

Task<std::vector<std::string>> OrderedCommands::State::RunTogetherOnRaft(
    std::vector<Request> requests) {
  if (ReplicaOf(requests.front().context) == nullptr) {
    if (const auto other = OtherReactorOf(requests.front().context)) {
      co_return co_await RunOnReactor(*other, std::move(requests));
    }
    PipelineReplies forwarded(world, requests.front().context.memory);
    for (Request& request : requests) {
      if (forwarded.RefuseIfFull()) continue;
      std::string reply = co_await PassOn(std::move(request.context), std::move(request.words));
      forwarded.Add(std::move(reply));
    }
    co_return forwarded.Take();
  }
  std::vector<std::string> replies;
  bool changes = false;
  std::string queue(QueueOf(*requests.front().context.command, requests.front().words));
  std::vector<Job> in_order;
  in_order.reserve(requests.size());
  for (Request& request : requests) {
    const Context& context = request.context;
    changes = changes || MayChange(*context.command);
    if (!queue.empty() && QueueOf(*context.command, request.words) != queue) queue.clear();
    Job job{.protocol = context.protocol, .deadline = context.deadline, .client = context.client};
    job.script_read = context.script_read;
    job.accesses.no_touch = context.no_touch;
    job.memory = std::exchange(request.context.memory, {});
    job.commands.push_back({context.command, std::move(request.words)});
    in_order.push_back(std::move(job));
  }
  const Context& front = requests.front().context;
  RaftJobs& jobs_here = Jobs(front);
  if (changes) {
    replies = co_await Submit(&front, std::move(queue), std::move(in_order));
  } else {
    SessionReads reads(front);
    for (Job& job : in_order) reads.Ask(job);
    replies = co_await jobs_here.ReadInOrder(std::move(in_order));
    reads.Note();
  }
  co_return replies;
}

OrderedCommands::OrderedCommands(runtime::World& world, Parts parts)
    : state_(std::make_unique<State>(world, std::move(parts))) {
  state_->ShareScripts();
}
OrderedCommands::~OrderedCommands() = default;

Step OrderedCommands::Begin(const Context& context, Words words, std::string& out,
                            node::WriteTicket&) {
  if (context.transaction == nullptr) return Step::kSuspend;
  Reply reply(out, context.protocol);
  return context.transaction->state_->Begin(context, words, reply) ? Step::kDone : Step::kSuspend;
}

Task<std::string> OrderedCommands::Run(Context context, OwnedWords words) {
  std::string reply;
  if (IsKv(context) || IsByRange(context)) {
    reply = co_await state_->RunOnRaft(std::move(context), std::move(words));
    co_return reply;
  }
  node::Registers* registers =
      state_->parts.registers ? state_->parts.registers(NameOf(context)) : nullptr;
  if (registers == nullptr || state_->OtherReactorOf(context)) {
    reply = co_await state_->PassOn(std::move(context), std::move(words));
    co_return reply;
  }
  ordered::UserRegisters visible(*registers);
  reply = co_await ordered::RunOnRegisters(state_->world, state_->cursors, state_->scripting,
                                           visible, std::move(context), std::move(words));
  co_return reply;
}

bool OrderedCommands::MayJoin(const Context& front, const Command& next) const {
  const auto joins = [&front](const Command& command) {
    // On ranges each draw reads more records, and every read runs the whole pipeline again.
    const bool draws = command.id == CommandId::kSpop || command.name.contains("rand");
    if (draws && IsByRange(front)) return false;
    if (IsSharded(*front.keyspace) && SpansShards(command)) return false;
    const bool alone = command.id == CommandId::kWatch || command.id == CommandId::kExec ||
                       command.id == CommandId::kCopy || command.id == CommandId::kMove ||
                       ordered::MayWait(command);
    return !alone && ordered::KeyspaceHandler(command.id) == nullptr;
  };
  return joins(*front.command) && joins(next);
}

Task<std::vector<std::string>> OrderedCommands::RunTogether(std::vector<Request> requests) {
  const Context& front = requests.front().context;
  const bool one_keyspace = std::ranges::all_of(
      requests, [&](const Request& request) { return NameOf(request.context) == NameOf(front); });
  std::vector<std::string> replies;
  if (one_keyspace && IsUnrouted(front)) {
    co_return co_await state_->RunTogetherOnShards(std::move(requests));
  }
  if (one_keyspace && IsKv(front)) {
    replies = co_await state_->RunTogetherOnRaft(std::move(requests));
    co_return replies;
  }
  if (one_keyspace && IsByRange(front)) {
    replies = co_await state_->RangesOf(front).RunTogether(std::move(requests));
    co_return replies;
  }
  node::Registers* registers =
      state_->parts.registers ? state_->parts.registers(NameOf(front)) : nullptr;
  if (one_keyspace && registers != nullptr) {
    if (const auto other = state_->OtherReactorOf(front)) {
      co_return co_await state_->RunOnReactor(*other, std::move(requests));
    }
    ordered::UserRegisters visible(*registers);
    replies = co_await ordered::RunTogetherOnRegisters(
        state_->world, state_->cursors, state_->scripting, visible, std::move(requests));
    co_return replies;
  }
  PipelineReplies one_by_one(state_->world, front.memory);
  for (Request& request : requests) {  // the map changed between them, or they are passed on
    if (one_by_one.RefuseIfFull()) continue;
    std::string reply = co_await Run(std::move(request.context), std::move(request.words));
    one_by_one.Add(std::move(reply));
  }
  co_return one_by_one.Take();
}

Task<std::optional<ordered::ExpiringKeys>> OrderedCommands::CountExpiring(Context context) {
  context.operation = ordered::ExpiringKeys::kOperation;
  OwnedWords words = {"DBSIZE"};
  const std::string reply = co_await state_->RunOnRaft(std::move(context), std::move(words));
  co_return ordered::DecodeExpiring(reply);
}

Task<Result<std::string>> OrderedCommands::RunIn(node::RangeTransaction* transaction,
                                                 const Context& context, OwnedWords words) {
  return state_->RangesOf(context).RunIn(transaction, {context.command, std::move(words)});
}

}  // namespace coterie::redis
