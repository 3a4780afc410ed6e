#pragma once

#include <map>
#include <memory>
#include <string>

#include "node/control/control.h"
#include "service/saga/saga_coordinator.h"

namespace coterie::node {

/// The keyspace that sagas are in unless another is named; it begins to exist with the first
/// definition.
inline constexpr std::string_view kSagaKeyspace = "sagas";

/// Sagas as one reactor serves them: those of every keyspace that is partitioned by range. Clients
/// use the first reactor's, whose coordinators forward each request to the reactor of its saga.
class Sagas {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    const Directory& directory;
    Control& control;
    const FailureDetector& detector;
    const Peers& peers;
    net::Outgoing& outgoing;  ///< the first reactor's
    Streams* streams = nullptr;
    PerReactor<Sagas> reactors{};
  };
  explicit Sagas(Host host) : host_(std::move(host)), writers_(host_.streams) {
    host_.reactors.Register(this);
  }
  ~Sagas() { scope_.Cancel(); }

  /// From now on it coordinates sagas.
  void Start() { scope_.Spawn(FollowMap()); }

  /// Those of a keyspace. Errors: kNoKeyspace; kUnimplemented: it is not partitioned by range.
  /// `load` is that of the coordinator that calls from another reactor.
  Result<std::shared_ptr<SagaCoordinator>> In(const std::string& keyspace,
                                              SagaCoordinator::Load load = nullptr);
  /// A new definition, or a new version of one. Errors: those of In, SagaStore::Define and
  /// CheckCalls; for the first one in kSagaKeyspace also those of Control::CreateKeyspace.
  runtime::Task<Result<SagaStore::Defined>> Define(std::string keyspace, std::string json,
                                                   Instant deadline);

 private:
  runtime::Task<void> FollowMap();

  const Host host_;
  SagaWriters writers_;
  std::map<std::string, std::shared_ptr<SagaCoordinator>> coordinators_;
  std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
