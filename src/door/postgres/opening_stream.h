#pragma once

#include <memory>
#include <span>
#include <string>

#include "runtime/moving_stream.h"

namespace coterie::door::postgres {

/// A client's stream as it is once it is settled what is spoken on it. Clients may ask first, in
/// plain text, whether TLS or GSSAPI comes next [PG15 §55.2.10, §55.2.11]: the first Read answers
/// that, and reads what comes behind it. Not a byte more than the question is taken before the
/// answer, so nobody in the middle can put words before what is encrypted.
class OpeningStream final : public runtime::MovableStream {
 public:
  /// `tls`: it will be spoken, if the client asks.
  OpeningStream(std::unique_ptr<runtime::Stream> stream, bool tls)
      : stream_(std::move(stream)), tls_(tls) {}

  runtime::Task<Result<std::size_t>> Read(std::span<char> into) override;
  runtime::Task<Status> Write(std::string data) override { return stream_->Write(std::move(data)); }
  runtime::Task<Status> WriteChain(BufferChain data) override {
    return stream_->WriteChain(std::move(data));
  }
  void ShutdownWrite() override { stream_->ShutdownWrite(); }
  void Close() override { stream_->Close(); }
  runtime::Address peer() const override { return stream_->peer(); }
  std::unique_ptr<runtime::MovingStream> Depart() override;

 private:
  runtime::Task<Result<std::size_t>> ReadFirst(std::span<char> into);

  const std::unique_ptr<runtime::Stream> stream_;
  const bool tls_;
  bool settled_ = false;
  std::string begun_;  // was read, and is no question
};

}  // namespace coterie::door::postgres
