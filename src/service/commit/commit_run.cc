#include "service/commit/commit_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "resilience/backoff.h"
#include "service/commit/operations.h"

namespace coterie::node {

using atomic_commit::Choice;
using atomic_commit::Decision;
using atomic_commit::Standing;
using commit::Record;
using runtime::Task;

namespace {

constexpr Duration kAnswerWithin = 5s;
// Of all transactions together: descriptors are needed for other things, too.
constexpr std::size_t kCallsMax = 128;
constexpr Duration kWriteWithin = 5s;
// When a participant has not ended it, that is written down for whoever asks, ever less often.
constexpr Duration kNoteFirst = 2s;
constexpr Duration kNoteMax = 60s;

txn::CommitProtocol ProtocolOf(const Record& record) {
  return static_cast<txn::CommitProtocol>(record.protocol());
}

atomic_commit::Chosen ChosenOf(const Record& record) {
  atomic_commit::Chosen chosen;
  for (const commit::Slot& slot : record.chosen()) chosen[slot.number()] = slot.yes();
  return chosen;
}

/// Votes are waited for until the date in the record, whoever counts them.
std::unique_ptr<atomic_commit::Coordinator> CoreOf(const Record& record, runtime::World& world) {
  const std::uint64_t now_ms = clock::MiddleMs(world.DateNow());
  const std::uint64_t until_ms = std::max(record.vote_until_ms(), now_ms);
  const std::uint64_t most_ms = record.vote_until_ms() - record.begun_ms();
  atomic_commit::Config config;
  config.vote_within = std::chrono::milliseconds(std::min(until_ms - now_ms, most_ms));
  return txn::NewCoordinator(ProtocolOf(record),
                             static_cast<std::size_t>(record.participants_size()), config,
                             ChosenOf(record), record.ballot(), world.Now());
}

std::string Short(const Error& error) {
  return fmt::format("{} {}", CodeText(error.code),
                     error.message.empty() ? InfoOf(error.code).cause : error.message);
}

/// What is wrong with the keys or the operations themselves: the same would be answered again.
bool IsRefusal(ErrorCode code) {
  using enum ErrorCode;
  return code == kCancelled || code == kNotAnInteger || code == kOverflow || code == kTooLarge ||
         code == kEmptyKey || code == kTooManyOperations || code == kInvalidArgument;
}

/// There is no record any more, or no keyspace.
bool IsGone(ErrorCode code) {
  return code == ErrorCode::kNoTransaction || code == ErrorCode::kNoKeyspace;
}

Task<Status> ApplyOperations(RangeTransaction* transaction, std::string operations) {
  COT_CO_TRY(co_await RunStoredOperations(transaction, std::move(operations)));
  co_return Ok();
}

}  // namespace

std::optional<Decision> DecisionOf(const Record& record) {
  return txn::DecisionOf(ProtocolOf(record), static_cast<std::size_t>(record.participants_size()),
                         ChosenOf(record));
}

bool Contradicts(const Record& record, const commit::Participant& participant) {
  const auto standing = static_cast<Standing>(participant.standing());
  const auto decision = DecisionOf(record);
  return decision && atomic_commit::IsFinal(standing) &&
         (standing == Standing::kCommitted) != (decision == Decision::kCommit);
}

CommitRun::CommitRun(Host host, Record record)
    : host_(std::move(host)),
      record_(std::move(record)),
      core_(CoreOf(record_, host_.world)),
      trouble_(static_cast<std::size_t>(record_.participants_size())),
      changed_(host_.world.executor()) {}

Task<void> CommitRun::Drive() {
  core_->Tick(Now());
  Duration pause = kNoteFirst;
  Instant note_at = Instant::max();
  while (!lost_ && !core_->finished() && !core_->superseded()) {
    if (core_->HasOutput()) {
      Dispatch();
      changed_.NotifyAll();
      continue;
    }
    if (core_->decision() && note_at == Instant::max()) note_at = Now() + pause;
    const Instant next = std::min({core_->NextDeadline(), note_at, Now() + kNoteMax});
    (void)co_await changed_.WaitUntil(next);
    if (Now() >= note_at) {
      co_await Insist([this](Record& record) { return WriteDown(record), true; });
      pause = std::min(2 * pause, kNoteMax);
      note_at = Now() + pause;
    }
    core_->Tick(Now());
  }
  if (core_->finished() && !lost_) {
    auto ended = co_await Insist([this](Record& record) {
      WriteDown(record);
      record.set_ended_ms(clock::MiddleMs(host_.world.DateNow()));
      return true;
    });
    if (ended) record_ = std::move(*ended);
  }
  over_ = true;
  changed_.NotifyAll();
}

void CommitRun::Dispatch() {
  atomic_commit::Output output = core_->TakeOutput();
  for (const Choice& choice : output.choices) scope_.Spawn(Choose(choice));
  for (const atomic_commit::Order& order : output.orders) scope_.Spawn(Ask(order));
}

Task<void> CommitRun::Ask(atomic_commit::Order order) {
  struct Call {
    std::size_t& under_way;
    explicit Call(std::size_t& count) : under_way(count) { ++under_way; }
    ~Call() { --under_way; }
  };
  if (host_.calls >= kCallsMax) {
    trouble_[order.to] = "This node calls as many participants as it may.";
    core_->Lost(order.to, Now());
    co_return;
  }
  const Call call_counts(host_.calls);
  const commit::Participant& participant = record_.participants(static_cast<int>(order.to));
  ParticipantCall call{
      .transaction = host_.transaction, .payload = participant.payload(), .ask = host_.ask};
  const auto report = co_await AskParticipant(host_.client, participant.url(), order.request,
                                              std::move(call), Now() + kAnswerWithin);
  trouble_[order.to] = report ? "" : Short(report.error());
  if (report) {
    core_->Step(order.to, *report, Now());
  } else {
    core_->Lost(order.to, Now());
  }
  changed_.NotifyAll();
}

/// Why the answer is no, for people: a refusal, else a silence.
std::string CommitRun::WhyNot() const {
  std::string silent;
  for (int i = 0; i < record_.participants_size(); ++i) {
    const auto place = static_cast<std::size_t>(i);
    const std::string& url = record_.participants(i).url();
    const Standing standing = core_->report(place).standing;
    if (standing == Standing::kAborted) return url + " refused.";
    if (standing != Standing::kNone || !silent.empty()) continue;
    silent = fmt::format("{} did not answer in time. {}", url, trouble_[place]);
  }
  return silent;
}

CommitRecords::Edit CommitRun::Choosing(Choice choice, std::string reason) const {
  return [choice, reason = std::move(reason)](Record& record) {
    if (ChosenOf(record).contains(choice.slot)) return false;
    commit::Slot& slot = *record.add_chosen();
    slot.set_number(choice.slot);
    slot.set_yes(choice.yes);
    if (!choice.yes && record.reason().empty()) record.set_reason(reason);
    return true;
  };
}

Task<void> CommitRun::Choose(Choice choice) {
  std::string reason = choice.yes ? "" : WhyNot();
  if (choice.yes && !record_.operations().empty()) {
    for (resilience::Backoff backoff(resilience::kPeerRetry); choice.yes;) {
      const auto done = co_await ChooseWithOperations(choice);
      if (done) break;
      if (IsRefusal(done.error().code)) {
        choice.yes = false;
        reason = Short(done.error());
      } else if (IsGone(done.error().code)) {
        break;  // Insist says the rest
      } else {
        co_await runtime::Sleep(host_.world.executor(), backoff.Next());
      }
    }
  }
  const auto stands = co_await Insist(Choosing(choice, std::move(reason)));
  if (!stands) co_return;
  *record_.mutable_chosen() = stands->chosen();
  record_.set_reason(stands->reason());
  // Another slot may have decided the transaction, and a record that has ended takes no more.
  const atomic_commit::Chosen chosen = ChosenOf(*stands);
  if (const auto slot = chosen.find(choice.slot); slot != chosen.end()) {
    core_->OnChosen({choice.slot, slot->second}, Now());
  }
  changed_.NotifyAll();
}

/// The decision and the changes of keys take effect at one moment.
Task<Result<Record>> CommitRun::ChooseWithOperations(Choice choice) {
  CommitRecords::Also also = [this](RangeTransaction& transaction) {
    return ApplyOperations(&transaction, record_.operations());
  };
  auto done = co_await host_.records->Change(record_.id(), Choosing(choice, ""),
                                             Now() + kWriteWithin, std::move(also));
  co_return done;
}

bool CommitRun::IsMine(const Record& record) const { return record.ballot() == record_.ballot(); }

Task<std::optional<Record>> CommitRun::Insist(CommitRecords::Edit edit) {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    auto stands = co_await host_.records->Change(record_.id(), edit, Now() + kWriteWithin);
    if (stands && IsMine(*stands)) co_return std::move(*stands);
    if (stands || IsGone(stands.error().code)) {
      lost_ = true;
      changed_.NotifyAll();
      co_return std::nullopt;
    }
    co_await runtime::Sleep(host_.world.executor(), backoff.Next());
  }
}

void CommitRun::WriteDown(Record& record) const {
  for (int i = 0; i < record.participants_size(); ++i) {
    const auto place = static_cast<std::size_t>(i);
    commit::Participant& participant = *record.mutable_participants(i);
    participant.set_standing(static_cast<std::uint32_t>(core_->report(place).standing));
    participant.set_trouble(trouble_[place]);
  }
  // Three-phase commit decides without the log.
  if (!core_->decision() || DecisionOf(record)) return;
  commit::Slot& slot = *record.add_chosen();
  slot.set_number(0);
  slot.set_yes(core_->decision() == Decision::kCommit);
}

Record CommitRun::Seen() const {
  Record seen = record_;
  if (seen.ended_ms() == 0) WriteDown(seen);
  return seen;
}

}  // namespace coterie::node
