#pragma once

#include "runtime/moving_stream.h"
#include "runtime/network.h"
#include "runtime/real/reactor.h"
#include "runtime/real/socket.h"

namespace coterie::runtime {

/// A connected TCP socket as a Stream.
class RealStream final : public MovableStream, public Prioritizable {
 public:
  RealStream(Socket::Ref socket, Address peer)
      : socket_(std::move(socket)), peer_(std::move(peer)) {}
  ~RealStream() override { socket_->Close(); }
  Task<Result<std::size_t>> Read(std::span<char> into) override;
  Task<Status> Write(std::string data) override;
  Task<Status> WriteChain(BufferChain data) override;
  void ShutdownWrite() override;
  void Close() override { socket_->Close(); }
  Address peer() const override { return peer_; }
  /// Null: it is closed.
  std::unique_ptr<MovingStream> Depart() override;
  void Prioritize() override { socket_->Prioritize(); }

 private:
  Socket::Ref socket_;
  Address peer_;
};

/// A descriptor that is held for the time when there is none: given up for a moment, it lets one
/// connection be accepted and closed, which otherwise would wait in the backlog, unanswered.
class SpareDescriptor {
 public:
  SpareDescriptor();
  SpareDescriptor(const SpareDescriptor&) = delete;
  ~SpareDescriptor();
  void TurnAway(int listening);

 private:
  void Take();
  int fd_ = -1;
};

/// Sockets of the machine: TCP without Nagle's delay, UDP.
class RealNetwork final : public Network {
 public:
  explicit RealNetwork(Reactor& reactor) : reactor_(reactor) {}
  Result<std::unique_ptr<Listener>> Listen(const Address& at) override;
  Task<Result<std::unique_ptr<Stream>>> Connect(Address to, Duration timeout) override;
  Result<std::unique_ptr<DatagramSocket>> Bind(const Address& at) override;

 private:
  Reactor& reactor_;
  SpareDescriptor spare_;
};

}  // namespace coterie::runtime
