#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

// Statements as they were written. Identifiers without quotes are in lower case.
namespace coterie::cql::ast {

struct Name {
  std::string keyspace;  ///< "": the session's
  std::string name;
};

struct TypeName {
  Name name;
  bool quoted = false;  ///< so it is not a built-in type
  std::vector<TypeName> parameters;
  std::string dimension{};  ///< of a vector
  bool is_class = false;    ///< it is the name of one of Cassandra's classes
};

/// A value or a selector.
struct Term {
  enum class Kind : std::uint8_t {
    // Constants; `text` is without quotes.
    kString,
    kInteger,
    kFloat,
    kBoolean,
    kUuid,
    kHex,
    kDuration,
    kNull,
    kMarker,  ///< `text` is its name, if it has one
    kList,
    kSet,  ///< also {}, which may be a map
    kMap,  ///< keys and values alternate
    kTuple,
    kUserType,
    kCall,  ///< `text` is the function or the operator
    kHint,  ///< (type) term
    kCast,
    kColumn,
    kField,    ///< term.text
    kElement,  ///< term[term]
    kSlice,    ///< term[from..to]; `fields` names the bounds that it has
    kStar,     ///< in count(*)
  };
  Kind kind = Kind::kNull;
  std::string text{};
  std::vector<Term> terms{};
  std::vector<std::string> fields{};  ///< of kUserType
  std::vector<TypeName> type{};       ///< one, of kHint and kCast
  std::size_t marker = 0;
};

enum class Operator : std::uint8_t {
  kEqual,
  kNotEqual,
  kLess,
  kLessOrEqual,
  kGreater,
  kGreaterOrEqual,
  kIn,
  kLike,
  kContains,
  kContainsKey,
};

/// A column, one element of it, or one field.
struct Target {
  std::string column;
  std::optional<Term> key{};
  std::optional<std::string> field{};
};

/// Of WHERE and IF.
struct Relation {
  enum class Kind : std::uint8_t { kColumn, kToken, kTuple };
  Kind kind = Kind::kColumn;
  Target target{};
  std::vector<std::string> columns{};  ///< of kToken and kTuple
  Operator op = Operator::kEqual;
  Term value{};  ///< of IN: a kList or a kMarker
};

struct Selector {
  Term term;
  std::optional<std::string> alias;
};

struct Select {
  Name table;
  bool json = false;
  bool distinct = false;
  std::vector<Selector> selectors;  ///< empty: *
  std::vector<Relation> where;
  std::vector<std::string> group_by;
  std::vector<std::pair<std::string, bool>> order_by;  ///< true: descending
  std::optional<Term> nearest_to;                      ///< ORDER BY column ANN OF this
  std::optional<Term> per_partition_limit;
  std::optional<Term> limit;
  bool allow_filtering = false;
};

struct Assignment {
  enum class Kind : std::uint8_t { kSet, kAdd, kSubtract, kPrepend, kDelete };
  Kind kind = Kind::kSet;
  Target target{};
  Term value{};
};

struct Modify {
  enum class Kind : std::uint8_t { kInsert, kUpdate, kDelete };
  enum class If : std::uint8_t { kAlways, kExists, kNotExists, kConditions };
  Kind kind = Kind::kInsert;
  Name table;
  std::vector<Assignment> assignments;  ///< of INSERT: the primary key too
  std::optional<Term> json;
  bool default_unset = false;
  std::vector<Relation> where;
  If precondition = If::kAlways;
  std::vector<Relation> conditions;
  std::optional<Term> timestamp;
  std::optional<Term> ttl;
};

/// The numbers are those of the native protocol.
enum class BatchType : std::uint8_t { kLogged = 0, kUnlogged = 1, kCounter = 2 };

struct Batch {
  BatchType type = BatchType::kLogged;
  std::optional<Term> timestamp;
  std::vector<Modify> statements;
};

struct Use {
  std::string keyspace;
};

/// The value of an option after WITH.
struct Option {
  std::string text{};
  std::optional<std::map<std::string, std::string>> map{};
  friend bool operator==(const Option&, const Option&) = default;
};
using Options = std::map<std::string, Option>;

struct ColumnDefinition {
  std::string name;
  TypeName type{};
  bool is_static = false;
};

enum class IndexTarget : std::uint8_t { kDefault, kValues, kKeys, kEntries, kFull };

/// The WHERE clause of a materialized view.
struct ViewFilter {
  std::string text;
  std::vector<std::string> not_null;
  std::vector<Relation> relations;
};

/// CREATE, ALTER, DROP and TRUNCATE of keyspaces, tables, types, indexes and views.
struct Definition {
  enum class Object : std::uint8_t { kKeyspace, kTable, kType, kIndex, kView };
  enum class Action : std::uint8_t {
    kCreate,
    kDrop,
    kTruncate,
    kSetOptions,
    kAddColumns,
    kDropColumns,
    kRename,
  };
  Object object = Object::kTable;
  Action action = Action::kCreate;
  Name name;                        ///< of CREATE INDEX: the table's
  bool conditional = false;         ///< IF EXISTS, or IF NOT EXISTS
  bool column_conditional = false;  ///< the same after ADD, DROP or RENAME
  std::vector<ColumnDefinition> columns;
  std::vector<std::string> partition_key;
  std::vector<std::string> clustering;
  int primary_keys = 0;  ///< how many were declared
  std::vector<std::pair<std::string, bool>> order;
  std::vector<std::pair<std::string, std::string>> renames;
  Options options;
  std::string index;
  IndexTarget index_target = IndexTarget::kDefault;
  std::string index_class;
  Name base;  ///< of a view, whose `columns` are those that it selects; none: *
  ViewFilter filter;
};

/// Statements about roles and permissions.
struct Access {
  enum class Action : std::uint8_t {
    kCreateRole,
    kAlterRole,
    kDropRole,
    kGrantRole,
    kRevokeRole,
    kGrant,
    kRevoke,
    kListRoles,
    kListUsers,
    kListPermissions,
  };
  Action action = Action::kCreateRole;
  std::string role;     ///< that is changed or listed; "": all
  std::string granted;  ///< the role of kGrantRole and kRevokeRole
  bool conditional = false;
  std::optional<std::string> password;
  std::optional<bool> login;
  std::optional<bool> superuser;
  std::vector<std::string> permissions;
  /// nullopt: all keyspaces. Without a `name`: a keyspace.
  std::optional<Name> resource;
  bool all_tables = false;  ///< the keyspace was named by ALL TABLES IN KEYSPACE
  bool recursive = true;
};

struct Describe {
  enum class Object : std::uint8_t {
    kCluster,
    kSchema,
    kKeyspaces,
    kKeyspace,
    kTables,
    kTable,
    kTypes,
    kType,
    kIndex,
    kView,
    kFunctions,  ///< and aggregates; there never are any
    kAny,
  };
  Object object = Object::kAny;
  Name name;
  bool only = false;  ///< the keyspace without its contents
  bool full = false;  ///< the schema with the system keyspaces
};

struct Statement {
  std::variant<Select, Modify, Batch, Use, Definition, Access, Describe> body;
  std::size_t markers = 0;
};

}  // namespace coterie::cql::ast
