#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "runtime/real/io_vectors.h"
#include "runtime/real/real_network.h"
#include "runtime/real/real_world.h"

namespace coterie::runtime {

namespace {
/// The kernel would take megabytes in one call, and copy them meanwhile.
constexpr std::size_t kSentAtOnce = 256u << 10;

ssize_t SendSome(int fd, const ChainReader& unsent) {
  IoVectors next(unsent, kSentAtOnce);
  // For a single piece, send saves the kernel from copying a header and a vector.
  if (next.count == 1)
    return ::send(fd, next.pieces[0].iov_base, next.pieces[0].iov_len, MSG_NOSIGNAL);
  const msghdr message{.msg_iov = next.pieces.data(), .msg_iovlen = next.count};
  return ::sendmsg(fd, &message, MSG_NOSIGNAL);
}
}  // namespace

Task<Result<std::size_t>> RealStream::Read(std::span<char> into) {
  COT_ASSERT(!into.empty());
  const Socket::Ref socket = socket_;
  for (;;) {
    co_await Socket::Turn(*socket, Socket::kRead);
    if (socket->closed()) co_return Fail(ErrorCode::kConnectionClosed, "closed here");
    if (socket->ready(Socket::kRead)) {
      const ssize_t got = ::recv(socket->fd(), into.data(), into.size(), 0);
      if (got >= 0) {
        if (static_cast<std::size_t>(got) < into.size()) socket->ShortRead();
        socket->Moved(Socket::kRead, static_cast<std::size_t>(got));
        co_return static_cast<std::size_t>(got);
      }
      if (errno == EINTR) continue;
      if (errno != EAGAIN) co_return Fail(ErrorCode::kConnectionClosed, std::strerror(errno));
      socket->Exhausted(Socket::kRead);
    }
    co_await Socket::Wait(*socket, Socket::kRead);
  }
}

Task<Status> RealStream::Write(std::string data) {
  return WriteChain(BufferChain(std::move(data)));
}

Task<Status> RealStream::WriteChain(BufferChain data) {
  const Socket::Ref socket = socket_;
  ChainReader unsent(data);
  while (unsent.remaining() > 0) {
    co_await Socket::Turn(*socket, Socket::kWrite);
    if (socket->closed()) co_return FailUnknown(ErrorCode::kConnectionClosed, "closed here");
    if (socket->ready(Socket::kWrite)) {
      const ssize_t n = SendSome(socket->fd(), unsent);
      if (n >= 0) {
        unsent.Skip(static_cast<std::size_t>(n));
        socket->Moved(Socket::kWrite, static_cast<std::size_t>(n));
        continue;
      }
      if (errno == EINTR) continue;
      if (errno != EAGAIN)
        co_return FailUnknown(ErrorCode::kConnectionClosed, std::strerror(errno));
      socket->Exhausted(Socket::kWrite);
    }
    co_await Socket::Wait(*socket, Socket::kWrite);
  }
  co_return Ok();
}

void RealStream::ShutdownWrite() {
  if (!socket_->closed()) ::shutdown(socket_->fd(), SHUT_WR);
}

namespace {
class MovingSocket final : public MovingStream {
 public:
  MovingSocket(int fd, Address peer) : fd_(fd), peer_(std::move(peer)) {}
  MovingSocket(const MovingSocket&) = delete;
  ~MovingSocket() override {
    if (fd_ >= 0) ::close(fd_);
  }
  Result<std::unique_ptr<Stream>> Arrive(World& world) override {
    Reactor& reactor = static_cast<RealWorld&>(world).reactor();
    COT_ASSIGN(Socket::Ref socket, Socket::Adopt(reactor, std::exchange(fd_, -1)));
    return std::make_unique<RealStream>(std::move(socket), std::move(peer_));
  }

 private:
  int fd_;
  Address peer_;
};
}  // namespace

std::unique_ptr<MovingStream> RealStream::Depart() {
  if (socket_->closed()) return nullptr;
  return std::make_unique<MovingSocket>(socket_->Release(), peer_);
}

}  // namespace coterie::runtime
