#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "coterie/txn.pb.h"
#include "node/kind/ranges.h"

namespace coterie::node {

/// Transactions of Ranges that are committed in two steps. After the first nothing is in the way of
/// the second any more, whoever dies and however late that comes; until then it is in the way of
/// all who want to write the same.
class TwoSteps {
 public:
  virtual ~TwoSteps() = default;

  /// What is there of one that is prepared, under a key that `name` begins.
  struct Prepared {
    std::string note;
    txn::Id id;
    std::vector<std::string> keys;  ///< that it writes
    /// nullopt: it is something else.
    static std::optional<Prepared> Parse(std::string_view key, std::string_view value);
    static std::optional<txn::Id> IdIn(std::string_view key);
  };

  /// The first step. `transaction` must be destroyed afterwards, and whatever it has locked
  /// otherwise than for others to count on its staying as it is remains locked. `note` begins the
  /// value of the key that says that it is prepared; `name` is before all that it writes. Errors:
  /// ErrorCode::kTransactionExists (there is a key that begins so), kContended, kInvalidArgument
  /// (it is serializable), kTooLarge (its keys have more than 1 MiB), those of
  /// OpenTransaction::Commit.
  virtual runtime::Task<Status> Prepare(OpenTransaction* transaction, std::string name,
                                        std::string note, Instant deadline) = 0;
  /// The second step, from any node: `key` is where the first has left its note. Answers when it
  /// took place. Errors: kNotFound (it is over, or there never was one), ErrorCode::kDamagedBackup
  /// (what was prepared is not there, as after a restore: it can only be rolled back); kTimedOut
  /// may be unknown.
  virtual runtime::Task<Result<clock::HybridTime>> CommitPrepared(std::string keyspace,
                                                                  std::string key,
                                                                  Instant deadline) = 0;
  virtual runtime::Task<Status> RollBackPrepared(std::string keyspace, std::string key,
                                                 Instant deadline) = 0;

  /// Whether the transaction reads what others have prepared as it was before, as all do at first;
  /// else it waits until that is decided.
  virtual void PassPrepared(OpenTransaction* transaction, bool passes) = 0;
};

/// The last 16 bytes.
inline std::optional<txn::Id> TwoSteps::Prepared::IdIn(std::string_view key) {
  constexpr std::size_t kBytes = 2 * sizeof(std::uint64_t);
  if (key.size() < kBytes) return std::nullopt;
  key.remove_prefix(key.size() - kBytes);
  txn::Id id;
  id.set_began(GetBigEndian64(key).value_or(0));
  id.set_number(GetBigEndian64(key).value_or(0));
  return id;
}

/// The note, what it writes as a txn::Resolve, and how long that is.
inline std::optional<TwoSteps::Prepared> TwoSteps::Prepared::Parse(std::string_view key,
                                                                   std::string_view value) {
  const std::optional<txn::Id> id = IdIn(key);
  if (!id || value.size() < sizeof(std::uint64_t)) return std::nullopt;
  std::string_view last = value.substr(value.size() - sizeof(std::uint64_t));
  value.remove_suffix(last.size());
  const std::uint64_t size = GetBigEndian64(last).value_or(0);
  if (size > value.size()) return std::nullopt;
  txn::Resolve written;
  if (!written.ParseFromString(std::string(value.substr(value.size() - size)))) return std::nullopt;
  value.remove_suffix(size);
  return Prepared{.note = std::string(value),
                  .id = *id,
                  .keys = {written.keys().begin(), written.keys().end()}};
}

}  // namespace coterie::node
