#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/datum.h"
#include "sql/types/error.h"
#include "sql/types/since.h"
#include "sql/types/type.h"

namespace coterie::sql {

/// Regular expressions that earlier calls compiled. It belongs to a session, or a statement.
class PatternCache {
 public:
  PatternCache();
  ~PatternCache();
  PatternCache(const PatternCache&) = delete;
  PatternCache& operator=(const PatternCache&) = delete;

  struct Patterns;
  Patterns& patterns() { return *patterns_; }

 private:
  std::unique_ptr<Patterns> patterns_;
};

struct SearchSettings;
class SeededRandom;

/// What a function may look at beside its arguments.
struct CallContext {
  TextStyle style{};
  std::int64_t statement_time = 0;                 ///< as timestamptz
  std::function<std::int64_t()> clock{};           ///< clock_timestamp()
  std::function<std::uint64_t()> random{};         ///< 64 random bits
  std::size_t result_bytes_max = 64u << 20;        ///< repeat() and the like: 54000 beyond
  PatternCache* patterns = nullptr;                ///< null: each call compiles its own
  std::shared_ptr<const SearchSettings> search{};  ///< search/settings.h; null: the defaults
  std::shared_ptr<SeededRandom> seeded{};  ///< the session's, for random() alone; may be null
};

/// A row of pg_proc whose result depends on its arguments and the context alone. What looks into
/// the catalog or the session (nextval, to_regclass, current_setting) is its owner's.
struct Function {
  Oid oid;
  std::string_view name;
  std::span<const Oid> arguments;
  Oid result;
  std::uint8_t defaults;  ///< so many of the last arguments may be left out
  bool variadic;          ///< the last argument is an array of what may be given one by one
  bool strict;            ///< NULL if an argument is: then it is not called
  /// The call gives an Array of all rows, each of type `result`; 54000 if they are too many.
  bool set;
  char volatility;  ///< 'i'mmutable, 's'table in a statement, 'v'olatile
  /// `types`: those of the arguments, as FunctionCall tells them.
  SqlResult<Datum> (*call)(std::span<const Datum> arguments, std::span<const Oid> types,
                           const CallContext& context);
  Since since = kSinceDefault;
};

/// An aggregate's state over one group. Also fed in parts and joined.
class Accumulator {
 public:
  virtual ~Accumulator() = default;
  virtual SqlStatus Add(std::span<const Datum> arguments) = 0;
  /// Takes in another of the same aggregate that saw later rows.
  virtual SqlStatus Join(const Accumulator& later) = 0;
  virtual SqlResult<Datum> Finish() const = 0;
  virtual std::size_t bytes() const { return 64; }  ///< about
};
struct Aggregate {
  Oid oid;
  std::string_view name;
  std::span<const Oid> arguments;
  Oid result;
  /// `types`: those of the arguments, as FunctionCall tells them. `context` outlives what is made.
  std::unique_ptr<Accumulator> (*begin)(std::span<const Oid> types, const CallContext& context);
  Since since = kSinceDefault;
};

/// What a call turned out to mean. The types are those that each argument is to be turned into.
struct FunctionCall {
  const Function* function = nullptr;
  const Aggregate* aggregate = nullptr;  ///< instead, if it is one
  /// Instead of both: the name is a type's, and the call a cast on request to `result`.
  bool cast = false;
  std::vector<Oid> arguments;
  Oid result = 0;  ///< where the declared one is anyelement and the like: of these arguments
  bool gather_last = false;  ///< variadic: all from its last declared argument on go into one array
};

/// Finds the function that PostgreSQL would [PG15 §10.3]; arguments whose type is not settled are
/// kUnknown. `name` without schema, lower case. `gathered`: VARIADIC stands before the last one,
/// which is an array already. Errors: 42883, 42725, 42804.
/// Here and below, `names` is needed for domains over catalog types and over arrays of those.
SqlResult<FunctionCall> ResolveFunction(std::string_view name, std::span<const Oid> arguments,
                                        bool gathered = false, const ObjectNames* names = nullptr);
/// The same for an operator [PG15 §10.2]; `left` 0: a prefix.
SqlResult<FunctionCall> ResolveOperator(std::string_view name, Oid left, Oid right,
                                        const ObjectNames* names = nullptr);
/// The positions of the candidates that remain by the rules of [PG15 §10.3] from their fourth step
/// on. Requires: each candidate has as many types as `given`.
std::vector<std::size_t> BestCandidates(std::span<const std::vector<Oid>> candidates,
                                        std::span<const Oid> given,
                                        const ObjectNames* names = nullptr);

/// The value that follows `at` in generate_series(..., `stop`, `step`): NULL after the last one.
/// The first is its start, if Compare says that it is not beyond `stop`. Errors: 22023, the step is
/// 0.
SqlResult<Datum> NextInSeries(Oid type, const Datum& at, const Datum& stop, const Datum& step,
                              const CallContext& context);

/// When a value may be turned into another type: wherever needed, to be stored, or on request.
enum class CastContext : std::uint8_t { kImplicit, kAssignment, kExplicit };
bool CanCast(Oid from, Oid to, CastContext context, const ObjectNames* names = nullptr);
/// Turns a value into another type, and makes it fit `modifier`. From kUnknown it is FromText.
/// It does not check the constraints of domains. Requires: CanCast. Errors: of the values, 22003
/// and the like.
SqlResult<Datum> Cast(const Datum& value, Oid from, Oid to, std::int32_t modifier,
                      CastContext context, const CallContext& call);
/// The type of a UNION's column, a CASE or an ARRAY [PG15 §10.5]. Error: 42804.
SqlResult<Oid> CommonType(std::span<const Oid> types, std::string_view construct,
                          const ObjectNames* names = nullptr);

/// For pg_proc, pg_operator, pg_cast and pg_aggregate.
std::span<const Function> AllFunctions();
std::span<const Aggregate> AllAggregates();
struct Operator {
  Oid oid;
  std::string_view name;
  Oid left;
  Oid right;
  Oid result;
  Oid function;
};
std::span<const Operator> AllOperators();

}  // namespace coterie::sql
