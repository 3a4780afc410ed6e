#pragma once

#include <functional>
#include <set>
#include <string_view>
#include <vector>

#include "sql/error.h"
#include "sql/parse/tree.h"

// The grammar accepts far more than is implemented. These checks refuse by default: a clause is
// accepted only where the code that reads it says so, and so is never ignored.

namespace coterie::sql {

/// Refuses a parse node that has a field set which is not among `consumed`: names as in
/// pg_query.proto, separated by spaces. A field is set if it is a non-empty list or string, a
/// node, true, a number other than 0, or an enum value other than its first (the C default).
/// `location` is always allowed; child nodes are not looked into. Error: 0A000, which names the
/// clause. For example `CheckFields(sort.base, "node sortby_dir")`.
SqlStatus CheckFields(const ProtobufCMessage& node, std::string_view consumed);

/// The same for every node of a query, an INSERT, UPDATE or DELETE, or an expression, by the table
/// of what the binder consumes.
/// `step`, if not empty, is called for each node, and its error is returned.
SqlStatus CheckQueryFields(const Node& root, const std::function<SqlStatus()>& step = {});

/// The unqualified names that the FROM clauses below `root` read, but for those that a WITH below
/// it defines.
std::set<std::string_view> NamesReadBy(const Node& root);

/// `root` and all nodes below it, without their Node wrappers, in no particular order.
std::vector<const ProtobufCMessage*> NodesBelow(const Node& root);

/// Accepts an absent COLLATE clause and the collations that sort by bytes. Error: 0A000.
SqlStatus CheckCollation(Nodes name);

}  // namespace coterie::sql
