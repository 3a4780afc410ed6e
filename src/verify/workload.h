#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include "check/history.h"
#include "check/verdict.h"
#include "runtime/scope.h"
#include "verify/connection.h"

namespace coterie::verify {

/// Clients that read and write a few keys at all endpoints, and record what they see. No value is
/// written twice, so each read identifies its write.
class Workload {
 public:
  /// Both outlive it. `rate` is in operations per second.
  Workload(runtime::World& world, const Target& target, std::uint32_t rate);

  /// Waits until the first endpoint takes a write and all serve reads.
  /// Errors: kConnectFailed, which names the endpoint; kPermissionDenied.
  Task<Status> AwaitReady(Duration timeout);
  void Start();
  /// Returns when the operations in progress have ended.
  Task<void> Stop();
  /// Reads all keys at all endpoints until they agree, and records the last reads. Unless
  /// `may_lose_writes`, a key with an acknowledged write must have a value.
  Task<check::Verdict> AwaitConvergence(Duration timeout, bool may_lose_writes);
  Task<Status> RemoveKeys();

  const check::History& history() const { return history_; }
  /// The time of the history.
  std::int64_t NowNs() const;

 private:
  struct Client {
    std::uint64_t process = 0;
    std::map<std::size_t, std::unique_ptr<Connection>> connections{};
  };
  Task<void> RunClient(std::size_t endpoint);
  Task<Status> Send(Client* client, std::size_t endpoint, check::Operation* operation);
  Task<Status> Perform(Client* client, std::size_t endpoint, check::Operation operation,
                       check::History* history);
  Task<check::Verdict> CompareEndpoints(Client* client, std::string key, bool must_exist,
                                        check::History* reads);

  runtime::World& world_;
  const Target& target_;
  const std::uint32_t rate_;
  Instant started_;
  check::History history_;
  std::map<std::string, bool> keys_;  // whether a write was acknowledged
  std::uint64_t next_process_ = 0;
  bool stopping_ = false;
  runtime::Scope clients_;
};

}  // namespace coterie::verify
