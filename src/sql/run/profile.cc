#include "sql/run/profile.h"

#include <memory>
#include <utility>

#include "sql/state/work.h"

namespace coterie::sql {

StepCounts Profile::CountsOf(const Plan& step) const {
  const auto found = steps_.find(&step);
  return found == steps_.end() ? StepCounts() : found->second;
}

void Profile::Settle(const Work& work) {
  if (current_ != nullptr) {
    current_->rows_read += work.rows_read() - rows_read_;
    current_->keys_skipped += work.keys_skipped() - keys_skipped_;
    current_->requests += work.rounds() - requests_;
  }
  rows_read_ = work.rows_read();
  keys_skipped_ = work.keys_skipped();
  requests_ = work.rounds();
}

// World::Now stands still within one iteration of the event loop.
Instant StepMeter::Now() const { return x_.profile->timing_ ? x_.world.BootNow() : Instant(); }

void StepMeter::Begin(const Plan& step) {
  Profile& profile = *x_.profile;
  profile.Settle(x_.work);
  counts_ = &profile.steps_[&step];
  outer_ = std::exchange(profile.current_, counts_);
  begin_ = Now();
}

void StepMeter::NoteStartup() const {
  if (counts_ != nullptr)
    counts_->startup = counts_->startup.value_or(Duration()) + (Now() - begin_);
}

void StepMeter::End() {
  // A step may be metered again by the code that runs within its cursor.
  if (outer_ != counts_) counts_->time += Now() - begin_;
  x_.profile->Settle(x_.work);
  x_.profile->current_ = outer_;
}

}  // namespace coterie::sql
