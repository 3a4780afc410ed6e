#pragma once

// For this room's tests: a client on a pipe, which encodes and decodes with the client's side of
// the codecs.

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "door/kafka/protocol/messages.h"
#include "net/test_world.h"
#include "runtime/scope.h"

namespace coterie::door::kafka {

/// What answers a request.
template <class Request>
struct AnswerTo;
#define COT_KAFKA_API(name, key, oldest, newest) \
  template <>                                    \
  struct AnswerTo<name##Request> {               \
    using Type = name##Response;                 \
    static constexpr std::int16_t kKey = key;    \
  };
#include "door/kafka/protocol/apis.inc"
#undef COT_KAFKA_API

class KafkaClient {
 public:
  KafkaClient(net::test::TestWorld& world, const runtime::Address& to) : world_(world) {
    auto stream = world.network().Dial(to);
    COT_ASSERT(stream.has_value());
    stream_ = std::move(*stream);
    scope_.Spawn(ReadAll());
  }

  /// Sends a request and nothing more.
  template <class Request>
  void Tell(int version, Request request) {
    Writer out;
    out.Put(AnswerTo<Request>::kKey);
    out.Put(static_cast<std::int16_t>(version));
    out.Put(++correlation_);
    out.Text(std::optional<std::string_view>("test"), true);
    if (version >= Request::kFlexibleSince) {
      out.set_flexible(true);
      out.Tags(0);
    }
    kafka::Write(out, version, request);
    Send(std::move(out).Finish().ToString());
  }
  void Send(std::string bytes) { scope_.Spawn(Write(std::move(bytes))); }
  void Run(Duration duration = 100ms) { world_.executor().RunFor(duration); }

  /// The next answer that has come, to such a request; nullopt: none has.
  template <class Request>
  std::optional<typename AnswerTo<Request>::Type> Take(int version) {
    const std::optional<std::string> frame = TakeFrame();
    if (!frame) return std::nullopt;
    Reader in(*frame);
    std::int32_t correlation = 0;
    in.Take(correlation);
    if (version >= Request::kFlexibleSince && !std::same_as<Request, ApiVersionsRequest>) {
      in.set_flexible(true);
      in.SkipTags();
    }
    typename AnswerTo<Request>::Type response;
    const bool whole = Read(in, version, response) && in.left().empty();
    COT_ASSERT(whole && correlation == ++answered_);
    return response;
  }
  /// What came within 100 ms of asking.
  template <class Request>
  std::optional<typename AnswerTo<Request>::Type> Ask(int version, Request request) {
    Tell(version, std::move(request));
    Run();
    return Take<Request>(version);
  }
  /// The requests before the next one had no answers.
  void Skip(std::int32_t unanswered) { answered_ += unanswered; }
  std::optional<std::string> TakeFrame() {
    if (input_.size() < 4) return std::nullopt;
    Reader head(input_);
    std::int32_t length = 0;
    head.Take(length);
    const auto size = static_cast<std::size_t>(length) + 4;
    if (input_.size() < size) return std::nullopt;
    std::string frame = input_.substr(4, size - 4);
    input_.erase(0, size);
    return frame;
  }

  bool closed() const { return closed_; }
  void StopReading() { reading_ = false; }
  void Hangup() { stream_->Close(); }

 private:
  runtime::Task<void> Write(std::string bytes) {
    while (writing_) co_await runtime::Yield(world_.executor());
    writing_ = true;
    const Status written = co_await stream_->Write(std::move(bytes));
    writing_ = false;
    closed_ = closed_ || !written;
  }
  runtime::Task<void> ReadAll() {
    std::vector<char> buffer(64u << 10);
    while (reading_) {
      const Result<std::size_t> got = co_await stream_->Read(buffer);
      if (!got || *got == 0) {
        closed_ = true;
        co_return;
      }
      input_.append(buffer.data(), *got);
    }
  }

  net::test::TestWorld& world_;
  std::unique_ptr<runtime::Stream> stream_;
  std::string input_;
  std::int32_t correlation_ = 0;
  std::int32_t answered_ = 0;
  bool closed_ = false;
  bool reading_ = true;
  bool writing_ = false;
  runtime::Scope scope_;
};

}  // namespace coterie::door::kafka
