#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/memory_budget.h"
#include "runtime/task.h"
#include "sql/error.h"

namespace coterie::sql {

struct SessionState;

/// One execution's reservation from the node's budget. Each call is given all the bytes that the
/// execution needs now.
///
/// A statement that needs more than a little reserves kWorkingBytes at once, and may wait for that.
/// It is enough to run with small batches and to spill, so an admitted statement is rarely refused.
class StatementBudget {
 public:
  static constexpr std::size_t kWorkingBytes = 4U << 20;

  /// The session outlives it.
  explicit StatementBudget(SessionState& session);

  /// Whether no further call is needed.
  bool Covers(std::size_t bytes) const { return bytes <= memory_.bytes() + free_bytes_; }
  /// For memory that the statement cannot do without. False: Await it, or see MayOverdraw.
  bool TryGrow(std::size_t bytes);
  bool TryGrowOptional(std::size_t bytes);
  /// Whether the statement may go on without the memory until it can wait or spill.
  bool MayOverdraw(std::size_t bytes) const;
  /// Whether Await would queue for it. A modest statement does not queue behind large ones.
  bool WouldWait(std::size_t bytes) const;
  /// Errors: 53200, 57014.
  runtime::Task<SqlStatus> Await(std::size_t bytes);
  SqlError Refuse() const;

  /// Returns what a running statement has no use for.
  void Trim(std::size_t bytes) {
    if (memory_.bytes() > kWorkingBytes) TrimLarge(bytes);
  }
  /// Returns the working memory too.
  void ShrinkTo(std::size_t bytes);
  /// Nothing is counted or refused from now on.
  void Exempt() { free_bytes_ = SIZE_MAX / 2; }

 private:
  bool is_admitted() const { return memory_.bytes() >= kWorkingBytes; }
  void TrimLarge(std::size_t bytes);

  SessionState& session_;
  runtime::Reservation memory_;
  std::size_t free_bytes_ = 16U << 10;  // so that the smallest statements make no call
};

}  // namespace coterie::sql
