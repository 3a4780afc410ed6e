#include "door/redis/convergent/commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "door/redis/convergent/call.h"
#include "keyspace/sites.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/command_keys.h"
#include "placement/hash_range.h"
#include "resilience/backoff.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::door::redis {
namespace {

constexpr std::string_view kSpreadKeys =
    "CROSSSLOT The keys are of shards on different nodes: give them one {tag} to keep them "
    "together";

constexpr Duration kSplitPause = 25ms;

Error Moved() { return {ErrorCode::kNotReplica, Outcome::kNotApplied, "the shard moved"}; }

bool IsKeyspaceWide(CommandId id) {
  return id == CommandId::kKeys || id == CommandId::kDbsize || id == CommandId::kScan ||
         id == CommandId::kRandomkey || id == CommandId::kFlushdb || id == CommandId::kFlushall;
}

/// Commands that mean the same when they are sent in parts, each for some of the keys.
bool IsSplittable(CommandId id) {
  return id == CommandId::kMget || id == CommandId::kMset || id == CommandId::kDel ||
         id == CommandId::kUnlink || id == CommandId::kExists || id == CommandId::kTouch;
}

std::size_t BytesOf(Words words) {
  std::size_t bytes = 0;
  for (const std::string_view word : words) bytes += word.size();
  return bytes;
}

/// COTERIE comes here for RESOLVE, which writes.
bool Writes(const Command& command) {
  return (command.flags & kWrite) != 0 || command.id == CommandId::kCoterie;
}

std::vector<std::string_view> ViewsOf(const OwnedWords& words) {
  return {words.begin(), words.end()};
}

std::string Encoded(const Context& context, const Error& error) {
  std::string out;
  Reply(out, context.protocol).Error(error);
  return out;
}

/// A site's leader reads first, and answers once what it shows is safe.
bool ReadsFirst(const Context& context) { return keyspace::HasSites(context.keyspace->promise); }

/// Reads the stored objects of the command's keys, for storage::Prefetch.
void TouchKeys(cells::Store& store, const Context& context, Words words) {
  const auto keys = KeyPositions(*context.command, words);
  if (!keys) return;
  for (const std::size_t key : *keys) {
    const cells::Store::Expected one{context.keyspace->ShardOf(words[key]).id, words[key]};
    store.Prefetch(std::span(&one, 1));
  }
}

bool NeedsDisk(cells::Store& store, const Context& context, Words words) {
  storage::ReadAttempts attempt;
  attempt.Run([&] { TouchKeys(store, context, words); });
  return attempt.missed();
}

Error Damaged(Outcome outcome) {
  return {ErrorCode::kNotReplica, outcome, "the stored state of this node is damaged"};
}

/// One reply out of those of the parts, in the order of the command's keys.
std::string Join(const Context& context, std::size_t keys,
                 const std::vector<std::vector<std::size_t>>& places,
                 const std::vector<std::string>& replies) {
  std::string out;
  Reply reply(out, context.protocol);
  for (const std::string& part : replies)
    if (part.starts_with('-')) return part;
  if (context.command->id == CommandId::kMset) {
    reply.Ok();
  } else if (context.command->id == CommandId::kMget) {
    std::vector<std::string_view> values(keys);
    for (std::size_t i = 0; i < replies.size(); ++i) {
      const auto elements = ElementsOf(replies[i]);
      if (!elements || elements->size() != places[i].size())
        return Encoded(context, {ErrorCode::kMalformed, Outcome::kNotApplied, "another node"});
      for (std::size_t k = 0; k < elements->size(); ++k) values[places[i][k]] = (*elements)[k];
    }
    reply.Array(keys);
    for (const std::string_view value : values) out += value;
  } else {
    std::int64_t sum = 0;
    for (const std::string& part : replies) sum += IntegerOf(part).value_or(0);
    reply.Integer(sum);
  }
  return out;
}

}  // namespace

CellCommands::CellCommands(runtime::World& world, node::Cells& leaderless, Forwarder& forwarder)
    : world_(world), leaderless_(leaderless), forwarder_(forwarder), cursors_(world.random()) {}

bool CellCommands::Refreshes(const Context& context, Words words) {
  const keyspace::Promise& promise = context.keyspace->promise;
  const Command& command = *context.command;
  if (promise.read <= 1) return false;
  if (command.id == CommandId::kCoterie && IsWord(words[1], "siblings")) return true;
  if (Writes(command)) return ReadsBeforeWriting(promise, command, words);
  return (command.flags & kRead) != 0 || command.id == CommandId::kObject;
}

bool CellCommands::ReadsBeforeWriting(const keyspace::Promise& promise, const Command& command,
                                      Words words) {
  const bool overlap = promise.read > 1 && promise.read + promise.write > promise.replicas;
  if (!overlap || !Writes(command) || keyspace::HasSites(promise)) return false;
  const bool assigns = command.id == CommandId::kSet || command.id == CommandId::kSetex ||
                       command.id == CommandId::kPsetex || command.id == CommandId::kMset;
  // Its timestamp alone decides what it replaces.
  if (assigns && promise.conflict == keyspace::Conflict::kLww) {
    const bool keeps_ttl =
        command.id == CommandId::kSet && words.size() > 3 && IsWord(words[3], "keepttl");
    if (!keeps_ttl) return false;
  }
  // What adds data takes effect on any state, so it must not need more replicas than W.
  return (command.flags & kOom) == 0 || promise.read <= promise.write;
}

bool CellCommands::IsOneKey(const Command& command) {
  return command.first == 1 && command.last == 1 && (command.flags & kMovable) == 0;
}

bool CellCommands::SameShard(const Context& context, Words words,
                             const std::vector<std::size_t>& keys) {
  return std::ranges::all_of(keys, [&](std::size_t key) {
    return &context.keyspace->ShardOf(words[key]) == &context.keyspace->ShardOf(words[keys[0]]);
  });
}

bool CellCommands::AllHere(const Context& context, Words words,
                           const std::vector<std::size_t>& keys) const {
  return std::ranges::all_of(keys, [&](std::size_t key) {
    return leaderless_.Serves(context.keyspace->ShardOf(words[key]));
  });
}

void CellCommands::Expect(const Context& context, std::span<const std::string_view> keys) {
  std::array<cells::Store::Expected, cells::Store::kExpectedMax> expected;
  std::size_t n = 0;
  for (const std::string_view key : keys.first(std::min(keys.size(), expected.size())))
    expected[n++] = {context.keyspace->ShardOf(key).id, key};
  leaderless_.store().Prefetch(std::span(expected.data(), n));
}

Step CellCommands::Begin(const Context& context, Words words, std::string& out,
                         node::WriteTicket& ticket) {
  const Command& command = *context.command;
  if (const std::size_t bytes = BytesOf(words); bytes > kWriteBytesMax && Writes(command)) {
    Reply(out, context.protocol)
        .Error(Error{ErrorCode::kTooLarge, Outcome::kNotApplied,
                     fmt::format("{} has {} bytes; a command that writes a leaderless keyspace may "
                                 "have {}",
                                 ToUpper(command.name), bytes, kWriteBytesMax)});
    return Step::kDone;
  }
  if (IsKeyspaceWide(command.id) || Refreshes(context, words)) return Step::kSuspend;
  if (Writes(command) && storage::WritersMustWait(world_)) return Step::kSuspend;
  if (storage::DiskIsCold(world_) && NeedsDisk(leaderless_.store(), context, words)) {
    return Step::kSuspend;
  }
  if (IsOneKey(command)) {
    if (!leaderless_.Serves(context.keyspace->ShardOf(words[1]))) return Step::kSuspend;
    return Execute(context, words, out, ticket);
  }
  const auto keys = KeyPositions(command, words);
  if (keys && !AllHere(context, words, *keys)) return Step::kSuspend;
  // A ticket is of one shard: the writes of several are waited for by Run.
  const bool many_tickets = (command.flags & kWrite) != 0 && IsSplittable(command.id);
  if (keys && many_tickets && !SameShard(context, words, *keys)) return Step::kSuspend;
  return Execute(context, words, out, ticket);
}

Status CellCommands::CheckInTime(const Context& context) const {
  Forwarding* const forwarding = context.forwarding;
  if (forwarding == nullptr || !Writes(*context.command)) return Ok();
  // Now() does not advance if the process stalls within one iteration of the event loop.
  if (world_.BootNow() < forwarding->apply_by && world_.Now() < context.deadline) return Ok();
  const Error late{ErrorCode::kTimedOut, Outcome::kNotApplied,
                   "the forwarded write waited so long that its sender may have given up"};
  forwarding->refusal = late;
  return std::unexpected(late);
}

Step CellCommands::Execute(const Context& context, Words words, std::string& out,
                           node::WriteTicket& ticket) {
  if (const Status in_time = CheckInTime(context); !in_time) {
    Reply(out, context.protocol).Error(in_time.error());
    return Step::kDone;
  }
  if (!SeesWholeWrites(context, words)) return Step::kSuspend;
  const CellHandler handler = HandlerOf(context.command->id);
  COT_ASSERT(handler != nullptr);
  CellCall call{context,
                words,
                world_,
                leaderless_,
                leaderless_.store(),
                cursors_,
                sample_indexes_,
                Reply(out, context.protocol),
                ticket};
  const std::size_t before = out.size();
  handler(call);
  if (!leaderless_.store().failure()) {  // what it read may be wrong: another replica is asked
    out.resize(before);
    if (ticket.number == 0) return Step::kSuspend;
    Reply(out, context.protocol).Error(Damaged(Outcome::kUnknown));
    return Step::kDone;
  }
  if (call.being_removed &&
      world_.Now() + resilience::kRoutingRetry.max_backoff < context.deadline) {
    out.resize(before);
    return Step::kSuspend;
  }
  if (ExceedsReplyLimit(out)) {  // only reads have long replies here
    out.resize(before);
    out.shrink_to_fit();
    Reply(out, context.protocol).Error(ReplyTooLarge());
  }
  return ticket.number == 0 ? Step::kDone : Step::kAcked;
}

runtime::Task<std::string> CellCommands::ExecuteHere(Context context, OwnedWords words) {
  std::string out;
  node::WriteTicket ticket;
  const auto views = ViewsOf(words);
  if (Writes(*context.command) && storage::WritersMustWait(world_)) {
    const Status writable = co_await storage::AwaitWritable(world_, context.deadline);
    if (!writable) co_return Encoded(context, writable.error());
  }
  if (storage::DiskIsCold(world_)) {
    const auto keys = KeyPositions(*context.command, views);
    const bool was_here = keys && AllHere(context, views, *keys);
    co_await storage::Prefetch([&] { TouchKeys(leaderless_.store(), context, views); });
    if (was_here && !AllHere(context, views, *keys)) {
      co_return co_await RetryAfterSplit(context, std::move(words), Moved());
    }
  }
  Step step = Step::kSuspend;
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    if (placement::SplitsByHash(context.keyspace->promise)) {
      const auto keys = KeyPositions(*context.command, views);
      if (keys && !AllHere(context, views, *keys)) {
        co_return co_await RetryAfterSplit(context, std::move(words), Moved());
      }
    }
    // If its shard has moved, the write is refused.
    step = Execute(context, views, out, ticket);
    if (step != Step::kSuspend) break;
    if (!leaderless_.store().failure()) co_return Encoded(context, Damaged(Outcome::kNotApplied));
    if (!SeesWholeWrites(context, views))
      co_return co_await ReadElsewhere(context, std::move(words));
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  if (step == Step::kDone) co_return out;
  Status acknowledged = co_await leaderless_.Acknowledged(ticket, context.deadline);
  if (!acknowledged) co_return Encoded(context, acknowledged.error());
  co_return out;
}

runtime::Task<Status> CellCommands::Refresh(Context context, std::vector<std::string> keys) {
  std::vector<runtime::Task<Status>> tasks;
  std::map<ShardId, std::vector<std::string>> written;
  for (std::string& key : keys) {
    const placement::Shard& shard = context.keyspace->ShardOf(key);
    if ((context.command->flags & kWrite) != 0) {
      written[shard.id].push_back(std::move(key));
      continue;
    }
    tasks.push_back(leaderless_.Refresh(*context.keyspace, shard, std::move(key),
                                        context.keyspace->promise.read, context.deadline));
  }
  for (auto& [shard, of_shard] : written) {
    tasks.push_back(leaderless_.RefreshForWrite(shard, std::move(of_shard),
                                                context.keyspace->promise.read, context.deadline));
  }
  std::vector<Status> done = co_await All(world_.executor(), std::move(tasks));
  for (const Status& status : done)
    if (!status) co_return status;
  // Its client may have given up, and written a newer value through another node.
  if (!written.empty() && world_.Now() >= context.deadline) co_return Fail(ErrorCode::kTimedOut);
  co_return Ok();
}

std::optional<std::vector<std::string>> CellCommands::KeysToRefresh(const Request& request) const {
  const Context& context = request.context;
  const auto views = ViewsOf(request.words);
  if (IsKeyspaceWide(context.command->id) || !Refreshes(context, views)) return std::nullopt;
  const auto positions = KeyPositions(*context.command, views);
  if (!positions || !AllHere(context, views, *positions)) return std::nullopt;
  std::vector<std::string> keys;
  for (const std::size_t position : *positions) keys.push_back(request.words[position]);
  return keys;
}

bool CellCommands::MayJoin(const Context& front, const Command& next) const {
  if ((front.command->flags & kRead) != 0) return (next.flags & kRead) != 0;
  // Any other write would take effect as it begins, ahead of those that wait.
  const keyspace::Promise& promise = front.keyspace->promise;
  return (front.command->flags & kWrite) != 0 && ReadsBeforeWriting(promise, *front.command) &&
         ReadsBeforeWriting(promise, next);
}

runtime::Task<std::vector<std::string>> CellCommands::WriteTogether(std::vector<Request> requests) {
  std::vector<std::string> keys;
  std::vector<bool> prepared;
  for (const Request& request : requests) {
    auto own = KeysToRefresh(request);
    const auto& keyspace = *request.context.keyspace;
    // A ticket is of one shard.
    prepared.push_back(own && request.context.keyspace == requests.front().context.keyspace &&
                       std::ranges::all_of(*own, [&](const std::string& key) {
                         return keyspace.ShardOf(key).id == keyspace.ShardOf(own->front()).id;
                       }));
    if (prepared.back()) std::ranges::move(*own, std::back_inserter(keys));
  }
  const Status refreshed = co_await Refresh(requests.front().context, std::move(keys));
  const bool met_split = !refreshed && std::ranges::any_of(requests, [&](const Request& request) {
    return MetSplit(request.context, ViewsOf(request.words), refreshed.error());
  });
  PipelineReplies pipeline(world_, requests.front().context.memory);
  std::vector<node::WriteTicket> tickets(requests.size());
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (pipeline.RefuseIfFull()) continue;
    const Context& context = requests[i].context;
    const auto views = ViewsOf(requests[i].words);
    std::string reply;
    if (prepared[i] && !refreshed) {
      if (!met_split) reply = Encoded(context, refreshed.error());
    } else if (prepared[i] && KeysToRefresh(requests[i]) && !storage::WritersMustWait(world_)) {
      Execute(context, views, reply, tickets[i]);  // no reply: it must wait
    }
    if (reply.empty()) reply = co_await Run(context, requests[i].words);
    pipeline.Add(std::move(reply));
  }
  std::vector<std::string> replies = pipeline.Take();
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (leaderless_.IsAcknowledged(tickets[i])) continue;
    const Context& context = requests[i].context;
    const Status acknowledged = co_await leaderless_.Acknowledged(tickets[i], context.deadline);
    if (!acknowledged) replies[i] = Encoded(context, acknowledged.error());
  }
  co_return replies;
}

runtime::Task<std::vector<std::string>> CellCommands::ReadTogether(std::vector<Request> requests) {
  PipelineReplies pipeline(world_, requests.front().context.memory);
  std::vector<runtime::Task<Status>> refreshes;
  std::vector<std::size_t> whose;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (pipeline.RefuseIfFull()) continue;
    const Context& context = requests[i].context;
    auto keys = ReadsFirst(context) ? KeysToRefresh(requests[i]) : std::nullopt;
    std::string reply;
    if (keys) {
      node::WriteTicket none;
      const auto views = ViewsOf(requests[i].words);
      Execute(context, views, reply, none);
      refreshes.push_back(Refresh(context, std::move(*keys)));
      whose.push_back(i);
    } else {
      reply = co_await Run(context, requests[i].words);
    }
    pipeline.Add(std::move(reply));
  }
  std::vector<std::string> replies = pipeline.Take();
  const std::vector<Status> refreshed = co_await All(world_.executor(), std::move(refreshes));
  for (std::size_t i = 0; i < whose.size(); ++i) {
    if (!refreshed[i])
      replies[whose[i]] = Encoded(requests[whose[i]].context, refreshed[i].error());
  }
  co_return replies;
}

runtime::Task<std::vector<std::string>> CellCommands::RunTogether(std::vector<Request> requests) {
  if (Writes(*requests.front().context.command)) {
    std::vector<std::string> written = co_await WriteTogether(std::move(requests));
    co_return written;
  }
  if (std::ranges::any_of(requests, ReadsFirst, &Request::context)) {
    std::vector<std::string> read = co_await ReadTogether(std::move(requests));
    co_return read;
  }
  std::vector<runtime::Task<Status>> refreshes;
  std::vector<std::size_t> whose;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    auto keys = KeysToRefresh(requests[i]);
    if (!keys) continue;
    refreshes.push_back(Refresh(requests[i].context, std::move(*keys)));
    whose.push_back(i);
  }
  const std::vector<Status> refreshed = co_await All(world_.executor(), std::move(refreshes));
  PipelineReplies replies(world_, requests.front().context.memory);
  for (std::size_t i = 0, next = 0; i < requests.size(); ++i) {
    if (replies.RefuseIfFull()) continue;
    const Context& context = requests[i].context;
    const bool prepared = next < whose.size() && whose[next] == i;
    std::string reply;
    if (prepared && !refreshed[next]) {
      const Error& error = refreshed[next].error();
      if (!MetSplit(context, ViewsOf(requests[i].words), error)) reply = Encoded(context, error);
    } else if (prepared && KeysToRefresh(requests[i])) {  // its shards are still here
      node::WriteTicket none;
      const auto views = ViewsOf(requests[i].words);
      Execute(context, views, reply, none);  // no reply: the stored state is damaged
    }
    if (reply.empty()) reply = co_await Run(context, requests[i].words);
    replies.Add(std::move(reply));
    if (prepared) ++next;
  }
  co_return replies.Take();
}

runtime::Task<std::string> CellCommands::ExecuteFresh(Context context, OwnedWords words) {
  const auto views = ViewsOf(words);
  if (Refreshes(context, views)) {
    std::vector<std::string> keys;
    const auto positions = KeyPositions(*context.command, views);
    if (positions)
      for (const std::size_t position : *positions) keys.push_back(words[position]);
    if (ReadsFirst(context)) {
      std::string reply = co_await ExecuteHere(context, std::move(words));
      Status safe = co_await Refresh(context, std::move(keys));
      if (!safe) co_return Encoded(context, safe.error());
      co_return reply;
    }
    Status refreshed = co_await Refresh(context, std::move(keys));
    if (refreshed && positions && !AllHere(context, views, *positions)) {
      refreshed = std::unexpected(Moved());
    }
    if (!refreshed)
      co_return co_await RetryAfterSplit(context, std::move(words), refreshed.error());
  }
  co_return co_await ExecuteHere(context, std::move(words));
}

bool CellCommands::MetSplit(const Context& context, Words words, const Error& error) const {
  const placement::Keyspace& before = *context.keyspace;
  if (error.outcome != Outcome::kNotApplied || !placement::SplitsByHash(before.promise))
    return false;
  const node::View view = forwarder_.CurrentView(context);
  if (view.keyspace == nullptr) return false;
  const auto is_affected = [&](const placement::Shard& shard) {
    const placement::Shard* const now = view.keyspace->shards.Find(shard.id);
    if (now == nullptr || placement::IsSealed(shard) || placement::IsSealed(*now)) return true;
    // A half is in the store before it serves.
    return now->origin != ShardId() && leaderless_.Holds(now->id) && !leaderless_.Serves(*now);
  };
  if (IsKeyspaceWide(context.command->id)) return std::ranges::any_of(before.shards, is_affected);
  const auto keys = KeyPositions(*context.command, words);
  return keys && std::ranges::any_of(*keys, [&](std::size_t key) {
           return is_affected(before.ShardOf(words[key]));
         });
}

runtime::Task<std::string> CellCommands::RetryAfterSplit(Context context, OwnedWords words,
                                                         Error error) {
  if (world_.Now() + kSplitPause >= context.deadline || !MetSplit(context, ViewsOf(words), error)) {
    co_return Encoded(context, error);
  }
  if (context.forwarding != nullptr) {
    context.forwarding->refusal = Moved();
    co_return Encoded(context, error);
  }
  co_await runtime::Sleep(world_.executor(), kSplitPause);
  const node::View view = forwarder_.CurrentView(context);
  if (view.keyspace == nullptr) co_return Encoded(context, error);
  context.map = view.map;
  context.keyspace = view.keyspace.get();
  co_return co_await Run(context, std::move(words));
}

runtime::Task<std::string> CellCommands::RunOnShard(Context context, OwnedWords words,
                                                    std::string key) {
  Forwarder::Here here = [this](Context with, OwnedWords all) {
    // Under a newer map, a split may have separated its keys.
    if (placement::HasSplit(with.keyspace->shards)) {
      const auto views = ViewsOf(all);
      const auto keys = KeyPositions(*with.command, views);
      if (keys && !SameShard(with, views, *keys)) return Run(std::move(with), std::move(all));
    }
    return ExecuteFresh(std::move(with), std::move(all));
  };
  return forwarder_.RunWhereServed(std::move(context), std::move(words), std::move(key),
                                   std::move(here));
}

std::vector<CellCommands::Part> CellCommands::Split(const Context& context, const OwnedWords& words,
                                                    const std::vector<std::size_t>& keys) {
  std::map<ShardId, Part> parts;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::string& key = words[keys[i]];
    Part& part = parts[context.keyspace->ShardOf(key).id];
    if (part.words.empty()) part.words.push_back(words[0]);
    part.key = key;
    part.places.push_back(i);
    for (int k = 0; k < context.command->step; ++k)
      part.words.push_back(words[keys[i] + static_cast<std::size_t>(k)]);
  }
  std::vector<Part> list;
  for (auto& [shard, part] : parts) list.push_back(std::move(part));
  return list;
}

runtime::Task<std::string> CellCommands::RunSplit(Context context, OwnedWords words,
                                                  std::vector<std::size_t> keys) {
  std::vector<Part> parts = Split(context, words, keys);
  std::vector<runtime::Task<std::string>> tasks;
  std::vector<std::vector<std::size_t>> places;
  for (Part& part : parts) {
    places.push_back(std::move(part.places));
    tasks.push_back(RunOnShard(context, std::move(part.words), std::move(part.key)));
  }
  std::vector<std::string> replies = co_await AllParts(world_.executor(), std::move(tasks));
  // Other parts may have taken effect, so the command must not be sent again.
  if (context.forwarding != nullptr) context.forwarding->refusal.reset();
  co_return Join(context, keys.size(), places, replies);
}

runtime::Task<std::string> CellCommands::Run(Context context, OwnedWords words) {
  if (IsKeyspaceWide(context.command->id)) {
    co_return co_await RunOnKeyspace(context, std::move(words));
  }
  const auto views = ViewsOf(words);
  const auto keys = KeyPositions(*context.command, views);
  if (!keys || keys->empty()) co_return co_await ExecuteHere(context, std::move(words));
  if (SameShard(context, views, *keys)) {
    std::string key = words[keys->front()];
    co_return co_await RunOnShard(context, std::move(words), std::move(key));
  }
  const bool well_formed = context.command->id != CommandId::kMset || words.size() % 2 == 1;
  if (IsSplittable(context.command->id) && well_formed)
    co_return co_await RunSplit(context, std::move(words), *keys);
  if (!AllHere(context, views, *keys)) {
    if (MetSplit(context, views, Moved())) {
      co_return co_await RetryAfterSplit(context, std::move(words), Moved());
    }
    std::string out;
    Reply(out, context.protocol).Error(kSpreadKeys);
    co_return out;
  }
  if (Refreshes(context, views)) {
    std::vector<std::string> all;
    for (const std::size_t key : *keys) all.push_back(words[key]);
    Status refreshed = co_await Refresh(context, std::move(all));
    if (!refreshed)
      co_return co_await RetryAfterSplit(context, std::move(words), refreshed.error());
  }
  co_return co_await ExecuteHere(context, std::move(words));
}

}  // namespace coterie::door::redis
