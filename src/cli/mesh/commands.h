#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "cli/common/command.h"
#include "cli/common/output_format.h"
#include "cli/mesh/mesh_client.h"

namespace coterie::cli {

void AddMesh(Command& app, Run& run);

/// The arguments of all `coterie mesh` commands.
struct MeshOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string service;
  std::string address;
  std::string node;
  std::string path;
  InstanceOptions instance;
  std::string http_check;
  bool tcp_check = false;
  bool grpc_check = false;
  std::string check_interval = "10s";
  std::uint64_t version = 0;
  std::vector<std::string> settings;
  bool undo = false;
  bool revoke = false;
  bool wait = false;
  bool watch = false;
  std::uint32_t timeout_s = 60;
  std::uint32_t interval_s = 2;
  std::vector<std::string> servers;
  // Of a proxy.
  std::string listen;
  std::string app;
  std::vector<std::string> upstreams;
  std::string gateway;
  std::string gateway_certificate;
  std::string gateway_key;
  std::uint32_t trusted_hops = 0;
  bool delta_xds = false;
  std::vector<std::string> exposed;
  std::string admin;
  std::uint32_t drain_s = 5;
  bool print_bootstrap = false;
  std::vector<std::string> envoy_arguments;
};

using MeshAction = Status(MeshClient& client, const MeshOptions& options);
// changes.cc
MeshAction MeshRegister, MeshDeregister, MeshDrain, MeshApply, MeshDelete, MeshRollback,
    MeshSettings, MeshRotateCa;
// reports.cc
MeshAction MeshServices, MeshHistory, MeshStatus, MeshTop;
// bootstrap.cc
MeshAction MeshBootstrap, MeshIdentity;
Result<std::string> EnvoyBootstrap(MeshClient& client, const MeshOptions& options);
// proxy.cc
MeshAction MeshProxy;
/// Error kInvalidConfig, which says how to install it.
Result<std::string> FindEnvoy();
// mesh_demo.cc
Status MeshDemo(const std::string& first_address);

}  // namespace coterie::cli
