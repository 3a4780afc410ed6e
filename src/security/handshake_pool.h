#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "runtime/lane.h"
#include "security/session.h"

namespace coterie::security {

/// Runs the cryptography of TLS handshakes on a node's other reactors. Each takes one step at a
/// time, so that a crowd of clients delays its other work by no more than that. While all are
/// taken, the calling reactor does the step itself.
class HandshakePool {
 public:
  /// Used on `home`. The lanes outlive every call.
  HandshakePool(runtime::Lane& home, const std::vector<runtime::Lane*>& others);

  /// As Session::Handshake. Errors: as runtime::Ask, and `*session` is then null.
  runtime::Task<Result<Session::Step>> Step(std::unique_ptr<Session>* session);

 private:
  struct Worker {
    runtime::Lane* lane = nullptr;
    /// Shared with the step that the lane is running, which may outlast its caller.
    std::shared_ptr<bool> busy = std::make_shared<bool>(false);
  };
  /// Null: all are busy.
  Worker* NextIdle();

  runtime::Lane& home_;
  std::vector<Worker> workers_;
  std::size_t next_ = 0;
};

}  // namespace coterie::security
