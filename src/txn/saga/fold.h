#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/random.h"
#include "base/status.h"
#include "coterie/saga.pb.h"
#include "txn/saga/definition.h"

namespace coterie::saga {

/// One attempt at one direction of one step.
struct Attempt {
  std::size_t step = 0;
  bool undo = false;
  std::uint32_t number = 0;  ///< from 1
  friend auto operator<=>(const Attempt&, const Attempt&) = default;
};

/// What is to be asked now that its record is durable.
struct Order {
  Attempt attempt;
  bool probe = false;  ///< whether it has happened, instead of having it happen
};

/// What has become of an attempt.
struct Answer {
  enum class What : std::uint8_t {
    kDone,     ///< it has happened
    kRefused,  ///< it has not, and will not; a probe: it has not
    kNotDone,  ///< it has not, but may the next time
    kUnknown,  ///< nobody knows
    kNotSent,  ///< it was not even tried, and does not count: not before `again_ms`
  };
  Attempt attempt;
  What what = What::kDone;
  std::string output{};  ///< JSON
  std::string trouble{};
  std::uint64_t again_ms = 0;    ///< the next attempt is not made before; 0: when it likes
  std::int64_t producer = 0;     ///< with kNotSent: who will write the record,
  std::uint32_t partitions = 0;  ///< into one of so many
};

/// A saga as the fold of what has become of its steps: takes what has happened, and says what
/// comes next. A value: no clock, no I/O. Whoever drives it makes `instance()` durable before it
/// obeys the orders of Advance, and takes their answers before it advances again; so it can be
/// driven on by anybody who reads what was written last.
class Fold {
 public:
  /// All outlive it. `now_ms`: the cluster's date.
  Fold(const Definition& definition, Instance& instance, std::uint64_t now_ms, Random& random)
      : definition_(definition), instance_(instance), now_ms_(now_ms), random_(random) {}

  /// A new one that has done nothing yet.
  static Instance Begin(const Definition& definition, std::string id, std::string input,
                        std::uint64_t now_ms);

  // What has happened. Nothing follows from it before Advance.

  /// Of an attempt that is under way; what comes late changes nothing.
  void Take(const Answer& answer);
  /// Of all attempts outside of the cluster that are said to be under way only these are: the
  /// others' coordinator is dead, or has not heard that it was to make them.
  void Lose(const std::set<Attempt>& under_way);
  /// Errors of these: ErrorCode::kSagaState, which says what may be done; kInvalidArgument (there
  /// is no such step), kTooLarge.
  Status Signal(std::string name, std::string value);
  /// It is to be undone; what is past its pivot is not. Of a pivot that is stuck it says that it
  /// has not happened.
  Status Cancel(std::string reason);
  /// The same although it was completed: a saga that it is a step of is undone.
  Status Revert(std::string reason);
  /// What is stuck is tried anew; `step` "": all of it.
  Status Retry(std::string_view step);
  /// What is stuck, or waits for its next attempt, counts as done, with that output.
  Status Skip(std::string_view step, std::string output);

  /// What comes next: begins steps, tries again, undoes, ends. Call it again after taking the
  /// answers of what could be done at once.
  std::vector<Order> Advance();

  /// Whether that attempt is under way, so that its answer counts.
  bool IsAwaited(const Attempt& attempt) const;
  /// Attempts outside of the cluster are under way: their coordinator should live on.
  bool IsCalling() const;
  /// When something follows by time alone; at most a day from now. Requires: it has not ended.
  std::uint64_t DueMs() const;

 private:
  bool IsPast(std::size_t step) const;  // done, or not to be done
  bool IsPastPivot() const;
  bool IsPivotInDoubt() const;
  bool IsSettled(std::size_t step) const;  // nothing of it is there any more
  bool IsOutside(std::size_t step, bool undo) const;
  std::uint32_t AttemptsMax(std::size_t step, bool undo) const;
  Part& PartOf(std::size_t step, bool undo);
  const Part& PartOf(std::size_t step, bool undo) const;

  bool HasRoom(std::size_t bytes) const;
  void Keep(Step& step, const std::string& output);
  void TakeProbe(const Answer& answer, Step& step);
  void TryAgain(const Answer& answer);
  void Give(std::size_t step, bool undo);
  void BeginUndo();
  // These answer whether something has changed.
  bool Await(std::size_t step, bool undo);
  bool Fail(std::size_t step);
  bool Forward(std::size_t step);
  bool Backward(std::size_t step);
  void Conclude();

  const Definition& definition_;
  Instance& instance_;
  const std::uint64_t now_ms_;
  Random& random_;
  std::vector<Order> orders_;
};

/// What is asked of whom in that direction of a step.
const Call& CallOf(const StepDefinition& step, bool undo);
/// "bank/17/pay/do": the same for all attempts, whoever makes them.
std::string KeyOf(std::string_view keyspace, std::string_view saga, std::string_view step,
                  bool undo);
/// What values there are for the calls of a step (template.h): "input", "saga", and outputs.
std::optional<std::string> ValueOf(const Instance& instance, const Definition& definition,
                                   std::string_view name);

std::string_view ToText(Instance::State state);  ///< "running" ...
std::string_view ToText(Part::Stage stage);      ///< "idle" ...

}  // namespace coterie::saga
