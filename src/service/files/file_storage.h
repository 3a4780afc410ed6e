#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "node/control/operator_control.h"
#include "node/host/reactors.h"
#include "node/host/transport.h"
#include "service/files/census.h"
#include "service/files/repairer.h"

namespace coterie::files {

/// File storage on one node: a Service on each reactor, and the background work on the first.
class FileStorage {
 public:
  /// All of it outlives this.
  struct Host {
    runtime::World& world;
    const node::NodeConfig& config;
    node::ShardClient& shards;
    node::Transport& transport;
    node::OperatorControl& operators;
    /// Of a reactor; null: of the first.
    std::function<EventDestinations(const node::Reactor*)> destinations_of;
    const node::Reactors* reactors = nullptr;  ///< null: the node has one
    std::uint64_t cluster_id = 0;
    std::vector<std::string> former_directories{};  ///< from chunks::ClaimDirectories
  };
  explicit FileStorage(Host host);
  ~FileStorage();
  void Start();

  /// To be called and used on that reactor, which must be active.
  Service& On(std::size_t reactor);

 private:
  void Accept(std::unique_ptr<runtime::Stream> stream);
  /// Runs a job from when the metadata keyspace exists. `on_findings`: its next pass begins as soon
  /// as the census finds work.
  Task<void> Repeat(runtime::JobSpec spec, Task<FileStatus> (FileStorage::*pass)(PassJob*),
                    bool on_findings);
  Task<FileStatus> Repair(PassJob* job) { return repairer_.RunPass(job); }
  Task<FileStatus> Collect(PassJob* job);
  Task<FileStatus> Expire(PassJob* job);
  Task<FileStatus> Grow(PassJob* job);
  Task<FileStatus> Convert(PassJob* job);
  Task<FileStatus> FreeDrainingNodes(PassJob* job);
  Task<void> RemoveDropped();

  const Host host_;
  Service first_;
  std::vector<Service*> services_;  // each is set on its reactor, which keeps it
  std::size_t accepted_ = 0;
  Census census_;
  Repairer repairer_;
  runtime::Scope scope_;
};

}  // namespace coterie::files
