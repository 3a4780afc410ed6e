#include "net/timed_stream.h"

#include <algorithm>
#include <utility>

namespace coterie::net {

TimedStream::TimedStream(runtime::Executor& executor, std::unique_ptr<runtime::Stream> stream,
                         Duration timeout)
    : executor_(executor), stream_(std::move(stream)), timeout_(timeout) {
  watch_.Spawn(Watch());
}

void TimedStream::set_timeout(Duration timeout) {
  if (std::exchange(timeout_, timeout) <= timeout || timed_out_) return;
  watch_.Cancel();
  watch_.Spawn(Watch());
}

runtime::Task<void> TimedStream::Watch() {
  // A call that begins during a sleep has its deadline after the end of that sleep.
  while (executor_.Now() < deadline_) {
    co_await runtime::SleepUntil(executor_, std::min(deadline_, executor_.Now() + timeout_));
  }
  timed_out_ = true;
  stream_->Close();
}

std::unexpected<Error> TimedStream::Ended() const {
  return Fail(timed_out_ ? ErrorCode::kTimedOut : ErrorCode::kConnectionClosed);
}

runtime::Task<Result<std::size_t>> TimedStream::ReadSome(std::span<char> into) {
  deadline_ = executor_.Now() + timeout_;
  const Result<std::size_t> read = co_await stream_->Read(into);
  deadline_ = Instant::max();
  if (!read || *read == 0) co_return Ended();
  co_return *read;
}

runtime::Task<Result<std::string>> TimedStream::Read(std::size_t size) {
  std::string bytes = UninitializedBuffer(size);
  for (std::size_t done = 0; done < size;) {
    COT_CO_ASSIGN(const std::size_t read, co_await ReadSome(std::span(bytes).subspan(done)));
    done += read;
  }
  co_return bytes;
}

runtime::Task<Status> TimedStream::Write(std::string bytes) {
  deadline_ = executor_.Now() + timeout_;
  const Status written = co_await stream_->Write(std::move(bytes));
  deadline_ = Instant::max();
  if (!written) co_return Ended();
  co_return Ok();
}

}  // namespace coterie::net
