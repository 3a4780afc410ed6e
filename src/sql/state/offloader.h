#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/knob.h"
#include "runtime/world.h"
#include "sql/guard.h"

namespace coterie::sql {

/// A statement with this much text is parsed off the reactor, and bound in turns.
inline constexpr Knob kLargeStatementBytes{"sql.large_statement_bytes", 32U << 10, 64};
/// Reading a value of this size, or computing with it, may take milliseconds.
inline constexpr Knob kCostlyValueBytes{"sql.costly_value_bytes", 512U << 10, 64};

/// Runs long computations of statements off the reactor. They run one at a time, because the log's
/// writes need the other thread of the same pool.
class Offloader {
 public:
  /// `world` outlives it.
  explicit Offloader(runtime::World& world) : world_(world) {}

  /// Returns the SqlResult that `work` returns. `work` owns all that it touches, since it goes on
  /// if the caller is destroyed.
  template <class Work>
  runtime::Task<std::invoke_result_t<Work&>> Run(Work work) {
    using Answer = std::invoke_result_t<Work&>;
    const auto answer = std::make_shared<std::optional<Answer>>();
    std::function<void()> job = [answer, work = std::move(work)]() mutable {
      SqlStatus sound = Contain([&] { answer->emplace(work()); });
      if (!sound) answer->emplace(ForwardError(sound));
    };
    co_await RunJob(std::move(job));
    co_return std::move(**answer);
  }

 private:
  runtime::Task<void> RunJob(std::function<void()> job);

  runtime::World& world_;
  std::weak_ptr<void> running_;  // expires with the job, even if nobody awaits that any more
};

}  // namespace coterie::sql
