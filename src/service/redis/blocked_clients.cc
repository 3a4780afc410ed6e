#include "service/redis/blocked_clients.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/metrics.h"
#include "base/status.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/pops.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "resilience/backoff.h"
#include "runtime/fan_out_window.h"
#include "service/redis/blocked_client.h"
#include "service/redis/key_reservations.h"
#include "service/redis/waiting.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

/// Who listens asks anew after so long: a replica that has left this node is gone 30 s later.
constexpr Duration kListens = 20s;
/// A replica that is cut off reports no changes either, so a long silence is checked with a read.
constexpr Duration kProbeAfter = 15s;
constexpr Duration kProbeTimeout = 10s;
/// One read speaks for all lines whose silence ends within this time.
constexpr Duration kProbeSharedFor = 2s;
/// A withdrawal delays a reply, and one that is lost costs only a delay.
constexpr Duration kWithdrawalTimeout = 100ms;
/// What is longer has no end.
constexpr std::int64_t kTimeoutMsMax = std::int64_t{100} * 365 * 86'400'000;

/// More than there are clients.
constexpr std::int64_t kForAll = std::int64_t{1} << 40;

/// A keyspace without keys: what a command answers there is about its words alone, or that it has
/// nothing to take.
class Nothing final : public View {
 public:
  using View::View;
  const Object& Find(std::string_view) override { return none_; }
  void PutString(std::string_view, std::string, std::uint64_t) override { COT_ASSERT(false); }
  void SetExpiry(std::string_view, std::uint64_t) override { COT_ASSERT(false); }
  void Remove(std::string_view) override { COT_ASSERT(false); }

 private:
  const Object none_{};
};

bool IsNull(std::string_view reply) {
  return reply == "$-1\r\n" || reply == "*-1\r\n" || reply == "_\r\n";
}

/// Whether it tells of a failure that may be over soon, after which nothing has happened: too few
/// nodes hear one another, or the keyspace moves.
bool MayPass(std::string_view reply) {
  if (!reply.starts_with('-') || reply.find("(outcome unknown)") != reply.npos) return false;
  return reply.substr(std::min(reply.find(' '), reply.size())).starts_with(" COT-1");
}

/// The command with `preferred` and then `key` as its only sources.
OwnedWords WithSource(const Command& command, const OwnedWords& words, const std::string& key,
                      const std::vector<std::string>& preferred = {}) {
  if (ReadsStreams(command)) return ReadOf(words, key);
  const std::vector<std::string_view> views(words.begin(), words.end());
  const auto places = SourcesOf(command, views);
  const auto at = [&](std::size_t place) {
    return words.begin() + static_cast<std::ptrdiff_t>(place);
  };
  OwnedWords one(words.begin(), at(places.front()));
  if ((command.flags & kMovable) != 0)
    one.back() = std::to_string(preferred.size() + 1);  // numkeys
  one.insert(one.end(), preferred.begin(), preferred.end());
  one.push_back(key);
  one.insert(one.end(), at(places.back() + 1), words.end());
  return one;
}

/// Whether a pop with several sources has taken from `key`, which its reply then names first.
bool PoppedFrom(std::string_view reply, std::string_view key) {
  std::string name;
  Reply(name).Bulk(key);
  return reply.substr(reply.find('\n') + 1).starts_with(name);
}

/// How often a waiting XREADGROUP CLAIM tries again; zero for other commands. Entries become idle,
/// or are released by XNACK, without a change of the stream that would wake it.
Duration ClaimInterval(const Command& command, const OwnedWords& words) {
  const auto idle_ms = command.id == CommandId::kXreadgroup ? ClaimOf(words) : std::nullopt;
  if (!idle_ms) return Duration::zero();
  return std::chrono::milliseconds(std::clamp<std::int64_t>(*idle_ms / 4, 50, 500));
}

/// What tells the lines of a stream's consumer groups apart; "": it waits for none.
std::string GroupOf(const Command& command, const OwnedWords& words) {
  if (command.id != CommandId::kXreadgroup) return "";
  const auto at =
      std::ranges::find_if(words, [](const auto& word) { return IsWord(word, "group"); });
  return words.end() - at < 2 ? "" : "/" + at[1];
}

}  // namespace

struct BlockedClients::Waiter {
  BlockedClient& client;
  OwnedWords words;
  std::vector<LineName> lines;
  ObjectType type = ObjectType::kNone;
  Instant end{};  ///< max(): none
  Duration attempt_timeout{};
  std::uint64_t number = 0;                 ///< by arrival
  std::uint64_t losses = 0;                 ///< retries that found nothing
  Line* turn = nullptr;                     ///< where it is to try, or does
  std::vector<std::string> abandoned = {};  ///< reserved streams whose line ended with it
  resilience::Backoff backoff{resilience::kPeerRetry};
  /// From Look: the first of `lines` with more elements than idle waiters, and the turns to give.
  mutable const LineName* ready = nullptr;
  mutable std::int64_t ready_count = 0;
};

struct BlockedClients::Line {
  Line(LineName line_name, runtime::Executor& executor)
      : name(std::move(line_name)), readers(executor) {}

  const LineName name;
  runtime::FanOutWindow readers;             // of XREAD, which all get the same entries
  std::map<std::uint64_t, Waiter*> waiters;  // by arrival
  // What the key held by the last news, less what was taken of it here since.
  ObjectType type = ObjectType::kNone;
  std::int64_t count = 0;
  std::int64_t added = 0;  // to a stream, ever
  bool reserved = false;   // the leader may have a reservation for this consumer group
  bool grown = false;      // the stream has got entries since the last retry began
  std::uint64_t news = 0;
  runtime::Scope listening;  // last: its task uses everything above
};

/// Lasts as long as a client is in its window.
struct BlockedClients::FirstReads {
  FirstReads(BlockedClients& all, std::string key)
      : owner(all), stream(std::move(key)), window(all.world_.executor()) {}
  ~FirstReads() { owner.first_reads_.erase(stream); }

  BlockedClients& owner;
  const std::string stream;
  runtime::FanOutWindow window;
};

/// In the lines of its keys, for as long as it waits.
class BlockedClients::Place {
 public:
  Place(BlockedClients& owner, Waiter& waiter, const Context& context)
      : owner_(owner), waiter_(waiter) {
    waiter.client.waits = true;
    for (const LineName& name : waiter.lines) {
      auto& line = owner_.lines_[name];
      const bool first = line == nullptr;
      if (first) line = std::make_unique<Line>(name, owner_.world_.executor());
      line->waiters.emplace(waiter.number, &waiter);
      // News of this key could come after that of a later key, or after the timeout.
      if (&name == waiter.ready && (line->count == 0 || line->type == waiter.type)) {
        line->type = waiter.type;
        line->count = std::max(line->count, waiter.ready_count);
      }
      owner_.GiveTurns(*line);
      if (first) line->listening.Spawn(owner_.Listen(context, line.get()));
    }
  }
  Place(const Place&) = delete;
  // What was there for it is there for the next.
  ~Place() {
    waiter_.client.waits = false;
    waiter_.client.ended.reset();
    for (const LineName& name : waiter_.lines) {
      const auto found = owner_.lines_.find(name);
      if (found == owner_.lines_.end()) continue;  // it named the key twice
      found->second->waiters.erase(waiter_.number);
      if (found->second->waiters.empty()) {
        if (found->second->reserved) waiter_.abandoned.push_back(name.first);
        owner_.lines_.erase(found);
      } else if (!COT_ORDERED_MUTANT(kKeepTurn)) {
        owner_.GiveTurns(*found->second);
      }
    }
  }

 private:
  BlockedClients& owner_;
  Waiter& waiter_;
};

BlockedClients::BlockedClients(runtime::World& world, Cursors& cursors, RunCommand run)
    : world_(world), cursors_(cursors), run_(std::move(run)) {}
BlockedClients::~BlockedClients() = default;

std::int64_t BlockedClients::Check(const Context& context, const OwnedWords& words,
                                   std::string& reply) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  Nothing nothing(View::Surroundings{0, 0, world_.random(), cursors_});
  Reply out(reply, context.protocol);
  const Call call{nothing, *context.command, views, out};
  HandlerOf(context.command->id)(call);
  return IsNull(reply) ? ParseTimeout(call).value_or(0) : 0;
}

Task<std::string> BlockedClients::NameLast(Context context, OwnedWords* words) {
  const std::vector<std::string_view> views(words->begin(), words->end());
  const std::size_t keys = SourcesOf(*context.command, views).size();
  context.command = &RowOf(CommandId::kXinfo);
  context.protocol = 2;
  for (std::size_t i = words->size() - keys; i < words->size(); ++i) {
    if ((*words)[i] != "$") continue;
    OwnedWords ask = {"XINFO", "STREAM", (*words)[i - keys]};
    const std::string told = co_await run_(context, std::move(ask));
    constexpr std::string_view kField = "$17\r\nlast-generated-id\r\n";
    const std::size_t at = told.find(kField);
    if (at != told.npos) {
      (*words)[i] = BytesOf(std::string_view(told).substr(at + kField.size()));
    } else if (told == "-ERR no such key\r\n") {
      (*words)[i] = "0-0";
    } else {
      co_return told;
    }
  }
  co_return "";
}

Task<std::string> BlockedClients::Run(Context context, OwnedWords words) {
  const Instant begun = world_.Now();
  const Command& command = *context.command;
  const bool reads = ReadsStreams(command);
  std::string reply;
  std::int64_t timeout_ms = 0;
  if (reads) {
    timeout_ms = BlockOf(words);
    reply = co_await NameLast(context, &words);
  } else {
    timeout_ms = Check(context, words, reply);
  }
  if (!reply.empty() && !IsNull(reply)) co_return reply;
  const std::vector<std::string_view> views(words.begin(), words.end());
  const bool endless = timeout_ms == 0 || timeout_ms > kTimeoutMsMax;
  Waiter waiter{.client = *std::exchange(context.blocked, nullptr),
                .words = words,
                .type = AwaitedBy(command, words).type,
                .end = endless ? Instant::max() : begun + std::chrono::milliseconds(timeout_ms),
                .attempt_timeout = context.deadline - begun,
                .number = ++arrived_};
  const std::string group = GroupOf(command, words);
  for (const std::size_t place : SourcesOf(command, views)) {
    waiter.lines.emplace_back(words[place], group);
  }
  const bool others = std::ranges::any_of(
      waiter.lines, [this](const LineName& name) { return lines_.contains(name); });
  if (others && !reads) {
    reply = co_await Look(context, &waiter);
  } else {
    Context first = context;
    // A new reader must not use the reservation of those that wait here.
    if (!others) first.operation = OperationOf(context, waiter, /*is_retry=*/false);
    auto attempt = command.id == CommandId::kXread && !waiter.lines.empty()
                       ? ReadInTurn(std::move(first), std::move(words), waiter.lines.front().first)
                       : run_(std::move(first), std::move(words));
    reply = co_await std::move(attempt);
    if (reply == kPopDeferred && !reads) reply = co_await Look(context, &waiter);
    if (reply == kPopDeferred) reply = co_await run_(context, waiter.words);
  }
  if (!IsNull(reply)) co_return reply;
  reply = co_await Wait(context, &waiter);
  if (IsNull(reply) && !waiter.abandoned.empty()) co_await Withdraw(std::move(context), &waiter);
  co_return reply;
}

Task<std::string> BlockedClients::ReadInTurn(Context context, OwnedWords words,
                                             std::string stream) {
  std::weak_ptr<FirstReads>& known = first_reads_[stream];
  const auto reads =
      known.expired() ? std::make_shared<FirstReads>(*this, std::move(stream)) : known.lock();
  known = reads;
  runtime::FanOutWindow::Turn turn(reads->window);
  co_await turn.Wait();
  std::string reply = co_await run_(std::move(context), std::move(words));
  co_await turn.Prepared(reply.size());
  co_return reply;
}

Task<void> BlockedClients::Withdraw(Context context, const Waiter* waiter) {
  context.deadline = world_.Now() + kWithdrawalTimeout;
  context.operation =
      EncodePopAttempt({.claimant = {.id = claimant_id_, .losses = kWithdrawn}, .is_retry = true});
  for (const std::string& key : waiter->abandoned) {
    OwnedWords words = ReadOf(waiter->words, key);
    std::ignore = co_await run_(context, std::move(words));
  }
}

Task<std::string> BlockedClients::Look(Context context, const Waiter* waiter) {
  const bool list = waiter->type == ObjectType::kList;
  context.command = &RowOf(list ? CommandId::kLlen : CommandId::kZcard);
  for (const LineName& name : waiter->lines) {
    OwnedWords words = {std::string(context.command->name), name.first};
    std::string reply = co_await run_(context, std::move(words));
    if (reply.starts_with('-')) co_return reply;
    const std::int64_t count = IntegerOf(reply).value_or(0);
    // A client that has its turn may already have taken its element.
    std::int64_t idle = 0, trying = 0;
    if (const auto line = lines_.find(name); line != lines_.end()) {
      for (const auto& [number, earlier] : line->second->waiters) {
        if (idle >= count) break;
        if (earlier->turn != nullptr) {
          ++trying;
        } else if (earlier->type == waiter->type) {
          ++idle;
        }
      }
    }
    if (count <= idle) continue;
    waiter->ready = &name;
    waiter->ready_count = count + trying;
    break;
  }
  std::string none;
  Reply(none).NullArray();
  co_return none;
}

Task<std::string> BlockedClients::Wait(Context context, Waiter* waiter) {
  const Place place(*this, *waiter, context);
  // Earlier clients that have just been given their turns go first.
  if (waiter->ready != nullptr) co_await runtime::Yield(world_.executor());
  BlockedClient& client = waiter->client;
  const Duration interval = ClaimInterval(*context.command, waiter->words);
  Instant claim_at = interval == Duration::zero() ? Instant::max() : world_.Now() + interval;
  std::size_t claims = 0;
  std::string out;
  for (;;) {
    const Instant since = world_.Now();
    if (client.ended || (waiter->turn == nullptr && since >= waiter->end)) break;
    if (waiter->turn == nullptr && since >= claim_at) {  // on each of its streams
      waiter->turn = lines_.find(waiter->lines[claims++ % waiter->lines.size()])->second.get();
      if (claims % waiter->lines.size() == 0) claim_at = since + interval;
    }
    if (waiter->turn != nullptr) {
      out = co_await Try(context, waiter);
      if (!out.empty()) co_return out;
      continue;
    }
    const Instant until = std::min(waiter->end, claim_at);
    if (until == Instant::max()) {
      co_await client.changed.Wait();
    } else {
      co_await client.changed.WaitUntil(until);
    }
    client.waited += world_.Now() - since;
  }
  const std::string error = client.ended.value_or("");
  Reply reply(out, context.protocol);
  if (error.empty()) {
    reply.NullArray();
  } else {
    reply.Error(error);
  }
  co_return out;
}

std::vector<std::string> BlockedClients::PreferredKeys(const Waiter& waiter) const {
  std::vector<std::string> keys;
  if (waiter.type == ObjectType::kStream) return keys;
  for (const LineName& name : waiter.lines) {
    if (name == waiter.turn->name) break;
    // Earlier clients with the same turn have already sent their retries.
    for (const auto& [number, other] : lines_.find(name)->second->waiters) {
      if (other == &waiter) keys.push_back(name.first);
      if (other == &waiter || (other->type == waiter.type && other->turn != waiter.turn)) break;
    }
  }
  return keys;
}

std::string BlockedClients::OperationOf(const Context& context, const Waiter& waiter,
                                        bool is_retry) {
  if (context.command->id == CommandId::kXread) {
    return is_retry ? std::string(kTakes) : std::string();
  }
  if (claimant_id_ == 0) claimant_id_ = world_.random().Next() | 1U;
  return EncodePopAttempt(
      {.claimant = {.id = claimant_id_, .losses = waiter.losses}, .is_retry = is_retry});
}

Task<std::string> BlockedClients::Try(Context context, Waiter* waiter) {
  Line& line = *waiter->turn;  // there as long as somebody is in it
  std::optional<runtime::FanOutWindow::Turn> reading;
  if (context.command->id == CommandId::kXread) {
    const Instant queued = world_.Now();
    reading.emplace(line.readers);
    co_await reading->Wait();
    waiter->client.waited += world_.Now() - queued;
    if (waiter->client.ended) co_return "";
  }
  const std::uint64_t news = line.news;
  world_.metrics().counter(Metric::kWakeups, {"redis"}).Add();
  context.deadline = world_.Now() + waiter->attempt_timeout;
  // A consumer also retries when nothing was added, which is no loss and must reserve nothing. So
  // its possible loss is counted in advance.
  if (std::exchange(line.grown, false)) ++waiter->losses;
  context.operation = OperationOf(context, *waiter, /*is_retry=*/true);
  if (!line.name.second.empty() && waiter->losses > 0 && claimant_id_ != 0) line.reserved = true;
  // News of a preferred key may be late.
  const std::vector<std::string> preferred = PreferredKeys(*waiter);
  OwnedWords words = WithSource(*context.command, waiter->words, line.name.first, preferred);
  std::string reply = co_await run_(context, std::move(words));
  if (!preferred.empty() && reply.starts_with("-WRONGTYPE")) {  // a blocked client ignores that key
    words = WithSource(*context.command, waiter->words, line.name.first);
    reply = co_await run_(context, std::move(words));
  }
  if (reading) co_await reading->Prepared(reply.size());
  if (reply == kPopDeferred) co_return "";  // it keeps its turn
  if (waiter->type == ObjectType::kStream && reply.starts_with("-NOGROUP ")) {
    reply = "-NOGROUP the consumer group this client was blocked on no longer exists\r\n";
  }
  const bool failed = MayPass(reply);
  if (failed) co_await runtime::Sleep(world_.executor(), waiter->backoff.Next());
  if (!failed) waiter->backoff.Reset();
  const bool nothing = IsNull(reply);
  if (nothing && waiter->type != ObjectType::kStream) ++waiter->losses;
  if (line.news == news && nothing) line.count = 0;
  const bool from_line = preferred.empty() || PoppedFrom(reply, line.name.first);
  if (line.news == news && from_line && !nothing && !reply.starts_with('-')) {
    // How much a group has yet to be given nobody has counted: the next one will see.
    line.count = std::max<std::int64_t>(line.count - 1, line.name.second.empty() ? 0 : 1);
  }
  waiter->turn = nullptr;
  if (!failed && !nothing) co_return reply;
  // What came meanwhile may be for it.
  for (const LineName& name : waiter->lines) GiveTurns(*lines_.find(name)->second);
  co_return "";
}

Task<void> BlockedClients::Listen(Context context, Line* line) {
  context.keyspace = context.map->Find(context.keyspace->promise.name);  // that of the map lasts
  context.command = &RowOf(CommandId::kType);
  context.transaction = nullptr;
  context.session = nullptr;
  context.protocol = 2;
  context.listens = true;
  Listens listens{.since = 0, .ends = !line->name.second.empty()};
  Instant heard_at = world_.Now();
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (;;) {
    if (world_.Now() - heard_at >= kProbeAfter) {
      const std::string failure = co_await Probe(context, line->name.first);
      heard_at = world_.Now();
      for (const auto& [number, waiter] : line->waiters) {
        if (!failure.empty()) waiter->client.End(failure);
      }
    }
    context.operation = EncodeListens(listens);
    context.deadline = world_.Now() + kListens;
    OwnedWords words = {"TYPE", line->name.first};
    const std::string reply = co_await run_(context, std::move(words));
    if (IsNull(reply)) continue;
    const auto held = DecodeHeld(BytesOf(reply));
    if (held) {
      heard_at = world_.Now();
      backoff.Reset();
      listens.since = held->revision;
      Note(*line, *held);
      GiveTurns(*line);
      continue;
    }
    if (reply.starts_with('-') && reply.find(CodeText(ErrorCode::kNoKeyspace)) != reply.npos) {
      const std::string error = reply.substr(1, reply.size() - 3);
      for (const auto& [number, waiter] : line->waiters) waiter->client.End(error);
    }
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

Task<std::string> BlockedClients::Probe(Context context, std::string key) {
  if (world_.Now() < probed_until_) co_return "";
  context.operation.clear();
  context.listens = false;
  context.deadline = world_.Now() + kProbeTimeout;
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    OwnedWords words = {"TYPE", key};
    const std::string reply = co_await run_(context, std::move(words));
    if (!reply.starts_with('-')) {
      probed_until_ = world_.Now() + kProbeSharedFor;
      co_return "";
    }
    const Duration pause = backoff.Next();
    if (world_.Now() + pause >= context.deadline) co_return reply.substr(1, reply.size() - 3);
    co_await runtime::Sleep(world_.executor(), pause);
  }
}

void BlockedClients::Note(Line& line, const Held& held) {
  ++line.news;
  line.type = held.type;
  line.count = held.count;
  if (!line.name.second.empty()) {
    // As many of a group as there are new entries; all, to be told, if the stream has gone.
    const std::int64_t fresh = std::max<std::int64_t>(held.count - line.added, 1);
    line.count = held.type == ObjectType::kStream ? fresh : kForAll;
    line.type = ObjectType::kStream;
    line.grown = line.grown || (line.news > 1 && held.count > line.added);
    line.added = held.count;
  } else if (held.type == ObjectType::kStream) {
    line.count = kForAll;  // who reads takes nothing from the others
  } else if (held.type == ObjectType::kNone) {
    // An element came and went. The retry of the first client reserves the next one.
    line.type = line.waiters.begin()->second->type;
    line.count = 1;
  }
}

void BlockedClients::GiveTurns(Line& line) {
  std::int64_t left = line.count;
  for (const auto& [number, waiter] : line.waiters) {
    if (left <= 0) break;
    const bool elsewhere = waiter->turn != nullptr && waiter->turn != &line;
    if (waiter->type != line.type || elsewhere) continue;
    --left;
    if (waiter->turn != nullptr) continue;
    waiter->turn = &line;
    waiter->client.changed.NotifyAll();
  }
}

}  // namespace coterie::redis::ordered
