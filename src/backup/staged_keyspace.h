#pragma once

#include <string>

#include "backup/copy.h"
#include "backup/restore.h"
#include "backup/restore_numbers.h"
#include "keyspace/promise.h"

namespace coterie::cli {

/// Blocks.
Status DropIfPresent(const ClusterChoice& cluster, const std::string& name);

/// The hidden keyspace that a restore fills (keyspace/staging.h). It is dropped with this object,
/// unless it has been swapped in. Blocks.
class StagedKeyspace {
 public:
  /// `spec` and `reading` outlive it.
  StagedKeyspace(const RestoreSpec& spec, const BackupCopy& reading, std::string target);
  StagedKeyspace(const StagedKeyspace&) = delete;
  ~StagedKeyspace();

  const std::string& name() const { return name_; }

  /// First drops what earlier restores into the target have left. `there`: the target; null: none.
  Status Create(keyspace::Promise promise, const Json* there);
  /// Gives it the target's name. Without RestoreSpec::replace, what clients have written under that
  /// name meanwhile is kept under another.
  Status SwapIn(const RedisNumber& number, bool reclaims_number);
  /// Instead of SwapIn, if its catalog lists streams that are stored in the target: they replace
  /// the target's own.
  Status PublishTopics();
  /// The error of a restore that ends before either, whatever became of its last request.
  std::unexpected<Error> NotApplied(Error error) const;

 private:
  Status DropOtherAttempts() const;
  Status CopyShardLimits() const;
  void DropIfEmpty(const std::string& displaced) const;

  const RestoreSpec& spec_;
  const BackupCopy& reading_;
  const std::string target_;
  const std::string name_;
  bool may_exist_ = false;
  bool created_ = false;
};

}  // namespace coterie::cli
