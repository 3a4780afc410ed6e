#pragma once

// Work that is divided among a node's active reactors by a key, such as a group or a queue. Nothing
// about the division is stored, so it may differ after a restart.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/metrics.h"
#include "node/host/reactors.h"
#include "placement/cluster_map.h"
#include "runtime/lane.h"

namespace coterie::node {

/// The keys that belong to one of `count` reactors.
struct ReactorShare {
  std::size_t index = 0;
  std::size_t count = 1;

  std::size_t OwnerOf(std::string_view key) const {
    return count == 1 ? 0 : placement::KeyHash(key) % count;
  }
  bool Owns(std::string_view key) const { return OwnerOf(key) == index; }
};

/// A reactor's sample of `coterie_lane_work_total`. `world` is that reactor's.
inline Counter& WorkCounter(runtime::World& world, std::size_t reactor, std::string_view work) {
  return world.metrics().counter(Metric::kLaneWork, {std::to_string(reactor), work});
}

/// One T on each active reactor, as one of them sees the others. Each T keeps a copy, and is
/// destroyed only after its lane has ended.
template <class T>
class PerReactor {
 public:
  /// For a node with one reactor, on which Ask and Post must not be called.
  PerReactor() = default;
  /// As the first reactor sees them. `reactors` outlives all copies.
  explicit PerReactor(const Reactors& reactors)
      : reactors_(&reactors),
        share_{.count = CountActive(reactors)},
        objects_(std::make_shared<std::vector<T*>>(share_.count)) {}

  PerReactor SeenFrom(std::size_t index) const {
    PerReactor copy = *this;
    copy.share_.index = index;
    return copy;
  }
  /// Sets this reactor's T, before any work is sent to it.
  void Register(T* object) const {
    if (objects_ != nullptr) (*objects_)[share_.index] = object;
  }

  const ReactorShare& share() const { return share_; }
  std::size_t index() const { return share_.index; }
  runtime::Lane* lane(std::size_t reactor) const { return (*reactors_)[reactor].lane; }
  /// Where a reactor's T is registered. It may be read only on that reactor.
  T* const* slot(std::size_t reactor) const { return &(*objects_)[reactor]; }

  /// Runs `work` on a reactor. It is given the T& there, owns all else that it needs, and returns a
  /// Task<R> or Task<Result<R>>. Errors: as runtime::Ask.
  template <class R, class Work>
  runtime::Task<Result<R>> Ask(std::size_t reactor, Instant deadline, Work work) const {
    return runtime::Ask<R>(
        lane(share_.index), lane(reactor), deadline,
        [object = slot(reactor), run = std::move(work)]() mutable { return run(**object); });
  }
  /// The same without a result, for work that does not suspend.
  template <class Work>
  void Post(std::size_t reactor, Work work) const {
    lane(reactor)->Post(
        [object = slot(reactor), run = std::move(work)]() mutable { run(**object); });
  }

 private:
  const Reactors* reactors_ = nullptr;
  ReactorShare share_;
  std::shared_ptr<std::vector<T*>> objects_;  // each element is used only on its reactor
};

}  // namespace coterie::node
