#include "txn/testing/simulated_ranges.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <iterator>
#include <set>
#include <utility>

#include "base/assert.h"

namespace coterie::txn::testing {
namespace {

constexpr std::int64_t kEpochMs = 1'700'000'000'000;
constexpr std::int64_t kPatienceUs = 50'000;
constexpr std::int64_t kTimeoutUs = 150'000;

std::vector<std::int64_t> ListOf(std::string_view text) {
  std::vector<std::int64_t> list;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(','), text.size());
    std::from_chars(text.data(), text.data() + end, list.emplace_back());
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return list;
}

}  // namespace

SimulatedRanges::SimulatedRanges(std::uint64_t seed, Workload workload)
    : random_(seed),
      nodes_(3),
      hands_over_locks_(seed % 2 == 0),
      all_lock_(workload == Workload::kLocking),
      streams_(workload == Workload::kStreaming),
      cancels_(workload == Workload::kCancelling),
      guards_reads_(workload == Workload::kGuarded),
      deletes_(workload == Workload::kDeleting) {
  calm_ = (random_.Chance(0.2) && !deletes_) || all_lock_;
  const std::array levels = {Isolation::kSerializable, Isolation::kSerializable,
                             Isolation::kSnapshot, Isolation::kReadCommitted};
  options_.isolation = levels[random_.Below(levels.size())];
  if (guards_reads_) options_.isolation = Isolation::kSnapshot;
  // Small ones are large ones, sometimes.
  if (random_.Chance(0.5)) {
    options_.sizes = {.final_keys = 1, .piece_keys = 1, .piece_bytes = 100, .pieces = 2};
  }
  const bool skewed = random_.Chance(0.5);
  for (Node& node : nodes_) node.skew_ms = skewed ? random_.Between(-200, 200) : 0;
  loss_ = !calm_ && random_.Chance(0.5) ? 0.02 : 0;
  const std::uint64_t shards = 1 + random_.Below(3);
  for (std::uint64_t n = 0; n < shards; ++n) {
    routes_.shards.push_back({.id = ShardId(n),
                              .epoch = {},
                              .replicas = {},
                              .begin = n == 0 ? "" : KeyAt(n * kKeys / shards)});
  }
  for (const placement::Shard& part : routes_.shards) {
    Shard& shard =
        *shards_.emplace_back(std::make_unique<Shard>(part.begin, routes_.EndOf(part.begin)));
    SetNeighbours(shard.store, [this, &shard](const Request& command) { OnMoved(shard, command); });
    COT_ASSERT(shard.store.Load(shard.engine).has_value());
    shard.node = random_.Below(nodes_.size());
    shard.gate.Lead(Tick(shard.node));
  }
}

SimulatedRanges& SimulatedRanges::UseKeyLists() {
  uses_lists_ = true;
  options_.sizes.list_entries = 1;
  options_.sizes.exact_locks = 0;
  return *this;
}

void SimulatedRanges::At(std::int64_t delay_us, std::function<void()> what) {
  events_.emplace(now_us_ + delay_us, std::move(what));
}

void SimulatedRanges::RunUntil(std::int64_t us) {
  constexpr std::size_t kEventsMax = 2'000'000;  // some 20 times what a run needs
  while (too_long_.empty() && !events_.empty() && events_.begin()->first <= us) {
    if (++happened_ == kEventsMax) too_long_ = "it never ends";
    auto event = events_.extract(events_.begin());
    now_us_ = event.key();
    event.mapped()();
  }
  now_us_ = us;
}

clock::HybridTime SimulatedRanges::Tick(std::size_t node) {
  const std::int64_t ms = kEpochMs + now_us_ / 1000 + nodes_[node].skew_ms;
  return nodes_[node].clock.Next({ms * 1'000'000, ms * 1'000'000, true});
}

void SimulatedRanges::Hear(std::size_t node, clock::HybridTime seen) {
  const std::int64_t ns = static_cast<std::int64_t>(clock::PhysicalMs(seen)) * 1'000'000;
  COT_ASSERT(nodes_[node].clock.Observe(seen, {ns, ns, true}).has_value());
}

// -- coordinators ------------------------------------------------------------------------

check::ListTransaction SimulatedRanges::Planned(std::size_t client) {
  check::ListTransaction record{.process = client, .steps = {}};
  std::set<std::string> keys;
  for (std::uint64_t n = 1 + random_.Below(4); n > 0; --n) {
    const std::string key = KeyAt(random_.Below(kKeys));
    // At kReadCommitted a key may be seen twice, and otherwise.
    const bool again = !keys.insert(key).second;
    if (again && options_.isolation == Isolation::kReadCommitted) continue;
    const bool append = random_.Chance(0.5);
    record.steps.push_back(
        {.key = key, .append = append, .element = append ? next_element_++ : 0, .seen = {}});
  }
  if (calm_) std::ranges::sort(record.steps, {}, &check::ListTransaction::Step::key);
  return record;
}

void SimulatedRanges::Begin(std::size_t client) {
  if (stopping_) return;
  if (deletes_) return BeginTransfer(client);
  check::ListTransaction record = Planned(client);
  std::optional<ScanPart> scan;
  if (random_.Chance(0.1)) {
    record.steps.clear();
    for (std::uint64_t n = 0; n < kKeys; ++n) record.steps.push_back({.key = KeyAt(n), .seen = {}});
    scan = {.limit = static_cast<std::uint32_t>(random_.Below(4)), .reverse = random_.Chance(0.5)};
    if (uses_lists_) scan->end = KeyAt(kKeys);  // a list has no open spans
    if (options_.isolation != Isolation::kReadCommitted && random_.Chance(0.5)) {
      record.steps.insert(record.steps.begin(), {.key = KeyAt(random_.Below(kKeys)),
                                                 .append = true,
                                                 .element = next_element_++,
                                                 .seen = {}});
    }
  }
  const std::size_t node = random_.Below(nodes_.size());
  Id id = NewId(node);
  options_.coordinator = node + 1;
  const std::uint64_t number = id.number();
  auto running = std::make_shared<Running>(
      Running{.transaction = Transaction(std::move(id), routes_, options_),
              .record = std::move(record),
              .scan = std::move(scan)});
  running_[number] = running;
  running->client = client;
  running->node = node;
  Start(std::move(running));
}

void SimulatedRanges::Start(RunningPtr running) {
  running->record.invoke_ns = now_us_ * 1000;
  At(1'000'000, [this, running] { Beat(running); });
  // Nobody waits for ever. What was not recorded yet never will be.
  At(8'000'000, [this, running] {
    using enum check::Operation::Outcome;
    if (!running->told && calm_) too_long_ = "nobody was in the way of one that took 8 s";
    Tell(*running, running->transaction.deciding() || running->in_steps ? kUnknown : kFailed);
    if (!running->transaction.finished()) running->dead = true;
  });
  if (!calm_ && random_.Chance(0.1)) {
    At(random_.Between(0, 30'000), [this, running] {
      running->dead = true;
      Tell(*running, check::Operation::Outcome::kUnknown);
    });
  }
  Go(running);
}

void SimulatedRanges::Beat(const RunningPtr& running) {
  if (running->dead || running->transaction.finished()) return;
  running->transaction.Beat();
  Go(running);
  At(1'000'000, [this, running] { Beat(running); });
}

void SimulatedRanges::Tell(Running& running, check::Operation::Outcome outcome) {
  if (std::exchange(running.told, true)) return;
  using enum check::Operation::Outcome;
  committed_ += outcome == kOk;
  restarted_ += outcome == kFailed;
  streamed_ += outcome == kOk && running.transaction.streams();
  refused_conditions_ += !running.transaction.existing_key().empty();
  running.record.outcome = outcome;
  running.record.return_ns = outcome == kUnknown ? check::kNever : now_us_ * 1000;
  history_.push_back(running.record);
  if (outcome == kOk) std::ranges::copy(running.locks, std::back_inserter(committed_locks_));
  if (outcome == kFailed && options_.isolation != Isolation::kReadCommitted) NoteShown(running);
  const std::size_t client = running.client;
  At(random_.Between(0, 10'000), [this, client] { Begin(client); });
}

/// Also one that is sent back has seen one moment: its client may have decided by that.
void SimulatedRanges::NoteShown(const Running& running) {
  check::ListTransaction reader{.process = running.client,
                                .invoke_ns = running.record.invoke_ns,
                                .return_ns = running.record.return_ns,
                                .outcome = check::Operation::Outcome::kOk,
                                .steps = {}};
  for (const auto& [key, list] : running.shown) reader.steps.push_back({.key = key, .seen = list});
  if (!reader.steps.empty()) history_.push_back(std::move(reader));
}

std::string SimulatedRanges::CheckLockExclusion() const {
  for (const HeldLock& a : committed_locks_) {
    for (const HeldLock& b : committed_locks_) {
      const bool at_once = a.from_us < b.until_us && b.from_us < a.until_us;
      if (at_once && a.holder != b.holder && a.key == b.key && Exclude(a.mode, b.mode)) {
        return fmt::format("two transactions held conflicting locks on {} at {} us and committed",
                           a.key, std::max(a.from_us, b.from_us));
      }
    }
  }
  return "";
}

void SimulatedRanges::DoNext(Running& running) {
  using Doing = Running::Doing;
  Transaction& transaction = running.transaction;
  transaction.BeginStatement();
  const auto& step = running.record.steps[running.step];
  if (running.scan && !step.append) {
    running.doing = Doing::kReading;
    return transaction.Read(*running.scan);
  }
  // A blind write of a list with one element is an append, provided that the key is absent.
  const bool last = running.step + 1 == running.record.steps.size();
  if (step.append && last && !calm_ && !transaction.streams() &&
      !running.shown.contains(step.key) && random_.Chance(0.05)) {
    COT_ASSERT(transaction.PutIfAbsent(step.key, std::to_string(step.element)).has_value());
    ++running.step;
    return;
  }
  if (!MustLock(step) && random_.Chance(0.7)) return ReadNext(running);
  running.doing = Doing::kLocking;
  const LockMode writes = random_.Chance(0.5) ? LockMode::kExclusive : LockMode::kNoKeyUpdate;
  // Some lock a key exclusively and leave it as it is, like SELECT FOR UPDATE.
  const LockMode mode =
      step.append || (all_lock_ && random_.Chance(0.5)) ? writes : LockMode::kShared;
  running.asked_mode = mode;
  if (uses_lists_ && all_lock_ && mode == LockMode::kShared) {
    transaction.SetLockPolicy({.may_escalate = true});
    running.asked_mode = LockMode::kKeyShare;  // which is all that a range lock amounts to
  }
  if (cancels_ && random_.Chance(0.5)) {
    transaction.SetLockPolicy({.only_absent = !step.append, .queue = Lock::BEHIND_READY});
  }
  const std::array all = {IfLocked::kWait, IfLocked::kWait, IfLocked::kFail, IfLocked::kSkip};
  COT_ASSERT(
      transaction.Lock({step.key}, running.asked_mode, all[random_.Below(all.size())]).has_value());
}

bool SimulatedRanges::DoLarge(Running& running) {
  if (!streams_) return false;
  if (running.detour) {
    GoOnWithDetour(running);
    return true;
  }
  if (BeginDetour(running)) return true;
  Transaction& transaction = running.transaction;
  if (transaction.writes().empty() || random_.Chance(0.5)) return false;
  Span span;
  if (random_.Chance(0.3)) span.set_begin(KeyAt(random_.Below(kKeys)));
  transaction.Flush(span, Tick(running.node));
  return true;
}

/// So that nobody is faster.
bool SimulatedRanges::MustLock(const check::ListTransaction::Step& step) const {
  return all_lock_ || (calm_ && step.append && options_.isolation == Isolation::kReadCommitted);
}

/// The next key, and sometimes those of the steps after it, as far as they are others.
void SimulatedRanges::ReadNext(Running& running) {
  running.doing = Running::Doing::kReading;
  const auto& steps = running.record.steps;
  std::set<std::string> keys;
  std::vector<ScanPart> parts;
  for (std::size_t n = running.step; n < steps.size() && (!running.scan || parts.empty()); ++n) {
    const bool stops = n > running.step && (MustLock(steps[n]) || random_.Chance(0.5));
    if (stops || !keys.insert(steps[n].key).second) break;
    parts.push_back({.begin = steps[n].key, .end = steps[n].key + '\0', .limit = 1});
  }
  running.reads_keys = uses_lists_ && random_.Chance(0.5);
  if (!running.reads_keys) return running.transaction.Read(std::move(parts), Tick(running.node));
  std::vector<std::string> listed(parts.size());
  std::ranges::transform(parts, listed.begin(), &ScanPart::begin);
  running.transaction.ReadKeys(std::move(listed), Tick(running.node));
}

/// The step is then done again.
void SimulatedRanges::CancelSoon(const RunningPtr& running) {
  At(random_.Between(0, 10'000), [this, running] {
    if (running->dead || running->doing == Running::Doing::kNothing ||
        !running->transaction.Cancel())
      return;
    ++cancelled_;
    running->reads_keys = false;
    running->doing = Running::Doing::kNothing;
    Go(running);
  });
}

void SimulatedRanges::TakeLocked(Running& running) {
  const auto locked = running.transaction.TakeLocked();
  if (locked && !locked->empty()) {
    if (locked->front().unlocked) return TakeList(running, locked->front().value.value_or(""));
    running.locks.push_back(
        {running.transaction.id().number(), locked->front().key, running.asked_mode, now_us_});
    if (running.asked_mode != LockMode::kKeyShare)
      return TakeList(running, locked->front().value.value_or(""));
  }
  running.record.steps.erase(running.record.steps.begin() +
                             static_cast<std::ptrdiff_t>(running.step));
}

void SimulatedRanges::TakePage(Running& running) {
  if (std::exchange(running.reads_keys, false)) {
    for (const auto& value : running.transaction.TakeValues())
      TakeList(running, value.value_or(""));
    return;
  }
  std::vector<ScanPage> pages = running.transaction.TakePages();
  if (!running.scan || running.record.steps[running.step].append) {
    for (const ScanPage& one : pages) {
      TakeList(running, one.items.empty() ? "" : one.items.front().value());
    }
    return;
  }
  ScanPage& page = pages.front();
  for (const Item& item : page.items) running.scanned[item.key()] = item.value();
  (running.scan->reverse ? running.scan->end : running.scan->begin) = page.next;
  if (!page.next.empty()) return;
  for (auto& step : running.record.steps) {
    if (step.append) continue;
    step.seen = ListOf(running.scanned[step.key]);
    running.shown.try_emplace(step.key, step.seen);
  }
  running.step = running.record.steps.size();
}

/// An append is a read of the list and a write of a longer one.
void SimulatedRanges::TakeList(Running& running, const std::string& list) {
  auto& step = running.record.steps[running.step++];
  running.shown.try_emplace(step.key, ListOf(list));
  if (!step.append) {
    step.seen = ListOf(list);
    return;
  }
  const std::string longer = fmt::format("{}{}{}", list, list.empty() ? "" : ",", step.element);
  Transaction& transaction = running.transaction;
  COT_ASSERT(transaction.Put(step.key, longer).has_value());
  running.own[step.key] = longer;
  if (random_.Chance(0.8)) return;
  // Something else, which it thinks better of.
  const std::uint64_t savepoint = transaction.Mark();
  COT_ASSERT(transaction.Put(step.key, longer + ",-1").has_value());
  COT_ASSERT(transaction.Put(KeyAt(random_.Below(kKeys)), "-2").has_value());
  while (!transaction.GoBackSome(savepoint, 1)) {
  }
  COT_ASSERT(transaction.UnlockSome(savepoint));  // it has locked nothing since
  if (random_.Chance(0.5)) transaction.Release(savepoint);
}

void SimulatedRanges::Go(const RunningPtr& running) {
  using Doing = Running::Doing;
  Transaction& transaction = running->transaction;
  while (!running->dead && !running->told && !running->in_steps &&
         transaction.fate() == Fate::kOpen && !transaction.busy()) {
    const Doing done = std::exchange(running->doing, Doing::kNothing);
    if (done == Doing::kReading) TakePage(*running);
    if (done == Doing::kLocking) TakeLocked(*running);
    if (DoLarge(*running)) continue;
    if (running->step == running->record.steps.size()) {
      for (HeldLock& lock : running->locks) lock.until_us = now_us_;
      GuardReads(*running);
      GoesInSteps(*running) ? PrepareFirst(running) : transaction.Commit(Tick(running->node));
    } else {
      DoNext(*running);
      if (cancels_ && random_.Chance(0.3)) CancelSoon(running);
    }
  }
  while (running->next && !running->dead &&
         (!transaction.busy() || transaction.fate() != Fate::kOpen)) {
    std::exchange(running->next, {})();
  }
  const bool open = transaction.fate() == Fate::kOpen || transaction.fate() == Fate::kPrepared;
  if (!open && !running->dead) {
    using enum check::Operation::Outcome;
    const bool spared =
        calm_ && !borders_change_ && options_.isolation == Isolation::kReadCommitted;
    if (spared && transaction.fate() == Fate::kRestart) {
      too_long_ = "one at read committed had to begin anew, though it had locked all it wrote";
    }
    Tell(*running, transaction.fate() == Fate::kCommitted ? kOk
                   : transaction.fate() == Fate::kRestart ? kFailed
                                                          : kUnknown);
  }
  if (transaction.unsettled() && !std::exchange(running->settling, true)) SettleLater(running);
  for (Transaction::Call& call : transaction.TakeCalls()) Deliver(running, std::move(call));
}

void SimulatedRanges::SettleLater(const RunningPtr& running) {
  At(random_.Between(0, 10'000), [this, running] {
    if (running->dead) return;
    running->transaction.Settle();
    Go(running);
  });
}

void SimulatedRanges::Deliver(const RunningPtr& running, Transaction::Call call) {
  call.request.set_clock(Tick(running->node).value);
  lists_ += !call.request.read().list().empty();
  const std::uint64_t number = call.number;
  const auto lost = [this, running, number](Outcome outcome) {
    if (running->dead) return;
    running->transaction.Lost(number, outcome);
    Go(running);
  };
  // Whoever hears nothing for long gives the call up; should an answer come all the same, it is of
  // something that is over.
  At(kTimeoutUs, [lost] { lost(Outcome::kUnknown); });
  if (random_.Chance(loss_)) return;
  if (call.coordinator != 0) {
    return At(random_.Between(100, 3000), [this, running, number, lost, request = call.request] {
      AskCoordinator(request, [this, running, number, lost](std::optional<Reply> reply, Outcome) {
        At(random_.Between(100, 3000), [this, running, number, lost, reply] {
          if (!reply) return lost(Outcome::kNotApplied);
          if (running->dead) return;
          running->transaction.Step(number, *reply);
          Go(running);
        });
      });
    });
  }
  // What may be asked twice may also come twice.
  const bool once = call.request.has_write() && call.request.write().final();
  const int copies = loss_ > 0 && !once && random_.Chance(0.05) ? 2 : 1;
  for (int copy = 0; copy < copies; ++copy) {
    const std::int64_t way = random_.Between(100, copy == 0 ? 3000 : 400'000);
    At(way, [this, running, number, lost, shard = call.shard, request = call.request] {
      const Answer answer = [this, running, number, lost](std::optional<Reply> reply,
                                                          Outcome outcome) {
        if (random_.Chance(loss_)) return;
        At(random_.Between(100, 3000), [this, running, number, lost, reply, outcome] {
          if (!reply) return lost(outcome);
          if (running->dead) return;
          Hear(running->node, clock::HybridTime(reply->clock()));
          running->transaction.Step(number, *reply);
          Go(running);
        });
      };
      const std::int64_t until = now_us_ + kPatienceUs;
      if (request.has_unlock()) {
        const Span span = running->transaction.routes().SpanOf(shard);
        return AskAllOf(span, request, until, answer);
      }
      Serve(*shards_[shard.value], request, until,
            [this, request, until, answer](std::optional<Reply> reply, Outcome outcome) {
              const bool moved = reply && reply->result() == Reply::MOVED;
              if (!moved) return answer(std::move(reply), outcome);
              AskAgain(request, until, answer);
            });
    });
  }
}

void SimulatedRanges::AskCoordinator(const Request& request, const Answer& answer) {
  const std::uint64_t number = request.waits().owner().id().number();
  const RunningPtr asked = running_[number].lock();
  Reply over;
  over.set_state(ABORTED);
  if (!asked) return answer(over, Outcome::kNotApplied);
  if (asked->dead) {
    const std::int64_t since = unanswered_.try_emplace(number, now_us_).first->second;
    if (now_us_ < since + 3'000'000) return answer(std::nullopt, Outcome::kNotApplied);
    return answer(over, Outcome::kNotApplied);
  }
  answer(asked->transaction.OnWaits(request.waits()), Outcome::kNotApplied);
  Go(asked);
}

std::string SimulatedRanges::Run(std::int64_t ms) {
  for (std::size_t client = 0; client < 6; ++client) Begin(client);
  const bool leaders_change = all_lock_ || (!calm_ && random_.Chance(0.5));
  for (std::int64_t at = 0; leaders_change && at < ms;) {
    at += random_.Between(1, 300);
    At(at * 1000, [this] { ChangeLeader(*shards_[random_.Below(shards_.size())]); });
  }
  borders_change_ = random_.Chance(calm_ ? 0.5 : 0.7) || all_lock_;
  for (std::int64_t at = 0; borders_change_ && at < ms;) {
    at += random_.Between(1, 300);
    At(at * 1000, [this] { ChangeBorders(); });
  }
  RunUntil(ms * 1000);
  stopping_ = true;
  loss_ = 0;
  RunUntil(now_us_ + 20'000'000);
  check::ListTransaction last{.process = 99, .steps = {}};
  for (std::uint64_t n = 0; n < kKeys; ++n) last.steps.push_back({.key = KeyAt(n), .seen = {}});
  Id id = NewId(0);
  const auto running = std::make_shared<Running>(
      Running{.transaction = Transaction(std::move(id), routes_, options_),
              .record = std::move(last),
              .scan = ScanPart{}});
  running->record.invoke_ns = now_us_ * 1000;
  Go(running);
  RunUntil(now_us_ + 20'000'000);
  for (const auto& part : parts_) {
    if (const RunningPtr one = part.lock()) one->next = {};
  }
  if (!too_long_.empty()) return too_long_;
  if (running->record.outcome != check::Operation::Outcome::kOk) return "everything stands still";
  if (std::string shared = CheckLockExclusion(); !shared.empty()) return shared;
  if (std::string differs = CheckReplay(); !differs.empty()) return differs;
  if (deletes_) return CheckSum(running->scanned);
  const std::array levels = {check::Level::kSerializable, check::Level::kSnapshot,
                             check::Level::kReadCommitted};
  const check::Level level =
      levels[guards_reads_ ? 0 : static_cast<std::size_t>(options_.isolation)];
  const check::Verdict verdict =
      check::CheckSerializable(history_, check::RealTime::kPerKey, level);
  if (verdict.ok()) return "";
  return fmt::format("isolation {}: {}", static_cast<int>(options_.isolation), verdict.explanation);
}

}  // namespace coterie::txn::testing
