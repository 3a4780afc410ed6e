#include "sql/run/statement_budget.h"

#include <algorithm>

#include "sql/state/node_memory.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kOverdraftBytes = 2U << 20;
constexpr std::size_t kModestStatementBytes = 768U << 10;

std::size_t RoundedReservation(std::size_t bytes) {
  const bool modest = bytes <= kModestStatementBytes;
  const std::size_t step = modest ? 8U << 10 : 256U << 10;
  return std::max((bytes + step - 1) / step * step, modest ? 0 : StatementBudget::kWorkingBytes);
}

}  // namespace

StatementBudget::StatementBudget(SessionState& session)
    : session_(session), memory_(session.memory) {}

bool StatementBudget::TryGrow(std::size_t bytes) {
  if (Covers(bytes)) return true;
  const std::size_t more = RoundedReservation(bytes) - memory_.bytes();
  // A statement that could wait must not pass those that do.
  return WouldWait(bytes) ? memory_.TryAdmit(more) : memory_.TryGrow(more);
}

bool StatementBudget::TryGrowOptional(std::size_t bytes) {
  // A step that keeps a batch counts it while its producer still does, so room is left for that.
  if (bytes > kModestStatementBytes) bytes += kOverdraftBytes;
  return Covers(bytes) || memory_.TryGrowOptional(RoundedReservation(bytes) - memory_.bytes());
}

bool StatementBudget::MayOverdraw(std::size_t bytes) const {
  return bytes <= memory_.bytes() + kOverdraftBytes;
}

bool StatementBudget::WouldWait(std::size_t bytes) const {
  return !is_admitted() && bytes > kModestStatementBytes &&
         MayWaitForMemory(session_, memory_.bytes());
}

runtime::Task<SqlStatus> StatementBudget::Await(std::size_t bytes) {
  if (TryGrow(bytes)) co_return SqlStatus();
  const bool waits = WouldWait(bytes);
  if (!waits && MayOverdraw(bytes)) co_return SqlStatus();
  if (!waits) co_return std::unexpected(Refuse());
  // Waiters that kept their reservations could wait for each other.
  memory_.Resize(0);
  co_return co_await AwaitMemory(&session_, &memory_, RoundedReservation(bytes));
}

SqlError StatementBudget::Refuse() const { return OutOfNodeMemory(memory_); }

void StatementBudget::TrimLarge(std::size_t bytes) {
  ShrinkTo(std::max(kWorkingBytes, bytes + kOverdraftBytes));
}

void StatementBudget::ShrinkTo(std::size_t bytes) {
  if (bytes < memory_.bytes()) memory_.Resize(bytes);
}

}  // namespace coterie::sql
