#include "door/redis/route/forward.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/coding.h"
#include "keyspace/placement_rules.h"
#include "keyspace/traits.h"
#include "model/redis/reply/text.h"
#include "node/kind/cells.h"
#include "node/kind/kv_keyspace.h"
#include "node/route/client_session.h"
#include "placement/hash_range.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::door::redis {
namespace {

constexpr std::uint64_t kVersion = 1;
constexpr std::uint64_t kSessionVersion = 2;  // a session follows
constexpr std::uint64_t kBoundedVersion = 3;  // a staleness bound follows
constexpr std::string_view kNoTouchSuffix = "T";  // ends a command of any of these versions
constexpr Duration kWholeShardPatience = 1s;

// Above the flags lies a number: of what reads the age, of what writes the date. Nodes that know of
// neither see the stable prefix asked for.
constexpr int kNumberShift = 2;

std::uint64_t FlagsOf(const ForwardedCommand& command) {
  const std::uint64_t age = command.fresh_ms.value_or(0);
  const std::uint64_t number = command.sent_ms != 0 ? command.sent_ms : age;
  return (command.fresh_ms && age == 0 ? 1u : 0u) | (command.whole_keyspace ? 2u : 0u) |
         number << kNumberShift;
}

/// The command table has one row for all subcommands of COTERIE, and does not mark it as a write.
bool ResolvesSiblings(const OwnedWords& words) {
  return words.size() > 1 && IsWord(words[0], "coterie") && IsWord(words[1], "resolve");
}

/// Whether the number in a command's flags is the time at which it was sent.
bool IsSendTime(std::uint64_t number, const OwnedWords& words) {
  // Nodes of earlier releases forward RESOLVE as a read, with an age.
  if (ResolvesSiblings(words)) return number > UINT32_MAX;
  const Command* row = FindCommand(words[0]);
  return row != nullptr && MayChange(*row);
}

/// The bound is worth forwarding where it saves a round trip to another data center.
std::uint32_t ForwardedBoundOf(const Context& context) {
  if (context.session == nullptr || !context.session->read || MayChange(*context.command) ||
      (context.command->flags & kRead) == 0 ||
      keyspace::IsDefault(context.keyspace->promise.placement)) {
    return 0;
  }
  const keyspace::ReadConsistency& read = *context.session->read;
  return read.level == keyspace::ReadLevel::kBounded ? read.age_ms : 0;
}

ForwardedCommand CommandOf(const Context& context, OwnedWords words) {
  return {.keyspace = context.keyspace->promise.name,
          .protocol = context.protocol,
          .read = context.read,
          .write = context.write,
          .fresh_ms = context.fresh_ms,
          .operation = context.operation,
          .words = std::move(words),
          .session = {},
          .bounded_ms = ForwardedBoundOf(context),
          .no_touch = context.no_touch};
}

/// `command` outlives it.
node::ForwardedRequest ErrandOf(const Context& context, ForwardedCommand& command) {
  node::ForwardedRequest errand;
  errand.method = node::Method::kRedisCommand;
  errand.writes = MayChange(*context.command) || ResolvesSiblings(command.words);
  if (command.whole_keyspace) errand.patience = kWholeShardPatience;
  errand.deadline = context.deadline;
  errand.listens = context.listens;
  errand.session = context.session;
  errand.encode = [&command](const placement::Shard& shard, std::uint64_t sent_ms,
                             std::optional<clock::VersionVector> seen) {
    command.shard = shard.id;
    command.epoch = shard.epoch;
    command.sent_ms = sent_ms;
    command.session = std::move(seen);
    return Encode(command);
  };
  return errand;
}

/// As long as the context's keyspace is there.
node::View ViewOf(const Context& context) {
  return {.map = context.map,
          .keyspace = {std::shared_ptr<const void>(), context.keyspace},
          .read = context.read,
          .write = context.write};
}

/// A cursor is valid only on the replica that returned it, so every page of a scan goes to the
/// same one, and not to the fastest.
void KeepOneReplica(const node::ShardClient& router, placement::Shard& shard) {
  const auto first = std::ranges::find_if(shard.replicas, [&router](const auto& replica) {
    return replica.phase == placement::Phase::kActive && router.IsConnected(replica.node);
  });
  if (first != shard.replicas.end()) shard.replicas = {*first};
  shard.non_voters.clear();
}

std::string Encoded(int protocol, const Error& error) {
  std::string out;
  Reply(out, protocol).Error(error);
  return out;
}

}  // namespace

std::string Encode(const ForwardedCommand& command) {
  std::string out;
  const bool bounded = !command.session && command.bounded_ms != 0;
  const std::uint64_t version = bounded ? kBoundedVersion : kVersion;
  PutVarint(out, command.session ? kSessionVersion : version);
  PutLengthPrefixed(out, command.keyspace);
  PutVarint(out, command.shard.value);
  PutVarint(out, command.epoch.value);
  PutVarint(out, static_cast<std::uint64_t>(command.protocol));
  PutVarint(out, command.read);
  PutVarint(out, command.write);
  PutVarint(out, FlagsOf(command));
  PutLengthPrefixed(out, command.operation);
  PutVarint(out, command.words.size());
  for (const std::string& word : command.words) PutLengthPrefixed(out, word);
  if (command.session) clock::Put(out, *command.session);
  if (bounded) PutVarint(out, command.bounded_ms);
  if (command.no_touch) out += kNoTouchSuffix;
  return out;
}

Result<ForwardedCommand> DecodeForwarded(std::string_view body) {
  const auto version = GetVarint(body);
  const auto keyspace = GetLengthPrefixed(body);
  const auto shard = GetVarint(body);
  const auto epoch = GetVarint(body);
  const auto protocol = GetVarint(body);
  const auto read = GetVarint(body);
  const auto write = GetVarint(body);
  const auto flags = GetVarint(body);
  const auto operation = GetLengthPrefixed(body);
  const auto words = GetVarint(body);
  const bool whole = version && keyspace && shard && epoch && protocol && read && write && flags &&
                     operation && words;
  const bool known = whole && *version >= kVersion && *version <= kBoundedVersion;
  if (!known || (*protocol != 2 && *protocol != 3))
    return Fail(ErrorCode::kMalformed, "forwarded command");
  ForwardedCommand command;
  command.keyspace = *keyspace;
  command.shard = ShardId(*shard);
  command.epoch = Epoch(*epoch);
  command.protocol = static_cast<int>(*protocol);
  command.read = static_cast<std::uint32_t>(*read);
  command.write = static_cast<std::uint32_t>(*write);
  command.whole_keyspace = (*flags & 2) != 0;
  command.operation = *operation;
  for (std::uint64_t i = 0; i < *words; ++i) {
    const auto word = GetLengthPrefixed(body);
    if (!word) return Fail(ErrorCode::kMalformed, "forwarded command: words");
    command.words.emplace_back(*word);
  }
  const std::uint64_t number = *flags >> kNumberShift;
  if (!command.words.empty() && IsSendTime(number, command.words)) {
    command.sent_ms = number;
  } else if ((*flags & 1) != 0 || number != 0) {
    command.fresh_ms = static_cast<std::uint32_t>(number);
  }
  if (*version == kSessionVersion && !clock::Get(body, command.session.emplace()))
    return Fail(ErrorCode::kMalformed, "forwarded command: session");
  if (*version == kBoundedVersion) {
    const std::uint64_t bound = GetVarint(body).value_or(0);
    if (bound == 0 || bound > UINT32_MAX)
      return Fail(ErrorCode::kMalformed, "forwarded command: bound");
    command.bounded_ms = static_cast<std::uint32_t>(bound);
  }
  command.no_touch = body == kNoTouchSuffix;
  if (command.words.empty() || (!body.empty() && !command.no_touch))
    return Fail(ErrorCode::kMalformed, "forwarded command: length");
  return command;
}

Forwarder::Forwarder(runtime::World& world, node::ShardClient& router, node::Peers* peers,
                     FindExecutor find)
    : world_(world), router_(router), find_(std::move(find)) {
  if (peers == nullptr) return;
  peers->OnCall(node::Method::kRedisCommand,
                [this](NodeId from, std::string body, Instant deadline) {
                  if (from != router_.directory().self())
                    return ServePeer(from, std::move(body), deadline);
                  // The reactor that it comes from has admitted it.
                  const RequestAccount origin{.large = body.size() > kUnrefusedBytes};
                  return Serve(from, std::move(body), deadline, origin.On(world_));
                });
}

// The request is in memory already, so waiting would only keep it there for longer.
runtime::Task<Result<std::string>> Forwarder::ServePeer(NodeId from, std::string body,
                                                        Instant deadline) {
  RequestAccount memory = RequestAccount().On(world_);
  runtime::Reservation request(*memory.account);
  if (!request.TryGrow(kRequestCopies * body.size())) co_return request.Refuse();
  if (!memory.account->large()) request.Resize(0);  // it may be a long poll
  co_return co_await Serve(from, std::move(body), deadline, memory);
}

runtime::Task<std::string> Forwarder::RunWhereServed(Context context, OwnedWords words,
                                                     std::string key, Here here) {
  const placement::Shard& shard = context.keyspace->ShardOf(key);
  if (router_.directory().Serves(*context.keyspace, shard)) {
    std::string reply = co_await here(context, std::move(words));
    co_return reply;
  }
  if (context.forwarded) {
    const Error moved{ErrorCode::kNotReplica, Outcome::kNotApplied, "The shard has just moved."};
    if (context.forwarding != nullptr && placement::SplitsByHash(context.keyspace->promise)) {
      context.forwarding->refusal = moved;
    }
    co_return Encoded(context.protocol, moved);
  }
  ForwardedCommand command = CommandOf(context, std::move(words));
  const auto run = [&](const node::View& now) {
    Context with = context;
    with.map = now.map;
    with.keyspace = now.keyspace.get();
    return here(std::move(with), std::move(command.words));
  };
  Result<std::string> reply = co_await router_.Run(ErrandOf(context, command), ViewOf(context),
                                                   std::move(key), std::cref(run));
  if (!reply) co_return Encoded(context.protocol, reply.error());
  co_return std::move(*reply);
}

runtime::Task<std::string> Forwarder::Ask(placement::Shard shard, Context context, OwnedWords words,
                                          bool whole_keyspace) {
  ForwardedCommand command = CommandOf(context, std::move(words));
  command.whole_keyspace = whole_keyspace;
  Result<std::string> reply =
      co_await router_.PassOn(ErrandOf(context, command), ViewOf(context), std::move(shard));
  if (!reply) co_return Encoded(context.protocol, reply.error());
  co_return std::move(*reply);
}

runtime::Task<std::string> Forwarder::RunOnShard(placement::Shard shard, Context context,
                                                 OwnedWords words) {
  return Ask(std::move(shard), std::move(context), std::move(words), true);
}

runtime::Task<std::string> Forwarder::RunElsewhere(placement::Shard shard, Context context,
                                                   OwnedWords words) {
  return Ask(std::move(shard), std::move(context), std::move(words), false);
}

runtime::Task<std::string> Forwarder::PassOn(Context context, OwnedWords words) {
  // A client that has waited for long came with an old map.
  const node::View now = router_.directory().Find(context.keyspace->promise.name);
  const placement::Shard* routed = nullptr;
  if (now.keyspace != nullptr) {
    context.map = now.map;
    context.keyspace = now.keyspace.get();
    routed = RoutedShardOf(context);
  }
  if (routed == nullptr) {
    co_return Encoded(context.protocol, {ErrorCode::kNoKeyspace, Outcome::kNotApplied,
                                         context.keyspace->promise.name});
  }
  placement::Shard shard = *routed;
  if (context.command->name.ends_with("scan")) KeepOneReplica(router_, shard);
  std::string reply = co_await Ask(std::move(shard), std::move(context), std::move(words), false);
  co_return reply;
}

runtime::Task<std::string> Forwarder::RunAt(NodeId node, Context context, OwnedWords words) {
  const int protocol = context.protocol;
  Result<std::string> reply = co_await CallAt(node, std::move(context), std::move(words));
  co_return reply ? std::move(*reply) : Encoded(protocol, reply.error());
}

runtime::Task<Result<std::string>> Forwarder::CallAt(NodeId node, Context context,
                                                     OwnedWords words) {
  const placement::Shard* const routed = RoutedShardOf(context);
  if (routed == nullptr) co_return Fail(ErrorCode::kNoKeyspace, context.keyspace->promise.name);
  const placement::Shard& shard = *routed;
  ForwardedCommand command = CommandOf(context, std::move(words));
  command.shard = shard.id;
  command.epoch = shard.epoch;
  Result<std::string> reply = co_await router_.CallNode(node, shard.id, node::Method::kRedisCommand,
                                                        Encode(command), context.deadline);
  co_return reply;
}

node::View Forwarder::CurrentView(const Context& context) const {
  return router_.directory().Find(context.keyspace->promise.name, context.read, context.write);
}

runtime::Task<Result<std::string>> Forwarder::Serve(NodeId from, std::string body, Instant deadline,
                                                    RequestAccount memory) {
  COT_CO_ASSIGN(ForwardedCommand command, DecodeForwarded(body));
  COT_CO_ASSIGN(const Instant apply_by,
                co_await router_.ApplyBy(from, command.sent_ms, command.keyspace));
  // A client of this node reserves the reply in its own account.
  const Command* const row = FindCommand(command.words[0]);
  const bool refusable =
      from != router_.directory().self() && row != nullptr && (row->flags & kRead) != 0;
  const auto within_budget = [&](Result<std::string> reply) -> Result<std::string> {
    if (refusable && reply) COT_TRY(WorkingMemory(world_, memory).Reserve(reply->size()));
    return reply;
  };
  // Calls from other nodes arrive on the first reactor.
  const node::ShardLocator* const locator = router_.directory().locator();
  const bool on_first = locator == nullptr || locator->index() == 0;
  if (on_first && router_.directory().ReactorOf(command.shard) != 0) {
    if (command.sent_ms != 0) {
      command.sent_ms = router_.SentMsFor(apply_by);
      body = Encode(command);
    }
    Result<std::string> answer =
        co_await router_.CallNode(router_.directory().self(), command.shard,
                                  node::Method::kRedisCommand, std::move(body), deadline);
    co_return within_budget(std::move(answer));
  }
  node::ShardClient::Passed passed{.keyspace = command.keyspace,
                                   .shard = command.shard,
                                   .epoch = command.epoch,
                                   .read = command.read,
                                   .write = command.write,
                                   .seen = command.session};
  const auto run = [&](node::View view, const placement::Shard& shard) {
    return Execute(std::move(view), &shard, &command, deadline, apply_by, memory);
  };
  Result<std::string> reply = co_await router_.Serve(std::move(passed), std::cref(run));
  co_return within_budget(std::move(reply));
}

runtime::Task<Result<std::string>> Forwarder::Execute(node::View view,
                                                      const placement::Shard* shard,
                                                      ForwardedCommand* command, Instant deadline,
                                                      Instant apply_by, RequestAccount memory) {
  Context context;
  context.command = FindCommand(command->words[0]);
  // A transaction comes as one EXEC with all of its commands, which OrderedCommands reads.
  const bool whole_words =
      context.command != nullptr && (context.command->id == CommandId::kExec ||
                                     context.command->AcceptsWords(command->words.size()));
  if (!whole_words) co_return Fail(ErrorCode::kMalformed, "forwarded command: unknown");
  context.map = view.map;
  context.keyspace = view.keyspace.get();
  context.protocol = command->protocol;
  context.deadline = deadline;
  context.read = command->read;
  context.write = command->write;
  context.operation = command->operation;
  context.fresh_ms = command->fresh_ms;
  context.no_touch = command->no_touch;
  context.forwarded = true;
  Forwarding forwarding{.apply_by = apply_by};
  context.forwarding = &forwarding;
  context.memory = std::move(memory);
  if (command->whole_keyspace) context.only = shard;
  if (IsSharded(*context.keyspace)) context.shard = shard->id;
  node::ClientSession asked;  // of a log: whoever reads it waits for what the client has seen
  const keyspace::Agreement agreement = keyspace::TraitsOf(context.keyspace->promise).agreement;
  if (command->session && agreement == keyspace::Agreement::kLog) {
    asked.read = {.level = keyspace::ReadLevel::kSession};
    asked.seen[shard->id] = *command->session;
    context.session = &asked;
  } else if (command->bounded_ms != 0 && agreement == keyspace::Agreement::kLog) {
    asked.read = {.level = keyspace::ReadLevel::kBounded, .age_ms = command->bounded_ms};
    context.session = &asked;
  }
  const std::vector<std::string_view> words(command->words.begin(), command->words.end());
  Executor* executor = find_(*context.command, KindOf(context.keyspace->promise), words);
  if (executor == nullptr) co_return Fail(ErrorCode::kMalformed, "forwarded command: refused");
  std::string reply;
  node::WriteTicket ticket;
  const Step step = executor->Begin(context, words, reply, ticket);
  if (step == Step::kSuspend) {
    reply = co_await executor->Run(context, std::move(command->words));
  } else if (step == Step::kAcked && ticket.number != 0) {
    node::Cells& cells = *router_.directory().cells();
    Status acknowledged = co_await cells.Acknowledged(ticket, context.deadline);
    if (!acknowledged) co_return std::unexpected(acknowledged.error());
  }
  if (forwarding.refusal) co_return std::unexpected(std::move(*forwarding.refusal));
  if (context.session == nullptr || !command->session) co_return reply;
  clock::VersionVector& seen = asked.seen[shard->id];
  node::KvKeyspace* const log = router_.directory().Local(&node::Kind::kv, shard->id);
  if (log != nullptr && !reply.starts_with('-')) {  // an error of who leads has shown nothing
    seen.Join(session::AtRevision(static_cast<std::uint64_t>(log->store().revision())));
  }
  std::string with;
  clock::Put(with, seen);
  co_return with + reply;
}

}  // namespace coterie::door::redis
