#include "sql/run/constant_execution.h"
#include <utility>
#include <vector>
#include "sql/run/execution.h"
#include "sql/scoped_assign.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

class PlanningExecution final : public ConstantExecution {
 public:
  PlanningExecution(SessionState& session, const Row* parameters) : work_(session.database) {
    // A plan may be chosen before its transaction begins.
    const ScopedAssign now(session.transaction_time, TimestampNow(session.database.world()));
    x_.emplace(
        Execution::Surroundings{
            .world = session.database.world(), .work = work_, .session = session},
        parameters != nullptr ? *parameters : no_parameters_, session.MakeContext());
  }

  std::optional<Datum> ValueOf(const ExprPtr& expression, const Datum& column) override {
    // An execution remembers lists by the address of their expression, which may have been reused.
    if (expression_.front() != expression) x_->lists.clear();
    expression_.front() = expression;
    row_.front() = column;
    // This gives up at a costly call, and for good once the execution has had a whole turn.
    if (!x_->TryInTurn(expression_, Frame{.row = &row_}, &result_)) return std::nullopt;
    return std::move(result_.front());
  }

  const CallContext& context() const override { return x_->call; }

 private:
  Work work_;  // never opened
  Row no_parameters_;
  std::optional<Execution> x_;
  std::vector<ExprPtr> expression_ = std::vector<ExprPtr>(1);
  Row row_ = Row(1);
  Row result_;
};

}  // namespace

std::unique_ptr<ConstantExecution> BeginConstantExecution(SessionState& session,
                                                          const Row* parameters) {
  return std::make_unique<PlanningExecution>(session, parameters);
}

}  // namespace coterie::sql
