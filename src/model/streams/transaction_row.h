#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"

// The start of the group row that a transactional id has. Its coordinator writes the row
// (door/kafka/transaction.h); backups read this much of it.
namespace coterie::streams {

/// The row's name is this, followed by the id.
inline constexpr std::string_view kTransactionRows("\0transaction/", 13);

enum class TransactionState : std::uint8_t {
  kNone,
  kOngoing,
  kCommitting,  ///< decided; some partition may lack its marker
  kAborting,
  kCommitted,
  kAborted,
};

constexpr bool IsDecided(TransactionState state) {
  return state == TransactionState::kCommitting || state == TransactionState::kAborting;
}

struct TransactionHead {
  static constexpr std::uint64_t kFormat = 1;

  std::int64_t producer = -1;
  std::int64_t epoch = -1;
  std::int64_t replaced_epoch = -1;
  std::int64_t timeout_ms = 0;
  TransactionState state = TransactionState::kNone;
};

inline void PutTransactionHead(std::string& out, const TransactionHead& head) {
  PutVarint(out, TransactionHead::kFormat);
  for (const std::int64_t number :
       {head.producer, head.epoch, head.replaced_epoch, head.timeout_ms})
    PutFixed64(out, static_cast<std::uint64_t>(number));
  PutVarint(out, static_cast<std::uint64_t>(head.state));
}

/// Takes it off `row`; nullopt: the row is damaged, or of a later format.
inline std::optional<TransactionHead> TakeTransactionHead(std::string_view& row) {
  if (GetVarint(row) != TransactionHead::kFormat) return std::nullopt;
  TransactionHead head;
  for (std::int64_t* const number :
       {&head.producer, &head.epoch, &head.replaced_epoch, &head.timeout_ms}) {
    const auto bits = GetFixed64(row);
    if (!bits) return std::nullopt;
    *number = static_cast<std::int64_t>(*bits);
  }
  const auto state = GetVarint(row);
  if (!state || *state > static_cast<std::uint64_t>(TransactionState::kAborted))
    return std::nullopt;
  head.state = static_cast<TransactionState>(*state);
  return head;
}

}  // namespace coterie::streams
