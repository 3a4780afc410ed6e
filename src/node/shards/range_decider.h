#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "coterie/control.pb.h"
#include "node/control/control.h"
#include "node/shards/load_uplink.h"
#include "node/shards/range_borders.h"
#include "node/shards/range_plan.h"

namespace coterie::node {

/// On the control leader: decides when range shards split, merge and change their leaders, and when
/// a range keyspace has reached its quota. It plans a keyspace only if the map or its loads have
/// changed, or its last plan is not finished.
class RangeDecider {
 public:
  /// All outlive this.
  RangeDecider(const GroupHost& host, Control& control, ControlState& state, RangeBorders& borders,
               LoadUplink& uplink)
      : host_(host), control_(control), state_(state), borders_(borders), uplink_(uplink) {}
  runtime::Task<void> Loop();

 private:
  std::vector<std::string> DueKeyspaces(LoadTable& table);
  runtime::Task<void> Decide(std::string name);
  runtime::Task<void> HoldHistory(std::string keyspace);
  runtime::Task<Status> JudgeQuota(std::string keyspace, std::uint64_t bytes, bool all);
  runtime::Task<void> CarryOut(std::string keyspace, std::vector<placement::RangeStep> steps,
                               const placement::ClusterLoad* load);
  /// Transfers a leadership that `load` has reported, or adds a split or merge to `commands`.
  runtime::Task<void> Prepare(placement::RangeStep step, const placement::ShardLoad* load,
                              std::string keyspace, std::vector<control::Command>* commands);
  void LogFailure(const std::string& keyspace, const Error& error) const;

  const GroupHost& host_;
  Control& control_;
  ControlState& state_;
  RangeBorders& borders_;
  LoadUplink& uplink_;
  std::uint64_t planned_map_version_ = 0;
  std::uint64_t planned_major_revision_ = 0;
  /// When each range keyspace is planned next if nothing changes, by the cluster's clocks.
  std::map<std::string, std::uint64_t> due_ms_;
  IndivisibleShards indivisible_;
};

}  // namespace coterie::node
