#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "encryption/encrypted_disk.h"
#include "runtime/jobs.h"
#include "runtime/task.h"

namespace coterie::encryption {

/// Of the files that are in plain text or have an earlier data key.
struct RewriteProgress {
  std::uint64_t pending_files = 0;
  std::uint64_t pending_bytes = 0;
  std::uint64_t rewritten_bytes = 0;
};

/// Walks over all files of a node, and either counts the pending ones or rewrites them.
class RewritePass {
 public:
  struct Host {
    EncryptedDisk& disk;
    runtime::Job& job;
    RewriteProgress& progress;
    std::function<std::uint64_t()> bytes_per_second;
  };
  /// Requires: there is a key ring.
  explicit RewritePass(Host host);

  /// Whether there is a newer data key than at its creation. Its walks then end early.
  bool superseded() const;

  /// Both go on after a file has failed, and return the last such error.
  runtime::Task<Status> Count();
  runtime::Task<Status> Rewrite();

 private:
  runtime::Task<Status> Walk();
  runtime::Task<Status> VisitDirectory(std::string directory);
  runtime::Task<Status> VisitEntry(std::string path);
  runtime::Task<Status> RewritePending(std::string path, std::uint64_t bytes);
  runtime::Task<void> EndStep(std::uint64_t rewritten);

  const Host host_;
  const std::uint64_t key_id_;
  bool rewriting_ = false;
  std::vector<std::string> directories_;  // still to be visited
  std::uint64_t visited_ = 0;
  RewriteProgress counted_;
  Status outcome_;
};

}  // namespace coterie::encryption
