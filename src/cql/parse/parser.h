#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "cql/parse/ast.h"
#include "cql/parse/tokens.h"

namespace coterie::cql {

/// A recursive-descent parser. Only this module includes it.
class Parser : public Tokens {
 public:
  static constexpr int kDepthMax = 64;
  static constexpr std::size_t kMarkersMax = 65535;
  using Tokens::Tokens;

  ast::Statement ParseStatement();
  ast::TypeName ParseType();
  ast::ViewFilter ParseViewWhere();

 private:
  /// Counts one level of nesting for as long as it lives.
  class Nesting {
   public:
    explicit Nesting(Parser& parser) : parser_(parser), outer_(parser.depth_) { Deepen(); }
    Nesting(const Nesting&) = delete;
    ~Nesting() { parser_.depth_ = outer_; }
    void Deepen();

   private:
    Parser& parser_;
    const int outer_;
  };

  // terms.cc
  ast::Name ParseName();
  /// In parentheses.
  std::vector<std::string> ParseIdentifiers();
  ast::Term ParseTerm();
  ast::Term ParseProduct();
  ast::Term ParseUnary();
  /// An element or a slice of `whole`, after the opening bracket.
  ast::Term ParseSubscript(ast::Term whole);
  ast::Term ParsePrimary();
  ast::Term ParseConstant();
  ast::Term ParseMarker();
  ast::Term ParseBraces();
  ast::Term ParseParentheses();
  ast::Term ParseCall();
  /// Up to `close`, which it takes.
  std::vector<ast::Term> ParseTerms(std::string_view close);

  // statements.cc
  ast::Term ParseIntegerOrMarker();
  ast::Target ParseTarget();
  ast::Relation ParseRelation();
  std::vector<ast::Relation> ParseRelations();
  ast::Select ParseSelect();
  void ParseUsing(ast::Modify& modify);
  void ParseIf(ast::Modify& modify);
  ast::Assignment ParseAssignment();
  void ParseInsert(ast::Modify& modify);
  ast::Modify ParseModify();
  ast::Batch ParseBatch();
  ast::Describe ParseDescribe();

  // definitions.cc
  std::string ParseOptionText();
  void ParseOption(ast::Options& options);
  void ParseTableOptions(ast::Definition& definition);
  ast::ColumnDefinition ParseColumn();
  void ParseTableBody(ast::Definition& definition);
  void ParseIndex(ast::Definition& definition);
  void ParsePrimaryKey(ast::Definition& definition);
  void ParseView(ast::Definition& definition);
  ast::Definition::Object ParseObject();
  ast::Definition ParseCreate();
  ast::Definition ParseAlter();
  ast::Definition ParseDrop();

  // access.cc
  std::string ParseRoleName();
  void ParseRoleOptions(ast::Access& access, bool is_user);
  void ParsePermissions(ast::Access& access);
  void ParseResource(ast::Access& access);
  ast::Access ParseRoleDefinition();
  ast::Access ParseGrant();
  ast::Access ParseList();

  int depth_ = 0;
  std::size_t markers_ = 0;
};

}  // namespace coterie::cql
