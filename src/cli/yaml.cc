#include "cli/yaml.h"

#include <fmt/format.h>
#include <yaml.h>

#include <string>
#include <utility>

namespace coterie::cli {

namespace {

constexpr int kYamlDepthMax = 64;
constexpr int kYamlValuesMax = 100'000;

class YamlDocument {
 public:
  explicit YamlDocument(std::string_view text) {
    yaml_parser_initialize(&parser_);
    yaml_parser_set_input_string(&parser_, reinterpret_cast<const unsigned char*>(text.data()),
                                 text.size());
    loaded_ = yaml_parser_load(&parser_, &document_) != 0;
  }
  YamlDocument(const YamlDocument&) = delete;
  ~YamlDocument() {
    if (loaded_) yaml_document_delete(&document_);
    yaml_parser_delete(&parser_);
  }

  Result<Json> Read() {
    if (!loaded_) return Wrong(parser_.problem_mark, parser_.problem ? parser_.problem : "no YAML");
    const yaml_node_t* const root = yaml_document_get_root_node(&document_);
    if (root == nullptr) return Json();
    yaml_document_t next;
    const bool read = yaml_parser_load(&parser_, &next) != 0;
    const bool alone = read && yaml_document_get_root_node(&next) == nullptr;
    if (read) yaml_document_delete(&next);
    if (!alone) return Wrong(document_.end_mark, "more than one document");
    return ValueOf(*root, 0);
  }

 private:
  static std::unexpected<Error> Wrong(const yaml_mark_t& at, std::string_view why) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("line {}: {}", at.line + 1, why));
  }
  static std::string TextOf(const yaml_node_t& node) {
    return {reinterpret_cast<const char*>(node.data.scalar.value), node.data.scalar.length};
  }
  static Json ScalarOf(const yaml_node_t& node) {
    std::string text = TextOf(node);
    if (node.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) return text;
    if (text.empty() || text == "~") return {};
    Result<Json> json = Json::Parse(text);
    return json ? std::move(*json) : Json(std::move(text));
  }
  const yaml_node_t& At(int place) { return *yaml_document_get_node(&document_, place); }

  Result<Json> ValueOf(const yaml_node_t& node, int depth) {
    if (depth > kYamlDepthMax || ++values_ > kYamlValuesMax) {
      return Wrong(node.start_mark, "more than 64 levels, or 100,000 values");
    }
    if (node.type == YAML_SCALAR_NODE) return ScalarOf(node);
    if (node.type == YAML_SEQUENCE_NODE) {
      Json list = Json::Array();
      const auto& items = node.data.sequence.items;
      for (const yaml_node_item_t* one = items.start; one != items.top; ++one) {
        COT_ASSIGN(Json value, ValueOf(At(*one), depth + 1));
        list.Push(std::move(value));
      }
      return list;
    }
    Json object = Json::Object();
    const auto& pairs = node.data.mapping.pairs;
    for (const yaml_node_pair_t* one = pairs.start; one != pairs.top; ++one) {
      const yaml_node_t& key = At(one->key);
      if (key.type != YAML_SCALAR_NODE) return Wrong(key.start_mark, "a name must be a text");
      COT_ASSIGN(Json value, ValueOf(At(one->value), depth + 1));
      object.Set(TextOf(key), std::move(value));
    }
    return object;
  }

  yaml_parser_t parser_{};
  yaml_document_t document_{};
  bool loaded_ = false;
  int values_ = 0;
};

}  // namespace

Result<Json> ParseYaml(std::string_view text) { return YamlDocument(text).Read(); }

}  // namespace coterie::cli
