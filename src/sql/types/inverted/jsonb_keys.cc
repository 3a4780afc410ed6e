// The keys of jsonb. Each scalar has a hash of its value and of the object keys that lead to it.
// Arrays leave that path as it is. jsonb_ops adds the names that the ? operators find.
#include <optional>
#include <utility>

#include "sql/types/inverted/key_hash.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/json.h"
#include "sql/types/jsonpath/jsonpath.h"
#include "sql/types/keys.h"

namespace coterie::sql {

namespace {

using JsonPathHash = std::uint64_t;

/// The document is an array. A lax path finds the names of the objects in it.
constexpr std::string_view kArrayDocumentKey = "a";

std::string JsonNameKey(std::string_view name) { return std::string("n").append(name); }

JsonPathHash PathOfMember(JsonPathHash path, std::string_view name) {
  return HashKeyBytes(name, HashKeyBytes(std::string_view("\0", 1), path));
}

std::string JsonScalarKey(JsonPathHash path, const Json& scalar) {
  std::string bytes = {'\1', static_cast<char>(scalar.kind)};
  if (scalar.kind == Json::Kind::kString) bytes += scalar.text;
  if (scalar.kind == Json::Kind::kNumber) {
    // 1.0 equals 1.
    if (const auto number = NumericFromText(scalar.text)) PutKeyNumeric(*number, bytes);
  }
  std::string key = "v";
  PutKeyUnsigned(HashKeyBytes(bytes, path), sizeof(JsonPathHash), key);
  return key;
}

void AddJsonScalarKeys(const Json& document, std::vector<std::string>& keys) {
  std::vector<std::pair<const Json*, JsonPathHash>> open = {{&document, kKeyHashSeed}};
  while (!open.empty()) {
    const auto [value, path] = open.back();
    open.pop_back();
    if (!value->is_container()) keys.push_back(JsonScalarKey(path, *value));
    const bool is_object = value->kind == Json::Kind::kObject;
    for (std::size_t i = 0; i < value->items.size(); ++i)
      open.emplace_back(&value->items[i], is_object ? PathOfMember(path, value->keys[i]) : path);
  }
}

void AddJsonNameKeys(const Json& document, std::vector<std::string>& keys) {
  for (const std::string& name : document.keys) keys.push_back(JsonNameKey(name));
  if (document.kind == Json::Kind::kString) keys.push_back(JsonNameKey(document.text));
  if (document.kind != Json::Kind::kArray) return;
  keys.emplace_back(kArrayDocumentKey);
  for (const Json& item : document.items) {
    if (item.kind == Json::Kind::kString) keys.push_back(JsonNameKey(item.text));
  }
}

template <bool HasNames>
SqlStatus AddJsonbKeys(const Datum& value, Oid /*type*/, std::vector<std::string>& keys) {
  const SqlResult<Json> document = ParseJsonb(value.text());
  if (!document) return std::unexpected(document.error());
  AddJsonScalarKeys(*document, keys);
  if (HasNames) AddJsonNameKeys(*document, keys);
  return {};
}

template <bool HasNames>
KeyQuery ContainsJsonb(const KeyOperand& operand) {
  const SqlResult<Json> wanted = ParseJsonb(operand.value.text());
  if (!wanted) return KeyQuery::All();
  std::vector<std::string> keys;
  AddJsonScalarKeys(*wanted, keys);
  if (HasNames && keys.empty()) AddJsonNameKeys(*wanted, keys);
  return KeyQuery::AllKeys(std::move(keys));
}

std::vector<std::string> KeysOfJsonNames(const Datum& names) {
  std::vector<std::string> keys;
  for (const Datum& name : names.array().elements) {
    if (!name.is_null()) keys.push_back(JsonNameKey(name.text()));
  }
  return keys;
}

KeyQuery HasJsonName(const KeyOperand& operand) {
  return KeyQuery::Key(JsonNameKey(operand.value.text())).Exact();
}

KeyQuery HasAnyJsonName(const KeyOperand& operand) {
  return KeyQuery::AnyKey(KeysOfJsonNames(operand.value)).Exact();
}

KeyQuery HasAllJsonNames(const KeyOperand& operand) {
  return KeyQuery::AllKeys(KeysOfJsonNames(operand.value)).Exact();
}

/// Finds the keys without which a jsonpath gives no item, or a predicate is not true.
class JsonpathKeyFinder {
 public:
  explicit JsonpathKeyFinder(bool has_names) : has_names_(has_names) {}

  KeyQuery Exists(JsonpathNode expression) const {
    return Conclude(Follow(expression, std::nullopt, 0));
  }

  KeyQuery Matches(JsonpathNode expression) const {
    if (IsPredicate(expression.kind())) return Holds(expression, std::nullopt, 0);
    Items items = Follow(expression, std::nullopt, 0);
    if (items.path)
      items.needs.push_back(KeyQuery::Key(JsonScalarKey(*items.path, Json::Boolean(true))));
    return Conclude(std::move(items));
  }

 private:
  using Path = std::optional<JsonPathHash>;  // nullopt: not known
  static constexpr int kNestingMax = 32;

  /// What follows if an expression gives any item.
  struct Items {
    Path path{};
    std::vector<KeyQuery> needs{};
    std::optional<std::string> first_name{};
  };

  KeyQuery Conclude(Items items) const {
    KeyQuery all = KeyQuery::And(std::move(items.needs));
    if (all.kind != KeyQuery::Kind::kAll || !has_names_ || !items.first_name) return all;
    return KeyQuery::AnyKey({JsonNameKey(*items.first_name), std::string(kArrayDocumentKey)});
  }

  Items Follow(JsonpathNode node, Path current, int depth) const {
    using enum JsonpathKind;
    if (node.kind() == kRoot) return {.path = kKeyHashSeed};
    if (node.kind() == kCurrent) return {.path = current};
    if (node.kind() != kPath || depth > kNestingMax) return {};
    Items items = Follow(node.first(), current, depth + 1);
    for (JsonpathNode step = node.first().next(); step; step = step.next()) {
      if (step.kind() == kFilter) {
        items.needs.push_back(Holds(step.first(), items.path, depth + 1));
      } else if (step.kind() == kKey && items.path) {
        const SqlResult<std::string> name = ReadJsonString(step.text());
        if (name && items.path == kKeyHashSeed) items.first_name = *name;
        items.path = name ? Path(PathOfMember(*items.path, *name)) : std::nullopt;
      } else if (step.kind() != kElements && step.kind() != kSubscripts) {
        items.path.reset();
      }
    }
    return items;
  }

  KeyQuery Holds(JsonpathNode node, Path current, int depth) const {
    using enum JsonpathKind;
    const JsonpathKind kind = node.kind();
    if (!IsPredicate(kind) || kind == kNot || kind == kIsUnknown || depth > kNestingMax)
      return KeyQuery::All();
    if (kind == kAnd || kind == kOr) {
      std::vector<KeyQuery> each;
      for (JsonpathNode operand = node.first(); operand; operand = operand.next())
        each.push_back(Holds(operand, current, depth + 1));
      return kind == kAnd ? KeyQuery::And(std::move(each)) : KeyQuery::Or(std::move(each));
    }
    // The other predicates hold only for some item of each operand.
    JsonpathNode subject = node.first(), other = node.first().next();
    if (other && subject.kind() == kLiteral) std::swap(subject, other);
    Items items = Follow(subject, current, depth + 1);
    if (kind == kEqual && items.path && other.kind() == kLiteral) {
      if (const SqlResult<Json> scalar = ParseJsonb(other.text()))
        items.needs.push_back(KeyQuery::Key(JsonScalarKey(*items.path, *scalar)));
    }
    return Conclude(std::move(items));
  }

  const bool has_names_;
};

template <bool HasNames>
KeyQuery JsonpathFindsItem(const KeyOperand& operand) {
  return JsonpathKeyFinder(HasNames).Exists(JsonpathNode::RootOf(operand.value.text()));
}

template <bool HasNames>
KeyQuery JsonpathIsTrue(const KeyOperand& operand) {
  return JsonpathKeyFinder(HasNames).Matches(JsonpathNode::RootOf(operand.value.text()));
}

constexpr IndexedOperator kIndexedJsonbOperators[] = {
    {"jsonb_contains", 0, ContainsJsonb<true>},
    {"jsonb_contained", 1, ContainsJsonb<true>},
    {"jsonb_path_exists_opr", 0, JsonpathFindsItem<true>},
    {"jsonb_path_match_opr", 0, JsonpathIsTrue<true>},
    {"jsonb_exists", 0, HasJsonName},
    {"jsonb_exists_any", 0, HasAnyJsonName},
    {"jsonb_exists_all", 0, HasAllJsonNames},
};

constexpr IndexedOperator kIndexedJsonbPathOperators[] = {
    {"jsonb_contains", 0, ContainsJsonb<false>},
    {"jsonb_contained", 1, ContainsJsonb<false>},
    {"jsonb_path_exists_opr", 0, JsonpathFindsItem<false>},
    {"jsonb_path_match_opr", 0, JsonpathIsTrue<false>},
};

}  // namespace

const KeyScheme kJsonbKeys = {.add_keys = AddJsonbKeys<true>, .operators = kIndexedJsonbOperators};
const KeyScheme kJsonbPathKeys = {.add_keys = AddJsonbKeys<false>,
                                  .operators = kIndexedJsonbPathOperators};

}  // namespace coterie::sql
