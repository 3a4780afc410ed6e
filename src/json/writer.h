#pragma once

#include <fmt/format.h>

#include <concepts>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::json {

/// One serialized JSON value; null by default. Strings are quoted as by `Quote`.
class Value {
 public:
  Value() = default;
  Value(std::string_view text);
  Value(const std::string& text) : Value(std::string_view(text)) {}
  Value(const char* text) : Value(std::string_view(text)) {}
  /// An integer or a bool. A template, so that no pointer or floating-point number converts.
  template <std::integral T>
  Value(T number) : text_(fmt::to_string(number)) {}
  template <class T>
  Value(const std::optional<T>& value) : Value(value ? Value(*value) : Value()) {}

  /// Takes `json` as it is. Requires: it is valid JSON, or empty for null.
  static Value Raw(std::string json);
  /// A number with that many decimals; null if it is not finite.
  static Value Fixed(double number, int decimals);

  const std::string& text() const { return text_; }

 protected:
  /// Appends `prefix` and `item` before the closing bracket, after a comma if one is needed.
  void Insert(std::string_view prefix, std::string_view item);

 private:
  std::string text_ = "null";
};

/// `text`, or null if it is empty.
inline Value OrNull(std::string_view text) { return text.empty() ? Value() : Value(text); }

/// Members stay in the order in which they are added. Duplicate names are not detected.
class Object : public Value {
 public:
  /// Only for use as an argument, since it refers to temporaries.
  struct Member {
    std::string_view name;
    const Value& value;
  };
  Object() : Value(Raw("{}")) {}
  Object(std::initializer_list<Member> members) : Object() { Add(members); }

  Object& Add(std::string_view name, const Value& value);
  Object& Add(std::initializer_list<Member> members);
  /// Adds all members of another object.
  Object& Merge(const Object& other);
};

class Array : public Value {
 public:
  Array() : Value(Raw("[]")) {}
  Array& Add(const Value& item);
  /// Adds an object.
  Array& Add(std::initializer_list<Object::Member> members) { return Add(Object(members)); }
  bool empty() const { return text().size() == 2; }
};

/// The items of a range, each converted to a value by `convert`.
template <class Range, class Convert = std::identity>
Array ArrayOf(const Range& items, Convert convert = {}) {
  Array array;
  for (const auto& item : items) array.Add(std::invoke(convert, item));
  return array;
}

/// The pairs of a map as members.
template <class Map>
Object ObjectOf(const Map& members) {
  Object object;
  for (const auto& [name, value] : members) object.Add(name, value);
  return object;
}

}  // namespace coterie::json
