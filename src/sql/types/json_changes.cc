#include <algorithm>
#include <charconv>
#include <unordered_set>

#include "sql/types/json.h"
#include "sql/types/json_limits.h"
#include "sql/types/value_size.h"

// Jsonb values compared by what they hold, and changed.

namespace coterie::sql {
namespace {

bool IsContainer(const Json& value) { return value.is_container(); }

bool SameScalar(const Json& a, const Json& b) {
  if (a.kind != b.kind) return false;
  return a.kind == Json::Kind::kNumber ? CompareJsonb(a.text, b.text) == 0 : a.text == b.text;
}

/// Equal scalars have equal identities.
std::string IdentityOf(const Json& scalar) {
  std::string_view text = scalar.text;
  if (scalar.kind == Json::Kind::kNumber && text.contains('.')) {
    text = text.substr(0, text.find_last_not_of('0') + 1);
    if (text.ends_with('.')) text.remove_suffix(1);
  }
  return std::string(1, static_cast<char>(scalar.kind)).append(text);
}

bool Contains(const Json& all, const Json& some);

bool ContainsElements(const std::vector<Json>& all, const std::vector<Json>& some) {
  constexpr std::size_t kScannedMax = 8;
  const bool hashed = some.size() > kScannedMax;
  std::unordered_set<std::string> scalars;
  for (std::size_t i = 0; hashed && i < all.size(); ++i) {
    if (!IsContainer(all[i])) scalars.insert(IdentityOf(all[i]));
  }
  for (const Json& wanted : some) {
    bool found = false;
    if (hashed && !IsContainer(wanted)) {
      found = scalars.contains(IdentityOf(wanted));
    } else {
      for (std::size_t i = 0; i < all.size() && !found; ++i) found = Contains(all[i], wanted);
    }
    if (!found) return false;
  }
  return true;
}

bool Contains(const Json& all, const Json& some) {
  if (all.kind != some.kind) return false;
  if (!IsContainer(some)) return SameScalar(all, some);
  if (some.kind == Json::Kind::kArray) return ContainsElements(all.items, some.items);
  // Both have their keys in the same order.
  std::size_t at = 0;
  for (std::size_t i = 0; i < some.keys.size(); ++i) {
    while (at < all.keys.size() && all.keys[at] != some.keys[i]) ++at;
    if (at == all.keys.size() || !Contains(all.items[at], some.items[i])) return false;
  }
  return true;
}

/// An array contains a scalar that is one of its elements, but only by itself.
bool ContainsWhole(const Json& all, const Json& some) {
  if (all.kind == Json::Kind::kArray && !IsContainer(some)) {
    return std::ranges::any_of(all.items, [&](const Json& item) { return SameScalar(item, some); });
  }
  return Contains(all, some);
}

/// What the ? operators find: keys, the strings among an array's elements, or a string itself.
std::unordered_set<std::string_view> NamesIn(const Json& value) {
  std::unordered_set<std::string_view> names(value.keys.begin(), value.keys.end());
  if (value.kind == Json::Kind::kObject) return names;
  for (const Json& item :
       value.kind == Json::Kind::kArray ? std::span(value.items) : std::span(&value, 1)) {
    if (item.kind == Json::Kind::kString) names.insert(item.text);
  }
  return names;
}

std::unexpected<SqlError> Bad(std::string message) {
  return Refuse(state::kBadParameter, std::move(message));
}

Json Concatenated(Json a, Json b) {
  if (a.kind == Json::Kind::kObject && b.kind == Json::Kind::kObject) {
    std::ranges::move(b.keys, std::back_inserter(a.keys));
    std::ranges::move(b.items, std::back_inserter(a.items));
    Normalize(a);
    return a;
  }
  const auto as_array = [](Json value) {
    if (value.kind == Json::Kind::kArray) return value;
    Json array{Json::Kind::kArray, {}, {}, {}};
    array.items.push_back(std::move(value));
    return array;
  };
  a = as_array(std::move(a));
  b = as_array(std::move(b));
  std::ranges::move(b.items, std::back_inserter(a.items));
  return a;
}

void EraseAt(Json& container, std::size_t index) {
  container.items.erase(container.items.begin() + static_cast<std::ptrdiff_t>(index));
  if (container.kind == Json::Kind::kObject) {
    container.keys.erase(container.keys.begin() + static_cast<std::ptrdiff_t>(index));
  }
}

/// Removes in one pass the members or elements for whose index `goes` holds.
template <class Predicate>
void EraseIf(Json& container, Predicate goes) {
  const bool object = container.kind == Json::Kind::kObject;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < container.items.size(); ++i) {
    if (goes(i)) continue;
    if (object) std::swap(container.keys[kept], container.keys[i]);
    std::swap(container.items[kept++], container.items[i]);
  }
  container.items.resize(kept);
  if (object) container.keys.resize(kept);
}

enum class Change : std::uint8_t { kDelete, kReplace, kSet, kInsertBefore, kInsertAfter };

/// One change at the end of a path.
class Changer {
 public:
  Changer(const Array& path, Change change, Json with)
      : path_(path.elements), change_(change), with_(std::move(with)) {}

  SqlStatus Run(Json& root) {
    next_ = &root;
    for (std::size_t level = 0; level < path_.size() && next_ != nullptr; ++level) {
      if (auto done = At(*std::exchange(next_, nullptr), level); !done) return done;
    }
    return {};
  }

 private:
  SqlStatus At(Json& value, std::size_t level) {
    if (path_[level].is_null()) {
      return Refuse(state::kNullNotAllowed,
                    fmt::format("path element at position {} is null", level + 1));
    }
    if (value.kind == Json::Kind::kObject) return InObject(value, level);
    return value.kind == Json::Kind::kArray ? InArray(value, level) : SqlStatus();
  }

  SqlStatus InObject(Json& object, std::size_t level) {
    const std::string& name = path_[level].text();
    const auto found = std::ranges::find(object.keys, name);
    const auto index = static_cast<std::size_t>(found - object.keys.begin());
    const bool exists = found != object.keys.end();
    if (level + 1 < path_.size()) {
      if (exists) next_ = &object.items[index];
      return {};
    }
    if (exists) {
      if (change_ == Change::kDelete) {
        EraseAt(object, index);
      } else if (change_ == Change::kReplace || change_ == Change::kSet) {
        object.items[index] = with_;
      } else {
        auto error = Bad("cannot replace existing key");
        error.error().hint = "Try using the function jsonb_set to replace key value.";
        return error;
      }
    } else if (change_ != Change::kDelete && change_ != Change::kReplace) {
      object.keys.push_back(name);
      object.items.push_back(with_);
      Normalize(object);
    }
    return {};
  }

  SqlStatus InArray(Json& array, std::size_t level) {
    const std::string& text = path_[level].text();
    std::int64_t index = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), index);
    if (read.ec != std::errc{} || !std::in_range<std::int32_t>(index) ||
        read.ptr != text.data() + text.size()) {
      return Refuse(
          state::kBadText,
          fmt::format("path element at position {} is not an integer: \"{}\"", level + 1, text));
    }
    const std::int64_t size = std::ssize(array.items);
    if (index < 0) index += size;
    const bool exists = index >= 0 && index < size;
    if (level + 1 < path_.size()) {
      if (exists) next_ = &array.items[static_cast<std::size_t>(index)];
      return {};
    }
    if (!exists) {
      if (change_ == Change::kDelete || change_ == Change::kReplace) return {};
      array.items.insert(index < 0 ? array.items.begin() : array.items.end(), with_);
      return {};
    }
    const auto at = array.items.begin() + index;
    switch (change_) {
      case Change::kDelete:
        array.items.erase(at);
        break;
      case Change::kReplace:
      case Change::kSet:
        *at = with_;
        break;
      case Change::kInsertBefore:
        array.items.insert(at, with_);
        break;
      case Change::kInsertAfter:
        array.items.insert(at + 1, with_);
        break;
    }
    return {};
  }

  const std::vector<Datum>& path_;
  const Change change_;
  const Json with_;
  Json* next_ = nullptr;  ///< where the path leads on; null: nowhere
};

void StripNulls(Json& value) {
  if (value.kind == Json::Kind::kObject) {
    EraseIf(value, [&](std::size_t i) { return value.items[i].kind == Json::Kind::kNull; });
  }
  for (Json& item : value.items) StripNulls(item);
}

/// Stops soon after `bytes_max`.
void AppendPretty(const Json& value, std::size_t indent, std::size_t bytes_max, std::string& out) {
  if (!IsContainer(value)) {
    out += PrintJsonb(value);
    return;
  }
  const bool object = value.kind == Json::Kind::kObject;
  out += object ? '{' : '[';
  for (std::size_t i = 0; i < value.items.size() && out.size() <= bytes_max; ++i) {
    out += i > 0 ? ",\n" : "\n";
    out.append(indent + 4, ' ');
    if (object) {
      AppendJsonString(value.keys[i], out);
      out += ": ";
    }
    AppendPretty(value.items[i], indent + 4, bytes_max, out);
  }
  out += '\n';
  out.append(indent, ' ');
  out += object ? '}' : ']';
}

/// A changed tree must be one that can be read again.
SqlStatus CheckTree(const Json& root) {
  std::vector<std::pair<const Json*, std::size_t>> pending = {{&root, 0}};
  for (std::size_t values = 1; !pending.empty();) {
    const auto [container, depth] = pending.back();
    pending.pop_back();
    values += container->items.size();
    if (auto checked = CheckJsonShape(depth + 1, values); !checked) return checked;
    for (const Json& item : container->items) {
      if (!item.items.empty()) pending.emplace_back(&item, depth + 1);
    }
  }
  return {};
}

/// Errors: 54000, 54001.
SqlResult<Datum> Printed(const Json& value, const CallContext& context) {
  if (auto checked = CheckTree(value); !checked) return std::unexpected(checked.error());
  return CheckedResult(PrintJsonb(value), context);
}

template <class F>
SqlResult<Datum> WithTree(const Datum& jsonb, F use) {
  return Then(ParseJsonb(jsonb.text()), use);
}
template <class F>
SqlResult<Datum> WithTrees(const Datum& first, const Datum& second, F use) {
  return WithTree(first, [&](Json x) {
    return WithTree(second, [&](Json y) { return use(std::move(x), std::move(y)); });
  });
}

/// Error: 22023, a scalar has nothing to change.
SqlResult<Datum> Changed(Arguments a, Change change, const CallContext& context) {
  const bool deletes = change == Change::kDelete;
  if (a[1].array().dimensions.size() > 1) {
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  }
  const auto run = [&](Json value, Json with) -> SqlResult<Datum> {
    if (!IsContainer(value))
      return Bad(fmt::format("cannot {} path in scalar", deletes ? "delete" : "set"));
    if (value.items.empty() && (deletes || change == Change::kReplace)) return a[0];
    if (auto done = Changer(a[1].array(), change, std::move(with)).Run(value); !done) {
      return std::unexpected(std::move(done.error()));
    }
    return Printed(value, context);
  };
  return WithTrees(a[0], deletes ? Datum::Text("null") : a[2], run);
}

Datum DatumOfContains(const Json& all, const Json& some) { return Datum(ContainsWhole(all, some)); }

}  // namespace

namespace functions {

COT_SQL(JsonbContains, "jsonb_contains") { return WithTrees(a[0], a[1], DatumOfContains); }
COT_SQL(JsonbIsContained, "jsonb_contained") { return WithTrees(a[1], a[0], DatumOfContains); }
COT_SQL(JsonbExists, "jsonb_exists") {
  return WithTree(a[0],
                  [&](const Json& value) { return Datum(NamesIn(value).contains(a[1].text())); });
}
COT_SQL(JsonbExistsAny, "jsonb_exists_any") {
  return WithTree(a[0], [&](const Json& value) {
    const auto names = NamesIn(value);
    return Datum(std::ranges::any_of(a[1].array().elements, [&](const Datum& name) {
      return !name.is_null() && names.contains(name.text());
    }));
  });
}
COT_SQL(JsonbExistsAll, "jsonb_exists_all") {
  return WithTree(a[0], [&](const Json& value) {
    const auto names = NamesIn(value);
    return Datum(std::ranges::all_of(a[1].array().elements, [&](const Datum& name) {
      return name.is_null() || names.contains(name.text());
    }));
  });
}

COT_SQL(ConcatenateJsonb, "jsonb_concat") {
  return WithTrees(a[0], a[1], [&](Json x, Json y) {
    return Printed(Concatenated(std::move(x), std::move(y)), context);
  });
}
COT_SQL(DeleteFromJsonb, "jsonb_delete jsonb_delete_array") {
  if (a[1].is_array() && a[1].array().dimensions.size() > 1) {
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  }
  std::unordered_set<std::string_view> names;
  for (const Datum& name : a[1].is_array() ? Arguments(a[1].array().elements) : a.subspan(1)) {
    if (!name.is_null()) names.insert(name.text());
  }
  return WithTree(a[0], [&](Json value) -> SqlResult<Datum> {
    if (!IsContainer(value)) return Bad("cannot delete from scalar");
    EraseIf(value, [&](std::size_t i) {
      if (value.kind == Json::Kind::kObject) return names.contains(value.keys[i]);
      return value.items[i].kind == Json::Kind::kString && names.contains(value.items[i].text);
    });
    return Printed(value, context);
  });
}
COT_SQL(DeleteElementFromJsonb, "jsonb_delete_idx") {
  return WithTree(a[0], [&](Json value) -> SqlResult<Datum> {
    if (!IsContainer(value)) return Bad("cannot delete from scalar");
    if (value.kind == Json::Kind::kObject) {
      return Bad("cannot delete from object using integer index");
    }
    const std::int64_t size = std::ssize(value.items);
    const std::int64_t index = a[1].integer() < 0 ? a[1].integer() + size : a[1].integer();
    if (index >= 0 && index < size) EraseAt(value, static_cast<std::size_t>(index));
    return Printed(value, context);
  });
}
COT_SQL(DeletePathFromJsonb, "jsonb_delete_path") { return Changed(a, Change::kDelete, context); }
COT_SQL(SetInJsonb, "jsonb_set") {
  const bool create = a.size() < 4 || a[3].boolean();
  return Changed(a, create ? Change::kSet : Change::kReplace, context);
}
COT_SQL(SetInJsonbLax, "jsonb_set_lax") {
  if (a[0].is_null() || a[1].is_null() || (a.size() > 3 && a[3].is_null())) return Datum();
  const Change change = a.size() < 4 || a[3].boolean() ? Change::kSet : Change::kReplace;
  const bool has_treatment = a.size() < 5 || !a[4].is_null();
  if (has_treatment && !a[2].is_null()) return Changed(a, change, context);
  const std::string treatment = a.size() < 5 ? "use_json_null" : has_treatment ? a[4].text() : "";
  if (treatment == "use_json_null")
    return Changed(Row{a[0], a[1], Datum::Text("null")}, change, context);
  if (treatment == "delete_key") return Changed(a, Change::kDelete, context);
  if (treatment == "return_target") return a[0];
  if (treatment == "raise_exception")
    return Refuse(state::kNullNotAllowed, "JSON value must not be null");
  return Bad(
      "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or "
      "\"raise_exception\"");
}
COT_SQL(InsertIntoJsonb, "jsonb_insert") {
  const bool after = a.size() > 3 && a[3].boolean();
  return Changed(a, after ? Change::kInsertAfter : Change::kInsertBefore, context);
}

COT_SQL(StripNullsFromJsonb, "jsonb_strip_nulls") {
  return WithTree(a[0], [&](Json value) {
    StripNulls(value);
    return Printed(value, context);
  });
}
COT_SQL(PrettyJsonb, "jsonb_pretty") {
  return WithTree(a[0], [&](const Json& value) {
    std::string out;
    AppendPretty(value, 0, context.result_bytes_max, out);
    return CheckedResult(std::move(out), context);
  });
}

}  // namespace functions
}  // namespace coterie::sql
