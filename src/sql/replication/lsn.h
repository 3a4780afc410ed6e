#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/coding.h"
#include "clock/hybrid.h"
#include "sql/change_stream.h"

// An LSN is a millisecond since 2020 and a number within it, so all slots and nodes agree on the
// position of a commit without storing it. It stays below 2^63 until 2054.
namespace coterie::sql {

inline constexpr int kLsnNumberBits = 23;
inline constexpr std::uint64_t kLsnEpochMs = 1'577'836'800'000;

/// It is below the commits of that millisecond since 1970, and above all earlier ones.
constexpr Lsn LsnOfMs(std::uint64_t ms) {
  return (std::max(ms, kLsnEpochMs) - kLsnEpochMs) << kLsnNumberBits;
}
constexpr std::uint64_t MsOfLsn(Lsn lsn) { return (lsn >> kLsnNumberBits) + kLsnEpochMs; }
/// The last timestamp before the LSN's millisecond.
inline clock::HybridTime TimeBeforeLsn(Lsn lsn) {
  return clock::MakeHybridTime(MsOfLsn(lsn) - 1, UINT16_MAX);
}
/// As timestamptz.
constexpr std::int64_t TimestampOfLsn(Lsn lsn) {
  constexpr std::int64_t kYear2000Ms = 946'684'800'000;
  return (static_cast<std::int64_t>(MsOfLsn(lsn)) - kYear2000Ms) * 1000;
}

/// A value of type pg_lsn.
inline Datum LsnDatum(Lsn lsn) {
  std::string bytes;
  PutBigEndian64(bytes, lsn);
  return Datum(std::move(bytes));
}
inline Lsn LsnOfDatum(const Datum& value) {
  std::string_view bytes = value.text();
  return GetBigEndian64(bytes).value_or(0);
}

/// The positions of one transaction's messages. Consumers recognize a message that they have
/// processed by its LSN, so no two have the same.
class TransactionLsns {
 public:
  TransactionLsns() = default;
  TransactionLsns(Lsn first, Lsn commit, std::uint32_t xid)
      : next_(first), commit_(commit), xid_(xid) {}

  Lsn commit() const { return commit_; }
  Lsn end() const { return commit_ + 1; }
  std::uint32_t xid() const { return xid_; }
  /// That of the next change.
  Lsn next() const { return next_; }
  Lsn TakeNext() {
    const Lsn lsn = next_++;
    // The changes of a transaction that do not fit before its commit use the upper halves of
    // earlier milliseconds.
    if (next_ == LsnOfMs(MsOfLsn(next_))) next_ += kHalf;
    return lsn;
  }

  static constexpr Lsn kHalf = Lsn{1} << (kLsnNumberBits - 1);

 private:
  Lsn next_ = 0;
  Lsn commit_ = 0;
  std::uint32_t xid_ = 0;
};

/// Numbers the transactions of a database. It must see all of them from the beginning of a
/// millisecond on, whether or not they are published.
class LsnCounter {
 public:
  /// `keys`: how many it has written. `replaces_tables`: it may have more rows to send than that.
  TransactionLsns Next(std::uint64_t ms, std::uint64_t keys, bool replaces_tables) {
    if (ms != ms_) *this = LsnCounter(ms);
    // Two LSNs, for the commit and its end, are reserved for each of a millisecond's timestamps.
    constexpr Lsn kRoom = TransactionLsns::kHalf - (Lsn{2} * 65'536) - 1;
    constexpr std::uint64_t kBorrowedMs = 1024;
    const Lsn base = LsnOfMs(ms);
    const bool fits = !replaces_tables && used_ + (2 * keys) <= kRoom;  // an update may be split
    const Lsn first = fits ? base + used_ + 1 : LsnOfMs(ms - kBorrowedMs) + TransactionLsns::kHalf;
    used_ += (fits ? 2 * keys : 0) + 2;
    constexpr std::uint32_t kFirstNormalXid = 3;
    const auto xid = static_cast<std::uint32_t>((ms << 8U) + transactions_++);
    return {first, base + used_ - 1, std::max(xid, kFirstNormalXid)};
  }

  explicit LsnCounter(std::uint64_t ms = 0) : ms_(ms) {}

 private:
  std::uint64_t ms_;
  Lsn used_ = 0;
  std::uint64_t transactions_ = 0;
};

}  // namespace coterie::sql
