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

/// Sagas as one node serves them: those of every keyspace that is partitioned by range. Single
/// reactor.
class Sagas {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    const Directory& directory;
    Control& control;
    const FailureDetector& detector;
    const Peers& peers;
    net::Outgoing& outgoing;
    Streams* streams = nullptr;
    bool speaks_tls = false;
  };
  explicit Sagas(Host host) : host_(std::move(host)), writers_(host_.streams) {}
  ~Sagas() { scope_.Cancel(); }

  /// From now on it coordinates sagas.
  void Start() { scope_.Spawn(FollowMap()); }

  /// Those of a keyspace. Errors: kNoKeyspace; kUnimplemented: it is not partitioned by range.
  Result<std::shared_ptr<SagaCoordinator>> In(const std::string& keyspace);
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
