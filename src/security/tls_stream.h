#pragma once

#include <memory>
#include <span>
#include <string>

#include "runtime/moving_stream.h"
#include "runtime/priority.h"
#include "runtime/world.h"
#include "security/session.h"

namespace coterie::security {

class HandshakePool;

/// A Stream whose bytes are encrypted on another one. As every Stream: one Read and one Write at
/// the same time; its owner may destroy it while they wait. One that ends without the other side's
/// word that it has sent all reads as an error, not as the end. It holds at most 64 KiB that are
/// not sent and 32 KiB that are not read, beside OpenSSL's own 34 KiB while there is traffic.
class TlsStream final : public runtime::MovableStream, public runtime::Prioritizable {
 public:
  /// Agrees over `*stream` who both sides are; then that is the encrypted one. It stays its
  /// caller's all the time, and to close it ends the attempt. Errors: as Session::failure.
  /// `pool` null: all of it runs on this reactor.
  static runtime::Task<Status> Secure(runtime::World* world,
                                      std::unique_ptr<runtime::Stream>* stream,
                                      std::unique_ptr<Session> session,
                                      HandshakePool* pool = nullptr);
  ~TlsStream() override;

  runtime::Task<Result<std::size_t>> Read(std::span<char> into) override;
  runtime::Task<Status> Write(std::string data) override;
  runtime::Task<Status> WriteChain(BufferChain data) override;
  void ShutdownWrite() override;
  void Close() override;
  runtime::Address peer() const override;
  bool encrypted() const override { return true; }
  std::unique_ptr<runtime::MovingStream> Depart() override;
  void Prioritize() override;
  const std::string& peer_name() const { return peer_name_; }  ///< as Session::peer_name

 private:
  struct State;
  TlsStream(std::shared_ptr<State> state, std::string peer_name)
      : state_(std::move(state)), peer_name_(std::move(peer_name)) {}
  static runtime::Task<Result<std::size_t>> ReadSome(std::shared_ptr<State> state,
                                                     std::span<char> into);
  static runtime::Task<Status> WriteAll(std::shared_ptr<State> state, BufferChain data);
  static runtime::Task<void> SayEnd(State* state);

  const std::shared_ptr<State> state_;  // with the operations under way
  const std::string peer_name_;
};

/// The common name of the certificate that was shown at the other end; "": none was, or it is plain
/// text.
std::string PeerNameOf(const runtime::Stream& stream);

}  // namespace coterie::security
