#include "security/handshake_pool.h"

#include <utility>

namespace coterie::security {

namespace {
constexpr Duration kHandshakeStepTimeout = 10s;

struct SteppedSession {
  Session::Step step;
  std::unique_ptr<Session> session;
};
}  // namespace

HandshakePool::HandshakePool(runtime::Lane& home, const std::vector<runtime::Lane*>& others)
    : home_(home) {
  for (runtime::Lane* const lane : others) workers_.push_back({.lane = lane});
}

HandshakePool::Worker* HandshakePool::NextIdle() {
  for (std::size_t tried = 0; tried < workers_.size(); ++tried) {
    Worker& worker = workers_[next_++ % workers_.size()];
    if (!*worker.busy && !worker.lane->full()) return &worker;
  }
  return nullptr;
}

runtime::Task<Result<Session::Step>> HandshakePool::Step(std::unique_ptr<Session>* session) {
  Worker* const worker = NextIdle();
  if (worker == nullptr) co_return (*session)->Handshake();
  *worker->busy = true;
  auto work = [moved = std::move(*session), home = &home_, busy = worker->busy]() mutable {
    const Session::Step step = moved->Handshake();
    home->Post([busy] { *busy = false; });
    return runtime::Ready<SteppedSession>(SteppedSession{step, std::move(moved)});
  };
  const Instant deadline = home_.world().Now() + kHandshakeStepTimeout;
  auto done =
      co_await runtime::Ask<SteppedSession>(&home_, worker->lane, deadline, std::move(work));
  if (!done) {
    if (done.error().outcome == Outcome::kNotApplied) *worker->busy = false;
    co_return std::unexpected(std::move(done.error()));
  }
  *session = std::move(done->session);
  co_return done->step;
}

}  // namespace coterie::security
