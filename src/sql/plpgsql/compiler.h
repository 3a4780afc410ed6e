#pragma once

#include <cstddef>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/plpgsql/program.h"
#include "sql/plpgsql/tokens.h"

namespace coterie::sql::plpgsql {

/// Whether plpgsql.extra_errors or plpgsql.extra_warnings asks for a check.
enum class ExtraCheck : std::uint8_t { kOff, kWarning, kError };
ExtraCheck ExtraCheckOf(const Settings& settings, std::string_view check);

enum class CompileMode : std::uint8_t {
  kRun,       ///< SQL is parsed when it is first run
  kBlock,     ///< SQL is parsed at once
  kValidate,  ///< the same, with the extra checks
};

/// Compiles on the reactor's stack. Errors: 42601, 42704, 0A000, 54000, 54001 and others, with a
/// position in `source`.
SqlResult<std::shared_ptr<Program>> Compile(SessionState& session, Signature signature,
                                            const std::string& source, CompileMode mode);
/// The same, but it yields if the source is large. `source` outlives the task.
runtime::Task<SqlResult<std::shared_ptr<Program>>> CompileInTurns(SessionState* session,
                                                                  Signature signature,
                                                                  const std::string* source,
                                                                  CompileMode mode);

/// A recursive descent parser that emits instructions as it reads. One for each routine.
class Compiler {
 public:
  /// All outlive it.
  Compiler(SessionState& session, const std::string& source, CompileMode mode, Program& out)
      : session_(session), source_(source), mode_(mode), out_(out) {}

  SqlStatus Run();

 private:
  using Words = std::initializer_list<std::string_view>;
  /// Tokens from `first` up to, but without, `last`.
  struct Range {
    std::size_t first;
    std::size_t last;
  };
  /// A block or a loop that is being read.
  struct Enclosing {
    std::string label;
    bool is_loop = false;
    int outer_region = kNone;
    int inner_region = kNone;
    int next = kNone;          ///< where CONTINUE goes
    std::vector<int> exits{};  ///< jumps to its end
  };
  /// Whether a block is a region is known only at its end, so Jump::depth is first one of these.
  struct RegionNode {
    int parent;
    bool exists;
  };

  // compiler.cc: tokens, fragments and instructions.
  const Token& Peek(std::size_t ahead = 0) const;
  const Token& Take();
  bool Accept(std::string_view what);
  SqlStatus Expect(std::string_view what);
  SqlResult<std::string> ReadName();
  /// The words of a dotted name that begins here, at most three.
  std::vector<std::string_view> PeekDottedName() const;
  SqlResult<std::string> ReadString();
  std::unexpected<SqlError> ErrorAt(const Token& token, std::string_view state,
                                    std::string message) const;
  /// 42601 "... at or near" the next token.
  std::unexpected<SqlError> SyntaxError(std::string_view what = "syntax error") const;
  /// Up to the first of `ends` outside of parentheses, which it does not take.
  SqlResult<Range> ReadUntil(Words ends, std::string_view what = "expression");
  std::string_view TextOf(Range range) const;
  /// `begin`: the offset in the source of what follows the prefix.
  SqlResult<const Fragment*> AddFragment(Fragment::Kind kind, std::string_view prefix,
                                         std::string_view text, std::size_t begin);
  SqlResult<const Fragment*> AddExpression(Range range);
  SqlResult<const Fragment*> AddStatement(Range range);
  SqlResult<Parsed> ParseText(const std::string& text);
  int Here() const { return static_cast<int>(out_.code.size()); }
  int Emit(Operation operation);
  int EmitJump(int to, int region);
  /// Makes the instruction's jump lead to the next one that is emitted.
  void Land(int instruction);
  int NewRegion(bool exists);
  void ResolveDepths();
  /// A variable for an operand of the current statement; `type` 0: of any type.
  int Temporary(TypeRef type = {});
  /// Reads an expression, and emits its evaluation into a Temporary.
  SqlResult<int> ReadOperand(Words ends, Oid type = 0);
  SqlResult<int> EmitOperand(Range range, Oid type);

  // declarations.cc
  SqlStatus ReadOptions();
  SqlStatus DeclareParameters();
  void DeclareTriggerVariables();
  int AddVariable(Variable variable);
  void AddName(std::string name, int variable);
  /// Adds a variable under its name.
  int Declare(Variable variable);
  SqlStatus ReadDeclarations();
  SqlResult<std::string> ReadNewName();
  SqlStatus ReadVariable(std::string name);
  SqlStatus ReadAlias(std::string name);
  SqlStatus ReadCursor(std::string name);
  /// That of the variable or column which the next type names with %TYPE, if it has one.
  std::optional<Oid> PeekCopiedCollation();
  SqlResult<TypeRef> ReadType();
  SqlResult<TypeRef> ReadCopiedType(const std::vector<std::string_view>& words, bool row);
  /// `statement`: a cast to the type, or a function that returns it.
  SqlResult<TypeRef> LookUpType(const std::string& statement, const Token& at);
  /// A variable or a field. Errors: 42601, it is none; 22005, it is constant.
  SqlResult<Target> ReadTarget();
  SqlResult<Targets> ReadTargets();

  // control.cc
  SqlResult<std::string> ReadLabel();
  SqlStatus ReadEndLabel(const std::string& label);
  SqlStatus ReadBlock(const std::string& label);
  SqlStatus ReadHandlers(int guard);
  SqlResult<std::vector<std::string>> ReadConditions();
  /// Up to END, ELSE, ELSIF, WHEN or EXCEPTION.
  SqlStatus ReadStatements();
  SqlStatus ReadStatement();
  SqlStatus ReadLabeled();
  SqlStatus ReadIf();
  SqlStatus ReadCase();
  SqlResult<int> ReadCaseCondition(int subject);
  SqlStatus ReadLoop(const std::string& label);
  SqlStatus ReadFor(const std::string& label);
  SqlStatus ReadCountLoop(const std::string& label, std::string variable, Range first,
                          bool reverse);
  SqlStatus ReadCursorLoop(const std::string& label, std::string variable);
  SqlStatus ReadForeach(const std::string& label);
  /// From LOOP to the end. `next`: the instruction that each iteration begins with. `exit`: the one
  /// that ends the loop, or kNone.
  SqlStatus ReadLoopBody(const std::string& label, int next, int exit, bool is_region);
  SqlStatus ReadExit();
  SqlStatus ReadReturn();
  SqlStatus ReadReturnRows();

  // statements.cc
  bool BeginsAssignment() const;
  SqlStatus ReadAssignment();
  SqlStatus ReadPartAssignment(Target base);
  SqlStatus ReadSql();
  SqlStatus ReadInto(op::Execute* out);
  SqlStatus ReadPerform();
  SqlStatus ReadExecute();
  /// The arguments behind USING.
  SqlStatus ReadUsing(Words ends, QuerySource* out);
  /// A query, or EXECUTE with its arguments, up to `end`.
  SqlResult<QuerySource> ReadQuery(std::string_view end);
  SqlStatus ReadTransactionEnd();
  SqlResult<int> ReadCursorVariable();
  SqlStatus ReadCursorArguments(int variable);
  SqlResult<CursorOptions::Scroll> ReadScroll();
  SqlStatus ReadOpen();
  SqlStatus ReadFetch();
  SqlStatus ReadDirection(op::Fetch* out, bool* many);
  SqlStatus ReadClose();
  SqlStatus ReadRaise();
  SqlStatus ReadRaiseMessage(op::Raise* out);
  SqlStatus ReadAssert();
  SqlStatus ReadDiagnostics();

  SessionState& session_;
  const std::string& source_;
  const CompileMode mode_;
  Program& out_;
  std::vector<Token> tokens_;
  std::size_t at_ = 0;
  int scope_ = kNone;
  std::vector<Enclosing> enclosing_;
  std::vector<RegionNode> regions_ = {{.parent = kNone, .exists = false}};
  int region_ = 0;
  std::vector<int> returns_;      // jumps to the end
  std::vector<int> temporaries_;  // those that the current statement uses come first
  std::size_t used_temporaries_ = 0;
  // Of the statement that is being read.
  int line_ = 0;
  std::string_view activity_;
};

}  // namespace coterie::sql::plpgsql
