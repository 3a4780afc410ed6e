#include "json/writer.h"

#include <cmath>
#include <utility>

#include "base/json_quote.h"

namespace coterie::json {

Value::Value(std::string_view text) : text_(Quote(text)) {}

Value Value::Raw(std::string json) {
  Value value;
  if (!json.empty()) value.text_ = std::move(json);
  return value;
}

Value Value::Fixed(double number, int decimals) {
  return std::isfinite(number) ? Raw(fmt::format("{:.{}f}", number, decimals)) : Value();
}

void Value::Insert(std::string_view prefix, std::string_view item) {
  const char closing = text_.back();
  text_.pop_back();
  if (text_.size() > 1) text_ += ',';
  text_.append(prefix).append(item).push_back(closing);
}

Object& Object::Add(std::string_view name, const Value& value) {
  Insert(Quote(name) + ':', value.text());
  return *this;
}

Object& Object::Add(std::initializer_list<Member> members) {
  for (const Member& member : members) Add(member.name, member.value);
  return *this;
}

Object& Object::Merge(const Object& other) {
  const std::string_view members = other.text();
  if (members.size() > 2) Insert("", members.substr(1, members.size() - 2));
  return *this;
}

Array& Array::Add(const Value& item) {
  Insert("", item.text());
  return *this;
}

}  // namespace coterie::json
