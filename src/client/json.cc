#include "client/json.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <cstdlib>

#include "base/assert.h"
#include "base/json_quote.h"
#include "base/masked_json.h"
#include "base/user_text.h"
#include "client/json_file.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

const Json kNullJson;
constexpr std::string_view kInvalidJson = "invalid JSON: ";

}  // namespace

Result<std::string> ReadDefinitionFile(const std::string& path) {
  COT_ASSIGN(const std::string text, ReadTextFile(path == "-" ? "/dev/stdin" : path));
  return std::string(user_text::WithoutBom(text));
}

Error InFile(const std::string& path, Error error) {
  constexpr std::string_view kLine = "line ";
  const std::string name = path == "-" ? "<stdin>" : path;
  if (error.message.starts_with(kLine)) {
    error.message.replace(0, kLine.size(), name + ":");
  } else if (error.message.starts_with(kInvalidJson)) {
    error.message.insert(0, name + ": ");
  }
  return error;
}

Result<Json> Json::Parse(std::string_view text) {
  text = user_text::WithoutBom(text);
  const MaskedJson masked(text);
  simdjson::dom::parser parser;
  simdjson::dom::element root;
  const auto error = parser.parse(masked.text()).get(root);
  if (error)
    return Fail(ErrorCode::kMalformed, std::string(kInvalidJson) + simdjson::error_message(error));
  // A number that is no int64 keeps its spelling in text_, and is printed with all its digits.
  const auto spelled = [](std::string spelling) {
    Json number(std::strtod(spelling.c_str(), nullptr));
    number.text_ = std::move(spelling);
    return number;
  };
  const auto convert = [&](const auto& self, const simdjson::dom::element& element) -> Json {
    using Type = simdjson::dom::element_type;
    switch (element.type()) {
      case Type::OBJECT: {
        Json object = Json::Object();
        for (const auto field : simdjson::dom::object(element)) {
          object.Set(std::string(field.key), self(self, field.value));
        }
        return object;
      }
      case Type::ARRAY: {
        Json array = Json::Array();
        for (const auto item : simdjson::dom::array(element)) array.Push(self(self, item));
        return array;
      }
      case Type::STRING:
        return Json(std::string_view(element));
      case Type::INT64:
        return Json(std::int64_t(element));
      case Type::UINT64:
        return spelled(fmt::to_string(std::uint64_t(element)));
      case Type::DOUBLE:
        return spelled(std::string(masked.Spelling(double(element))));
      case Type::BOOL:
        return Json(bool(element));
      case Type::NULL_VALUE:
        return Json();
    }
    return Json();
  };
  return convert(convert, root);
}

std::int64_t Json::Int() const {
  return kind_ == Kind::kDouble ? static_cast<std::int64_t>(double_) : int_;
}

double Json::Double() const { return kind_ == Kind::kDouble ? double_ : static_cast<double>(int_); }

const Json& Json::operator[](std::string_view name) const {
  for (std::size_t i = 0; i < names_.size(); ++i) {
    if (names_[i] == name) return items_[i];
  }
  return kNullJson;
}

const Json& Json::operator[](std::size_t position) const {
  return position < items_.size() ? items_[position] : kNullJson;
}

Json& Json::Set(std::string name, Json value) {
  COT_ASSERT(kind_ == Kind::kObject);
  names_.push_back(std::move(name));
  items_.push_back(std::move(value));
  return *this;
}

Json& Json::Replace(std::string name, Json value) {
  const auto found = std::ranges::find(names_, name);
  if (found == names_.end()) return Set(std::move(name), std::move(value));
  items_[static_cast<std::size_t>(found - names_.begin())] = std::move(value);
  return *this;
}

Json& Json::Push(Json value) {
  COT_ASSERT(kind_ == Kind::kArray);
  items_.push_back(std::move(value));
  return *this;
}

std::string Json::ToText(bool indented) const {
  std::string out;
  Append(out, indented ? 0 : -1);
  return out;
}

/// `depth` below zero: everything on one line.
void Json::Append(std::string& out, int depth) const {
  const int inner = depth < 0 ? -1 : depth + 1;
  const auto line = [&](int level) {
    if (level >= 0) out.append("\n").append(static_cast<std::size_t>(level) * 2, ' ');
  };
  switch (kind_) {
    case Kind::kNull:
      out += "null";
      return;
    case Kind::kBool:
      out += int_ != 0 ? "true" : "false";
      return;
    case Kind::kInt:
      out += fmt::to_string(int_);
      return;
    case Kind::kDouble:
      out += text_.empty() ? fmt::format("{:.6g}", double_) : text_;
      return;
    case Kind::kText:
      out += Quote(text_);
      return;
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  const bool object = kind_ == Kind::kObject;
  out += object ? '{' : '[';
  for (std::size_t i = 0; i < items_.size(); ++i) {
    if (i != 0) out += ',';
    line(inner);
    if (object) {
      out += Quote(names_[i]);
      out += depth < 0 ? ":" : ": ";
    }
    items_[i].Append(out, inner);
  }
  if (!items_.empty()) line(depth);
  out += object ? '}' : ']';
}

std::string Printable(const std::string& text) {
  const bool plain = std::ranges::none_of(text, [](unsigned char c) { return c < ' '; });
  return plain ? text : Json(text).ToText();
}

}  // namespace coterie::cli
