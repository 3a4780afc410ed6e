#pragma once

#include <memory>
#include <string_view>

#include "base/status.h"
#include "runtime/network.h"
#include "runtime/task.h"

namespace coterie::net {

/// The serving side of a protocol: whoever accepts a client's stream gives it to one of these, and
/// knows nothing of what is said on it. It outlives its connections.
class StreamServer {
 public:
  /// One client's. Destroying it ends it at once.
  class Connection {
   public:
    virtual ~Connection() = default;
    /// Serves until either side ends it. Once.
    virtual runtime::Task<void> Run() = 0;
    /// Ends it as soon as nothing is under way.
    virtual void Drain() = 0;
    /// Ends it: Run answers soon, never within this call.
    virtual void Close() = 0;
  };

  virtual ~StreamServer() = default;
  virtual std::unique_ptr<Connection> Open(std::unique_ptr<runtime::Stream> stream) = 0;
  /// For a client that is not served: all that it does is to tell it why.
  virtual std::unique_ptr<Connection> Refuse(std::unique_ptr<runtime::Stream> stream,
                                             const Error& why) = 0;
  /// What it speaks, for clients that ask before they begin, the best first: each name after its
  /// length [RFC 7301 §3.1]. "": they need not ask.
  virtual std::string_view protocols() const { return {}; }
  /// For protocols whose clients ask in plain text whether TLS comes next: the stream behind those
  /// questions, which are answered when it is first read. `tls`: the answer may be yes.
  virtual std::unique_ptr<runtime::Stream> Settle(std::unique_ptr<runtime::Stream> stream,
                                                  bool /*tls*/) {
    return stream;
  }
};

}  // namespace coterie::net
