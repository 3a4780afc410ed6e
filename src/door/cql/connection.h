#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "cql/session.h"
#include "door/common/outbox.h"
#include "door/cql/cql_door.h"
#include "runtime/memory_budget.h"

namespace coterie::door::cql {

/// One client. Its requests run concurrently, and each response is sent when it is ready.
class Connection final : public net::StreamServer::Connection {
 public:
  /// With a `refusal` that is the response to its first message, and the connection ends.
  Connection(CqlDoor& door, std::unique_ptr<runtime::Stream> stream,
             std::optional<CqlError> refusal);
  ~Connection() override;

  runtime::Task<void> Run() override;
  void Drain() override;
  void Close() override { stream_->Close(); }

  /// Sends an event if the client has registered for its type, or closes the connection if its
  /// login no longer holds.
  void Notify(std::string_view type, const Envelope& event);

 private:
  enum class Phase : std::uint8_t { kNew, kAuthenticating, kReady };

  /// Returns the error that ends the connection, if there is one.
  runtime::Task<CqlStatus> ReadRequests();
  /// Has the framing accept or refuse the large request that has begun to arrive.
  runtime::Task<void> AdmitArriving();
  /// Completes `reserved`, which may be empty, for a request that has arrived. False: call Reserve.
  bool TryReserve(const Envelope& request, runtime::Reservation& reserved);
  runtime::Task<Status> Reserve(const Envelope* request, runtime::Reservation* reserved);
  runtime::Task<CqlStatus> Dispatch(Envelope request);
  CqlStatus StartUp(const Envelope& request);
  runtime::Task<CqlResult<Envelope>> Authenticate(const Envelope* request);
  CqlResult<Envelope> Register(const Envelope& request);
  runtime::Task<void> Serve(Envelope request, runtime::Reservation reserved);
  runtime::Task<CqlResult<Envelope>> Execute(Envelope* request,
                                             ::coterie::cql::RequestMemory* memory);
  runtime::Task<void> CloseWhenIdle();
  void Send(std::int16_t stream, CqlResult<Envelope> response);

  CqlDoor& door_;
  runtime::World& world_;
  const std::uint64_t number_;
  const std::unique_ptr<runtime::Stream> stream_;
  const std::optional<CqlError> refusal_;
  Framing framing_;
  Outbox out_;
  ::coterie::cql::Session session_;
  Phase phase_ = Phase::kNew;
  std::set<std::string, std::less<>> events_;
  std::size_t running_ = 0;
  std::size_t running_bytes_ = 0;
  runtime::Reservation arriving_;  // of a large request
  std::optional<runtime::ClientWait> arriving_wait_;
  bool draining_ = false;
  runtime::Notification finished_;
  runtime::Scope scope_;  // last: its tasks use the rest
};

}  // namespace coterie::door::cql
