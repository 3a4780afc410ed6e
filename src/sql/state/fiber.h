#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <utility>

#include "runtime/fiber.h"
#include "runtime/world.h"
#include "sql/error.h"

namespace coterie::sql {

/// Runs recursive code that cannot suspend on a stack of its own, so that it can still give up the
/// reactor. The binder needs this: it shares too much with the session to run on another thread.
class Fiber {
 public:
  using Wait = std::function<runtime::Task<SqlStatus>()>;

  /// `world` outlives it, and so does all that `body` touches.
  Fiber(runtime::World& world, std::function<SqlStatus()> body)
      : world_(world), body_(std::move(body)) {}
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  /// Runs an unfinished body to its end; all its calls of Step and Await fail.
  ~Fiber() = default;

  /// Returns what the body returns.
  runtime::Task<SqlStatus> Run();

  // For the body, which must return their errors.

  /// Counts a small step of work, and yields after many.
  SqlStatus Step();
  /// Suspends the body until the task that `wait` returns has ended.
  SqlStatus Await(Wait wait);

 private:
  runtime::World& world_;
  const std::function<SqlStatus()> body_;
  Wait wait_;         // empty: it only yields
  SqlStatus status_;  // of the last wait, and then of the body
  std::size_t steps_ = 0;
  bool abandoned_ = false;
  runtime::Fiber* running_ = nullptr;
  // The last member, since the body may run while it is destroyed.
  std::optional<runtime::Fiber> stack_;
};

}  // namespace coterie::sql
