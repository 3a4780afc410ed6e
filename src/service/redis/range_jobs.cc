#include "service/redis/range_jobs.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/random.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/places.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/array_index.h"
#include "model/redis/words/command_keys.h"
#include "node/kind/ranges.h"

namespace coterie::redis::ordered {
namespace {

using node::RangeTransaction;
using runtime::Task;

/// Where commands name elements of their key: every `step`-th word from `first` on; 0: that alone.
struct NamedElements {
  CommandId id;
  std::size_t first, step;
};
constexpr NamedElements kElements[] = {
    {CommandId::kHget, 2, 0},         {CommandId::kHmget, 2, 1},
    {CommandId::kHset, 2, 2},         {CommandId::kHmset, 2, 2},
    {CommandId::kHsetnx, 2, 0},       {CommandId::kHdel, 2, 1},
    {CommandId::kHexists, 2, 0},      {CommandId::kHstrlen, 2, 0},
    {CommandId::kHincrby, 2, 0},      {CommandId::kSadd, 2, 1},
    {CommandId::kSrem, 2, 1},         {CommandId::kSismember, 2, 0},
    {CommandId::kSmismember, 2, 1},   {CommandId::kZscore, 2, 0},
    {CommandId::kZmscore, 2, 1},      {CommandId::kZadd, 3, 2},
    {CommandId::kZincrby, 3, 0},      {CommandId::kZrem, 2, 1},
    {CommandId::kHincrbyfloat, 2, 0}, {CommandId::kHexpire, 5, 1},
    {CommandId::kHexpireat, 5, 1},    {CommandId::kHpexpire, 5, 1},
    {CommandId::kHpexpireat, 5, 1},   {CommandId::kHpersist, 4, 1},
    {CommandId::kHttl, 4, 1},         {CommandId::kHpttl, 4, 1},
    {CommandId::kHexpiretime, 4, 1},  {CommandId::kHpexpiretime, 4, 1},
    {CommandId::kHgetdel, 4, 1},      {CommandId::kHgetex, 4, 1},
    {CommandId::kHsetex, 4, 2},       {CommandId::kArget, 2, 0},
    {CommandId::kArmget, 2, 1},       {CommandId::kArset, 2, 0},
    {CommandId::kArmset, 2, 2},       {CommandId::kArdel, 2, 1}};

/// Between which words the elements are. FIELDS may stand anywhere among a command's options.
std::pair<std::size_t, std::size_t> ElementWords(const NamedElements& named, Words words) {
  if (FieldExpiryHandler(named.id) == nullptr) return {named.first, words.size()};
  for (std::size_t i = 2; i + 2 < words.size(); ++i) {
    if (!IsWord(words[i], "fields")) continue;
    const auto count = static_cast<std::size_t>(ParseInteger(words[i + 1]).value_or(0));
    return {i + 2, i + 2 + std::min(count * named.step, words.size() - i - 2)};
  }
  return {0, 0};
}

/// What commands are about, as far as their words say: read together, it is mostly all they need.
struct Expected {
  std::set<std::string> keys;
  std::vector<std::string> elements;
  std::vector<std::string> deadlines;  ///< of those that are fields: few hashes have any

  void Add(const QueuedCommand& queued) {
    const std::vector<std::string_view> words(queued.words.begin(), queued.words.end());
    if (!queued.command->AcceptsWords(words.size())) return;
    for (const std::size_t place : KeyPositions(*queued.command, words).value_or(Places())) {
      keys.emplace(words[place]);
    }
    const auto found = std::ranges::find(kElements, queued.command->id, &NamedElements::id);
    if (found == std::end(kElements)) return;
    const Identity owner = Identity::OfName(words[1]);
    const auto [first, end] = ElementWords(*found, words);
    for (std::size_t i = first; i < end; i += found->step) {
      const auto index = queued.command->group == "array" ? ArrayIndexOf(words[i]) : std::nullopt;
      elements.push_back(ElementRecord(owner, index ? EncodePosition(*index) : words[i]));
      if (queued.command->group == "hash") deadlines.push_back(DeadlineRecord(owner, words[i]));
      if (found->step == 0) return;
    }
  }

 private:
  using Places = std::vector<std::size_t>;
};

bool Deletes(const Job& job) {
  const CommandId id = job.commands.empty() ? CommandId::kExec : job.commands.front().command->id;
  return !job.exec && (id == CommandId::kDel || id == CommandId::kUnlink);
}

std::vector<Job> Alone(Job job) {
  std::vector<Job> jobs;
  jobs.push_back(std::move(job));
  return jobs;
}

// Every change of a key writes one of these records.
Task<Status> LockKeyAndRun(RangeTransaction* transaction, const std::string* key,
                           const node::Ranges::Body* body) {
  std::vector<std::string> head = {PlaceOfKey(*key), PlaceOf(HeaderRecord(*key)),
                                   PlaceOf(ExpiryRecord(*key))};
  COT_CO_TRY(
      co_await transaction->Lock(std::move(head), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  co_return co_await (*body)(*transaction);
}

}  // namespace

RangeJobs::RangeJobs(runtime::World& world, Cursors& cursors, Scripting& scripting,
                     std::function<node::Ranges*()> ranges, std::string keyspace)
    : world_(world),
      cursors_(cursors),
      scripting_(scripting),
      ranges_(std::move(ranges)),
      keyspace_(std::move(keyspace)) {
  scope_.Spawn(runtime::RunJob(
      &world_, ExpiryJobOf(keyspace_), [this] { return ExpireSome(); }, kIdleCheckInterval));
}

Task<Result<clock::HybridTime>> RangeJobs::Transact(node::Ranges::Body body, Instant deadline) {
  node::Ranges* const ranges = ranges_();
  if (ranges == nullptr) co_return Fail(ErrorCode::kNotReplica, "no transactions are served here");
  auto done = co_await ranges->Run(keyspace_, std::move(body), deadline);
  co_return done;
}

Result<RangeJobs::Decided> RangeJobs::Execute(const Records& records, const std::vector<Job>& jobs,
                                              const std::set<std::string>& overdue, Draw& draw) {
  Random random(draw.seed);
  Objects objects(records, {draw.now_ms, database, random, cursors_, &scripting_});
  objects.fresh = true;
  objects.dates = &draw.dates;
  Decided decided;
  for (const std::string& key : overdue) objects.Find(key);
  std::size_t reply_bytes = 0;
  for (const Job& job : jobs) {
    if (!overdue.empty() || objects.kv().error()) break;
    const bool as_watched = std::ranges::all_of(job.watched, [&](const Watched& one) {
      return (objects.Find(one.key).type != ObjectType::kNone) == one.version.exists;
    });
    decided.replies.emplace_back();
    if (as_watched) {
      decided.replies.back() = RunCommands(objects, job);
    } else {
      Reply(decided.replies.back(), job.protocol).NullArray();
    }
    reply_bytes += decided.replies.back().size();
    if (reply_bytes > kReplyBytesMax) objects.kv().Refuse(ReplyTooLarge());  // each is run alone
  }
  if (!overdue.empty() || !objects.overdue.empty()) decided.overdue = std::move(objects.overdue);
  if (decided.overdue && overdue.empty()) return decided;
  const KeyRange expiries = Expiries();
  COT_TRY(objects.kv().VisitWrites([&](const std::string& record, const auto& value) {
    decided.writes.emplace_back(PlaceOf(record), value);
    const bool expires = value && record.starts_with(expiries.begin);
    const auto expiry = expires ? DecodeExpiry(*value) : std::nullopt;
    if (!expiry) return;
    decided.expires_at_ms = std::min(decided.expires_at_ms, expiry->due_ms());
  }));
  decided.messages = std::move(objects.messages);
  decided.expired_keys = objects.expired_keys;
  return decided;
}

/// Whoever wrote a watched key wrote what says what it is.
Task<Result<bool>> RangeJobs::IsAsWatched(RangeTransaction* transaction,
                                          const std::vector<Watched>* watched) {
  std::map<std::int64_t, std::vector<txn::Span>> spans;  // by when they were looked at
  for (const Watched& one : *watched) {
    KeyRange head = PlacesOfHead(one.key);
    txn::Span& span = spans[one.version.string].emplace_back();
    span.set_begin(std::move(head.begin));
    span.set_end(std::move(head.end));
  }
  for (auto& [since, all] : spans) {
    if (COT_ORDERED_MUTANT(kWatchNothing)) break;
    const clock::HybridTime then(static_cast<std::uint64_t>(since));
    COT_CO_ASSIGN(const bool same, co_await transaction->SameSince(std::move(all), then));
    if (!same) co_return false;
  }
  co_return true;
}

Task<Status> RangeJobs::Try(RangeTransaction* transaction, const std::vector<Job>* jobs,
                            const std::set<std::string>* overdue, Decided* decided) {
  Expected expected;
  for (const Job& job : *jobs) {
    for (const QueuedCommand& queued : job.commands) expected.Add(queued);
    for (const Watched& one : job.watched) expected.keys.insert(one.key);
  }
  ReadRecords records(world_, sample_indexes_);
  COT_CO_TRY(
      co_await records.Expect(transaction, std::move(expected.keys), std::move(expected.elements)));
  const Job& first = jobs->front();
  COT_CO_ASSIGN(const bool as_watched, co_await IsAsWatched(transaction, &first.watched));
  if (!as_watched) {
    *decided = {};
    Reply(decided->replies.emplace_back(), first.protocol).NullArray();
    co_return Ok();
  }
  Draw draw{.now_ms = DateMilliseconds(world_), .seed = world_.random().Next()};
  WorkingMemory memory(world_, first.memory);
  for (;;) {
    COT_CO_TRY(memory.Reserve(kRequestCopies * records.bytes()));
    std::optional<NotRead> missing;
    try {
      COT_CO_ASSIGN(*decided, Execute(records, *jobs, *overdue, draw));
    } catch (const NotRead& lacks) {
      missing = lacks;
    }
    if (!missing) break;
    const auto& deadlines = expected.deadlines;
    if (std::ranges::find(deadlines, missing->range.begin) != deadlines.end()) {
      COT_CO_TRY(co_await records.Expect(transaction, {}, std::exchange(expected.deadlines, {})));
      continue;
    }
    COT_CO_TRY(co_await records.Read(transaction, std::move(*missing)));
  }
  std::size_t reply_bytes = 0;
  for (const std::string& reply : decided->replies) reply_bytes += reply.size();
  COT_CO_TRY(memory.Reserve(reply_bytes));
  for (auto& [place, value] : decided->writes) {
    COT_CO_TRY(value ? transaction->Put(std::move(place), std::move(*value))
                     : transaction->Remove(std::move(place)));
  }
  co_return Ok();
}

Task<Result<RangeJobs::Done>> RangeJobs::Decide(const std::vector<Job>* jobs) {
  auto done = co_await DecideOnce(jobs);
  if (done || jobs->size() > 1 || !IsOfOneJob(done.error())) co_return done;
  // Perhaps it has found something expired that is too large to go with it.
  Expected expected;
  for (const QueuedCommand& queued : jobs->front().commands) expected.Add(queued);
  bool removed = false;
  for (const std::string& key : expected.keys) {
    COT_CO_ASSIGN(const bool one, co_await RemoveLarge(key, /*live=*/false));
    removed = removed || one;
  }
  if (removed) done = co_await DecideOnce(jobs);
  co_return done;
}

Task<Result<RangeJobs::Done>> RangeJobs::DecideOnce(const std::vector<Job>* jobs) {
  Decided decided;
  std::set<std::string> overdue;
  const auto body = [this, jobs, &overdue, &decided](RangeTransaction& transaction) {
    const RequestAccount& memory = jobs->front().memory;
    if (memory.world == &world_) transaction.ChargeTo(*memory.account);
    return Try(&transaction, jobs, &overdue, &decided);
  };
  const Instant deadline = std::ranges::max_element(*jobs, {}, &Job::deadline)->deadline;
  for (;; overdue = std::move(*decided.overdue)) {
    auto at = co_await Transact(body, deadline);
    if (!at && !overdue.empty()) at.error().outcome = Outcome::kNotApplied;  // as for the jobs
    if (!at) co_return std::unexpected(std::move(at.error()));
    passes_.Expect(decided.expires_at_ms);
    SendMessages(scripting_, std::move(decided.messages));
    if (scripting_.publishing.expired) scripting_.publishing.expired(decided.expired_keys);
    if (!decided.overdue) co_return Done{std::move(decided.replies), *at};
  }
}

Task<Result<std::string>> RangeJobs::RunIn(RangeTransaction* transaction, QueuedCommand command,
                                           std::optional<RequestAccount> memory) {
  std::vector<Job> jobs(1);
  jobs.front().commands.push_back(std::move(command));
  jobs.front().memory.exempt = true;  // the transaction's owner has an account of its own
  if (memory) jobs.front().memory = std::move(*memory);
  Decided decided;
  for (std::set<std::string> overdue;; overdue = std::move(*decided.overdue)) {
    COT_CO_TRY(co_await Try(transaction, &jobs, &overdue, &decided));
    passes_.Expect(decided.expires_at_ms);
    if (!decided.overdue) co_return std::move(decided.replies.front());
  }
}

Task<Status> RangeJobs::RunLocked(std::string key, node::Ranges::Body body, RequestAccount memory,
                                  Instant deadline) {
  const auto locked = [&](RangeTransaction& transaction) {
    if (memory.world == &world_) transaction.ChargeTo(*memory.account);
    return LockKeyAndRun(&transaction, &key, &body);
  };
  COT_CO_TRY(co_await Transact(locked, deadline));
  co_return Ok();
}

Task<std::vector<std::string>> RangeJobs::RunAll(std::vector<Job> jobs) {
  auto done = co_await Decide(&jobs);
  if (done) co_return std::move(done->replies);
  PipelineReplies replies(world_, jobs.front().memory);
  const bool of_one = IsOfOneJob(done.error());
  for (Job& job : jobs) {
    if (replies.RefuseIfFull()) continue;
    std::vector<std::string> reply = {Encoded(done.error(), job.protocol)};
    if (of_one && jobs.size() > 1) {
      reply = co_await RunAll(Alone(std::move(job)));
    } else if (of_one && Deletes(job)) {
      reply.front() = co_await Delete(std::move(job), done.error());
    }
    replies.Add(std::move(reply.front()));
  }
  co_return replies.Take();
}

Task<Result<std::vector<Watched>>> RangeJobs::Watch(std::vector<std::string> keys,
                                                    Instant deadline) {
  Job job{.deadline = deadline, .exec = true};
  for (const std::string& key : keys) {
    job.commands.push_back({&RowOf(CommandId::kExists), {"EXISTS", key}});
  }
  const std::vector<Job> jobs = Alone(std::move(job));
  COT_CO_ASSIGN(const Done done, co_await Decide(&jobs));
  const auto there = ElementsOf(done.replies.front());
  std::vector<Watched> watched;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const bool exists = there && i < there->size() && (*there)[i] == ":1\r\n";
    const auto at = static_cast<std::int64_t>(done.at.value);
    watched.push_back({std::move(keys[i]), {.string = at, .exists = exists}});
  }
  co_return watched;
}

}  // namespace coterie::redis::ordered
