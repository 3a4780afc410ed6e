// What a transaction records and knows about rows that leave their keys.
#include <utility>

#include "sql/state/work.h"

namespace coterie::sql {

bool Work::locks_rows() const {
  // At repeatable read the commit finds the conflicts of further rows. More locks would make the
  // transaction stream sooner.
  constexpr std::size_t kSnapshotLocksMax = 10'000;
  return locks_writes() || (isolation_ == txn::Isolation::kSnapshot && !alone_ && !streams_ &&
                            locks_ < kSnapshotLocksMax);
}

SqlStatus Work::RemoveRow(std::string key, txn::Departure::Kind kind,
                          std::string_view destination) {
  return Write(std::move(key), std::nullopt, kind, destination);
}

std::uint64_t Work::ReadTimeOf(const Snapshot& snapshot) const {
  return snapshot.work_ == this && snapshot.time_ ? snapshot.time_->at : at().value;
}

txn::RowOrigin Work::CursorOrigin() {
  txn::RowOrigin origin;
  if (transaction_ == nullptr) return origin;
  const std::uint64_t next_write = transaction_->Pin(0);
  transaction_->Unpin(next_write);
  origin.set_own_after(next_write - 1);
  origin.set_at(at().value);
  return origin;
}

std::size_t Work::missed_rows() const {
  return untraced_rows_ + (transaction_ == nullptr ? 0 : transaction_->late_commits());
}

bool Work::MustTrace(const txn::RowOrigin& origin) const {
  if (origin.own_after() != 0 && streams_) return true;
  if (IsOwn(origin.key())) return false;
  const auto known = known_.find(origin.key());
  return known == known_.end() || origin.number() != 0 ||
         (origin.at() != 0 && known->second.since > origin.at());
}

}  // namespace coterie::sql
