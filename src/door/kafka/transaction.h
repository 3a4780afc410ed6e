#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "model/streams/transaction_row.h"
#include "node/kind/streams.h"

namespace coterie::door::kafka {

/// What is known of one transactional id, in a row of its own: who may use it, and how far its
/// newest transaction has come.
struct Transaction {
  using State = streams::TransactionState;
  node::Streams::Producer producer{-1, -1};
  std::int16_t replaced = -1;  ///< the epoch that its producer gave up for this one; -1: none
  std::int32_t timeout_ms = 0;
  State state = State::kNone;
  std::int64_t began_ms = 0;  ///< the newest, or its producer; 0: not known
  std::set<node::StreamPartition> partitions{};
  std::set<std::string> groups{};  ///< whose positions are part of it

  bool decided() const { return streams::IsDecided(state); }
  bool commits() const { return state == State::kCommitting || state == State::kCommitted; }

  std::string Encode() const;
  /// nullopt: damaged, or of a later version.
  static std::optional<Transaction> Decode(std::string_view bytes);
};

/// Positions of one group that belong to transactions under way, by producer.
using OpenPositions =
    std::map<std::int64_t, std::pair<std::int16_t, node::Streams::Positions>>;  // with its epoch
std::string Encode(const OpenPositions& positions);
std::optional<OpenPositions> DecodePositions(std::string_view bytes);

/// Rows beside those of groups, whose names never begin so.
inline constexpr char kOwnRows = '\0';
std::string RowOfTransaction(std::string_view id);
/// nullopt: it is no such row.
std::optional<std::string> TransactionOf(std::string_view row);
std::string RowOfPositions(std::string_view group);

}  // namespace coterie::door::kafka
