#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/bft/bft_client.h"
#include "cli/common/command.h"
#include "cli/common/output_format.h"

namespace coterie::cli {

/// What the commands of `coterie bft` are told.
struct BftOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string keys = "bft";
  std::string keyspace;
  std::string key;
  std::string value;
  std::optional<std::string> expected;
  std::string file;
  std::string replicas;
  std::vector<std::string> steps;
  std::string end;
  std::uint64_t count = 0;
};
using PerformBft = int (*)(const BftOptions& options);

/// Asks, and keeps the proof if that is wanted. An error as well if the keyspace says no.
Result<ProofFile> AskFor(const BftOptions& options, proven::Op op, std::string key,
                         std::optional<std::string> value = {});

Command& AddBftCommand(Command& parent, Run& run, const std::string& name, const std::string& help,
                       PerformBft perform, const std::shared_ptr<BftOptions>& options);
/// One that asks a keyspace.
Command& AddAsking(Command& parent, Run& run, const std::string& name, const std::string& help,
                   PerformBft perform, const std::shared_ptr<BftOptions>& options);

// bft_several.cc: what is about several keys, or all

void AddSeveral(Command& parent, Run& run, const std::shared_ptr<BftOptions>& options);
int ShowEvidence(const BftOptions& options);

}  // namespace coterie::cli
