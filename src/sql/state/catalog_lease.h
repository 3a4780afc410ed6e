#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "clock/hybrid.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/catalog/catalog.h"

namespace coterie::sql {

class Database;

/// A reactor's lease on the version of the catalog, which saves its transactions from reading that
/// key (README.md, "The catalog's lease"). While the lease is held, no schema change commits at a
/// timestamp up to its end, and none returns to its client.
class CatalogLease {
 public:
  static constexpr Duration kTerm = 2s;
  /// A process takes no lease for so long after its start, and cannot vouch for its predecessor.
  static constexpr Duration kQuarantine = 2 * kTerm;

  /// The database outlives it.
  explicit CatalogLease(Database& database);

  /// The committed catalog; null: no lease is held, so the version has to be read. If this is
  /// called often, or the database has tablespaces, the lease is taken or renewed in the
  /// background.
  CatalogPtr Use();
  /// Whether `version` is certain to be the catalog's at `at`. Requires: the reactor knew that
  /// version before it chose `at`.
  bool Covers(std::uint64_t version, clock::HybridTime at);

  /// A commit that relies on the lease. GiveUp waits until it is destroyed.
  class Commit {
   public:
    explicit Commit(CatalogLease& lease) : lease_(lease), expiry_(lease.expiry_), end_(lease.end_) {
      ++lease_.commits_;
    }
    Commit(const Commit&) = delete;
    Commit& operator=(const Commit&) = delete;
    ~Commit();

    /// Beyond this timestamp it has to check the version itself.
    clock::HybridTime end() const { return end_; }
    /// From now on it may take place at any time up to `end`, until Finish says otherwise.
    void Start() { in_doubt_ = true; }
    /// `at` 0: it has not taken place.
    void Finish(clock::HybridTime at);

   private:
    CatalogLease& lease_;
    const Instant expiry_;
    const clock::HybridTime end_;
    bool in_doubt_ = false;
  };

  /// Ends the lease for a schema change, and returns the latest timestamp that has relied on it, or
  /// 0. nullopt: the outcome of a commit is unknown, so the lease has to expire.
  runtime::Task<std::optional<clock::HybridTime>> GiveUp();

 private:
  runtime::Task<void> Renew();
  /// Renews the lease, without waiting for statements, until `keep_until_`.
  runtime::Task<void> Keep();
  /// False: the node was not registered as a holder.
  runtime::Task<Result<bool>> TryRenew();

  Database& database_;
  bool held_ = false;
  std::uint64_t version_ = 0;
  Instant expiry_{};         // by World::BootNow
  clock::HybridTime end_{};  // the same as a timestamp
  std::uint64_t revocations_ = 0;
  clock::HybridTime used_upto_{};
  std::size_t commits_ = 0;
  Instant doubt_expiry_{};
  Instant counted_since_{};
  std::size_t uses_ = 0;
  Instant next_renewal_{};
  Instant keep_until_{};
  runtime::Notification commit_ended_;
  runtime::Scope renewing_;
};

/// Makes way for a transaction that is to commit `version` of the catalog, and has locked its key
/// exclusively: all leases end, and the commit gets a later timestamp than all that relied on them.
/// Returns the registrations of the nodes that did not answer, which that transaction is to remove.
/// Error: 40001, another schema change was faster.
runtime::Task<SqlResult<std::vector<std::string>>> RevokeCatalogLeases(Database* database,
                                                                       std::uint64_t version);

}  // namespace coterie::sql
