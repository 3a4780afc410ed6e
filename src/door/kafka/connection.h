#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "door/kafka/call.h"
#include "net/stream_server.h"
#include "runtime/network.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/waits.h"

namespace coterie::door::kafka {

/// One client: reads its requests, and answers them in their order. Only appends are under way
/// together; whatever else comes waits until all before it is answered.
class Connection final : public net::StreamServer::Connection {
 public:
  Connection(DoorState& door, std::unique_ptr<runtime::Stream> stream);
  Connection(const Connection&) = delete;
  ~Connection() override;

  runtime::Task<void> Run() override;
  void Drain() override;
  void Close() override { End(); }

 private:
  struct Request;
  /// Ends the connection unless the client goes on in time.
  struct Patience final : runtime::Timer {
    explicit Patience(Connection& the_owner) : owner(the_owner) {}
    void Fire() override { owner.End(); }
    Connection& owner;
  };
  /// The same while none of its requests is under way.
  struct Idleness final : runtime::Timer {
    explicit Idleness(Connection& the_owner) : owner(the_owner) {}
    void Fire() override {
      if (owner.requests_.empty()) return owner.End();
      owner.AwaitNext();
    }
    Connection& owner;
  };

  runtime::Task<void> ReadRequests();
  void AwaitNext();
  /// Null: the client has gone, or sent what is no request.
  runtime::Task<std::unique_ptr<Request>> ReadRequest();
  /// Until so much is in input_; false: it never will be.
  runtime::Task<bool> Fill(std::size_t bytes);
  bool ReadHead(Request& request) const;
  runtime::Task<void> Serve(Request* request);
  runtime::Task<void> WriteAnswers();
  /// False: the client has gone.
  runtime::Task<bool> Send(BufferChain answer);
  void Record(Request& request);
  /// Whether nothing is lost if it ends now.
  bool OnlyWaits() const;
  void End();

  DoorState& door_;
  const std::unique_ptr<runtime::Stream> stream_;
  Client client_;
  std::vector<char> input_;
  std::size_t begin_ = 0;  // of what is unread in input_
  std::size_t end_ = 0;
  std::deque<std::unique_ptr<Request>> requests_;  // under way, in their order
  bool writing_ = false;
  bool draining_ = false;
  bool ended_ = false;
  runtime::Notification answered_;
  runtime::Notification end_told_;
  Idleness idle_;
  Patience reading_;
  Patience answering_;
  runtime::Scope serving_;  // last
};

}  // namespace coterie::door::kafka
