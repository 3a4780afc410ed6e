#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include "service/mesh/prober.h"
#include "service/mesh/writer.h"

namespace coterie::mesh {

/// Runs this node's share of the active health checks, and writes each change of status. Checks are
/// assigned to the live nodes by rendezvous hashing, so only those of a failed node move.
class Checker {
 public:
  /// Both outlive it. `self` is this node's name.
  Checker(Mirror& mirror, Writer& writer, std::string self, LiveNodes live_nodes);
  void Start() { scope_.Spawn(Run()); }
  std::size_t size() const { return running_.size(); }

 private:
  struct Running {
    std::uint64_t probe_index = 0;
    runtime::Scope scope;
  };
  Task<void> Run();
  Task<void> Assign(std::set<std::string> nodes);
  Task<void> Repeat(std::string host, Check check);

  Mirror& mirror_;
  Writer& writer_;
  runtime::World& world_;
  const std::string self_;
  LiveNodes live_nodes_;
  Prober prober_;
  std::map<std::string, Running> running_;  // by CheckKey
  runtime::Scope scope_;
};

}  // namespace coterie::mesh
