#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"
#include "model/state_machine.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/waits.h"

namespace coterie::node {

/// Names one try to get a command into a log: 16 bytes in front of the command in the entry's
/// payload.
struct ProposalId {
  NodeId node;
  std::uint64_t number = 0;
};
inline constexpr std::size_t kProposalHeaderBytes = 16;
/// A copy of `command` behind kProposalHeaderBytes that are not filled yet.
MutableBuffer WithHeadroom(std::string_view command);
/// Fills the first kProposalHeaderBytes of `payload`. It is copied only if most of its capacity is
/// unused.
Buffer FillHeader(ProposalId id, MutableBuffer payload);
Buffer WithHeader(ProposalId id, std::string_view command);
/// An entry's payload from a part of a received `message`. It shares the message's memory only if
/// it is large and takes at least half of it.
Buffer PayloadFrom(const Buffer& message, std::string_view part);
struct SplitPayload {
  ProposalId id;
  std::string_view command;
};
/// nullopt if `payload` is too short to be a proposal's.
std::optional<SplitPayload> Split(std::string_view payload);

/// The proposals made on this node that wait for their command to be applied here.
class Proposals {
 public:
  using Answer = Result<std::unique_ptr<model::StateMachine::Answer>>;
  static constexpr Duration kCommittedPatience = 120s;

  /// One waiting proposal; lives in its request's frame and withdraws itself with it.
  class Waiter {
   public:
    /// `waits`: of the request that made it; nullptr: of none.
    Waiter(Proposals& owner, runtime::Executor& executor, std::uint64_t number,
           runtime::Waits* waits = nullptr);
    ~Waiter();
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;
    /// Where the leader appended it: from now on another entry there means that it is lost for
    /// sure.
    void PlacedAt(LogIndex index, Term term);
    /// Before it is passed to the leader of `term`, which takes it in that term only: once an entry
    /// of a later term was applied it is lost for sure, whether or not the leader's word came back.
    void SentIn(Term term) { sent_in_ = term; }
    /// What its request waits for from now on.
    void WaitFor(runtime::Waits::For what);
    runtime::Slot<Answer>& slot() { return slot_; }
    /// Its answer; nullopt once `deadline` has passed and nobody can say what becomes of it. What
    /// is committed will be applied, however long what is before it takes: it is waited for up to
    /// kCommittedPatience longer.
    runtime::Task<std::optional<Answer>> Wait(Instant deadline);

   private:
    friend class Proposals;
    void Unplace();
    Proposals& owner_;
    runtime::Executor& executor_;
    runtime::Waits* const waits_;
    const std::uint64_t number_;
    runtime::Slot<Answer> slot_;
    std::optional<std::multimap<LogIndex, Waiter*>::iterator> place_;
    Term term_;
    std::optional<Term> sent_in_;
  };

  /// The log here is durable, and agreed on, up to `index`: what requests wait for from now on.
  void OnPersisted(LogIndex index);
  void OnCommitted(LogIndex index);
  bool Waiting(std::uint64_t number) const { return by_number_.contains(number); }
  void Resolve(std::uint64_t number, Answer answer);
  /// The entry at `index` was applied with `term`: proposals placed there in another term are lost,
  /// and so are those that were sent in an earlier term.
  void OnApplied(LogIndex index, Term term);
  /// State up to `index`, of `term`, came as a snapshot: what became of proposals placed there is
  /// unknown, also of those whose place is learned only later, and of those sent by `term`.
  void OnSkipped(LogIndex index, Term term);
  /// Nothing is applied here any more: what becomes of those that wait is unknown.
  void Abandon();
  /// Abandon, and what is applied from now on begins at the log's first entry again.
  void BeginAnew();
  std::size_t size() const { return by_number_.size(); }

 private:
  /// Answers every unplaced waiter that was sent before `term`, in the order of their numbers.
  void AnswerSentBefore(Term term, const Error& error);

  /// Who was placed after `from`, and not after `upto`, waits for `what` now.
  void Advance(LogIndex from, LogIndex upto, runtime::Waits::For what);

  Term applied_term_;
  std::map<std::uint64_t, Waiter*> by_number_;
  std::multimap<LogIndex, Waiter*> by_place_;
  LogIndex applied_;  // entries up to here were applied one by one, or
  LogIndex skipped_;  // up to here came as a snapshot
  LogIndex persisted_;
  LogIndex committed_;
};

}  // namespace coterie::node
