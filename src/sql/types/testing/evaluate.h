#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/types/function.h"

namespace coterie::sql::testing {

/// A literal as SQL has it: of type kUnknown, or cast to another.
struct Literal {
  Oid type = type_oid::kUnknown;
  std::string text{};
  bool null = false;
};

/// What an expression gives: its type's name, a colon and its text, "NULL" for the text, or "!" and
/// the SQLSTATE.
std::string CallFunction(std::string_view name, const std::vector<Literal>& arguments);
/// Of a function that is not found by name. Requires: the arguments have its declared types.
std::string CallFunction(const Function& function, const std::vector<Literal>& arguments);
/// One argument: a prefix.
std::string CallOperator(std::string_view name, const std::vector<Literal>& arguments);
std::string CallCast(const Literal& value, Oid to, std::int32_t modifier = -1);

/// What the functions may look at in tests: UTC, and noon of 2020-02-29 as the time.
const CallContext& ContextForTests();

}  // namespace coterie::sql::testing
