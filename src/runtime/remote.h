#pragma once

#include <memory>
#include <utility>

#include "runtime/lane.h"

namespace coterie::runtime {

/// Owns a T that lives on another lane, and calls it by messages. Destroying the handle cancels the
/// calls under way and then destroys the T, both on that lane. The T also goes when the lane ends.
template <class T>
class Remote {
 public:
  /// `make` returns the std::unique_ptr<T>, and runs on `there`. If both lanes are the same, or
  /// both null, the T is local and calls are direct.
  template <class Make>
  Remote(Lane* here, Lane* there, Make make) : here_(here), there_(there) {
    if (here == there) {
      local_ = make();
      return;
    }
    state_ = std::make_shared<State>();
    there->Post([there, state = state_, make = std::move(make)]() mutable {
      there->scope().Spawn(Keep(there, std::move(state), make()));
    });
  }
  Remote(const Remote&) = delete;
  Remote& operator=(const Remote&) = delete;
  ~Remote() {
    if (state_ == nullptr) return;
    there_->Post([state = std::move(state_)] {
      if (state->released != nullptr) state->released->NotifyAll();
    });
  }

  /// `work` is given the T and returns a Task<Result<R>>. It owns what it needs. Errors: as Ask.
  template <class R, class Work>
  Task<Result<R>> Call(Instant deadline, Work work) {
    if (local_ != nullptr) return CallHere<R>(local_.get(), std::move(work));
    return internal::AskIn<R>(
        here_, there_, deadline, [state = state_] { return state->calls; },
        [state = state_, work = std::move(work)]() mutable { return work(*state->object); });
  }

 private:
  /// Used only on the T's lane.
  struct State {
    T* object = nullptr;
    Scope* calls = nullptr;
    Notification* released = nullptr;
  };

  static Task<void> Keep(Lane* lane, std::shared_ptr<State> state, std::unique_ptr<T> object) {
    Notification released(lane->world().executor());
    Scope calls;
    *state = {object.get(), &calls, &released};
    struct Reset {
      State& state;
      ~Reset() { state = {}; }
    } const reset{*state};
    co_await released.Wait();
  }
  template <class R, class Work>
  static Task<Result<R>> CallHere(T* object, Work work) {
    co_return co_await work(*object);
  }

  Lane* const here_;
  Lane* const there_;
  std::unique_ptr<T> local_;
  std::shared_ptr<State> state_;
};

}  // namespace coterie::runtime
