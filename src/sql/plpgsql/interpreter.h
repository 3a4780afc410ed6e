#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "sql/plpgsql/session_cache.h"
#include "sql/run/routine.h"
#include "sql/scoped_assign.h"

namespace coterie::sql::plpgsql {

/// A value with its type.
struct Value {
  Datum datum{};
  TypeRef type{};
};

/// One call of a routine.
///
/// An instruction has up to two forms. Try runs in a plain loop, and returns false without an
/// effect if it would have to bind, wait or fail. Perform is a coroutine that can do all of that.
class Interpreter {
 public:
  /// All outlive it.
  struct Surroundings {
    SessionState& session;
    NestedStatements& nested;
    const Program& program;
    const Invocation* invocation = nullptr;  ///< null: a trigger or DO
    const TriggerData* trigger = nullptr;
    bool atomic = true;
  };
  explicit Interpreter(Surroundings around);
  Interpreter(const Interpreter&) = delete;
  Interpreter& operator=(const Interpreter&) = delete;
  ~Interpreter() = default;

  /// Gives a parameter or a trigger's variable its value. Error: 54000.
  SqlStatus Initialize(int variable, Value value);
  /// Returns what CallRoutine does; for a trigger, what RETURN has given.
  runtime::Task<SqlResult<Datum>> Run();

 private:
  /// A Target as its variable is now.
  struct Location {
    int variable;
    int field;
    TypeRef type;
  };
  /// A statement that can be run.
  struct Ready {
    PreparedPtr statement{};
    Row parameters{};
    Parsed parsed{};
    BindingPtr binding{};                   ///< null: it is bound each time
    std::unique_ptr<Resolver> constants{};  ///< which the statement uses while it runs
  };

  // The regions: see op::Jump.
  struct Guarded {
    const op::Guard* guard;
  };
  struct Handling {
    std::unique_ptr<SqlError> error;
  };
  struct Counting {
    std::int64_t next;
    std::int64_t last;
    std::int64_t step;  ///< negative for REVERSE
    bool found = false;
  };
  struct Reading {
    std::string cursor;
    std::vector<Column> columns;
    int named = kNone;    ///< the cursor's variable, if the loop has given it a name
    bool by_one = false;  ///< the routine can see the cursor's position
    std::vector<Row> rows{};
    std::size_t next = 0;
    runtime::Reservation memory{};
    RowShapePtr shape{};  ///< of the record that has taken a row
    TypeRef type{};
    bool ended = false;
    bool found = false;
  };
  struct Walking {
    int array;
    int slice;
    std::size_t next = 0;
    bool found = false;
  };
  using Region = std::variant<Guarded, Handling, Counting, std::unique_ptr<Reading>, Walking>;

  // interpreter.cc: the main loop, regions and results.
  /// Runs instructions until one needs Perform, or it is time to yield. True: the latter.
  bool RunPlainly();
  runtime::Task<SqlStatus> PerformNext();
  /// Follows changes of the catalog, the settings and the transaction.
  void Refresh();
  /// Leaves regions until `depth` are left, as if they had ended.
  SqlStatus Leave(std::size_t depth);
  void CloseLoop(const Reading& loop);
  /// Leaves regions until a handler catches the error, and goes on there. Error: none does.
  runtime::Task<SqlStatus> Recover(SqlError error);
  bool IsGuarded() const;
  /// The error of the innermost handler that is running; null: none is.
  const SqlError* Handled() const;
  runtime::Task<SqlResult<Datum>> Finish();
  Row Outputs() const;
  /// The fields of a composite value, which must be those of the result. Error: 42804.
  SqlResult<Row> ResultFields(const Value& value) const;
  /// Gives the fields of a result the lengths and precisions of its columns, on which callers rely.
  /// Error: 42804, that would change a value.
  SqlStatus FitResultFields(Row* fields) const;
  runtime::Task<SqlResult<Datum>> ConvertResult(Value value);

  bool Try(const op::Jump& jump);
  runtime::Task<SqlStatus> Perform(const op::Jump* jump);
  bool Try(const op::Branch& branch);
  runtime::Task<SqlStatus> Perform(const op::Fail* fail);
  bool Try(const op::Guard& guard);
  runtime::Task<SqlStatus> Perform(const op::Guard* guard);
  runtime::Task<SqlStatus> Perform(const op::CountLoop* loop);
  bool Try(const op::NextCount& next);
  runtime::Task<SqlStatus> Perform(const op::ArrayLoop* loop);
  runtime::Task<SqlStatus> Perform(const op::NextElement* next);
  runtime::Task<SqlStatus> Perform(const op::ReturnNext* next);
  runtime::Task<SqlStatus> Perform(const op::EndTransaction* end);

  // assignment.cc: expressions, conversions and variables.
  Datum& At(int variable) { return values_[static_cast<std::size_t>(variable)]; }
  Slot& SlotAt(int variable) { return slots_[static_cast<std::size_t>(variable)]; }
  Resolver::Call call() { return {session_, program_, values_, slots_}; }
  /// Moves the value out of one of the compiler's variables.
  Value TakeValue(int variable);
  void SetFound(bool found) { At(program_.found) = Datum(found); }
  /// Nullopt: Locate has to look it up.
  std::optional<Location> Located(const Target& target);
  SqlResult<Location> Locate(const Target& target);
  /// The type to which the location's expression is converted when it is bound; 0: none.
  static TypeRef WantedAt(const Location& at);
  /// Whether Put can store a value of that type.
  bool Takes(const Location& at, TypeRef type) const;
  /// Errors: 22004, 0A000, 53200. After one, nothing has changed.
  SqlStatus Put(const Location& at, Value value);
  SqlStatus PutField(const Location& at, Datum value);
  /// Whether the assignment is `a := a || element`, and the array can grow in place.
  bool AppendsInPlace(const Binding& binding, const Location& at);
  /// Errors: 53200, 54000.
  SqlStatus Append(int variable, Datum element);
  SqlStatus Charge(int variable, std::size_t bytes);
  /// What a `record` variable becomes with that value. Errors: 0A000, 54000.
  SqlResult<TypeRef> RecordTypeOf(const Value& value);
  SqlResult<TypeRef> RecordTypeOf(std::vector<Field> fields);
  /// The fields of a composite value that is not NULL.
  std::vector<Value> FieldValues(const Value& record) const;
  runtime::Task<SqlResult<Datum>> Convert(Value value, TypeRef to);
  runtime::Task<SqlResult<Datum>> ConvertFields(std::vector<Value> fields, TypeRef to);
  runtime::Task<SqlStatus> Store(const Target* target, Value value);
  /// One value for each target. Missing ones are NULL.
  runtime::Task<SqlStatus> StoreEach(const Targets* targets, std::vector<Value> values);
  /// `row` empty: NULLs.
  runtime::Task<SqlStatus> StoreRow(const Targets* targets, Row row,
                                    const std::vector<Column>* columns);
  /// Raises what an extra check of plpgsql.extra_errors or extra_warnings has found.
  SqlStatus ReportCheck(std::string_view check, SqlError error);
  SqlStatus CheckFieldCount(std::size_t given, std::size_t wanted);
  bool Holds(const Binding& binding) const;
  runtime::Task<SqlStatus> ParseFragment(const Fragment* fragment);
  runtime::Task<SqlResult<Value>> Compute(BindingPtr binding);
  runtime::Task<SqlResult<Value>> EvaluateQuery(const Fragment* expression);

  bool Try(const op::Assign& assign);
  runtime::Task<SqlStatus> Perform(const op::Assign* assign);
  runtime::Task<SqlStatus> Perform(const op::Move* move);
  bool Try(const op::Clear& clear);
  bool Try(const op::AssignPart& assign);
  runtime::Task<SqlStatus> Perform(const op::AssignPart* assign);

  // queries.cc: statements and cursors.
  runtime::Task<SqlResult<Parsed>> ParseText(std::string text);
  runtime::Task<SqlResult<Ready>> PrepareFixed(const Fragment* fragment, bool for_cursor = false);
  runtime::Task<SqlResult<Ready>> PrepareDynamic(std::string text, const QuerySource* source,
                                                 bool for_cursor = false);
  /// For a source with exactly one statement that returns rows.
  runtime::Task<SqlResult<Ready>> PrepareQuery(const QuerySource* source, bool for_cursor);
  /// Errors: 22004.
  SqlResult<std::string> TakeQueryText(const QuerySource& source);
  runtime::Task<SqlResult<NestedResult>> RunReady(Ready* ready, std::size_t keep,
                                                  NestedOptions options);
  runtime::Task<SqlStatus> ExecuteDynamic(const op::Execute* execute);
  runtime::Task<SqlStatus> ExecuteCall(const Fragment* fragment, Ready ready);
  SqlResult<Targets> OutputTargets(const Fragment& fragment, const Ready& ready) const;
  /// Applies INTO, after the checks of STRICT.
  runtime::Task<SqlStatus> StoreResult(const op::Execute* execute, const Ready* ready,
                                       NestedResult result);
  std::string ParametersText(const op::Execute& execute, const Ready& ready);
  /// Opens a cursor under the name in `variable`, if there is one, and returns its name.
  runtime::Task<SqlResult<std::string>> OpenCursor(int variable, Ready ready,
                                                   CursorOptions options);
  SqlResult<std::string> CursorName(int variable);

  runtime::Task<SqlStatus> Perform(const op::Execute* execute);
  runtime::Task<SqlStatus> Perform(const op::ReturnQuery* query);
  runtime::Task<SqlStatus> Perform(const op::RowLoop* loop);
  bool Try(const op::NextRow& next);
  runtime::Task<SqlStatus> Perform(const op::NextRow* next);
  runtime::Task<SqlStatus> Perform(const op::Open* open);
  runtime::Task<SqlStatus> Perform(const op::Fetch* fetch);
  runtime::Task<SqlStatus> Perform(const op::Close* close);

  // messages.cc: RAISE, ASSERT and diagnostics.
  /// This routine's line of CONTEXT.
  std::string Whereabouts() const;
  /// The lines of the routines around this one, each after a line break.
  std::string Callers() const;
  std::string TextOf(const Value& value) const;
  SqlResult<std::string> FormatMessage(const op::Raise& raise);
  SqlResult<SqlError> BuildMessage(const op::Raise& raise);

  runtime::Task<SqlStatus> Perform(const op::Raise* raise);
  runtime::Task<SqlStatus> Perform(const op::Reraise* raise);
  bool Try(const op::SkipAssert& skip);
  runtime::Task<SqlStatus> Perform(const op::FailAssert* fail);
  runtime::Task<SqlStatus> Perform(const op::Diagnose* diagnose);

  SessionState& session_;
  NestedStatements& nested_;
  const Program& program_;
  const Invocation* const invocation_;
  const bool atomic_;
  NestingLevel level_;
  const std::shared_ptr<SessionCache> cache_;  // DISCARD PLANS replaces the session's
  const Interpreter* const caller_;
  const ScopedAssign<const Interpreter*> as_innermost_;
  const ScopedAssign<const TriggerData*> trigger_;

  Row values_;
  std::vector<Slot> slots_;
  std::size_t bytes_ = 0;  // of all slots
  runtime::Reservation memory_;
  std::vector<Region> regions_;
  int next_ = 0;
  int current_ = kNone;                // the instruction that Perform is running
  const Prepared* running_ = nullptr;  // its nested statement
  std::uint64_t row_count_ = 0;
  bool reraises_ = false;

  EnvironmentPtr environment_;
  std::uint64_t settings_revision_ = 0;
  const Work* work_ = nullptr;
  const Row no_row_{};
  Row computed_;
  std::optional<Execution> x_;  // of simple expressions
};

}  // namespace coterie::sql::plpgsql
