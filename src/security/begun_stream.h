#pragma once

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "runtime/moving_stream.h"
#include "runtime/priority.h"

namespace coterie::security {

/// A Stream of which some bytes have been read already: they come first.
class BegunStream final : public runtime::MovableStream, public runtime::Prioritizable {
 public:
  BegunStream(std::string begin, std::unique_ptr<runtime::Stream> rest)
      : begin_(std::move(begin)), rest_(std::move(rest)) {}

  runtime::Task<Result<std::size_t>> Read(std::span<char> into) override {
    if (begin_.empty()) return rest_->Read(into);
    const std::size_t count = std::min(begin_.size(), into.size());
    std::copy_n(begin_.begin(), count, into.begin());
    begin_.erase(0, count);
    return Answer(count);
  }
  runtime::Task<Status> Write(std::string data) override { return rest_->Write(std::move(data)); }
  runtime::Task<Status> WriteChain(BufferChain data) override {
    return rest_->WriteChain(std::move(data));
  }
  void ShutdownWrite() override { rest_->ShutdownWrite(); }
  void Close() override { rest_->Close(); }
  runtime::Address peer() const override { return rest_->peer(); }
  std::unique_ptr<runtime::MovingStream> Depart() override {
    return runtime::WrapOnArrival(
        runtime::DepartInner(*rest_),
        [begin = begin_](std::unique_ptr<runtime::Stream> rest, runtime::World&) {
          return std::make_unique<BegunStream>(begin, std::move(rest));
        });
  }
  void Prioritize() override { runtime::Prioritize(*rest_); }

 private:
  static runtime::Task<Result<std::size_t>> Answer(std::size_t count) { co_return count; }

  std::string begin_;
  const std::unique_ptr<runtime::Stream> rest_;
};

}  // namespace coterie::security
