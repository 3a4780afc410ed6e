#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "coterie/txn.pb.h"

namespace coterie::cli {

/// Reads the committed rows of a range keyspace from replicas that have no quorum. Each key comes
/// from the replica that is furthest among those that have it. Calls block.
class SurvivingRanges {
 public:
  /// Sends a request to a replica, as ReadLocalRange of service/backup/salvage.h describes.
  using Call = std::function<Result<txn::Reply>(const txn::Request&)>;
  struct Replica {
    std::string node;
    std::int64_t shard = 0;
    Call call;
    txn::ShardMeta meta{};
    std::optional<Error> failure{};  ///< it is not asked again
    bool used = false;               ///< rows were taken from it
    bool changed = false;            ///< it has applied commands since it was first asked
  };
  /// Asks each replica for its bounds.
  explicit SurvivingRanges(std::vector<Replica> replicas);

  using Visit = std::function<Status(const std::string& key, const std::string& value)>;
  /// Visits the rows in [begin, end) in order; `end` "": all from `begin` on. Keys that no replica
  /// can give are added to missing(). `visit` may call this too. Errors: those of `visit`,
  /// kCorruptState.
  Status Scan(std::string begin, const std::string& end, const Visit& visit);

  /// The begin and end of each span, in order; an end of "" is the keyspace's.
  std::vector<std::pair<std::string, std::string>> missing() const;

  struct Transaction {
    txn::Owner owner;
    /// PENDING: the survivors cannot tell. Its intents are left out, as those of an aborted one.
    txn::State state = txn::PENDING;
    std::uint64_t at = 0;
    std::string first_key;  ///< of the intents that were met
    std::string last_key;
  };
  /// All whose intents were met, by ID.
  const auto& transactions() const { return transactions_; }
  const std::vector<Replica>& replicas() const { return replicas_; }

 private:
  /// The furthest first.
  std::vector<Replica*> ReplicasOf(const std::string& key);
  /// The next key at which a replica begins or ends, or `end`.
  std::string NextBound(const std::string& key, const std::string& end) const;
  /// nullopt: the replica has failed, or no longer has the key.
  static std::optional<txn::Reply> Send(Replica& replica, const txn::Request& request);
  Status VisitPage(const txn::Reply& page, const Visit& visit);
  const Transaction& TransactionOf(const std::string& key, const txn::Owner& owner);
  void Decide(Transaction& transaction);
  /// Whether the transaction's intent on the key has become a version while its record was STAGED.
  bool HasCommitMarker(const std::string& key, const txn::Id& id);
  bool HasIntent(const std::string& key, const txn::Id& id, std::uint64_t at);

  std::vector<Replica> replicas_;
  std::vector<std::pair<std::string, std::string>> missing_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, Transaction> transactions_;
};

}  // namespace coterie::cli
