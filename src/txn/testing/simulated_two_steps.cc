// Some clients commit in two steps. Whoever prepares may die at any of them; another coordinator is
// told later what is to become of it, and asks as often as it takes.

#include <utility>

#include "base/assert.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn::testing {

/// One that is to be prepared, and then decided about.
struct SimulatedRanges::Prepared {
  RunningPtr running;
  RunningPtr record;  // writes the anchor
  std::string anchor;
  std::vector<std::string> keys;
  Id id;
  bool commits;
  int missed = 0;
};

Id SimulatedRanges::NewId(std::size_t node) {
  Id id;
  id.set_began(Tick(node).value);
  id.set_number(random_.Next() | 1);
  return id;
}

SimulatedRanges::RunningPtr SimulatedRanges::NewPart(std::size_t node, Id id) {
  Options options = options_;
  options.isolation = Isolation::kSerializable;
  options.coordinator = node + 1;
  options.is_second_step = true;
  const std::uint64_t number = id.number();
  auto part = std::make_shared<Running>(Running{
      .transaction = Transaction(std::move(id), routes_, options), .record = {.steps = {}}});
  part->node = node;
  part->told = part->in_steps = true;
  running_[number] = part;
  parts_.push_back(part);
  At(1'000'000, [this, part] { Beat(part); });
  return part;
}

bool SimulatedRanges::GoesInSteps(const Running& running) {
  return !calm_ && !guards_reads_ && options_.isolation != Isolation::kSerializable &&
         !running.transaction.streams() && !running.transaction.writes().empty() &&
         random_.Chance(0.2);
}

void SimulatedRanges::PrepareFirst(const RunningPtr& running) {
  running->in_steps = true;
  parts_.push_back(running);
  const auto prepared =
      std::make_shared<Prepared>(Prepared{.running = running,
                                          .record = NewPart(running->node, NewId(running->node)),
                                          .anchor = "A" + std::to_string(next_element_++),
                                          .keys = {},
                                          .id = running->transaction.id(),
                                          .commits = random_.Chance(0.7)});
  for (const auto& [key, value] : running->transaction.writes().all())
    prepared->keys.push_back(key);
  Transaction& record = prepared->record->transaction;
  COT_ASSERT(record.Put(prepared->anchor, "1").has_value());
  record.Announce(Tick(running->node));
  prepared->record->next = [this, prepared] { PrepareRest(prepared); };
  // If its coordinator dies somebody else decides, as soon as that is noticed.
  At(random_.Between(100'000, 1'000'000), [this, prepared] {
    if (!prepared->running->dead) return;
    prepared->record->dead = true;
    Decide(prepared);
  });
  At(0, [this, prepared] { Go(prepared->record); });
}

void SimulatedRanges::PrepareRest(const PreparedPtr& prepared) {
  const RunningPtr &running = prepared->running, &record = prepared->record;
  record->dead = running->dead;
  if (record->dead) return;
  if (record->transaction.fate() != Fate::kOpen) {
    running->transaction.Abandon();
  } else {
    running->transaction.Prepare(prepared->anchor, record->transaction.at());
    running->next = [this, prepared] { OnPrepared(prepared); };
  }
  At(0, [this, prepared] { Go(prepared->running); });
}

void SimulatedRanges::OnPrepared(const PreparedPtr& prepared) {
  const RunningPtr& record = prepared->record;
  if (prepared->running->transaction.fate() != Fate::kOpen) {
    record->transaction.Abandon();
  } else {
    record->transaction.Commit(Tick(record->node));
    record->next = [this, prepared] {
      const RunningPtr& running = prepared->running;
      prepared->record->dead = running->dead;
      if (running->dead) return;
      const bool done = prepared->record->transaction.fate() == Fate::kCommitted;
      done ? running->transaction.Leave() : running->transaction.Abandon();
      if (done) DecideLater(prepared);
      At(0, [this, prepared] { Go(prepared->running); });
    };
  }
  At(0, [this, prepared] { Go(prepared->record); });
}

void SimulatedRanges::DecideLater(const PreparedPtr& prepared) {
  At(random_.Between(0, 200'000), [this, prepared] { Decide(prepared); });
}

void SimulatedRanges::Decide(const PreparedPtr& prepared) {
  const std::size_t node = random_.Below(nodes_.size());
  const RunningPtr decider = NewPart(node, prepared->commits ? prepared->id : NewId(node));
  COT_ASSERT(decider->transaction.Lock({prepared->anchor}, LockMode::kExclusive, IfLocked::kWait)
                 .has_value());
  decider->next = [this, prepared, decider = std::weak_ptr(decider)] {
    if (const RunningPtr one = decider.lock()) OnAnchorLocked(prepared, one);
  };
  // It may die, too, and another one is asked.
  if (random_.Chance(0.2)) {
    At(random_.Between(0, 20'000), [this, prepared, decider] {
      if (decider->transaction.finished()) return;
      decider->dead = true;
      DecideLater(prepared);
    });
  }
  Go(decider);
}

void SimulatedRanges::OnAnchorLocked(const PreparedPtr& prepared, const RunningPtr& decider) {
  Transaction& transaction = decider->transaction;
  if (transaction.fate() != Fate::kOpen) return DecideLater(prepared);
  if (!transaction.TakeLocked()->front().value) {
    // Somebody was told so before; or it was never prepared, and its client knows nothing.
    transaction.Abandon();
    using enum check::Operation::Outcome;
    return Tell(*prepared->running, prepared->commits ? kOk : kFailed);
  }
  if (prepared->commits) {
    transaction.CommitPrepared(prepared->anchor, prepared->keys, Tick(decider->node));
  } else {
    COT_ASSERT(transaction.Remove(prepared->anchor).has_value());
    transaction.Commit(Tick(decider->node));
  }
  decider->next = [this, prepared, decider = std::weak_ptr(decider)] {
    if (const RunningPtr one = decider.lock()) OnDecided(prepared, one);
  };
}

void SimulatedRanges::OnDecided(const PreparedPtr& prepared, const RunningPtr& decider) {
  if (decider->transaction.incomplete() && ++prepared->missed == 2)
    too_long_ = "what was prepared is not all there";
  if (decider->transaction.fate() != Fate::kCommitted) return DecideLater(prepared);
  ++prepared_;
  using enum check::Operation::Outcome;
  Tell(*prepared->running, prepared->commits ? kOk : kFailed);
  if (prepared->commits || random_.Chance(0.5)) return;  // others end what is left
  const RunningPtr cleaner = NewPart(decider->node, prepared->id);
  cleaner->transaction.DropPrepared(prepared->anchor, prepared->keys);
  At(0, [this, cleaner] { Go(cleaner); });
}

}  // namespace coterie::txn::testing
