#include "door/redis/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/knob.h"
#include "door/redis/door_state.h"
#include "door/redis/lanes.h"
#include "door/redis/migration.h"
#include "keyspace/sites.h"
#include "model/redis/reply/reply_limits.h"
#include "node/control/control.h"
#include "runtime/span.h"
#include "security/tls_stream.h"
#include "service/redis/fair_yield.h"

namespace coterie::door::redis {
namespace {

/// A batch in the middle of which a command waits lets earlier replies go after so long.
constexpr Duration kReplyPatience = 2ms;
/// Of Redis, to clients that wait while it becomes a replica: they ask elsewhere.
constexpr std::string_view kUnblocked =
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";
/// Commands of one connection that wait together.
constexpr Knob kTogetherMax{"redis.pipelined_commands", 256};

/// After publishing so much, counted for each receiver, a client waits for the writes to begin.
constexpr std::uint64_t kPushedInBatchBytes = 8u << 20;

/// So much of what came is looked at for what its commands are about.
constexpr std::size_t kLookAheadBytes = 16u << 10;

/// Kept of what a client sends behind a command that waits. Who has sent more is not read, and so
/// not seen to be gone.
constexpr std::size_t kReadOnBytesMax = 1u << 20;
runtime::Task<void> Finish(runtime::Task<std::string> run, std::optional<std::string>* reply,
                           runtime::Notification* changed) {
  *reply = co_await std::move(run);
  changed->NotifyAll();
}

/// Limits the time for which the commands of a batch hold the reactor. Their number is limit enough
/// for fast commands, so the time counts from the end of the first other one.
class BatchSlice {
 public:
  explicit BatchSlice(runtime::World& world) : world_(world) {}
  bool EndsAfter(const Command* command) {
    if (command == nullptr || (command->flags & kFast) != 0) return false;
    const Instant now = world_.BootNow();
    until_ = std::min(until_, now + kTime);
    return now >= until_;
  }

 private:
  static constexpr Duration kTime = 1ms;
  runtime::World& world_;
  Instant until_ = Instant::max();
};

/// What is refused for want of agreement says so, too, if more is wrong with this node: it may have
/// been removed.
void AddCondition(const Conditions& conditions, std::string& reply) {
  const bool agreement = reply.starts_with("-CLUSTERDOWN ") || reply.starts_with("-TRYAGAIN ") ||
                         reply.starts_with("-COT COT-1");
  const auto* critical = agreement ? conditions.critical() : nullptr;
  if (critical == nullptr) return;
  const ConditionInfo& info = InfoOf(critical->first.first);
  reply.insert(reply.size() - 2, fmt::format(" {}: {}", info.name, info.meaning));
}

/// `out` with each reply at its place; `bytes` in all. A lone reply is not copied.
std::string WithReplies(const std::string& out, const std::vector<std::size_t>& places,
                        std::vector<std::string> replies, std::size_t bytes) {
  if (out.empty() && replies.size() == 1) return std::move(replies.front());
  std::string merged;
  merged.reserve(bytes);
  std::size_t copied = 0;
  for (std::size_t i = 0; i < replies.size(); ++i) {
    merged.append(out, copied, places[i] - copied);
    merged += std::exchange(replies[i], {});
    copied = places[i];
  }
  merged.append(out, copied);
  return merged;
}

}  // namespace

Connection::Connection(DoorState& door, std::uint64_t the_id,
                       std::unique_ptr<runtime::Stream> stream)
    : id(the_id),
      since(door.world.Now()),
      peer(runtime::ToText(stream->peer())),
      last_command_at(since),
      door_(door),
      stream_(std::move(stream)),
      parser_({.bulk_bytes_max = door.options.limits.bulk_bytes_max,
               .request_bytes_max = 4 * door.options.limits.bulk_bytes_max}),
      account_(door.world, runtime::MemoryConsumer::kRedis),
      user_(std::make_unique<ConnectionUser>(door, *this, security::PeerNameOf(*stream_))),
      blocked_(door.world.executor()),
      written_(door.world.executor()) {
  context_.memory = {.world = &door.world, .account = account_};
  if (door.place != nullptr) crossings_ = std::make_unique<LaneCrossings>(door);
  if (door.residences != nullptr) residence_ = std::make_unique<Residence>();
  door_.connections.emplace(id, this);
}

Connection::~Connection() {
  if (residence_ != nullptr && residence_->lane) door_.residences->Leave(*residence_->lane);
  door_.publisher.Forget(*this);
  door_.tracking.Forget(*this);
  if (monitors) --door_.monitors;
  door_.output_bytes -= output_accounted_;
  door_.connections.erase(id);
}

void Connection::Close() {
  closing_ = true;
  Unblock("");
  door_.pause.over.NotifyAll();
  if (away()) return EndElsewhere(/*drain=*/false);
  stream_->Close();
}

void Connection::Drain() {
  closing_ = true;
  Unblock(std::string(kUnblocked));
  door_.pause.over.NotifyAll();
  if (away()) return EndElsewhere(/*drain=*/true);
  if (reading_ && !writing_) stream_->Close();
}

void Connection::Reauthorize() {
  if (closing_ || away()) return;
  if ((subscribed() || monitors || tracking != nullptr) && !user_->MayListen()) return Close();
  if (!in_blocking_command_) return;
  const std::vector<std::string_view> words(blocking_words_.begin(), blocking_words_.end());
  std::string error = user_->Recheck(*FindCommand(words.front()), words);
  if (!error.empty()) Unblock(std::move(error));
}

void Connection::Reset() {
  door_.publisher.Forget(*this);
  door_.tracking.Forget(*this);
  if (std::exchange(monitors, false)) --door_.monitors;
  name.clear();
  reply_mode = ReplyMode::kOn;
  database = 0;
  keyspace_name.clear();
  cluster = {};
  adjusted_.reset();
  EndTransaction();
  user_->Forget();
  context_ = Context{.memory = context_.memory};
  *session_ = {};
  reads_chosen_ = false;
}

void Connection::RefreshKeyspace() {
  if (pipeline_ != nullptr && beginning_) return;  // its commands share one context
  placement::ClusterMapPtr map = door_.directory.map();
  if (context_.keyspace != nullptr && map == context_.map) return;
  context_.map = std::move(map);
  context_.keyspace = keyspace_name.empty() ? context_.map->FindDatabase(database)
                                            : context_.map->Find(keyspace_name);
  SetQuorums(context_.read, context_.write);
  if (!reads_chosen_) SetReadLevel(std::nullopt);
  // Other reactors do not know the settings, but a change of one recalls the connection.
  if (traveller_ == nullptr) cluster.mode = door_.cluster.ModeOf(context_.keyspace);
}

void Connection::SetReadLevel(const std::optional<keyspace::ReadConsistency>& read) {
  reads_chosen_ = read.has_value();
  if (read) return AskFor(read);
  const auto& usual = door_.options.read_default;
  const bool known = usual && context_.keyspace != nullptr;
  AskFor(known ? usual(context_.keyspace->promise.name) : std::nullopt);
}

void Connection::EndReadLevel() {
  reads_chosen_ = true;
  session_->read.reset();
}

void Connection::AskFor(const std::optional<keyspace::ReadConsistency>& read) {
  // Where replicas merge one of them is asked, and it is known how much that has. Of a keyspace
  // that was dropped nothing is left to the next one.
  const bool merges = context_.keyspace != nullptr &&
                      (KindOf(context_.keyspace->promise) & kCells) &&
                      !keyspace::HasSites(context_.keyspace->promise);
  SetQuorums(merges && read ? 1 : 0, context_.write);
  if (read == session_->read) return;
  session_->read.reset();
  context_.session = session_.get();
  if (read) door_.sessions.SetLevel(context_, *read);
}

void Connection::SetQuorums(std::uint32_t read, std::uint32_t write) {
  context_.read = read;
  context_.write = write;
  if (context_.keyspace == nullptr) return;
  const std::string_view of = context_.keyspace->promise.name;
  const placement::Keyspace* declared = context_.map->Find(of);
  adjusted_.reset();
  context_.keyspace = declared;
  if (declared == nullptr || (read == 0 && write == 0)) return;
  auto adjusted = std::make_shared<placement::Keyspace>(*declared);
  if (read > 0) adjusted->promise.read = read;
  if (write > 0) adjusted->promise.write = write;
  adjusted_ = std::move(adjusted);
  context_.keyspace = adjusted_.get();
}

bool Connection::SelectDatabase(std::uint32_t to) {
  placement::ClusterMapPtr map = door_.directory.map();
  if (map->FindDatabase(to) == nullptr) return false;
  if (to != database || cluster.by_name) cluster = {};
  database = to;
  keyspace_name.clear();
  context_.keyspace = nullptr;
  context_.read = context_.write = 0;
  session_->read.reset();
  reads_chosen_ = false;
  return true;
}

bool Connection::UseKeyspace(std::string_view to) {
  placement::ClusterMapPtr map = door_.directory.map();
  const placement::Keyspace* keyspace = map->Find(to);
  if (keyspace == nullptr) return false;
  database = keyspace->promise.redis_database;
  keyspace_name = to;
  cluster = {.by_name = true};
  context_.keyspace = nullptr;
  context_.read = context_.write = 0;
  session_->read.reset();
  reads_chosen_ = false;
  return true;
}

Connection::Stop Connection::RunBatch() {
  const Stop stop = BeginAll();
  return has_suspended() ? Stop::kSuspended : stop;
}

Connection::Stop Connection::BeginAll() {
  const RedisDoorLimits& limits = door_.options.limits;
  last_command_at = door_.world.Now();
  context_.deadline = last_command_at + door_.options.RequestTimeout();
  if (out_.empty()) unsent_since_ = last_command_at;
  if (traveller_ != nullptr && MustGoBack()) return Stop::kLeaving;
  context_.memory.large = account_.bytes() > door_.world.memory().pool()->limit() / 16;
  std::size_t expected = 0;
  BatchSlice slice(door_.world);
  const std::uint64_t pushed_max = door_.publisher.pushed_bytes() + kPushedInBatchBytes;
  for (std::size_t begun = 0; begun < limits.batch_commands_max; ++begun) {
    if (closing_) return Stop::kClosing;
    if (out_.size() >= limits.batch_bytes_max) return Stop::kBound;
    if (!following_.empty() || door_.publisher.pushed_bytes() > pushed_max) return Stop::kBound;
    if (crossings_ != nullptr && crossings_->full()) return Stop::kBound;
    const auto state = parser_.Next(input_.unread());
    if (state == RequestParser::State::kMore) return Stop::kInputEnd;
    if (state == RequestParser::State::kError) {
      Reply(out_).Error(parser_.error());
      closing_ = lingering_ = true;
      return Stop::kClosing;
    }
    request_wait_.reset();
    admitted_bytes_ = 0;
    if (has_suspended() && !MayBeginBeside(parser_.words())) return Stop::kSuspended;
    if (door_.pause.Holds(parser_.words(), last_command_at)) return Stop::kPaused;
    if (expected > 0) {
      --expected;
    } else {
      expected = LookAhead(input_.unread().substr(parser_.consumed()));
    }
    const std::size_t begin = out_.size();
    const std::size_t held = held_.size();
    filtering_ = reply_mode != ReplyMode::kOn;
    beginning_ = running_ = true;  // what it has this client told comes behind its reply
    const bool suspended = !parser_.words().empty() && BeginOne(parser_.words());
    beginning_ = running_ = filtering_ = false;
    if (leaving_) return Stop::kLeaving;  // it has not begun, and is begun there
    input_.Consume(parser_.consumed());
    context_.operation.clear();
    if (!suspended && !parser_.words().empty()) {
      if (begun_ != nullptr && held_.size() == held) LimitReply(*begun_, out_, begin, begin);
      FilterReply(begin);
    }
    if (!pushed_.empty()) out_ += std::exchange(pushed_, {});
    if (!has_suspended() && !behind_.empty()) out_ += std::exchange(behind_, {});
    // A write that is held does not end the batch, which would cost a round of acknowledgments.
    if (!suspended && held_.size() == held && slice.EndsAfter(begun_)) return Stop::kBound;
  }
  return Stop::kBound;
}

std::size_t Connection::LookAhead(std::string_view input) const {
  if (pipeline_ != nullptr) return 0;
  if (input.empty() || context_.keyspace == nullptr || door_.cells == nullptr) return 0;
  if ((KindOf(context_.keyspace->promise) & kCells) == 0) return 0;
  input = input.substr(0, kLookAheadBytes);
  std::array<std::string_view, cells::Store::kExpectedMax> keys;
  std::size_t n = 0;
  while (n < keys.size()) {
    const std::optional<Glimpse> next = GlimpseOf(input);
    if (!next) break;
    keys[n++] = next->key;
    input.remove_prefix(next->size);
  }
  if (n > 0) door_.cells->Expect(context_, std::span(keys.data(), n));
  return n;
}

bool Connection::MayBeginBeside(Words words) const {
  if (words.empty() || reply_mode != ReplyMode::kOn) return false;
  // Questions about subscribers are of no keyspace.
  if (suspended_in_ == &door_.subscribers || suspended_at_.size() >= kTogetherMax.value())
    return false;
  const Command* row = FindCommand(words[0]);
  if (row == nullptr || (row->kinds & kDoor) != 0) return false;
  if (pipeline_ != nullptr && OrderedCommands::MayPipeline(*row)) return true;
  const Context& front = first_suspended();
  if (!suspended_in_->MayJoin(front, *row)) return false;
  // A wrong number of words is answered at once, in its place.
  return !row->AcceptsWords(words.size()) ||
         door_.ExecutorOf(*row, KindOf(front.keyspace->promise), words) == suspended_in_;
}

runtime::Task<void> Connection::RunSuspended() {
  // Owned by this frame: a command may hold on to its keyspace while the connection's map moves on.
  const auto adjusted = adjusted_;
  const Command& first = *first_suspended().command;
  running_ = (first.flags & kBlocking) == 0;
  runtime::Waits waits;
  runtime::Span span;
  if (door_.world.tracer().enabled()) {
    span.StartRequest(door_.world, waits, "redis", std::nullopt, last_command_at);
    span.SetOperation(suspended_at_.size() == 1 ? first.name : "pipeline");
    span.SetNumber("coterie.commands", suspended_at_.size());
  }
  // Other replies, such as refusals, may lie between or behind the pipeline's.
  if (pipeline_ != nullptr && suspended_at_.front() != out_.size()) DissolvePipeline();
  if (pipeline_ != nullptr) {
    // Now() does not advance during commands that never suspend.
    const Instant began = door_.world.BootNow() - (door_.world.Now() - last_command_at);
    {
      auto run = StartPipeline();  // while it exists, the pipeline cannot be reused
      run.WorkFor(&waits);
      co_await std::move(run);
    }
    waits.Begin(runtime::Waits::For::kNothing, door_.world.Now());
    FinishPipeline(door_.world.BootNow() - began, waits, span);
  }
  if (has_suspended()) co_await RunRequests(&waits, &span);
  if (tracking != nullptr) door_.tracking.AfterCommands(*this);
  if (!behind_.empty()) out_ += std::exchange(behind_, {});
  running_ = false;
}

runtime::Task<void> Connection::RunRequests(runtime::Waits* waits, runtime::Span* span) {
  std::vector<Request> requests = std::exchange(suspended_, {});
  const std::vector<std::size_t> places = std::exchange(suspended_at_, {});
  const auto waited = CommandRecords::Of(requests);
  std::vector<std::string> replies;
  if (requests.size() == 1) {
    const Command& command = *waited.front().command;
    Request& request = requests.front();
    if ((command.flags & kBlocking) != 0) blocking_words_ = request.words;
    auto run = suspended_in_->Run(std::move(request.context), std::move(request.words));
    run.WorkFor(waits);
    std::string reply;
    if ((command.flags & kBlocking) != 0) {
      in_blocking_command_ = true;
      ReleaseInputWhileBlocked();
      Reauthorize();  // users may have changed while earlier replies were sent
      reply = co_await RunWhileThere(std::move(run));
      in_blocking_command_ = false;
      blocking_words_.clear();
      if (!closing_) blocked_.ended.reset();  // it may have been answered without waiting
    } else {
      reply = co_await std::move(run);
    }
    if (command.id == CommandId::kExec) {
      std::vector<Local> locals = std::exchange(locals_, {});
      EndTransaction();
      if (!locals.empty()) reply = co_await WithLocals(std::move(reply), std::move(locals));
    }
    replies.push_back(std::move(reply));
  } else {
    auto run = suspended_in_->RunTogether(std::move(requests));
    run.WorkFor(waits);
    replies = co_await std::move(run);
  }
  const Instant now = door_.world.Now();
  const Duration took = now - last_command_at - std::exchange(blocked_.waited, {});
  waits->Begin(runtime::Waits::For::kNothing, now);
  std::size_t bytes = out_.size();
  for (std::size_t i = 0; i < replies.size(); ++i) {
    LimitReply(*waited[i].command, replies[i], 0, bytes);
    bytes += replies[i].size();
    if (replies[i].starts_with('-')) {
      ++door_.stats.errors;
      door_.records.Error(waited[i].command, replies[i]);
      span->Fail("error");  // a script chooses all of its error's text
      AddCondition(door_.world.conditions(), replies[i]);
    }
    door_.records.Answered(waited[i], took, *waits, replies[i], peer);
    door_.records.Found(*waited[i].command, replies[i]);
  }
  if (reply_mode == ReplyMode::kOn) out_ = WithReplies(out_, places, std::move(replies), bytes);
  if (reply_mode == ReplyMode::kSkip) reply_mode = ReplyMode::kOn;
}

runtime::Task<std::string> Connection::RunWhileThere(runtime::Task<std::string> run) {
  std::optional<std::string> reply;
  bool gone = false;
  runtime::Notification changed(door_.world.executor());
  runtime::Scope scope;  // destroyed before what its tasks write to
  scope.Spawn(Finish(std::move(run), &reply, &changed));
  scope.Spawn(ReadOn(&gone, &changed));
  // What it takes at once is its own, as any command's: it may have ended its side alone.
  while (!reply && !(gone && blocked())) co_await changed.Wait();
  closing_ = closing_ || !reply;
  co_return reply.value_or("");
}

runtime::Task<void> Connection::ReadOn(bool* gone, runtime::Notification* changed) {
  const std::size_t most = leaving_ ? door_.options.limits.output_bytes_max : kReadOnBytesMax;
  while (input_.unread().size() < most) {
    const std::span<char> room = input_.Room(parser_.wanted());
    Result<std::size_t> got = co_await stream_->Read(room);
    if (!got || *got == 0) {
      *gone = true;
      Unblock("");
      changed->NotifyAll();
      co_return;
    }
    input_.Commit(*got);
    input_memory_.Resize(input_memory_.bytes() + *got);
    door_.stats.input_bytes += *got;
  }
}

std::string Connection::Failed(const Command* command, std::string reply) {
  AddCondition(door_.world.conditions(), reply);
  ++door_.stats.errors;
  door_.records.Error(command, reply);
  return reply;
}

runtime::Task<void> Connection::Acknowledge() {
  std::vector<std::uint64_t> elsewhere[2];  // of channels, and of shard channels
  for (const bool shard : {false, true}) {
    std::vector<std::string> names;
    for (const Published& one : published_)
      if (one.shard == shard) names.push_back(one.channel);
    if (names.empty()) continue;
    elsewhere[shard] = co_await door_.subscribers.Receivers(std::move(names), shard);
  }
  const auto answered = [this](const Held& held, std::string_view reply) {
    door_.records.Acknowledged(*held.command, unsent_since_, reply, peer);
  };
  std::vector<std::string_view> crossed;
  if (crossings_ != nullptr && !crossings_->empty()) crossed = co_await crossings_->Run();
  std::string settled;
  std::size_t crossed_bytes = 0;
  for (const std::string_view reply : crossed) crossed_bytes += reply.size();
  if (!crossed.empty()) settled.reserve(out_.size() + std::min(crossed_bytes, kUnrefusedBytes));
  std::size_t copied = 0;
  std::size_t published = 0, answered_of[2] = {0, 0};
  std::size_t crossing = 0;
  for (std::size_t i = 0; i < held_.size(); ++i) {
    const Held held = held_[i];
    if (held.crossed) {
      settled.append(out_, copied, held.begin - copied);
      copied = held.end;
      const std::string_view reply = crossed[crossing++];
      answered(held, reply);
      if (reply.starts_with('-')) {
        settled += Failed(held.command, std::string(reply));
      } else {
        AppendCrossed(*held.command, reply, settled);
      }
      continue;
    }
    if (held.published) {
      settled.append(out_, copied, held.begin - copied);
      const Published& one = published_[published++];
      const std::uint64_t took = one.here + elsewhere[one.shard][answered_of[one.shard]++];
      Reply(settled).Integer(static_cast<std::int64_t>(took));
      copied = held.end;
      answered(held, "+");
      continue;
    }
    Status status = Ok();
    if (!door_.directory.cells()->IsAcknowledged(held.ticket))
      status = co_await door_.directory.cells()->Acknowledged(held.ticket, context_.deadline);
    if (status) {
      answered(held, "+");
      continue;
    }
    settled.append(out_, copied, held.begin - copied);
    std::string refusal;
    Reply(refusal, context_.protocol).Error(status.error());
    answered(held, refusal);
    settled += Failed(held.command, std::move(refusal));
    copied = held.end;
  }
  if (!crossed.empty()) crossings_->Release();
  held_.clear();
  published_.clear();
  if (copied == 0 && settled.empty()) co_return;
  settled.append(out_, copied);
  out_ = std::move(settled);
}

runtime::Task<void> Connection::Run() {
  while (!closing_ && !leaving_) {
    if (residence_ != nullptr && MayMigrate()) {
      co_await LiveElsewhere();
      if (closing_) break;
    } else {
      bool admitted = SettleInput();
      if (!admitted) admitted = co_await AdmitLargeRequest();
      if (closing_) break;
      if (admitted) {
        reading_ = true;
        Result<std::size_t> got = co_await stream_->Read(input_.Room(parser_.wanted()));
        reading_ = false;
        if (!got || *got == 0) break;
        input_.Commit(*got);
        CountInput();
        door_.stats.input_bytes += *got;
      }
    }
    for (Stop stop = Stop::kBound; stop != Stop::kInputEnd && stop != Stop::kClosing;) {
      const std::uint64_t pushed = door_.publisher.pushed_bytes();
      stop = RunBatch();
      const bool fanned_out = door_.publisher.pushed_bytes() - pushed > kPushedInBatchBytes;
      if (stop == Stop::kSuspended) {
        const bool overdue = door_.world.Now() - unsent_since_ > kReplyPatience;
        const bool may_wait = (first_suspended().command->flags & kBlocking) != 0;
        const bool crossing = crossings_ != nullptr && !crossings_->empty();
        if (overdue || may_wait || crossing) co_await SettleEarlier();
        input_.Shrink();  // the commands have copies of their arguments
        co_await RunSuspended();
        if (door_.world.Now() != last_command_at) continue;
        // Reads may have run without suspending. A deep pipeline must not keep the reactor, and
        // sending is cheaper after all ready connections have run, as it evicts the CPU's caches.
        if (input_.unread().empty()) {
          co_await runtime::Yield(door_.world.executor());
        } else {
          co_await YieldToOtherClients(&door_.world.executor());
        }
        continue;
      }
      co_await Settle();
      if (stop == Stop::kLeaving) {
        leaving_ = true;
        break;
      }
      if (stop == Stop::kPaused) co_await door_.pause.over.WaitUntil(door_.pause.until);
      if (stop == Stop::kBound) co_await YieldToOtherClients(&door_.world.executor());
      if (fanned_out) co_await door_.world.memory().messages().Pace(door_.world.executor());
    }
    if (residence_ != nullptr) NoteRead();
  }
  if (away()) co_return;
  request_wait_.reset();
  if (!leaving_) input_ = {};
  input_memory_.Resize(input_.unread().size());
  if (!out_.empty()) co_await Settle();
  bool gone = false;
  runtime::Notification changed(door_.world.executor());
  runtime::Scope reading;  // a client may write all before it takes any reply
  if (leaving_ && writing_) reading.Spawn(ReadOn(&gone, &changed));
  while (writing_) {
    const bool taken = co_await AwaitTaken();
    if (!taken) break;
  }
  if (leaving_ && !closing_) co_return;
  reading.Cancel();
  if (lingering_) co_await Linger();
  stream_->Close();
}

}  // namespace coterie::door::redis
