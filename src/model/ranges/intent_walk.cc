#include "model/ranges/intent_walk.h"

#include "base/knob.h"
#include "model/ranges/layout.h"
#include "storage/skip_limit.h"

namespace coterie::ranges {

namespace {
constexpr Knob kIntentsBeforeIterator("ranges.intents_before_iterator", 8);
constexpr Knob kResolvedInARowMax("ranges.resolved_in_a_row", 32);
}  // namespace

bool IntentWalk::Next() {
  Result<bool> found = Advance();
  if (!found) status_ = std::unexpected(std::move(found.error()));
  return found && *found;
}

bool IntentWalk::PassKey() {
  if (!key_.empty()) reverse_ ? rest_.set_end(key_) : rest_.set_begin(key_ + '\0');
  return rest_.end().empty() || rest_.begin() < rest_.end();
}

Result<bool> IntentWalk::Advance() {
  if (at_ != nullptr) {
    reverse_ ? at_->Prev() : at_->Next();
  } else if (looked_up_ >= kIntentsBeforeIterator.value()) {
    if (!PassKey()) return false;
    const storage::SkipLimit limit(kResolvedInARowMax.value());
    at_ = engine_.Iterate(layout::IntentKey(rest_.begin()), layout::IntentsEnd(rest_.end()));
    reverse_ ? at_->SeekToLast() : at_->SeekToFirst();
  }
  if (at_ != nullptr) {
    if (at_->Valid()) {
      key_ = at_->key().substr(1);
      return true;
    }
    if (at_->status()) return false;
    if (!storage::SkipLimit::Reached(at_->status())) COT_TRY(at_->status());
    at_.reset();
    looked_up_ = 0;
  }
  ++looked_up_;
  while (PassKey()) {
    COT_ASSIGN(key_, reverse_ ? lookups_.LastIntentIn(rest_) : lookups_.FirstIntentIn(rest_));
    if (key_.empty()) break;
    COT_ASSIGN(value_, engine_.Get(layout::IntentKey(key_)));
    if (value_) return true;
  }
  return false;
}

}  // namespace coterie::ranges
