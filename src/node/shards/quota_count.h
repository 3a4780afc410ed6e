#pragma once

#include <string_view>

#include "base/status.h"
#include "base/time.h"
#include "etcd/kv.pb.h"
#include "node/quota/write_rate.h"
#include "node/settings/quota.h"

namespace coterie::node {

/// Counts what a keyspace holds, from its state at one revision and the events after it, and judges
/// whether it may take more. Pure.
class QuotaCount {
 public:
  /// From now on, with what was counted staying.
  void Set(const Quota& quota) {
    quota_ = quota;
    rate_.Set(quota.writes_per_second);
  }
  const Quota& quota() const { return quota_; }
  const QuotaUse& use() const { return use_; }

  /// A record of the state that the count begins with.
  void Add(std::string_view key, std::string_view value);
  /// A change after it. False: what it replaced is not told any more, so all has to be counted
  /// anew.
  [[nodiscard]] bool OnEvent(const mvccpb::Event& event, Instant now);
  /// For a store that counts by itself: what it holds now, and its puts since the last call.
  void Update(const QuotaUse& use, std::uint64_t puts, Instant now) {
    use_ = use;
    rate_.Count(now, puts);
  }

  /// Errors: ErrorCode::kQuota, ErrorCode::kWriteRate.
  Status Check(Instant now);

 private:
  Quota quota_;
  QuotaUse use_;
  WriteRate rate_;
};

}  // namespace coterie::node
