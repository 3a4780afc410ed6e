#include "sql/types/inverted/key_query.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/prefix_end.h"

namespace coterie::sql {

namespace {

std::vector<KeyQuery> QueriesOfKeys(std::vector<std::string> keys) {
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  std::vector<KeyQuery> out;
  out.reserve(keys.size());
  for (std::string& key : keys) out.push_back(KeyQuery::Key(std::move(key)));
  return out;
}

/// Moves the children of an AND within an AND, or of an OR within an OR, into their parent.
void FlattenKeyQuery(KeyQuery* query) {
  const bool is_and = query->count == query->children.size();
  const auto is_alike = [&](const KeyQuery& child) {
    return child.kind == KeyQuery::Kind::kAtLeast &&
           child.count == (is_and ? child.children.size() : 1);
  };
  if ((!is_and && query->count != 1) || std::ranges::none_of(query->children, is_alike)) return;
  for (KeyQuery& child : std::exchange(query->children, {})) {
    if (is_alike(child)) {
      std::ranges::move(child.children, std::back_inserter(query->children));
    } else {
      query->children.push_back(std::move(child));
    }
  }
  if (is_and) query->count = query->children.size();
}

}  // namespace

KeyQuery KeyQuery::Key(std::string key) { return {.kind = Kind::kKey, .key = std::move(key)}; }

KeyQuery KeyQuery::Prefix(std::string prefix) {
  std::string end = PrefixEnd(prefix);
  return Span(std::move(prefix), std::move(end));
}

KeyQuery KeyQuery::Span(std::string begin, std::string end) {
  if (!end.empty() && end <= begin) return None();
  return {.kind = Kind::kSpan, .key = std::move(begin), .end = std::move(end)};
}

KeyQuery KeyQuery::And(std::vector<KeyQuery> children) {
  const std::size_t count = children.size();
  return AtLeast(count, std::move(children));
}

KeyQuery KeyQuery::Or(std::vector<KeyQuery> children) { return AtLeast(1, std::move(children)); }

KeyQuery KeyQuery::AtLeast(std::size_t count, std::vector<KeyQuery> children) {
  const bool exact = std::ranges::all_of(children, &KeyQuery::exact);
  const std::size_t always =
      std::erase_if(children, [](const KeyQuery& child) { return child.kind == Kind::kAll; });
  std::erase_if(children, [](const KeyQuery& child) { return child.kind == Kind::kNone; });
  if (always >= count) return All();
  if (count - always > children.size()) return None();
  if (children.size() == 1) return std::move(children.front()).Exact(exact);
  KeyQuery out{.kind = Kind::kAtLeast,
               .exact = exact,
               .count = count - always,
               .children = std::move(children)};
  FlattenKeyQuery(&out);
  for (const KeyQuery& child : out.children) out.depth = std::max(out.depth, child.depth + 1);
  if (out.depth > kDepthMax) return All();
  return out;
}

KeyQuery KeyQuery::AllKeys(std::vector<std::string> keys) {
  return And(QueriesOfKeys(std::move(keys)));
}

KeyQuery KeyQuery::AnyKey(std::vector<std::string> keys) {
  return Or(QueriesOfKeys(std::move(keys)));
}

KeyQuery KeyQuery::Exact(bool is_exact) && {
  exact = kind == Kind::kNone || (is_exact && kind != Kind::kAll);
  return std::move(*this);
}

bool KeyQuery::Matches(const std::vector<std::string>& keys) const {
  if (kind == Kind::kAll || kind == Kind::kNone) return kind == Kind::kAll;
  if (kind == Kind::kAtLeast) {
    const auto holds = [&](const KeyQuery& child) { return child.Matches(keys); };
    return std::cmp_greater_equal(std::ranges::count_if(children, holds), count);
  }
  const auto first = std::ranges::lower_bound(keys, key);
  if (first == keys.end()) return false;
  return kind == Kind::kKey ? *first == key : end.empty() || *first < end;
}

}  // namespace coterie::sql
