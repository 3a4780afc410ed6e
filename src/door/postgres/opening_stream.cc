#include "door/postgres/opening_stream.h"

#include <algorithm>
#include <array>
#include <utility>

#include "door/postgres/messages.h"

namespace coterie::door::postgres {

runtime::Task<Result<std::size_t>> OpeningStream::Read(std::span<char> into) {
  return settled_ && begun_.empty() ? stream_->Read(into) : ReadFirst(into);
}

std::unique_ptr<runtime::MovingStream> OpeningStream::Depart() {
  return runtime::WrapOnArrival(
      runtime::DepartInner(*stream_), [tls = tls_, settled = settled_, begun = begun_](
                                          std::unique_ptr<runtime::Stream> inner, runtime::World&) {
        auto stream = std::make_unique<OpeningStream>(std::move(inner), tls);
        stream->settled_ = settled;
        stream->begun_ = begun;
        return stream;
      });
}

runtime::Task<Result<std::size_t>> OpeningStream::ReadFirst(std::span<char> into) {
  constexpr std::size_t kQuestionBytes = 8;
  // Each may be asked once; what comes again is a start-up packet like any other.
  bool asked_tls = false;
  bool asked_gss = false;
  while (!settled_) {
    std::array<char, kQuestionBytes> part;
    const Result<std::size_t> got =
        co_await stream_->Read(std::span(part).first(kQuestionBytes - begun_.size()));
    if (!got) co_return got;
    begun_.append(part.data(), *got);
    // A question begins with its length, TLS with another byte.
    if (*got == 0 || begun_.front() != '\0') {
      settled_ = true;
      continue;
    }
    if (begun_.size() < kQuestionBytes) continue;
    const bool question = LoadBigEndian<std::int32_t>(begun_.data()) == kQuestionBytes;
    const auto code = LoadBigEndian<std::int32_t>(begun_.data() + sizeof(std::int32_t));
    const bool tls = question && code == kSslRequest && !std::exchange(asked_tls, true);
    const bool gss = question && code == kGssRequest && !std::exchange(asked_gss, true);
    settled_ = !gss && (!tls || tls_);
    if (!tls && !gss) continue;
    begun_.clear();
    const Status answered = co_await stream_->Write(settled_ ? "S" : "N");
    if (!answered) co_return std::unexpected(answered.error());
  }
  if (begun_.empty()) co_return co_await stream_->Read(into);
  const std::size_t count = std::min(begun_.size(), into.size());
  std::copy_n(begun_.begin(), count, into.begin());
  begun_.erase(0, count);
  co_return count;
}

}  // namespace coterie::door::postgres
