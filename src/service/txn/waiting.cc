// How a timeout, a cancel request or a deadlock ends one operation of a transaction.

#include <utility>

#include "service/txn/session.h"

namespace coterie::node {

void Session::SetWatcher(WaitWatcher* watcher, bool in_session) {
  watcher_ = watcher;
  core_.SetInSession(in_session);
}

void Session::PollWatcher(Instant began) {
  if (watcher_ == nullptr || interrupted_ || !core_.busy() || core_.fate() != txn::Fate::kOpen)
    return;
  WaitWatcher::Verdict verdict = watcher_->Poll(began);
  if (verdict.passes_queue) core_.PassQueue();
  if (!verdict.stop || !core_.Interrupt()) return;
  interrupted_ = std::move(verdict.stop);
  Dispatch();
}

txn::Reply Session::OnWaits(const txn::Waits& ask) {
  // A transaction that no longer waits is not aborted.
  if (ask.end() && watcher_ != nullptr && core_.is_in_session() && !core_.Blockers().empty() &&
      core_.Cancel()) {
    interrupted_ = watcher_->OnDeadlock();
  }
  txn::Reply reply = core_.OnWaits(ask);
  Dispatch();
  changed_.NotifyAll();
  return reply;
}

void Session::UnlockAbsent(const std::vector<std::string>& keys) {
  if (!Usable()) return;
  core_.UnlockAbsent(keys);
  Dispatch();
}

runtime::Task<bool> Session::AwaitUnlocks() {
  const Instant until = owner_.host_.world.Now() + 1s;
  while (core_.is_unlocking()) {
    const bool notified = co_await changed_.WaitUntil(until);
    if (!notified) co_return false;
  }
  co_return true;
}

}  // namespace coterie::node
