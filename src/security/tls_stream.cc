#include "security/tls_stream.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "security/handshake_pool.h"

namespace coterie::security {

using runtime::Task;
using Step = Session::Step;

namespace {

// Encrypted and written at a time: a tenth of a millisecond's work.
constexpr std::size_t kPartBytes = 64u << 10;
constexpr const char* kRevoked = "The certificate at the other end was revoked.";
// Answers to messages about keys leave with the next Write; who asks for more of them is up to
// something.
constexpr std::size_t kUnsentBytesMax = 16u << 10;

/// Encrypts the next `size` bytes. Pieces are joined first, or each would be a record of its own.
Step EncryptPart(Session& session, ChainReader from, std::size_t size) {
  const std::string_view first = from.Next(size);
  if (first.size() == size) return session.Write(first);
  MutableBuffer joined(size);
  joined.Append(first);
  while (joined.size() < size) joined.Append(from.Next(size - joined.size()));
  return session.Write(joined.view());
}

void Take(Session& session, std::size_t count) {
  if (count == 0) {
    session.InputEnded();
  } else {
    session.Arrived(count);
  }
}

}  // namespace

struct TlsStream::State {
  State(runtime::World& world, std::unique_ptr<runtime::Stream> stream,
        std::unique_ptr<Session> agreed)
      : inner(std::move(stream)), session(std::move(agreed)), changed(world.executor()) {}

  const std::unique_ptr<runtime::Stream> inner;
  std::unique_ptr<Session> session;  // null once the connection has left for another reactor
  runtime::Notification changed;     // bytes have arrived, or a Write has ended
  bool writing = false;
  bool torn = false;   // a Write was given up in the middle: half a record has left
  bool ended = false;  // this side has ended, or is about to
  bool closed = false;
  runtime::Scope farewell;  // last: its task uses all of the above
};

Task<Status> TlsStream::Secure(runtime::World* world, std::unique_ptr<runtime::Stream>* stream,
                               std::unique_ptr<Session> session, HandshakePool* pool) {
  for (;;) {
    auto stepping =
        pool == nullptr ? runtime::Ready<Step>(session->Handshake()) : pool->Step(&session);
    COT_CO_ASSIGN(const Step step, co_await std::move(stepping));
    if (session->output_bytes() > 0) {
      const Status sent = co_await (*stream)->Write(session->TakeOutput());
      if (!sent && step != Step::kFailed) co_return sent;
    }
    if (step == Step::kFailed) co_return std::unexpected(session->failure());
    if (step == Step::kDone) break;
    const Result<std::size_t> got = co_await (*stream)->Read(session->room());
    if (!got) co_return std::unexpected(got.error());
    Take(*session, *got);
  }
  std::string peer = session->peer_name();
  auto state = std::make_shared<State>(*world, std::move(*stream), std::move(session));
  stream->reset(new TlsStream(std::move(state), std::move(peer)));
  co_return Ok();
}

TlsStream::~TlsStream() { Close(); }

std::unique_ptr<runtime::MovingStream> TlsStream::Depart() {
  if (state_->closed || state_->ended || state_->torn || state_->writing) return nullptr;
  std::unique_ptr<runtime::MovingStream> inner = runtime::DepartInner(*state_->inner);
  if (inner == nullptr) return nullptr;
  state_->closed = true;
  return runtime::WrapOnArrival(
      std::move(inner),
      [session = std::move(state_->session), name = peer_name_](
          std::unique_ptr<runtime::Stream> stream, runtime::World& world) mutable {
        auto state = std::make_shared<State>(world, std::move(stream), std::move(session));
        return std::unique_ptr<runtime::Stream>(new TlsStream(std::move(state), std::move(name)));
      });
}

void TlsStream::Prioritize() { runtime::Prioritize(*state_->inner); }

std::string PeerNameOf(const runtime::Stream& stream) {
  const auto* const tls = dynamic_cast<const TlsStream*>(&stream);
  return tls == nullptr ? "" : tls->peer_name();
}

runtime::Address TlsStream::peer() const { return state_->inner->peer(); }

Task<Result<std::size_t>> TlsStream::Read(std::span<char> into) { return ReadSome(state_, into); }

Task<Status> TlsStream::Write(std::string data) { return WriteChain(BufferChain(std::move(data))); }

Task<Status> TlsStream::WriteChain(BufferChain data) { return WriteAll(state_, std::move(data)); }

Task<Result<std::size_t>> TlsStream::ReadSome(std::shared_ptr<State> state, std::span<char> into) {
  COT_ASSERT(!into.empty());
  Session& session = *state->session;
  for (;;) {
    if (state->closed) co_return Fail(ErrorCode::kConnectionClosed, "closed here");
    if (session.IsRevoked()) co_return Fail(ErrorCode::kUntrusted, kRevoked);
    std::size_t count = 0;
    const Step step = session.Read(into, &count);
    if (step == Step::kDone) co_return count;
    if (step == Step::kEnded) co_return std::size_t{0};
    if (step == Step::kFailed) co_return std::unexpected(session.failure());
    if (session.output_bytes() > kUnsentBytesMax) {
      co_return Fail(ErrorCode::kMalformed, "new keys are asked for again and again");
    }
    const Result<std::size_t> got = co_await state->inner->Read(session.room());
    if (!got) co_return std::unexpected(got.error());
    Take(session, *got);
    state->changed.NotifyAll();
  }
}

namespace {

/// A Write under way.
template <class State>
struct Writing {
  explicit Writing(State& the_state) : state(the_state) {
    COT_ASSERT(!state.writing);  // one at a time
    state.writing = true;
  }
  ~Writing() {
    state.writing = false;
    state.torn = !whole;
    state.changed.NotifyAll();
  }
  State& state;
  bool whole = false;
};

}  // namespace

Task<Status> TlsStream::WriteAll(std::shared_ptr<State> state, BufferChain data) {
  if (state->closed || state->ended || state->torn) {
    co_return FailUnknown(ErrorCode::kConnectionClosed, "closed here");
  }
  if (state->session->IsRevoked()) {
    state->inner->Close();  // who reads there hears of it, too
    co_return FailUnknown(ErrorCode::kUntrusted, kRevoked);
  }
  Writing<State> writing(*state);
  for (ChainReader rest(data); rest.remaining() > 0;) {
    const std::size_t part = std::min(rest.remaining(), kPartBytes);
    const Step step = EncryptPart(*state->session, rest, part);
    if (step == Step::kNeedsInput) {
      co_await state->changed.Wait();
      if (state->closed) co_return FailUnknown(ErrorCode::kConnectionClosed, "closed here");
      continue;
    }
    if (step != Step::kDone) {
      const Error& why = state->session->failure();
      co_return FailUnknown(why.code, why.message);
    }
    rest.Skip(part);
    Status sent = co_await state->inner->Write(state->session->TakeOutput());
    if (!sent) co_return sent;
  }
  writing.whole = true;
  co_return Ok();
}

Task<void> TlsStream::SayEnd(State* state) {
  while (state->writing) co_await state->changed.Wait();
  if (!state->torn) {
    state->session->EndOutput();
    const Status sent = co_await state->inner->Write(state->session->TakeOutput());
    if (!sent) co_return;
  }
  state->inner->ShutdownWrite();
}

void TlsStream::ShutdownWrite() {
  if (state_->closed || std::exchange(state_->ended, true)) return;
  state_->farewell.Spawn(SayEnd(state_.get()));
}

void TlsStream::Close() {
  if (state_->closed) return;
  // As far as the transport takes it at once: else the other side has to believe that it was cut.
  if (!state_->writing) ShutdownWrite();
  state_->closed = true;
  state_->inner->Close();
  state_->changed.NotifyAll();
}

}  // namespace coterie::security
