#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/bind/overloads.h"
#include "sql/bind/trace.h"
#include "sql/print/definitions.h"
#include "sql/print/range_table.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// Prints one definition from its trace. Each function returns the text of a part. After a part
/// that cannot be printed they return nothing useful, and Finish reports the failure.
class DefinitionPrinter {
 public:
  /// `shown`: the names and settings of the session. All outlive it. Requires: the definition's
  /// BindingScope is the current one.
  DefinitionPrinter(SessionState& session, const BindTrace& trace, const Context& shown,
                    PrintStyle style);

  /// Lets an expression name the columns of a table.
  RangeEntry& AddTable(const TablePtr& table, std::string written, bool is_alias = false);
  /// The trace's expression, as a value of `type`; 0: of its own type.
  std::string Expression(TypeRef type);
  std::string ViewQuery(const Table& view);
  /// A statement of a SQL-standard body.
  std::string BodyStatement(const catalog::Function& function);
  /// Turns the result of one of the above into its final text. Nullopt: it has failed.
  std::optional<std::string> Finish(std::string_view text) const;

 private:
  /// The outermost construct of an expression, which decides where it needs parentheses.
  enum class Form : std::uint8_t {
    // These need none as operands.
    kConstant,
    kColumn,
    kWholeRow,
    kCall,
    kKeywordCall,   ///< COALESCE, CURRENT_DATE and the like
    kFunctionCast,  ///< a cast that calls a function
    kRow,
    kField,
    kSubscript,
    kPrimary,
    // These may.
    kOperator,
    kTest,  ///< IS NULL and the like
    kSubquery,
    kAnd,
    kOr,
    kNot,
    kCollate,
    kCompound,
  };
  /// A printed expression.
  struct Term {
    std::string text{};
    Form form = Form::kPrimary;
    Oid type = type_oid::kBool;
    std::int32_t modifier = -1;
    /// A column's name, a constant without its cast, a binary operator, or a collation.
    std::string word{};
    const char* literal = nullptr;      ///< of a constant without a type; null: it is NULL
    const RangeEntry* entry = nullptr;  ///< of a whole row
    std::vector<Term> parts{};          ///< the fields of a row, or the operand of COLLATE
  };
  using Terms = std::vector<Term>;
  using Name = std::vector<std::string>;
  /// An item of a select list.
  struct Output {
    Term value;
    std::string name;
  };
  using Outputs = std::vector<Output>;
  /// What the context of a query says about its columns.
  struct Header {
    std::span<const std::string> names{};  ///< none: the query's own
    std::vector<Oid> types{};              ///< for its literals; none: text
    bool names_matter = true;
  };
  struct ChosenOperator {
    std::string text;
    Oid left = 0;
    Oid right = 0;
  };
  struct ChosenFunction {
    FunctionPtr user{};        ///< null: it is built in
    std::vector<Oid> types{};  ///< by argument; none: they are printed as they are
    std::size_t gathered = 0;  ///< the last arguments, which form a VARIADIC array
    bool is_cast = false;
  };

  /// Stands for a line break that removes the blanks before it. No SQL text contains it.
  static constexpr char kBreak = '\0';
  static constexpr int kQueryIndent = 8, kItemIndent = 4;
  /// Of an expression. BETWEEN and IN repeat an operand, so nesting them multiplies the text.
  static constexpr std::size_t kTextBytesMax = 16U << 20U;

  // expressions.cc
  Term Print(const Node* node);
  Term PrintNode(const Node* node);
  /// Expands stars.
  Terms PrintList(Nodes nodes);
  Term PrintTest(const Node& node);
  Term PrintCase(const PgQuery__CaseExpr& expression, Oid type);
  Term PrintChoice(std::string_view keyword, Nodes arguments, Oid type);
  /// `element`: what a cast around it says; type 0: there is none.
  Term PrintArray(const PgQuery__AArrayExpr& array, TypeRef element);
  Term MakeArray(Terms elements, Oid element);
  Term MakeRow(Terms fields);
  Term MakeLogic(Form form, const Terms& operands) const;
  /// In parentheses unless the style is pretty.
  std::string Enclosed(const std::string& text) const;
  /// In parentheses if the pretty style has left out some that an operand needs.
  std::string Operand(const Term& term) const;
  /// As an item of a list, where `t.*` alone would be expanded.
  std::string Unexpanded(const Term& term) const;
  const Expr& Bound(const Node* node);
  bool ReadsOwnRow(const Node* node);
  Term Fail();
  static Name NameOf(Nodes words);
  static std::string Listed(std::span<const std::string> texts, std::string_view between = ", ");
  static std::string QuotedNames(Nodes names);
  static std::vector<Oid> TypesOf(std::span<const Term> terms);

  // casts.cc
  Term PrintConstant(const Node* node);
  Term MakeConstant(TypeRef type, const Datum& value) const;
  Term PrintCast(const PgQuery__TypeCast& cast);
  Term PrintCollate(const PgQuery__CollateClause& clause);
  Term MakeCollate(Term operand, std::string collation) const;
  Term CastTo(Term term, TypeRef type);
  /// With its implicit cast to `type` written out.
  Term Coerced(Term term, Oid type);
  /// Without that cast: only a literal or a row constructor shows the type that it gets.
  Term Typed(Term term, Oid type, std::int32_t modifier = -1);
  Term TypedRow(Term row, Oid type);
  /// A literal as text, and anything else as it is.
  Term Settled(Term term);
  std::string TypeText(Oid type, std::int32_t modifier = -1) const;
  Oid BaseOf(Oid type) const { return BaseType(type, &names_); }
  /// 0: there is none.
  Oid CommonTypeOf(std::span<const Oid> types) const;

  // references.cc
  Term PrintReference(const Node* node);
  /// `words`: the name that the text has for `value`. Null: it is no column.
  const RangeColumn* FindColumn(const Expr& value, std::span<const std::string> words) const;
  /// The entry that `value` reads, among those of that name; "": among all tables.
  const RangeEntry* FindEntry(std::string_view name, const Expr& value) const;
  Term MakeColumn(const RangeColumn& column) const;
  Term MakeWholeRow(const RangeEntry& entry);
  /// Nullopt: the words name no parameter, nor a field of one.
  std::optional<Term> PrintVariable(std::span<const std::string> words, const Expr& value);
  Term MakeParameter(int position);
  Outputs ExpandStar(const Node* node);
  /// `is_target`: of an assignment, where no parentheses are written.
  Term PrintSteps(Term value, Nodes steps, bool is_target = false);
  Term PrintSubscripts(Term value, Nodes subscripts, bool is_target);
  Term SelectField(Term record, const std::string& name, bool is_target = false);
  /// With its present name. Nullopt: the record has no field that the text calls so.
  std::optional<Field> FindField(const Term& record, std::string_view name) const;

  // operators.cc
  Term PrintOperator(const PgQuery__AExpr& expression);
  /// `left` 0: it is a prefix.
  ChosenOperator ChooseOperator(Name name, Oid left, Oid right);
  Term MakeOperation(const Name& name, Term left, Term right);
  Term CompareRows(const Name& name, Terms left, Terms right);
  Term MakeQuantified(const Name& name, Term left, Term array, bool any);
  Term MakeDistinct(Term left, Term right, bool distinct);
  Term PrintIn(const PgQuery__AExpr& expression);
  Term PrintBetween(const PgQuery__AExpr& expression);
  Term PrintSubquery(const PgQuery__SubLink& link);
  /// `quantifier`: " ANY", " ALL" or "".
  Term CompareWithQuery(const Name& name, Term left, const PgQuery__SelectStmt& select,
                        std::string_view quantifier);

  // calls.cc
  Term PrintCall(const Node* node);
  /// Of a function of schema `coterie`.
  Term PrintClusterCall(const CallSignature& call, const SessionFunction& function,
                        Terms arguments);
  /// A call that the text writes as a field.
  Term MakeFieldCall(const std::string& name, Term argument);
  /// `bound`: the call as it was bound; null: that is not known.
  ChosenFunction ChooseFunction(const CallSignature& call, const Expr* bound) const;
  /// The name, the opening parenthesis and the arguments.
  std::string OpenCall(CallSignature call, const ChosenFunction& function, Terms arguments,
                       std::string_view prefix = "");
  std::string FunctionName(CallSignature call, const FunctionPtr& user) const;
  /// EXTRACT, TRIM and the like; "": it is written as an ordinary call.
  std::string KeywordSyntax(std::string_view name, const ChosenFunction& function, Terms arguments);
  std::string PrintAggregateOrder(const PgQuery__FuncCall& call, const ChosenFunction& function,
                                  const Terms& arguments);
  std::string OpenOrderedSet(const PgQuery__FuncCall& call, Terms direct, Oid result);

  // windows.cc
  std::string PrintOver(const PgQuery__WindowDef& window);
  std::string PrintWindow(const PgQuery__WindowDef& window);
  std::string PrintFrame(const PgQuery__WindowDef& window);
  Oid TypeOfFrameOffset(const PgQuery__WindowDef& window);
  /// A key of ORDER BY, GROUP BY or DISTINCT ON, which may name one of `outputs`.
  std::string PrintKey(const Node* node, const Outputs& outputs);
  std::string KeyText(const Term& key) const;
  std::string PrintOrder(Nodes keys, const Outputs& outputs, bool by_position = false);
  static std::string DirectionOf(const PgQuery__SortBy& sort);
  std::size_t PositionOfKey(const Node* node, const Outputs& outputs);

  // queries.cc
  std::string PrintSelect(const PgQuery__SelectStmt& select, const Header& header);
  /// Adds FROM to the current range table and names its entries. Returns the WITH clause.
  std::string OpenQuery(const PgQuery__WithClause* with, Nodes from);
  std::string PrintWithQuery(const PgQuery__CommonTableExpr& query);
  std::string PrintSimpleSelect(const PgQuery__SelectStmt& select, const Header& header);
  std::string PrintValues(const PgQuery__SelectStmt& select, const Header& header);
  std::string PrintSetOperation(const PgQuery__SelectStmt& select, const Header& header);
  std::string PrintBranch(const PgQuery__SelectStmt& select, const Header& header);
  /// The names and types of a query's columns, without their text.
  const Outputs& ColumnsOf(const PgQuery__SelectStmt& select);
  Outputs DescribeList(Nodes items);
  Outputs PrintOutputs(Nodes targets, const Header& header);
  void AppendOutputs(const Outputs& outputs, const Header& header, std::string* out);
  std::string PrintGroups(Nodes items, const Outputs& outputs);
  std::string PrintGroupingSet(const Node* node, const Outputs& outputs, bool in_sets);
  std::string PrintLimit(const PgQuery__SelectStmt& select);
  /// "": `condition` is null.
  std::string PrintCondition(std::string_view keyword, const Node* condition, int extra = 1);
  /// A new line at an indentation; "": the style has no lines.
  std::string Line(int indent, int extra = 0) const;
  /// A keyword of the current query, on a new line.
  std::string Clause(std::string_view keyword, int extra) const;
  /// Appends an item of a list after its comma, on a new line if it does not fit.
  void AppendWrapped(const std::string& item, bool must_wrap, std::string* out) const;

  // from.cc
  void AppendFrom(std::string_view keyword, std::string* out);
  std::string PrintEntry(RangeEntry& entry);
  std::string PrintJoin(RangeEntry& entry);
  std::string PrintFunctions(const RangeEntry& entry);
  std::string PrintRowSource(const Node* node);
  /// `entry`: has the names of the columns; null: they are those of the text.
  std::string PrintColumnDefinitions(Nodes definitions, const RangeEntry* entry);
  std::string PrintRelation(const RangeEntry& entry, const PgQuery__RangeVar& name,
                            std::string_view before_alias = "") const;
  std::string PrintLocking(Nodes clauses) const;

  // writes.cc
  std::string PrintStatement(const Node& statement, const Header& header);
  std::string PrintInsert(const PgQuery__InsertStmt& insert, const RangeEntry& target);
  std::string PrintConflict(const PgQuery__OnConflictClause& clause, const RangeEntry& target);
  std::string PrintMergeAction(const PgQuery__MergeWhenClause& clause, const RangeEntry& target);
  std::string PrintAssignments(Nodes assignments, const RangeEntry& target);
  Term PrintTargetColumn(std::string_view name, Nodes steps, const RangeEntry& target);
  /// The first `count` columns that an INSERT fills. Appends their list to `out`.
  Terms AppendInsertColumns(Nodes names, std::size_t count, const RangeEntry& target,
                            std::string* out);
  std::string PrintInsertedRow(Nodes values, const Terms& columns, std::string_view between);

  SessionState& session_;
  const BindTrace& trace_;
  const Context& shown_;
  const PrintStyle style_;
  const std::shared_ptr<const Context> stored_;  // the names and settings of the definition
  const CatalogNames& names_;                    // those of `stored_`
  Binder binder_;                                // finds the definition's types and collations
  const catalog::Function* function_ = nullptr;  // whose body it prints
  RangeTable outermost_{nullptr};
  RangeTable* table_ = &outermost_;
  std::map<const PgQuery__SelectStmt*, Outputs> columns_;
  int indent_ = 0;
  bool qualifies_ = false;  // columns are written with the name of their table
  bool failed_ = false;
};

}  // namespace coterie::sql
