// A transaction deletes all that some spans held at its read time, with one intent for each span
// and shard (README.md, "Deleting spans").

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {

/// Shards look at each of them for every write.
constexpr std::size_t kDeletedSpansMax = 256;

bool HaveKeysInCommon(const Span& closed, const Span& other) {
  return other.begin() < closed.end() && (other.end().empty() || closed.begin() < other.end());
}

}  // namespace

// A span intent hides versions only. Earlier writes of the transaction itself would outlast it.
bool Transaction::CanDeleteSpans(const std::vector<Span>& spans) const {
  if (options_.as_of.value != 0 || spans.empty()) return false;
  if (deletions_.all.size() + spans.size() > kDeletedSpansMax) return false;
  return std::ranges::all_of(spans, [this](const Span& span) {
    const auto buffered = writes_.all().lower_bound(span.begin());
    const auto overlaps = [&span](const Span& other) { return HaveKeysInCommon(span, other); };
    return !span.begin().empty() && span.begin() < span.end() &&
           (buffered == writes_.all().end() || buffered->first >= span.end()) &&
           std::ranges::none_of(flushed_, overlaps);
  });
}

void Transaction::DeleteSpans(const std::vector<Span>& spans, clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && at_ != 0 && (streams() || !placed_) &&
             CanDeleteSpans(spans));
  if (!streams()) BeginStream(spans.front().begin(), now);
  const std::uint64_t number = writes_.Pin();
  writes_.Unpin(number);
  stage_ = Stage::kDeletingSpans;
  deletions_.step = SpanDeletions::Step::kWriting;
  deletions_.refused = false;
  for (const Span& span : spans) {
    DeleteSpan& deletion = deletions_.all.emplace_back();
    *deletion.mutable_owner() = owner_;
    *deletion.mutable_span() = span;
    deletion.set_upto(at_);
    deletion.set_number(number);
    deletion.set_writer(writer_);
    flushed_.push_back(span);
    SendSpanDeletion(deletion);
  }
}

void Transaction::SendSpanDeletion(const DeleteSpan& deletion) {
  const std::string& last = deletion.span().end();
  for (std::string from = deletion.span().begin(); from != last;) {
    Job job{.shard = routes_.ShardOf(from)};
    DeleteSpan& part = *job.request.mutable_delete_span();
    part = deletion;
    part.mutable_span()->set_begin(from);
    from = std::string(FirstEnd(last, routes_.EndOf(from)));
    part.mutable_span()->set_end(from);
    Need(std::move(job));
  }
}

void Transaction::UndoSpanDeletionsFrom(std::uint64_t number) {
  deletions_.step = SpanDeletions::Step::kUndoing;
  for (DeleteSpan& deletion : deletions_.all) {
    if (deletion.number() < number || deletion.undone()) continue;
    deletion.set_undone(true);
    SendSpanDeletion(deletion);
  }
  stage_ = needed_ == 0 ? Stage::kOpen : Stage::kDeletingSpans;
}

void Transaction::UndoSpanDeletions(std::uint64_t savepoint) {
  COT_ASSERT(stage_ == Stage::kOpen && savepoint < writes_.marks().size());
  UndoSpanDeletionsFrom(writes_.marks()[savepoint]);
}

void Transaction::OnSpanDeletionReply(Job job, const Reply& reply) {
  using Step = SpanDeletions::Step;
  const bool is_claim = job.request.has_refresh();
  if (reply.result() != Reply::DONE) deletions_.refused = true;
  if (reply.result() == Reply::DONE && !is_claim) commit_at_ = std::max(commit_at_, reply.at());
  const bool undoes = deletions_.step == Step::kUndoing;
  // A deletion that is not known to be undone everywhere must not commit.
  if (undoes && reply.result() != Reply::DONE) return End(Fate::kRestart);
  if (!reply.next().empty() && (undoes || !deletions_.refused)) {
    (is_claim ? job.request.mutable_refresh()->mutable_span()
              : job.request.mutable_delete_span()->mutable_span())
        ->set_begin(reply.next());
    return Send(std::move(job));
  }
  if (!IsLast()) return;
  stage_ = Stage::kOpen;
  if (undoes) return;
  const std::uint64_t number = deletions_.all.back().number();
  if (deletions_.refused) return UndoSpanDeletionsFrom(number);
  if (deletions_.step == Step::kClaiming) {
    oldest_flushed_ = std::min(oldest_flushed_, number);
    newest_flushed_ = std::max(newest_flushed_, number);
    return;
  }
  stage_ = Stage::kDeletingSpans;
  deletions_.step = Step::kClaiming;
  for (const DeleteSpan& deletion : deletions_.all) {
    if (deletion.number() == number)
      LookAgain(deletion.span(), deletion.upto(), deletion.upto(), Refresh::CLAIM);
  }
}

std::uint64_t Transaction::DeleterOf(std::string_view key, std::uint64_t from) const {
  for (const DeleteSpan& deletion : deletions_.all) {
    if (!deletion.undone() && deletion.number() >= from && key >= deletion.span().begin() &&
        key < deletion.span().end()) {
      return deletion.writer();
    }
  }
  return 0;
}

}  // namespace coterie::txn
