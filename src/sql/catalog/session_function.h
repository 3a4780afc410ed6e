#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "runtime/task.h"
#include "sql/types/function.h"

namespace coterie::sql {

class Cursor;
class Execution;
class RowShape;

/// What looks at the session, the catalog or the keyspace, and so is no Function of types/.
struct SessionFunction {
  struct Output {
    std::string_view name;
    Oid type;
  };

  std::string_view name;
  Since since = kSinceDefault;
  std::vector<Oid> arguments;  ///< 0: any type
  Oid result;
  bool strict = true;
  std::size_t defaults = 0;  ///< so many of the last arguments may be left out
  /// It does a command on keys of the database's keyspace, as a part of the transaction: it writes,
  /// and takes its arguments as texts or bytes.
  bool on_keys = false;
  bool set = false;          ///< it returns an Array of all its rows, each of type `result`
  bool is_volatile = false;  ///< `call` has effects, or changes within a statement; `ask` always is
  bool runs_queries = false;      ///< `ask` runs nested statements, as a user's function does
  std::vector<Output> outputs{};  ///< the fields of a record result: see SessionRecord
  /// Of a function of schema `coterie`, whose `name` begins with "coterie.": the names of all its
  /// parameters. It gets NULL for each that the call leaves out, and an argument of any type as
  /// text, unless that is a bytea.
  std::vector<std::string_view> parameters{};
  bool writes = false;  ///< `ask` writes in the transaction, which may be at any isolation level
  // One of these.
  SqlResult<Datum> (*call)(std::span<const Datum> arguments, Execution& execution) = nullptr;
  runtime::Task<SqlResult<Datum>> (*ask)(Row arguments, Execution* execution) = nullptr;
  /// Of a set of records that may be too large for an Array: FROM and select lists read this in the
  /// place of `ask`. Each row has one value, a record of `shape`.
  std::unique_ptr<Cursor> (*open)(Row arguments, std::shared_ptr<const RowShape> shape,
                                  Execution& execution) = nullptr;
};

/// The functions of all layers, ordered by name, without those of schema `coterie`.
std::span<const SessionFunction* const> AllSessionFunctions();
/// Those of schema `coterie`, ordered by name. pg_proc does not list them, since their schema is in
/// no catalog.
std::span<const SessionFunction* const> AllClusterFunctions();
inline constexpr std::string_view kClusterFunctionPrefix = "coterie.";

std::span<const SessionFunction* const> SessionFunctionsNamed(std::string_view name);

}  // namespace coterie::sql
