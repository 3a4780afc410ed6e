#include "node/ordered/proposals.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::node {

MutableBuffer WithHeadroom(std::string_view command) {
  MutableBuffer payload(kProposalHeaderBytes + command.size());
  payload.Commit(kProposalHeaderBytes);
  payload.Append(command);
  return payload;
}

Buffer FillHeader(ProposalId id, MutableBuffer payload) {
  COT_ASSERT(payload.size() >= kProposalHeaderBytes);
  StoreFixed64(payload.data(), id.node.value);
  StoreFixed64(payload.data() + sizeof(std::uint64_t), id.number);
  return payload.capacity() > 2 * payload.size() ? Buffer::Copy(payload.view()) : payload.Freeze();
}

Buffer WithHeader(ProposalId id, std::string_view command) {
  return FillHeader(id, WithHeadroom(command));
}

Buffer PayloadFrom(const Buffer& message, std::string_view part) {
  if (part.size() < BufferChain::kReferenceBytesMin) return Buffer::Copy(part);
  return message.SliceOrCopy(part).Compact();
}

std::optional<SplitPayload> Split(std::string_view payload) {
  const auto node = GetFixed64(payload);
  const auto number = GetFixed64(payload);
  if (!node || !number) return std::nullopt;
  return SplitPayload{{NodeId(*node), *number}, payload};
}

Proposals::Waiter::Waiter(Proposals& owner, runtime::Executor& executor, std::uint64_t number,
                          runtime::Waits* waits)
    : owner_(owner), executor_(executor), waits_(waits), number_(number), slot_(executor) {
  const bool added = owner_.by_number_.emplace(number, this).second;
  COT_ASSERT(added);
}

Proposals::Waiter::~Waiter() {
  Unplace();
  owner_.by_number_.erase(number_);
}

void Proposals::Waiter::PlacedAt(LogIndex index, Term term) {
  Unplace();
  if (slot_.set()) return;  // applied before the leader's word came back
  if (index <= owner_.skipped_) {
    slot_.Set(FailUnknown(ErrorCode::kLeaderChanged, "state came as a snapshot"));
    return;
  }
  // While it waited, and it was not there, nor will it be.
  if (index <= owner_.applied_ || term < owner_.applied_term_) {
    slot_.Set(Fail(ErrorCode::kProposalDropped, "another leader's entry took its place"));
    return;
  }
  term_ = term;
  place_ = owner_.by_place_.emplace(index, this);
  WaitFor(index <= owner_.persisted_ ? runtime::Waits::For::kQuorum : runtime::Waits::For::kLog);
}

void Proposals::Waiter::WaitFor(runtime::Waits::For what) {
  runtime::NoteWait(waits_, what, executor_.Now());
}

runtime::Task<std::optional<Proposals::Answer>> Proposals::Waiter::Wait(Instant deadline) {
  constexpr Duration kLook = 1s;
  const Instant last = deadline + kCommittedPatience;
  for (Instant until = deadline;; until = std::min(last, executor_.Now() + kLook)) {
    auto answer = co_await slot_.WaitUntil(until);
    const bool committed = place_ && (*place_)->first <= owner_.committed_;
    if (answer || !committed || executor_.Now() >= last) co_return answer;
  }
}

void Proposals::Advance(LogIndex from, LogIndex upto, runtime::Waits::For what) {
  for (auto at = by_place_.upper_bound(from); at != by_place_.end() && at->first <= upto; ++at)
    at->second->WaitFor(what);
}

void Proposals::OnPersisted(LogIndex index) {
  Advance(std::max(persisted_, committed_), index, runtime::Waits::For::kQuorum);
  persisted_ = index;  // less than before if another leader's entries took their place
}

void Proposals::OnCommitted(LogIndex index) {
  Advance(committed_, index, runtime::Waits::For::kApply);
  committed_ = index;
}

void Proposals::Waiter::Unplace() {
  if (place_) owner_.by_place_.erase(*place_);
  place_.reset();
}

void Proposals::Resolve(std::uint64_t number, Answer answer) {
  const auto found = by_number_.find(number);
  if (found == by_number_.end()) return;
  found->second->Unplace();
  found->second->slot_.Set(std::move(answer));
}

void Proposals::AnswerSentBefore(Term term, const Error& error) {
  std::vector<Waiter*> late;
  for (const auto& [number, waiter] : by_number_) {
    const bool open = !waiter->slot_.set() && !waiter->place_;
    if (open && waiter->sent_in_ && *waiter->sent_in_ < term) late.push_back(waiter);
  }
  for (Waiter* waiter : late) waiter->slot_.Set(std::unexpected(error));
}

void Proposals::OnApplied(LogIndex index, Term term) {
  COT_ASSERT(applied_term_ <= term);
  if (applied_term_ < term) {
    applied_term_ = term;
    // Terms never decrease along a log [Raft §5.4.1]: nothing of an earlier one comes any more.
    AnswerSentBefore(term, Error{ErrorCode::kProposalDropped, Outcome::kNotApplied,
                                 "its leader lost its term before it was committed"});
    for (auto at = by_place_.upper_bound(index); at != by_place_.end();) {
      Waiter& waiter = *(at++)->second;
      if (waiter.term_ >= term) continue;
      waiter.Unplace();
      waiter.slot_.Set(
          Fail(ErrorCode::kProposalDropped, "another leader has ended its log before"));
    }
  }
  applied_ = std::max(applied_, index);
  while (!by_place_.empty() && by_place_.begin()->first <= index) {
    Waiter& waiter = *by_place_.begin()->second;
    // Right term at that index, yet unresolved: the entry was not the proposal's (its header
    // differs).
    const bool lost = waiter.term_ != term || waiter.place_.value()->first < index;
    waiter.Unplace();
    if (lost)
      waiter.slot_.Set(Fail(ErrorCode::kProposalDropped, "another leader's entry took its place"));
  }
}

void Proposals::OnSkipped(LogIndex index, Term term) {
  skipped_ = std::max(skipped_, index);
  while (!by_place_.empty() && by_place_.begin()->first <= index) {
    Waiter& waiter = *by_place_.begin()->second;
    waiter.Unplace();
    waiter.slot_.Set(FailUnknown(ErrorCode::kLeaderChanged, "state came as a snapshot"));
  }
  applied_term_ = std::max(applied_term_, term);
  // One that was sent in the snapshot's own term may be in it, too.
  AnswerSentBefore(term + 1,
                   Error{ErrorCode::kLeaderChanged, Outcome::kUnknown, "state came as a snapshot"});
}

void Proposals::BeginAnew() {
  Abandon();
  applied_term_ = Term();
  applied_ = skipped_ = persisted_ = committed_ = LogIndex();
}

void Proposals::Abandon() {
  by_place_.clear();
  for (const auto& [number, waiter] : by_number_) {
    waiter->place_.reset();
    waiter->slot_.Set(FailUnknown(ErrorCode::kStopped, "the replica has left this node"));
  }
}

}  // namespace coterie::node
