#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "runtime/moving_stream.h"
#include "runtime/network.h"
#include "runtime/priority.h"

namespace coterie::node {

/// A stream that passes no more bytes once a flag is set, whoever owns it by then, and on whichever
/// reactor. It closes at the first read or write that finds the flag.
class RevocableStream final : public runtime::MovableStream, public runtime::Prioritizable {
 public:
  RevocableStream(std::unique_ptr<runtime::Stream> inner,
                  std::shared_ptr<const std::atomic<bool>> revoked)
      : inner_(std::move(inner)), revoked_(std::move(revoked)) {}

  runtime::Task<Result<std::size_t>> Read(std::span<char> into) override {
    auto read = co_await inner_->Read(into);
    if (CloseIfRevoked()) co_return Fail(ErrorCode::kConnectionClosed);
    co_return read;
  }
  runtime::Task<Status> Write(std::string data) override {
    CloseIfRevoked();
    return inner_->Write(std::move(data));
  }
  runtime::Task<Status> WriteChain(BufferChain data) override {
    CloseIfRevoked();
    return inner_->WriteChain(std::move(data));
  }
  void ShutdownWrite() override { inner_->ShutdownWrite(); }
  void Close() override { inner_->Close(); }
  runtime::Address peer() const override { return inner_->peer(); }
  bool encrypted() const override { return inner_->encrypted(); }
  void Prioritize() override { runtime::Prioritize(*inner_); }

  std::unique_ptr<runtime::MovingStream> Depart() override {
    return runtime::WrapOnArrival(
        runtime::DepartInner(*inner_),
        [revoked = revoked_](std::unique_ptr<runtime::Stream> inner, runtime::World& /*world*/) {
          return std::make_unique<RevocableStream>(std::move(inner), revoked);
        });
  }

 private:
  bool CloseIfRevoked() {
    const bool revoked = *revoked_;
    if (revoked) inner_->Close();
    return revoked;
  }

  const std::unique_ptr<runtime::Stream> inner_;
  const std::shared_ptr<const std::atomic<bool>> revoked_;
};

}  // namespace coterie::node
