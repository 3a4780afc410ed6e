// A large transaction's flush of sorted blocks, which its owner sends (README.md, "Large
// transactions").

#include <algorithm>

#include "base/assert.h"
#include "txn/spans.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {
constexpr std::size_t kIngestedSpansMax = 256;
}  // namespace

Intent Transaction::BeginIngest(const Span& span, std::size_t keys, clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && options_.coordinator != 0 && (streams() || !placed_));
  if (!streams()) BeginStream(span.begin(), now);
  Intent intent;
  *intent.mutable_owner() = owner_;
  intent.set_sequence(++flushes_);
  intent.set_number(writes_.number());
  intent.set_writer(writer_);
  oldest_flushed_ = std::min(oldest_flushed_, intent.number());
  newest_flushed_ = std::max(newest_flushed_, intent.number());
  flushed_keys_ += keys;
  flushed_.push_back(span);
  if (flushed_.size() > kIngestedSpansMax) Coalesce(flushed_, kIngestedSpansMax / 2);
  if (!writes_.marks().empty()) undoable_.push_back({.span = span, .newest = intent.number()});
  return intent;
}

}  // namespace coterie::txn
