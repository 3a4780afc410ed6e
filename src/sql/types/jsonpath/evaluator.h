#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "sql/types/jsonpath/date_time.h"
#include "sql/types/jsonpath/jsonpath.h"
#include "sql/types/numeric.h"

namespace coterie::sql {

/// A value in a sequence. It views the document, the variables, the path or the evaluator.
struct JsonpathItem {
  std::string_view json;                        ///< as jsonb writes it
  const JsonpathDateTime* date_time = nullptr;  ///< null unless datetime() made it

  /// As KindOfJson has it, and 'd' for a date or a time.
  char kind() const {
    const char first = json[0];
    return date_time != nullptr ? 'd' : first >= '0' && first <= '9' ? '-' : first;
  }
};
using JsonpathItems = std::vector<JsonpathItem>;

/// The work that one evaluation may take: about a second's, and more for each byte of a large
/// document. A step is about the time of reading one byte.
inline constexpr std::size_t kJsonpathStepsMax = 400'000'000, kJsonpathStepsPerByte = 128;

struct JsonpathError {
  SqlError error;
  bool suppressible = true;  ///< a predicate turns it into unknown, and `silent` ignores it
};
/// Null: none. It is small because the evaluation is recursive.
using JsonpathFault = std::unique_ptr<JsonpathError>;

/// Evaluates one path on one document, without building its tree. Each accessor maps a whole
/// sequence, so the stack grows only with the nesting of the path.
///
/// After a fault, `out` has the items that come before it in the order of the document. That is
/// what `silent` returns, and in lax mode one of them is enough for `exists`.
class JsonpathEvaluator {
 public:
  /// `variables`: a jsonb object; nullopt: every variable is null. All arguments outlive this.
  JsonpathEvaluator(std::string_view path, std::string_view document,
                    std::optional<std::string_view> variables, bool uses_time_zone, bool silent,
                    const CallContext& context);

  /// Errors: those of SQL/JSON (2203x) and of arithmetic; 42704; 0A000; 54000, too much work.
  JsonpathFault Query(JsonpathItems& out) { return Evaluate(root_, out); }
  JsonpathFault Exists(bool& out) { return Exists(root_, out); }

 private:
  using Fault = JsonpathFault;
  using Item = JsonpathItem;
  using Items = JsonpathItems;
  enum class Truth : std::uint8_t { kFalse, kUnknown, kTrue };

  struct Member {
    std::string_view key;  ///< with its quotes; empty in an array
    std::string_view value;
  };
  using Members = std::vector<Member>;
  /// An object that keyvalue() made, or another computed item.
  struct Computed {
    std::string json;
    JsonpathDateTime date_time{};
    std::int64_t number = 0;  ///< of an object
  };

  static Fault Suppressible(SqlError error);
  static Fault Suppressible(std::string_view state, std::string message);
  static Fault Fatal(SqlError error);
  /// A structural error, which lax mode and the accessors after .** ignore.
  Fault Structural(std::string_view state, std::string_view message) const;
  Fault CheckLimits(const Items& items) const;

  // evaluator.cc: expressions and accessors.
  Fault Evaluate(JsonpathNode node, Items& out);
  /// In lax mode, with the elements of arrays in their place.
  Fault EvaluateUnwrapped(JsonpathNode node, Items& out);
  Fault Variable(std::string_view name, Items& out);
  Fault Path(JsonpathNode path, Items& out);
  /// Applies `step` and the accessors after it.
  Fault Steps(JsonpathNode step, Items items, Items& out);
  Fault DescendQuietly(JsonpathNode step, Item item, Items& out);
  Fault Access(JsonpathNode step, Item item, bool unwraps, Items& out);
  Fault Key(std::string_view key, Item item, Items& out);
  Fault Subscripts(JsonpathNode step, Item item, Items& out);
  Fault Subscript(JsonpathNode node, std::int64_t& out);
  Fault Descendants(std::string_view levels, Item item, Items& out);
  Fault Filter(JsonpathNode predicate, Item item, Items& out);
  /// Those of a large container of the document are remembered; others are put into `scratch`.
  const Members& MembersOf(std::string_view container, Members& scratch);
  std::optional<std::string_view> FindMember(std::string_view object, std::string_view key);
  void AppendMembers(std::string_view container, Items& out);
  Item Keep(Computed computed);

  // predicates.cc
  Fault Test(JsonpathNode predicate, Truth& out);
  Fault Exists(JsonpathNode node, bool& out);
  Fault TestPairs(JsonpathNode predicate, Truth& out);
  Fault TestPair(JsonpathNode predicate, Item left, Item right, Truth& out);
  Fault Order(Item left, Item right, std::optional<int>& out);

  // methods.cc: arithmetic and item methods.
  Numeric NumberOf(Item item);
  Fault KeepNumber(SqlResult<Numeric> number, Items& out);
  Fault Sign(JsonpathNode node, Items& out);
  Fault Arithmetic(JsonpathNode node, Items& out);
  Fault Calculate(JsonpathKind kind, Item left, Item right, Items& out);
  Fault Method(JsonpathNode method, Item item, Items& out);
  Fault Double(Item item, Items& out);
  Fault DateTime(JsonpathNode method, Item item, Items& out);
  Fault KeyValue(Item item, Items& out);
  std::int64_t ObjectId(std::string_view object);

  const JsonpathNode root_;
  const bool lax_;
  const std::string_view document_;
  const std::optional<std::string_view> variables_;
  const bool uses_time_zone_;
  const CallContext& context_;

  Item current_;
  std::int64_t last_ = -1;  ///< of the innermost array with subscripts
  bool ignores_structure_;
  bool suppresses_;  ///< the caller is silent, or a predicate is being tested
  int descents_ = 0;
  const std::size_t steps_max_;
  std::size_t steps_ = 0;

  /// A filter drops those that its predicate added.
  std::vector<std::unique_ptr<Computed>> computed_;
  std::size_t computed_bytes_ = 0;
  std::int64_t objects_made_ = 1;
  std::unordered_map<const char*, Members> members_;
  std::unordered_map<const char*, std::int64_t> object_offsets_;
  std::optional<PatternCache> patterns_;  ///< if the context has none
};

/// The characters of a JSON string that jsonb or a jsonpath wrote. They may be put into `scratch`.
std::string_view CharactersOfJson(std::string_view quoted, std::string& scratch);
/// Whether `part` views bytes of `whole`.
bool IsPartOfJson(std::string_view part, std::string_view whole);

}  // namespace coterie::sql
