#pragma once

// How a keyspace's coordinators on different reactors call each other.

#include <memory>
#include <string>
#include <utility>

#include "service/saga/sagas.h"

namespace coterie::node {

namespace internal {
template <class T, class Function>
runtime::Task<Result<T>> RunWithCoordinator(Result<std::shared_ptr<SagaCoordinator>> coordinator,
                                            Function work) {
  if (!coordinator) co_return std::unexpected(std::move(coordinator.error()));
  co_return co_await work(**coordinator);
}
}  // namespace internal

template <class T, class Function>
runtime::Task<Result<T>> SagaCoordinator::AskReactor(std::size_t reactor, Instant deadline,
                                                     Function work) {
  constexpr Duration kSlack = 1s;  // lets the work's own error arrive
  return host_.reactors.Ask<T>(
      reactor, deadline + kSlack,
      [keyspace = store_.keyspace(), load = load_, run = std::move(work)](Sagas& there) mutable {
        return internal::RunWithCoordinator<T>(there.In(keyspace, load), std::move(run));
      });
}

template <class Function>
void SagaCoordinator::PostToReactor(std::size_t reactor, Function work) {
  host_.reactors.Post(
      reactor, [keyspace = store_.keyspace(), load = load_, run = std::move(work)](Sagas& there) {
        if (const auto coordinator = there.In(keyspace, load)) run(**coordinator);
      });
}

}  // namespace coterie::node
