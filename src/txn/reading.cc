// A transaction reads, page by page and shard by shard, what was there at one time. Where that
// cannot be told from what was there when it began, it moves to a later time, unless its time is
// fixed.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "txn/fixed_time.h"
#include "txn/mutants.h"
#include "txn/only_values.h"
#include "txn/spans.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {

constexpr Knob kPageItemsMax("txn.page_items", 1000, 2);
constexpr Knob kPageBytesMax("txn.page_bytes", 256u << 10, 128);
constexpr Knob kSpansUnmergedMax("txn.unmerged_spans", 32);
constexpr Knob kPageStepsMax("txn.page_steps", 5000, 2);
constexpr Knob kLongScan("txn.long_scan_items", 100, 2);  // items

/// The transaction's own writes in a span, from one side on.
class OwnWalk {
 public:
  OwnWalk(const Writes::Map& all, const Span& span, bool reverse)
      : reverse_(reverse),
        first_(all.lower_bound(span.begin())),
        last_(span.end().empty() ? all.end() : all.lower_bound(span.end())) {}
  /// Null: there are no more.
  const Writes::Map::value_type* Get() const {
    if (first_ == last_) return nullptr;
    return reverse_ ? &*std::prev(last_) : &*first_;
  }
  void Next() { reverse_ ? --last_ : ++first_; }

 private:
  const bool reverse_;
  Writes::Map::const_iterator first_, last_;
};

}  // namespace

void Transaction::BeginStatement() {
  COT_ASSERT(stage_ == Stage::kOpen || stage_ == Stage::kOver);
  if (options_.isolation != Isolation::kReadCommitted) return;
  floor_ = std::max(floor_, at_);
  at_ = statement_at_ = options_.not_before.value == 0 ? 0 : floor_;
  seen_.clear();
  fixed_.reset();
}

void Transaction::SwapReadTime(ReadTime& other) {
  COT_ASSERT(options_.isolation == Isolation::kReadCommitted);
  floor_ = std::max(floor_, at_);
  std::swap(at_, other.at);
  std::swap(statement_at_, other.first);
  seen_.swap(other.seen);
  fixed_.swap(other.fixed);
}

void Transaction::AdvanceTo(clock::HybridTime at) {
  COT_ASSERT(stage_ == Stage::kOpen && options_.as_of.value == 0);
  asked_.clear();
  list_ = {};
  MoveTo(at.value, Stage::kReading);
}

void Transaction::FixTime(std::shared_ptr<const FixedTime> time) {
  fixed_ = std::move(time);
  // An imported snapshot may be older than `not_before`.
  if (at_ == options_.not_before.value) at_ = std::min(at_, fixed_->at);
  AdvanceTo(clock::HybridTime(fixed_->at));
}

void Transaction::Read(std::vector<ScanPart> parts, clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && !parts.empty());
  asked_.clear();
  asked_.reserve(parts.size());
  for (ScanPart& part : parts) {
    const bool open = part.end.empty() || part.begin < part.end;
    asked_.push_back({.part = std::move(part), .open = open});
  }
  const bool meets = Meet();
  ListParts();
  if (meets) return;
  const ShardId first = FirstShardOf(asked_.front().part);
  const bool apart = at_ == 0 && std::ranges::any_of(asked_, [&](const Asked& asked) {
                       return FirstShardOf(asked.part) != first;
                     });
  if (apart) at_ = statement_at_ = now.value;
  ReadOn();
}

std::vector<ScanPage> Transaction::TakePages() {
  std::vector<ScanPage> pages;
  pages.reserve(asked_.size());
  for (Asked& asked : asked_) pages.push_back(std::move(asked.page));
  return pages;
}

ShardId Transaction::FirstShardOf(const ScanPart& part) const {
  return routes_.ShardOf(part.reverse ? routes_.BeginBefore(part.end) : part.begin);
}

/// A scan of several shards takes long. What is written in the last of them meanwhile may be older
/// than this transaction, as far as it knows, and moving to a later time then would ask for too
/// much: that all it has read is still the same. So it asks all of them what time it is first.
bool Transaction::Meet() {
  if (options_.as_of.value != 0 || fixed_) return false;
  std::map<ShardId, std::string> begins;  // of what is in each shard
  for (const auto& [part, page, open] : asked_) {
    const bool is_short =
        part.limit != 0 && part.limit < static_cast<std::uint32_t>(kLongScan.value());
    if (is_short || !open || FirstEnd(routes_.EndOf(part.begin), part.end) == part.end) continue;
    for (std::string from = part.begin;;) {
      begins.emplace(routes_.ShardOf(from), from);
      from = routes_.EndOf(from);
      if (from.empty() || FirstEnd(from, part.end) == part.end) break;
    }
  }
  for (const auto& [shard, begin] : begins) {
    Job job{.shard = shard};
    if (seen_.contains(shard)) continue;
    txn::Read& read = *job.request.mutable_read();
    *read.mutable_id() = id_;
    read.mutable_span()->set_begin(begin);
    read.mutable_span()->set_end(begin + '\0');
    read.set_at(at_);
    Need(std::move(job));
  }
  if (needed_ == 0) return false;
  stage_ = Stage::kMeeting;
  met_ = at_;
  return true;
}

void Transaction::OnMet(const Job& job, const Reply& reply) {
  if (reply.result() == Reply::CHANGED) return End(Fate::kRestart);
  seen_[job.shard] = reply.seen();
  met_ = std::max(met_, reply.seen());
  if (IsLast()) MoveTo(met_, Stage::kReading);
}

void Transaction::ReadOn() {
  stage_ = Stage::kReading;
  AskForLists();
  for (std::size_t n = 0; n < asked_.size(); ++n) {
    if (asked_[n].open) AskFor(n);
  }
  if (needed_ == 0) stage_ = Stage::kOpen;
}

void Transaction::AskFor(std::size_t part) {
  const ScanPart& wanted = asked_[part].part;
  Job job{.part = part};
  txn::Read& read = *job.request.mutable_read();
  Span& span = *read.mutable_span();
  if (wanted.reverse) {
    span.set_begin(std::max(wanted.begin, routes_.BeginBefore(wanted.end)));
    span.set_end(wanted.end);
    read.set_reverse(true);
  } else {
    span.set_begin(wanted.begin);
    span.set_end(std::string(FirstEnd(wanted.end, routes_.EndOf(wanted.begin))));
  }
  job.shard = routes_.ShardOf(span.begin());
  SetReader(read);
  read.set_limit(wanted.limit);
  const bool has_intents = read.own();
  const auto* const written = OwnWalk(writes_.all(), span, wanted.reverse).Get();
  bool own = has_intents || written != nullptr;
  // A few writes do not keep a long scan's program from the rows before them.
  const bool is_long = wanted.program != nullptr && wanted.limit == kOnlyValues && !wanted.reverse;
  if (is_long && !has_intents && written != nullptr && written->first > span.begin()) {
    span.set_end(written->first);
    own = false;
  }
  if (own && wanted.limit == kOnlyValues) read.set_limit(0);
  if (!own && wanted.program != nullptr) read.set_program(*wanted.program);
  if (!own && wanted.lock) AddPageLock(*wanted.lock, job);
  job.read_ahead = wanted.read_ahead && !own;
  SendRead(std::move(job));
}

void Transaction::SetReader(txn::Read& read) const {
  *read.mutable_id() = id_;
  // A snapshot that is older than all its intents reads like one of a transaction that has none.
  const bool has_intents = streams() && (view_.before == 0 || view_.before > oldest_flushed_);
  read.set_own(has_intents);
  if (has_intents && view_.before <= newest_flushed_) read.set_own_before(view_.before);
}

void Transaction::SendRead(Job job) {
  txn::Read& read = *job.request.mutable_read();
  read.set_at(at_);
  const auto seen = seen_.find(job.shard);
  if (seen != seen_.end()) read.set_seen(seen->second);
  if (fixed_ && fixed_->uncertain_upto != 0) read.set_seen(fixed_->uncertain_upto);
  if (fixed_ && (!fixed_->covers || fixed_->covers(read.span())) &&
      !COT_TXN_MUTANT(kSnapshotMoves)) {
    if (fixed_->has_unreachable_shard && !COT_TXN_MUTANT(kIgnoresLostRecords)) {
      read.set_seen(fixed_->at);
    } else {
      job.reports_late_commits = !passes_ && options_.isolation == Isolation::kReadCommitted;
      read.set_seen(job.reports_late_commits ? at_ : kNoUncertainty);
    }
  }
  if (options_.as_of.value != 0) {
    read.set_seen(at_);
    read.set_past(true);
  }
  Need(std::move(job));
}

void Transaction::OnRead(const Job& job, const Reply& reply) {
  if (stage_ == Stage::kMeeting) return OnMet(job, reply);
  --needed_;
  if (reply.result() == Reply::CHANGED) return End(Fate::kRestart);
  if (job.reports_late_commits && reply.result() == Reply::LATER) {
    ++late_commits_;
    Job retry{.shard = job.shard, .request = job.request, .part = job.part};
    retry.request.mutable_read()->set_seen(kNoUncertainty);
    return Need(std::move(retry));
  }
  if (job.request.read().seen() != kNoUncertainty && !job.reports_late_commits) {
    // What is written there from now on need not have been seen.
    std::uint64_t& seen = seen_[job.shard];
    seen = std::max(seen, reply.seen());
    // The snapshot may lack an earlier commit, since it does not cover this shard or the record's.
    const bool stays = fixed_ && fixed_->covers && options_.isolation != Isolation::kSerializable;
    if (stays && reply.result() == Reply::LATER) return End(Fate::kRestart);
  }
  // The first ones were not told what time to read: all are to have the same.
  const bool elsewhen = at_ != 0 && reply.at() != at_;
  if (reply.result() == Reply::LATER || (elsewhen && !COT_TXN_MUTANT(kMixTimes))) {
    later_ = std::max(later_, reply.at());
  } else {
    if (at_ == 0) at_ = statement_at_ = reply.at();
    if (reply.page_locked()) NoteLockedPage(job.request.read(), reply);
    if (job.request.read().list().empty()) {
      TakeIn(asked_[job.part], job.request.read().span(), reply);
    } else {
      TakeInList(job.part, reply);
    }
  }
  if (needed_ > 0) return;
  if (later_ != 0) return MoveTo(std::exchange(later_, 0), Stage::kReading);
  ReadOn();
}

void Transaction::TakeIn(Asked& asked, Span covered, const Reply& reply) {
  ScanPart& part = asked.part;
  if (!reply.next().empty()) {
    part.reverse ? covered.set_begin(reply.next()) : covered.set_end(reply.next());
  }
  Overlay(asked, covered, reply.items());
  Remember(covered);
  const bool whole = part.reverse ? covered.begin() == part.begin : covered.end() == part.end;
  asked.open = !whole && asked.page.items.empty();
  if (whole) return;
  (part.reverse ? part.end : part.begin) = part.reverse ? covered.begin() : covered.end();
  if (!asked.open) asked.page.next = part.reverse ? part.end : part.begin;
}

/// Lays the transaction's own writes over what was found, until a page is full: then `covered` ends
/// there.
void Transaction::Overlay(Asked& asked, Span& covered,
                          const google::protobuf::RepeatedPtrField<Item>& found) {
  const auto& [part, page, open] = asked;
  const std::size_t items_max = part.limit == 0
                                    ? kPageItemsMax.value()
                                    : std::min<std::size_t>(part.limit, kPageItemsMax.value());
  std::size_t bytes = 0, steps = 0;
  OwnWalk own(writes_.all(), covered, part.reverse);
  auto next = found.begin();
  while (own.Get() != nullptr || next != found.end()) {
    const auto* const write = own.Get();
    const bool both = write != nullptr && next != found.end() && write->first == next->key();
    const bool takes_own = write != nullptr && (next == found.end() || both ||
                                                (write->first < next->key()) != part.reverse);
    const std::string& key = takes_own ? write->first : next->key();
    if (page.items.size() >= items_max || bytes >= kPageBytesMax.value() ||
        ++steps > kPageStepsMax.value()) {
      if (part.reverse) {
        covered.set_begin(key + '\0');
      } else {
        covered.set_end(COT_TXN_MUTANT(kPageGap) ? key + '\0' : key);
      }
      return;
    }
    const Writes::Value* const version = takes_own ? write->second.Before(view_.before) : nullptr;
    if (version != nullptr ? !version->removed : !takes_own || both) {
      Item& item = asked.page.items.emplace_back();
      item.set_key(key);
      item.set_value(version != nullptr ? version->bytes : next->value());
      bytes += item.key().size() + item.value().size();
    }
    if (takes_own) own.Next();
    if (!takes_own || both) ++next;
  }
}

bool Transaction::RemembersReads() const {
  return options_.isolation != Isolation::kReadCommitted && options_.as_of.value == 0 &&
         !KeepsSnapshot() && !view_.is_private;
}

/// What a lock keeps as it is need not be looked at again; nor what is not promised to stay.
void Transaction::Remember(const Span& span) {
  if (!RemembersReads() || (span.begin() == span.end() && !span.end().empty())) return;
  if (IsOneKey(span) && Keeps(span.begin())) return;
  if (!read_.empty() && !span.begin().empty() && read_.back().end() == span.begin()) {
    read_.back().set_end(span.end());
    return;
  }
  if (!read_.empty() && !span.end().empty() && read_.back().begin() == span.end()) {
    read_.back().set_begin(span.begin());
    return;
  }
  read_.push_back(span);
  const auto bytes_of = [](const Span& one) {
    return sizeof(Span) + one.begin().size() + one.end().size();
  };
  read_bytes_ += bytes_of(span);
  if (read_.size() <= kSpansMax) return;
  Coalesce(read_, kSpansMax / 10);
  read_bytes_ = 0;
  for (const Span& one : read_) read_bytes_ += bytes_of(one);
}

/// To a later time, if what it has read and locked is still the same then; `next` goes on there.
void Transaction::MoveTo(std::uint64_t at, Stage next) {
  next_ = next;
  refreshed_ = at;
  // A snapshot stays what it is, however late it is written.
  const bool stays = options_.isolation == Isolation::kSnapshot && next == Stage::kChecking;
  if (at <= at_ || stays || COT_TXN_MUTANT(kNoRefresh)) return GoOn();
  stage_ = Stage::kRefreshing;
  // A scan that reads several shards in turns leaves a span for each page. Asking for all of them
  // at once would overload the leaders.
  if (read_.size() > kSpansUnmergedMax.value()) Coalesce(read_, read_.size());
  for (const Span& span : read_) LookAgain(span, at_, at);
  // A commit looks at its locks by itself.
  const bool sees_more = next == Stage::kReading || next == Stage::kLocking;
  check_from_.clear();
  checked_all_ = !sees_more || options_.isolation == Isolation::kReadCommitted ||
                 COT_TXN_MUTANT(kSeeBeyondLocks);
  CheckSome();
}

/// Asks each shard that has some of the span.
void Transaction::LookAgain(const Span& span, std::uint64_t after, std::uint64_t upto,
                            Refresh::Purpose purpose) {
  for (std::string from = span.begin();;) {
    const std::string end(FirstEnd(span.end(), routes_.EndOf(from)));
    Job job{.shard = routes_.ShardOf(from)};
    Refresh& refresh = *job.request.mutable_refresh();
    *refresh.mutable_id() = id_;
    refresh.mutable_span()->set_begin(from);
    refresh.mutable_span()->set_end(end);
    refresh.set_after(after);
    refresh.set_upto(upto);
    refresh.set_purpose(purpose);
    Need(std::move(job));
    if (end == span.end()) return;
    from = end;
  }
}

void Transaction::Compare(const std::vector<Span>& spans, clock::HybridTime since) {
  COT_ASSERT(stage_ == Stage::kOpen && at_ != 0);
  same_ = true;
  if (since.value >= at_ || spans.empty()) return;
  stage_ = Stage::kComparing;
  for (const Span& span : spans) LookAgain(span, since.value, at_);
}

void Transaction::OnRefreshed(Job job, const Reply& reply) {
  if (job.request.refresh().purpose() == Refresh::LIST) return OnListed(std::move(job), reply);
  const bool compares = stage_ == Stage::kComparing;
  const bool changed = reply.result() == Reply::CHANGED;
  if (changed && !compares) return End(Fate::kRestart);
  same_ = same_ && !changed;
  if (!changed && !reply.next().empty()) {
    job.request.mutable_refresh()->mutable_span()->set_begin(reply.next());
    return Send(std::move(job));
  }
  if (stage_ == Stage::kSealing) return OnAdvanced();
  --needed_;
  if (!compares) return CheckSome();
  if (needed_ == 0) stage_ = Stage::kOpen;
}

void Transaction::GoOn() {
  at_ = std::max(at_, refreshed_);
  if (statement_at_ == 0) statement_at_ = at_;
  stage_ = next_;
  if (next_ == Stage::kFinal) return SendFinal();
  if (next_ == Stage::kChecking) return Check();
  if (next_ == Stage::kLocking) return LockOn();
  ReadOn();
}

}  // namespace coterie::txn
