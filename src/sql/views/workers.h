#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "node/host/failure_detector.h"
#include "node/host/per_reactor.h"
#include "sql/views/worker.h"

namespace coterie::sql {

/// The views that one reactor works on. A view belongs to the node with its first replica that is
/// not dead, and there to the reactor that the ID of its first shard selects.
class ViewWorkers {
 public:
  /// All outlive it. All but `control` belong to this reactor.
  struct Host {
    node::ViewControl control;  ///< the first reactor's
    node::ViewHost views;
    const node::FailureDetector* detector = nullptr;
    std::function<node::PolicyPtr()> policy;
    node::ReactorShare share{};
  };
  explicit ViewWorkers(Host host) : host_(std::move(host)) {}
  ~ViewWorkers() { scope_.Cancel(); }

  void Start() { scope_.Spawn(FollowMap()); }

 private:
  runtime::Task<void> FollowMap();
  bool IsMine(const placement::Keyspace& keyspace) const;

  const Host host_;
  /// By the keyspace's name and first shard: with another of the two it is another one.
  std::map<std::pair<std::string, ShardId>, std::unique_ptr<ViewWorker>> workers_;
  std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;
};

}  // namespace coterie::sql
