#pragma once

#include <optional>
#include <string>
#include "mesh/mesh.pb.h"
#include "net/service_client.h"
#include "runtime/semaphore.h"

namespace coterie::mesh {

/// Runs HTTP, TCP and gRPC probes. It never presents the node's certificate, with which a check
/// could act as a node.
class Prober {
 public:
  struct Finding {
    Health status;
    std::string output;
  };

  explicit Prober(runtime::World& world);
  /// nullopt: this node lacked the resources, which says nothing about the service.
  runtime::Task<std::optional<Finding>> Run(const Probe* probe);

 private:
  static constexpr std::size_t kProbesAtOnceMax = 512;

  runtime::World& world_;
  net::ServiceClient verifying_;
  net::ServiceClient trusting_;
  runtime::Semaphore running_;
};

}  // namespace coterie::mesh
