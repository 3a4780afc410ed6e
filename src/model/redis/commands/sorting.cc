// SORT.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/list.h"
#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

struct Request {
  bool descending = false, alphabetic = false;
  std::int64_t start = 0, count = -1;
  std::optional<std::string_view> by, store;
  std::vector<std::string_view> gets;
  /// BY a constant: there is nothing to sort by.
  bool unsorted() const { return by && by->find('*') == by->npos; }
};

std::optional<Request> Parse(const Call& call) {
  const bool reads_only = call.command.id == CommandId::kSortRo;
  Request request;
  for (std::size_t i = 2; i < call.size(); ++i) {
    const std::size_t more = call.size() - i - 1;
    if (IsWord(call[i], "asc") || IsWord(call[i], "desc")) {
      request.descending = IsWord(call[i], "desc");
    } else if (IsWord(call[i], "alpha")) {
      request.alphabetic = true;
    } else if (more >= 2 && IsWord(call[i], "limit")) {
      const auto start = ParseInteger(call[i + 1]);
      const auto count = ParseInteger(call[i + 2]);
      if (!start || !count) return call.NotInteger(), std::nullopt;
      request.start = *start;
      request.count = *count;
      i += 2;
    } else if (more >= 1 && !reads_only && IsWord(call[i], "store")) {
      request.store = call[++i];
    } else if (more >= 1 && IsWord(call[i], "by")) {
      request.by = call[++i];
    } else if (more >= 1 && IsWord(call[i], "get")) {
      request.gets.push_back(call[++i]);
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  return request;
}

/// The rows that LIMIT leaves.
struct SortWindow {
  std::int64_t start = 0, count = 0;
};

SortWindow WindowOf(const Request& request, std::int64_t size) {
  const std::int64_t start = std::clamp<std::int64_t>(request.start, 0, size);
  const std::int64_t rest = size - start;
  return {start, request.count < 0 ? rest : std::min(request.count, rest)};
}

/// What the key, or with "->" the field, that the pattern names for `element` holds.
std::optional<std::string> ValueByPattern(const Call& call, std::string_view pattern,
                                          const std::string& element) {
  if (pattern == "#") return element;
  const std::size_t star = pattern.find('*');
  if (star == pattern.npos) return std::nullopt;
  std::string_view field;
  const std::size_t arrow = pattern.find("->", star + 1);
  if (arrow != pattern.npos && arrow + 2 < pattern.size()) {
    field = pattern.substr(arrow + 2);
    pattern = pattern.substr(0, arrow);
  }
  std::string key(pattern.substr(0, star));
  key.append(element).append(pattern.substr(star + 1));
  const auto& object = call.view.Find(key);
  if (call.view.cache() != nullptr) call.view.cache()->NoteRead(call.objects(), key);
  if (!field.empty()) {
    if (object.type != ObjectType::kHash) return std::nullopt;
    return call.objects().Get(key, field);
  }
  if (object.type != ObjectType::kString) return std::nullopt;
  return std::string(call.view.BytesOf(key));
}

/// The same, charged to the budget: SORT keeps a copy for each element and pattern.
std::optional<std::string> LookUp(const Call& call, std::string_view pattern,
                                  const std::string& element) {
  auto value = ValueByPattern(call, pattern, element);
  call.objects().kv().Charge(sizeof value + pattern.size() + (value ? value->size() : 0));
  return value;
}

struct Row {
  std::string element;
  double weight = 0;
  std::size_t index = 0;
};

/// Appends all `pages` to `rows`. False: there are no pages.
bool LoadPages(const Call& call, const KeyView::MemberPages& pages, std::vector<Row>& rows) {
  if (!pages) return false;
  for (auto page = pages(); !page.empty(); page = pages()) {
    for (Scored& one : page) {
      call.view.Hold(sizeof(Row) + one.member.size());
      rows.push_back({.element = std::move(one.member)});
    }
  }
  return true;
}

std::vector<Row> Load(const Call& call, const View::Object& object) {
  std::vector<Row> rows;
  if (object.type == ObjectType::kList) {
    List(call.objects(), call[1]).Visit(List::End::kHead, [&](const List::Element& element) {
      rows.push_back({.element = element.value});
      return true;
    });
  } else if (object.type == ObjectType::kSortedSet) {
    if (LoadPages(call, call.view.ReadWithin(call[1], {.limit = object.count}), rows)) return rows;
    for (auto& scored : call.objects().Scores(call[1], "", "", 0)) {
      rows.push_back({.element = std::move(scored.member)});
    }
  } else if (!LoadPages(call, call.view.ReadByName(call[1], ObjectType::kSet), rows)) {
    for (auto& element : call.objects().Elements(call[1])) {
      rows.push_back({.element = std::move(element.first)});
    }
  }
  return rows;
}

/// The window of a list or a sorted set in its own order.
std::vector<Row> LoadWindow(const Call& call, const Request& request, const View::Object& object) {
  const auto [start, count] = WindowOf(request, object.count);
  const std::int64_t first = request.descending ? object.count - start - count : start;
  std::vector<Row> rows;
  if (count == 0) return rows;
  if (object.type == ObjectType::kList) {
    for (auto& element : List(call.objects(), call[1]).From(first, count)) {
      rows.push_back({.element = std::move(element.value)});
    }
  } else {
    for (auto& scored : call.objects().ScoresAt(call[1], first, count)) {
      rows.push_back({.element = std::move(scored.member)});
    }
  }
  if (request.descending) std::ranges::reverse(rows);
  return rows;
}

/// As strtod reads it, up to a NUL; nullopt: it is no number.
std::optional<double> WeightOf(const std::string& text) {
  char* end = nullptr;
  errno = 0;
  const double weight = std::strtod(text.c_str(), &end);
  if (*end != '\0' || errno == ERANGE || std::isnan(weight)) return std::nullopt;
  return weight;
}

/// Leaves only the window. False: something to sort by is no number.
bool Sort(const Call& call, const Request& request, bool alphabetic, bool by_key,
          std::vector<Row>& rows) {
  bool numbers = true;
  std::vector<std::optional<std::string>> texts;  // of ALPHA with BY, by Row::index
  for (std::size_t i = 0; i < rows.size(); ++i) {
    Row& row = rows[i];
    row.index = i;
    call.view.Tick();
    if (alphabetic && !by_key) continue;
    auto by = by_key ? LookUp(call, *request.by, row.element) : row.element;
    if (alphabetic) {
      texts.push_back(std::move(by));
    } else if (by) {
      const auto weight = WeightOf(*by);
      numbers = numbers && weight;
      row.weight = weight.value_or(0);
    }
  }
  const auto less = [&](const Row& a, const Row& b) {
    call.view.Tick();
    const Row& low = request.descending ? b : a;
    const Row& high = request.descending ? a : b;
    // What has nothing to sort by is before all others.
    if (alphabetic && by_key) {
      const auto &first = texts[low.index], &second = texts[high.index];
      return first != second ? first < second : a.index < b.index;
    }
    if (low.weight != high.weight) return low.weight < high.weight;
    return low.element != high.element ? low.element < high.element : a.index < b.index;
  };
  const auto [start, count] = WindowOf(request, std::ssize(rows));
  std::ranges::nth_element(rows, rows.begin() + start + count, less);
  rows.erase(rows.begin() + start + count, rows.end());
  if (start > 0) std::ranges::nth_element(rows, rows.begin() + start, less);
  rows.erase(rows.begin(), rows.begin() + start);
  std::ranges::sort(rows, less);
  return numbers;
}

void PushSorted(Objects& objects, std::string_view key, std::string_view value) {
  KvTransaction& kv = objects.kv();
  const std::size_t before = kv.charges().small;
  List(objects, key).Push(List::End::kTail, value);
  // Each use of a record is charged, but a chunk takes only the bytes that count as written.
  const std::size_t after = kv.charges().small;
  if (objects.Find(key).packed() && after > before) kv.Refund({.small = after - before});
}

void SortKey(const Call& call) {
  auto request = Parse(call);
  if (!request) return;
  const View::Object& object = call.view.Find(call[1]);
  const bool set = object.type == ObjectType::kSet;
  if (!set && object.type != ObjectType::kList && !call.Accepts(object, ObjectType::kSortedSet)) {
    return;
  }
  std::vector<Row> rows =
      request->unsorted() && !set ? LoadWindow(call, *request, object) : Load(call, object);
  if (!request->unsorted()) {
    if (!Sort(call, *request, request->alphabetic, request->by.has_value(), rows)) {
      return call.reply.Error("ERR One or more scores can't be converted into double");
    }
  } else if (set) {
    Sort(call, *request, true, false, rows);  // it has no order of its own
  }
  // A pattern may name the destination, so all are looked up first.
  std::vector<std::optional<std::string>> got;
  for (const Row& row : rows) {
    for (const std::string_view get : request->gets) got.push_back(LookUp(call, get, row.element));
  }
  if (!request->gets.empty()) rows.clear();
  if (request->store) {
    call.view.Remove(*request->store);
    for (const Row& row : rows) PushSorted(call.objects(), *request->store, row.element);
    for (const auto& value : got) PushSorted(call.objects(), *request->store, value.value_or(""));
    // Moves a large list out of the transaction, so that other writes need not wait for its commit.
    if (call.view.Find(*request->store).count > 0)
      call.objects().PrewriteCopy(*request->store, *request->store);
    return call.reply.Integer(std::ssize(rows) + std::ssize(got));
  }
  call.reply.Array(rows.size() + got.size());
  for (const Row& row : rows) {
    call.view.Tick();
    call.reply.Bulk(row.element);
  }
  for (const auto& value : got) value ? call.reply.Bulk(*value) : call.reply.Null();
}

}  // namespace

Handler SortHandler(CommandId id) {
  return id == CommandId::kSort || id == CommandId::kSortRo ? SortKey : nullptr;
}

}  // namespace coterie::redis::ordered
