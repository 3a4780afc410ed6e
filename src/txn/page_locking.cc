// A large UPDATE or DELETE locks its rows with the request that reads them (README.md, "Locking a
// page").

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "txn/mutants.h"
#include "txn/transaction.h"

namespace coterie::txn {

void Transaction::BeginLargeWrite(Isolation isolation) {
  COT_ASSERT(stage_ == Stage::kOpen);
  pages_.at = 0;
  if (isolation == options_.isolation) return;
  COT_ASSERT(options_.isolation == Isolation::kSerializable && writes_.empty() && locked_.empty() &&
             !placed_);
  options_.isolation = isolation;
  if (isolation != Isolation::kReadCommitted) return;
  // All that it has read is current at this time.
  statement_at_ = at_;
  read_.clear();
  read_bytes_ = 0;
}

// The owner has written the keys of all earlier pages by now. So a flush since the last page was
// asked for has turned those before it into intents, which keep others out by themselves.
void Transaction::AddPageLock(LockMode mode, Job& job) {
  if (std::exchange(pages_.flushes, flushes_) != flushes_) pages_.unlock_before = pages_.asked;
  PageLock& lock = *job.request.mutable_read()->mutable_lock();
  *lock.mutable_owner() = owner_;
  lock.set_mode(static_cast<std::uint32_t>(mode));
  lock.set_number(++pages_.asked);
  lock.set_unlock_before(pages_.unlock_before);
  lock_shards_.insert(job.shard);
  pages_.at = 0;
}

void Transaction::NoteLockedPage(const txn::Read& read, const Reply& reply) {
  pages_.span = read.span();
  if (!reply.next().empty()) pages_.span.set_end(reply.next());
  pages_.at = reply.at();
  pages_.failed.assign(reply.keys().begin(), reply.keys().end());
}

bool Transaction::UsePageLock(std::string_view key) {
  const Span& span = pages_.span;
  if (pages_.at == 0 || key < span.begin() || (!span.end().empty() && key >= span.end()) ||
      std::ranges::binary_search(pages_.failed, key)) {
    return false;
  }
  pages_.key = key;
  pages_.key_at = pages_.at;
  return true;
}

// A page lock may be lost unnoticed, so the write checks that its key is as it was read.
std::uint64_t Transaction::SinceOf(std::string_view key) {
  if (Keeps(key)) return 0;
  if (COT_TXN_MUTANT(kForgiveLostLocks)) pages_.key_at = 0;
  if (pages_.key_at == 0 || key != pages_.key) return statement_at_;
  return std::exchange(pages_.key_at, 0);
}

}  // namespace coterie::txn
