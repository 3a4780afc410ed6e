#pragma once

// A compiled routine: a flat list of instructions over numbered variables. Only Assign evaluates an
// expression. Other instructions take their operands from variables that the compiler adds.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "sql/state/nested.h"
#include "sql/types/type.h"

namespace coterie::sql::plpgsql {

struct Binding;
struct Environment;

/// The number of a variable or of an instruction that is absent.
inline constexpr int kNone = -1;

struct Variable {
  std::string name{};
  TypeRef type{};  ///< 0: it is the compiler's, and takes the type of its value
  bool constant = false;
  bool not_null = false;
  int cursor = kNone;              ///< of Program::cursors, if it is bound to a query
  std::optional<Oid> collation{};  ///< that it is declared with; nullopt: that of the call

  /// Whether it is declared `record`, and takes the fields of its value.
  bool is_record() const { return type.type == type_oid::kRecord && type.modifier == -1; }
  bool is_dynamic() const { return type.type == 0 || is_record(); }
};

/// An entry of the namespace. A scope is its last entry, from which `previous` leads outward.
struct Name {
  std::string name;
  int variable = kNone;  ///< kNone: a block or loop begins here, and `name` is its label
  int previous = kNone;
};

/// A SQL statement, or an expression as a SELECT.
struct Fragment {
  enum class Kind : std::uint8_t {
    kStatement,
    kExpression,
    kPath,  ///< the subscripts and fields of AssignPart, in which $n is variable n - 1
  };
  Kind kind = Kind::kStatement;
  std::string text{};
  std::size_t prefix = 0;  ///< the bytes that the compiler has put in front
  int scope = kNone;
  // Both are filled when it is first run.
  mutable Parsed parsed{};
  mutable std::shared_ptr<const Binding> binding{};

  std::string_view shown() const { return std::string_view(text).substr(prefix); }
};

/// A variable, or one of its fields.
struct Target {
  int variable = kNone;
  std::string field{};

  /// Where the field was found last.
  struct Found {
    std::shared_ptr<const Environment> environment{};
    TypeRef record{};
    int position = kNone;
    TypeRef type{};
  };
  mutable Found found{};
};
/// One composite variable, which takes a whole row, or a list that takes its columns.
using Targets = std::vector<Target>;

/// A statement that is written in the routine, or one of EXECUTE.
struct QuerySource {
  const Fragment* fixed = nullptr;
  int text = kNone;
  std::vector<int> arguments{};  ///< of USING
};

struct BoundCursor {
  const Fragment* query = nullptr;
  std::vector<int> parameters{};
  CursorOptions::Scroll scroll{};
};

namespace op {

struct Assign {
  Target target;
  const Fragment* value;
};
/// Moves a value out of one of the compiler's variables.
struct Move {
  int from;
  Target target;
};
struct Clear {
  int variable;
};
/// base[i].field := value
struct AssignPart {
  Target base;
  int value;
  const Fragment* path;
  /// Not empty: `base` is an array variable, and the path has only these subscripts.
  std::vector<int> subscripts{};
};

/// Loops and blocks with handlers are regions, which nest. A jump leaves all but `depth` of them.
struct Jump {
  int to = kNone;
  std::size_t depth = 0;
};
/// Jumps within its region if the condition's being true equals `when`.
struct Branch {
  int condition;
  bool when;
  int to = kNone;
};
struct Fail {
  std::string_view state;
  std::string_view message;
  std::string_view hint{};
};
/// Begins a region and a subtransaction, unless there are no handlers.
struct Guard {
  struct Handler {
    std::vector<std::string> states;
    int to;
  };
  std::vector<Handler> handlers{};
  int sqlstate = kNone;
  int sqlerrm = kNone;
};

// Each of these begins a region. The Next that follows it leaves the region for `exit`.
struct CountLoop {
  int first;
  int last;
  int step;  ///< kNone: 1
  bool reverse;
};
struct NextCount {
  int variable;
  int exit = kNone;
};
struct RowLoop {
  QuerySource query;
  int cursor = kNone;  ///< the variable of a bound cursor
};
struct NextRow {
  Targets targets;
  int exit = kNone;
};
struct ArrayLoop {
  int array;
  int slice;
  Targets targets;
};
struct NextElement {
  Targets targets;
  int exit = kNone;
};

struct Execute {
  QuerySource query;
  Targets into{};
  bool strict = false;
  bool discards = false;  ///< PERFORM
};
struct ReturnNext {
  int value;  ///< kNone: the OUT parameters
};
struct ReturnQuery {
  QuerySource query;
};
struct Open {
  int cursor;
  QuerySource query;
  CursorOptions::Scroll scroll;
};
struct Fetch {
  int cursor = kNone;
  CursorMove move{};
  int count = kNone;  ///< the variable that replaces move.count
  Targets into{};     ///< empty: MOVE
};
struct Close {
  int cursor;
};
struct EndTransaction {
  bool commits;
  bool chains;
};

struct Raise {
  std::string_view severity{};  ///< empty: an error
  std::string condition{};      ///< as it was written
  std::string state{};
  std::optional<std::string> format{};
  std::vector<int> arguments{};
  std::vector<std::pair<std::string, int>> options{};  ///< of USING
};
struct Reraise {};
/// Jumps unless plpgsql.check_asserts is on.
struct SkipAssert {
  int to = kNone;
};
struct FailAssert {
  int message;  ///< kNone: there is none
};
struct Diagnose {
  std::string item;
  bool stacked;
  int variable;
};

}  // namespace op

using Operation =
    std::variant<op::Assign, op::Move, op::Clear, op::AssignPart, op::Jump, op::Branch, op::Fail,
                 op::Guard, op::CountLoop, op::NextCount, op::RowLoop, op::NextRow, op::ArrayLoop,
                 op::NextElement, op::Execute, op::ReturnNext, op::ReturnQuery, op::Open, op::Fetch,
                 op::Close, op::EndTransaction, op::Raise, op::Reraise, op::SkipAssert,
                 op::FailAssert, op::Diagnose>;

struct Instruction {
  Operation operation;
  int line = 0;                 ///< 0: it belongs to no statement
  std::string_view activity{};  ///< as CONTEXT shows it: "at RAISE"
};

/// What is compiled, with polymorphic types resolved.
struct Signature {
  enum class Kind : std::uint8_t { kFunction, kProcedure, kTrigger, kBlock };
  struct Parameter {
    std::string name;
    Oid type;
    bool is_input;
    bool is_output;
  };
  Kind kind = Kind::kBlock;
  std::string name = "inline_code_block";
  std::string shown = name;  ///< as CONTEXT shows it
  std::vector<Parameter> parameters{};
  Oid result = type_oid::kVoid;
  bool polymorphic_result = false;
  bool returns_set = false;
  bool read_only = false;
  Oid collation = 0;  ///< of the call's arguments
};

/// The variables of a trigger function, in the order of Program::trigger_variables.
enum class TriggerVariable : std::uint8_t {
  kNew,
  kOld,
  kName,
  kWhen,
  kLevel,
  kOperation,
  kRelationOid,
  kRelationName,
  kTableName,
  kTableSchema,
  kArgumentCount,
  kArguments,
};

struct Program {
  Signature signature;
  std::vector<Variable> variables{};
  std::vector<Name> names{};
  std::deque<Fragment> fragments{};
  std::vector<BoundCursor> cursors{};
  std::vector<Instruction> code{};

  // Variables that the interpreter reads or sets.
  std::vector<int> inputs{};
  std::vector<int> outputs{};
  std::vector<std::pair<TriggerVariable, int>> trigger_variables{};  ///< those that it names
  int found = kNone;
  int result = kNone;

  Variables::Conflict conflict{};
  bool prints_strict_parameters = false;
  /// Whether its declarations have types of the catalog, so that it holds for one version of that.
  bool uses_catalog = false;

  const Variable& variable(int number) const { return variables[static_cast<std::size_t>(number)]; }

  struct Match {
    int variable = kNone;
    std::size_t words = 0;  ///< that named it: 1, or 2 with a label
  };
  /// The innermost variable that a dotted name begins with. Only a composite one can have more
  /// words behind it.
  Match Find(int scope, std::span<const std::string_view> words) const;
};

}  // namespace coterie::sql::plpgsql
