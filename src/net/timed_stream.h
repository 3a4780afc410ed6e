#pragma once

#include <memory>
#include <span>
#include <string>

#include "runtime/network.h"
#include "runtime/scope.h"

namespace coterie::net {

/// A stream for one task, which is closed when a read or write has waited for about `timeout`. No
/// timer is set for each call.
class TimedStream {
 public:
  TimedStream(runtime::Executor& executor, std::unique_ptr<runtime::Stream> stream,
              Duration timeout);

  /// Errors of all three: kTimedOut; kConnectionClosed, also at the end of the input.
  runtime::Task<Result<std::size_t>> ReadSome(std::span<char> into);
  runtime::Task<Result<std::string>> Read(std::size_t size);
  runtime::Task<Status> Write(std::string bytes);

  void set_timeout(Duration timeout);
  runtime::Stream& stream() { return *stream_; }

 private:
  runtime::Task<void> Watch();
  std::unexpected<Error> Ended() const;

  runtime::Executor& executor_;
  const std::unique_ptr<runtime::Stream> stream_;
  Duration timeout_;
  Instant deadline_ = Instant::max();
  bool timed_out_ = false;
  runtime::Scope watch_;
};

/// A string of that size whose bytes are not initialized, with room for `spare` more.
inline std::string UninitializedBuffer(std::size_t size, std::size_t spare = 0) {
  std::string buffer;
  buffer.resize_and_overwrite(size + spare, [size](char*, std::size_t) { return size; });
  return buffer;
}

}  // namespace coterie::net
