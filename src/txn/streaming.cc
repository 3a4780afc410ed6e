// A large transaction leaves its intents while it runs, and remembers only the spans that they are
// in (README.md, "Large transactions").

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "txn/own_versions.h"
#include "txn/spans.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {
constexpr Knob kFlushedSpansMax("txn.flushed_spans", 256, 4);
// From here on, the rounds that streaming adds cost less than resolving each key through the log.
constexpr Knob kStreamedCommitKeys("txn.streamed_commit_keys", 10'000, 256);
}  // namespace

// -- flushing ----------------------------------------------------------------------------

// All its intents must name the same record and the same time, or it could be dead for some.
void Transaction::BeginStream(const std::string& anchor, clock::HybridTime now) {
  owner_.set_anchor(anchor);
  owner_.set_alive(now.value);
  owner_.set_streams(true);
  owner_.set_in_runs(true);
  placed_ = true;
}

bool Transaction::StreamsAtCommit() const {
  return !placed_ && writes_.all().size() >= kStreamedCommitKeys.value();
}

void Transaction::Flush(Span span, clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && options_.coordinator != 0 && (streams() || !placed_));
  const auto first = writes_.all().lower_bound(span.begin());
  if (first == writes_.all().end() || (!span.end().empty() && first->first >= span.end())) return;
  if (!streams()) BeginStream(first->first, now);
  // Intents that are later than all versions of their shard need fewer lookups there.
  floor_ = std::max(floor_, now.value);
  lock_undo_.clear();
  std::ranges::fill(lock_marks_, std::size_t{0});
  BeginFlush(std::move(span), Stage::kOpen);
}

void Transaction::BeginFlush(Span span, Stage next) {
  stage_ = Stage::kFlushing;
  next_ = next;
  // Nothing reads or rolls back after the last flush.
  numbered_ = next != Stage::kSealing;
  writes_.BeginDrop(span);
  flushing_ = std::move(span);
  ++flushes_;
  blocks_ = {};
  FlushSome();
}

void Transaction::FlushSome() {
  FollowUpBlocks();
  const Writes::Map& all = writes_.all();
  auto at = all.lower_bound(flushing_.begin());
  const auto is_before = [&](std::string_view end) {
    return at != all.end() && (end.empty() || at->first < end);
  };
  while (needed_ < options_.sizes.pieces && is_before(flushing_.end())) {
    const std::string end(FirstEnd(routes_.EndOf(at->first), flushing_.end()));
    Job job{.shard = routes_.ShardOf(at->first)};
    Write& write = *job.request.mutable_write();
    *write.mutable_owner() = owner_;
    write.set_at(std::max(at_, floor_));
    write.set_may_move(true);
    write.set_sequence(flushes_);
    if (numbered_) SetPins(writes_.pins(), write);
    const auto block_end = FillBlock(at, end, write);
    const bool is_block = block_end != at;
    at = DropFlushed(at, is_block ? block_end : FillPiece(at, end, write));
    Need(std::move(job));
    if (is_block) break;  // enough for one turn of the reactor
  }
  if (flushed_.size() > kFlushedSpansMax.value()) Coalesce(flushed_, kFlushedSpansMax.value() / 2);
  if (needed_ > 0) return;
  if (next_ == Stage::kSealing) return Seal();
  stage_ = Stage::kOpen;
}

Transaction::WriteIterator Transaction::FillPiece(WriteIterator first, std::string_view end,
                                                  Write& write) {
  std::size_t keys = 0;
  for (std::size_t bytes = 0;
       first != writes_.all().end() && (end.empty() || first->first < end) &&
       keys < options_.sizes.piece_keys && bytes < options_.sizes.piece_bytes;
       ++first, ++keys) {
    const auto& [key, value] = *first;
    AddMutation(*first, write);
    Mutation& mutation = *write.mutable_mutations()->rbegin();
    if (numbered_) SetVersions(value, write, mutation);
    bytes += mutation.older().empty() ? key.size() + value.size() : mutation.ByteSizeLong();
    oldest_flushed_ =
        std::min(oldest_flushed_, (value.older.empty() ? value : value.older.front()).number);
    newest_flushed_ = std::max(newest_flushed_, mutation.number());
  }
  flushed_keys_ += keys;
  blocks_.unpacked_keys -= std::min(blocks_.unpacked_keys, keys);
  return first;
}

Transaction::WriteIterator Transaction::DropFlushed(WriteIterator first, WriteIterator last) {
  for (auto at = first; at != last && !locked_.empty(); ++at) locked_.erase(at->first);
  Span& span = flushed_.emplace_back();
  span.set_begin(first->first);
  span.set_end(std::prev(last)->first + '\0');
  if (numbered_) NoteUndoable(first, last);
  return writes_.Drop(first, last);
}

/// The intents keep others out from now on, so the locks on their keys are given back.
void Transaction::OnFlushed(const Job& job, const Reply& reply) {
  commit_at_ = std::max(commit_at_, reply.at());
  const auto& locked = job.request.write().locked();
  if (locked.empty()) {
    --needed_;
    return FlushSome();
  }
  Job next{.shard = job.shard};
  Unlock& unlock = *next.request.mutable_unlock();
  *unlock.mutable_id() = id_;
  for (const Item& item : locked) {
    Unlock::Kept& kept = *unlock.add_kept();
    kept.set_key(item.key());
    kept.set_mode(kNotLockedMode);
  }
  Send(std::move(next));
}

// -- committing --------------------------------------------------------------------------

void Transaction::Seal() {
  stage_ = Stage::kSealing;
  Job job{.shard = routes_.ShardOf(owner_.anchor())};
  *job.request.mutable_beat()->mutable_owner() = owner_;
  job.request.mutable_beat()->set_seals(true);
  Need(std::move(job));
}

/// The clocks of all its shards pass the commit time before it is committed. So a reader that
/// begins after the commit sees it, without having to allow for how old the intents were.
void Transaction::OnSealed(const Reply& reply) {
  --needed_;
  commit_at_ = std::max({commit_at_, at_, floor_, reply.at()});
  Coalesce(flushed_, options_.sizes.pieces);
  for (const Span& span : flushed_) LookAgain(span, commit_at_, commit_at_, Refresh::ADVANCE);
}

void Transaction::OnAdvanced() {
  if (IsLast()) MoveTo(commit_at_, Stage::kChecking);
}

// -- ending ------------------------------------------------------------------------------

void Transaction::EndStream() {
  blocks_ = {};
  (void)DropSome();
  if (fate_ == Fate::kCommitted) {
    unsettled_ = true;
    return;
  }
  // Those who meet an intent need not wait until it is swept.
  Job end{.shard = routes_.ShardOf(owner_.anchor())};
  *end.request.mutable_push()->mutable_owner() = owner_;
  end.request.mutable_push()->set_abort(true);
  Send(std::move(end));
  Coalesce(flushed_, options_.sizes.pieces);
  SweepSome();
}

/// Asks the shards where its intents are, page by page, and resolves or undoes each page.
void Transaction::SweepSome() {
  std::vector<Span>& spans = stage_ == Stage::kUndoing ? undoing_ : flushed_;
  // The first Resolve in a shard ends all of its runs there, so the other spans then need none.
  const bool ends_runs = stage_ != Stage::kUndoing;
  while (needed_ < (ends_runs ? 1 : options_.sizes.pieces) && !spans.empty()) {
    Span& rest = spans.back();
    Job job{.shard = routes_.ShardOf(rest.begin())};
    Refresh& list = *job.request.mutable_refresh();
    *list.mutable_id() = id_;
    list.set_purpose(Refresh::LIST);
    if (stage_ == Stage::kUndoing) list.set_written_from(undo_from_);
    list.mutable_span()->set_begin(rest.begin());
    list.mutable_span()->set_end(std::string(FirstEnd(rest.end(), routes_.EndOf(rest.begin()))));
    rest.set_begin(list.span().end());
    if (rest.begin() == rest.end()) spans.pop_back();
    Need(std::move(job));
  }
}

void Transaction::OnListed(Job job, const Reply& reply) {
  if (stage_ == Stage::kFindingWriter) {
    --needed_;
    found_writer_ = reply.writer();
    stage_ = Stage::kOpen;
    return;
  }
  Job resolve{.shard = job.shard};
  if (!reply.next().empty()) {
    job.request.mutable_refresh()->mutable_span()->set_begin(reply.next());
    resolve.then = std::make_unique<Job>(std::move(job));
  }
  if (reply.keys().empty()) return OnResolved(std::move(resolve), reply);
  Resolve& what = *resolve.request.mutable_resolve();
  *what.mutable_id() = id_;
  what.set_committed(fate_ == Fate::kCommitted);
  what.set_at(commit_at_);
  if (stage_ == Stage::kUndoing) {
    what.set_undo_from(undo_from_);
    what.set_sequence(flushes_);
  }
  *what.mutable_keys() = reply.keys();
  Send(std::move(resolve));
}

// -- others in the way -------------------------------------------------------------------

/// `owner` streams, and commits at `earliest` or later. A reader of an earlier time ignores its
/// intents. Others wait for it as for a lock, and so look for a deadlock.
void Transaction::PassOrSearch(std::unique_ptr<Job> blocked, const Owner& owner,
                               std::uint64_t earliest) {
  Request& request = blocked->request;
  if (request.has_read() && request.read().at() < earliest) {
    *request.mutable_read()->add_passed() = owner.id();
    blocked->blocker.reset();
    return Send(std::move(*blocked));
  }
  if (request.has_refresh() && request.refresh().upto() < earliest) {
    *request.mutable_refresh()->add_passed() = owner.id();
    blocked->blocker.reset();
    return Send(std::move(*blocked));
  }
  if (request.has_lock() && request.lock().if_locked() != txn::Lock::WAIT) {
    return WaitOn(std::move(blocked), owner.id());
  }
  request.set_patient(true);
  auto search = std::make_unique<Search>();
  search->found.push_back(owner);
  search->by.push_back(0);
  AskOn(std::move(*blocked), std::move(search));
}

}  // namespace coterie::txn
