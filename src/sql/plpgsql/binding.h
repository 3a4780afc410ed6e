#pragma once

// What a routine's SQL means: its names as variables, and the results that are kept between calls.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sql/plpgsql/program.h"

namespace coterie::sql::plpgsql {

/// All that decides how a session binds an expression. Equal ones are mostly the same object, so a
/// binding is checked by comparing pointers.
struct Environment {
  CatalogPtr catalog;
  std::string search_path;
  std::string user;
  std::uint64_t stamp = 0;  ///< PlanStamp
  /// From the first type to the second, over a row of one value.
  mutable std::map<std::pair<TypeRef, TypeRef>, std::vector<ExprPtr>> conversions{};
};
using EnvironmentPtr = std::shared_ptr<const Environment>;

/// What a running routine knows of a variable beside its value.
struct Slot {
  TypeRef type;           ///< of a dynamic variable: that of its value
  std::size_t bytes = 0;  ///< that the value is charged with
};

/// A variable or a field whose value is a parameter of a statement.
struct Reference {
  int variable = kNone;
  int field = kNone;
  std::string name{};
};

struct Binding {
  EnvironmentPtr environment{};
  std::vector<std::pair<int, TypeRef>> assumed{};  ///< the types of the dynamic variables in it
  TypeRef wanted{};                                ///< of an expression; 0: any type

  // A simple expression, whose parameters are the routine's variables themselves.
  std::vector<ExprPtr> value{};  ///< one; none: it is `statement`
  TypeRef type{};
  bool waits = false;       ///< it calls a routine
  bool elementary = false;  ///< see IsElementary
  /// If it appends an element to an array variable: that variable, and the element's expression.
  int array = kNone;
  std::shared_ptr<const Binding> element{};

  PreparedPtr statement{};
  std::vector<Reference> parameters{};
};
using BindingPtr = std::shared_ptr<const Binding>;

/// A field's position and type. Errors: 55000, the record is not assigned; 42703; 0A000.
SqlResult<std::pair<int, TypeRef>> FindField(SessionState& session, const Variable& variable,
                                             TypeRef type, std::string_view field);
/// The fields of a composite type; null: they are not known.
RowShapePtr FieldsOfType(SessionState& session, TypeRef type);

/// Gives the binder the variables of one call.
class Resolver final : public Variables {
 public:
  enum class Mode : std::uint8_t {
    kInPlace,     ///< the number of a parameter is that of its variable
    kParameters,  ///< each variable or field becomes the next parameter
    kConstants,   ///< for a statement that is bound each time
  };
  /// All outlive it.
  struct Call {
    SessionState& session;
    const Program& program;
    const Row& values;
    const std::vector<Slot>& slots;
  };
  /// For the SQL of the routine's source.
  Resolver(Call call, Mode mode, const Fragment& fragment)
      : call_(call), mode_(mode), fragment_(&fragment) {}
  /// For EXECUTE, which sees only the variables of USING, by their numbers.
  Resolver(Call call, Mode mode, const std::vector<int>& arguments)
      : call_(call), mode_(mode), arguments_(&arguments) {}

  SqlResult<Found> Find(std::span<const std::string_view> words) override;
  SqlResult<ExprPtr> FindNumbered(int number) override;
  Conflict conflict() const override { return call_.program.conflict; }

  /// `field` "": the whole variable. Errors: as FindField.
  SqlResult<ExprPtr> ValueOf(int variable, std::string_view field);
  /// Has `assumed` and `parameters` for all that was found so far.
  Binding& binding() { return binding_; }

 private:
  ExprPtr ExpressionOf(Reference reference, TypeRef whole, TypeRef type);

  const Call call_;
  const Mode mode_;
  const Fragment* fragment_ = nullptr;
  const std::vector<int>* arguments_ = nullptr;
  Binding binding_;
};

/// A variable's value, or that of its field.
Datum ValueAt(const Row& values, const Reference& reference);

/// Binds an expression that needs no plan, and converts it to `wanted`. Null: it needs one, or is
/// wrong. Requires: the fragment is parsed. Errors: those of the conversion.
SqlResult<BindingPtr> BindSimple(Resolver::Call call, const Fragment& fragment,
                                 EnvironmentPtr environment, TypeRef wanted);
/// Binds the new value of the instruction's base. Requires: its path is parsed.
SqlResult<BindingPtr> BindPart(Resolver::Call call, const op::AssignPart& assignment,
                               EnvironmentPtr environment);
/// How assignment converts a value: see Environment::conversions. It lives as long as that.
SqlResult<const std::vector<ExprPtr>*> BindConversion(SessionState& session,
                                                      const Environment& environment, TypeRef from,
                                                      TypeRef to);

}  // namespace coterie::sql::plpgsql
