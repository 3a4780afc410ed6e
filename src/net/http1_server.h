#pragma once

#include <coroutine>
#include <functional>
#include <optional>
#include <string>

#include "net/handler_frame.h"
#include "net/http1.h"
#include "net/http2_server.h"
#include "net/request_record.h"
#include "net/server_memory.h"
#include "net/transport.h"
#include "runtime/scope.h"

namespace coterie::net {

/// The serving side of one HTTP/1 connection: one request at a time, in order of arrival; those
/// that were sent ahead wait in the parser. No I/O.
class Http1ServerConnection final : public ByteProtocol, private HttpEvents {
 public:
  /// `client`: its address; `certificate`: whose it showed; `tls`: the connection is encrypted.
  /// `disconnect` closes it.
  Http1ServerConnection(ServerShared& shared, std::function<void()> flush, std::string client = {},
                        std::string certificate = {}, bool tls = false,
                        std::function<void()> disconnect = {});
  ~Http1ServerConnection() override;

  bool OnInput(std::string_view bytes) override;
  bool OnEof() override;
  void Produce(runtime::SendQueue& out) override;
  bool wants_input() const override;
  bool finished() const override { return last_ && !frame_ && out_.empty(); }
  void OnWritten() override;

  /// The request under way is the last.
  void Drain();
  bool busy() const { return frame_ || admission_.waiting(); }
  bool mid_request() const { return parser_.mid_message(); }

 private:
  static HandlerFrame Handle(Http1ServerConnection* connection, HttpRequest request);
  void Pump();
  /// Takes the next request into `next_`. False: it is incomplete, or waits for memory.
  bool TakeRequest();
  bool MayQueueReply() const;
  void CountReplies() {
    reply_memory_.Update(out_.size() + writing_, out_.own_bytes() + writing_own_);
  }
  void Start(Http1Message message);
  void Answer(HttpResponse response);
  void Refuse(int status);
  /// Ends the request under way without an answer: its client has gone.
  void Abandon();
  runtime::Task<void> AbandonSoon();

  // HttpEvents, of the request under way.
  void BeginEvents(std::string_view content_type) override;
  runtime::Task<void> Send(std::string bytes) override;
  runtime::Task<void> SendShared(runtime::SharedMessage message) override;
  void EndWithClient() override;

  ServerShared& shared_;
  std::function<void()> flush_;
  const std::string client_;
  const std::string certificate_;
  const bool tls_;
  RequestRecord record_;  // of the request under way
  std::string_view method_;
  Headers trace_;  // its traceparent
  Http1Parser parser_;
  std::optional<Http1Message> next_;  // whole, and waiting for memory
  runtime::SendQueue out_;
  std::size_t writing_ = 0;      // bytes of the write under way
  std::size_t writing_own_ = 0;  // of them, those that are not shared
  const std::function<void()> disconnect_;
  const runtime::MemoryAccount replies_;
  ReplyMemory reply_memory_;
  RequestAdmission admission_;
  bool keep_alive_ = true;  // of the request under way
  bool head_only_ = false;
  bool chunks_ = true;             // its client takes a body in chunks
  bool events_begun_ = false;      // its answer's head is out
  bool ends_with_client_ = false;  // nobody would read its answer
  runtime::Scope abandoning_;
  bool eof_ = false;
  bool draining_ = false;
  bool last_ = false;  // no request follows
  bool pumping_ = false;
  runtime::Notification room_;  // out_ was taken
  std::coroutine_handle<HandlerFrame::promise_type> frame_;
};

}  // namespace coterie::net
