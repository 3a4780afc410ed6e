#include "sql/types/jsonpath/evaluator.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <utility>

#include "sql/types/json_limits.h"
#include "sql/types/json_walk.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr std::size_t kStepsPerJsonpathItem = 32;
/// Less than an item takes, so that two sequences of the greatest length fit into the limit.
constexpr std::size_t kBytesPerHeldItem = 8;
constexpr std::size_t kRememberedContainerBytes = 1024;
constexpr std::string_view kBadJsonpathSubscript = "22033", kJsonArrayNotFound = "22039",
                           kJsonMemberNotFound = "2203A";

/// In lax mode these are applied to the elements of an array, and not to the array.
bool UnwrapsArrays(JsonpathKind kind) {
  using enum JsonpathKind;
  return kind == kKey || kind == kMembers || kind == kFilter || kind >= kDouble;
}

}  // namespace

std::string_view CharactersOfJson(std::string_view quoted, std::string& scratch) {
  if (!quoted.contains('\\')) return quoted.substr(1, quoted.size() - 2);
  return scratch = ReadJsonString(quoted).value_or("");
}

bool IsPartOfJson(std::string_view part, std::string_view whole) {
  return std::less_equal()(whole.data(), part.data()) &&
         std::less()(part.data(), whole.data() + whole.size());
}

JsonpathEvaluator::JsonpathEvaluator(std::string_view path, std::string_view document,
                                     std::optional<std::string_view> variables, bool uses_time_zone,
                                     bool silent, const CallContext& context)
    : root_(JsonpathNode::RootOf(path)),
      lax_(!IsStrictJsonpath(path)),
      document_(document),
      variables_(variables),
      uses_time_zone_(uses_time_zone),
      context_(context),
      current_{document},
      ignores_structure_(lax_),
      suppresses_(silent),
      steps_max_(kJsonpathStepsMax + (kJsonpathStepsPerByte * document.size())) {}

JsonpathFault JsonpathEvaluator::Suppressible(SqlError error) {
  return std::make_unique<JsonpathError>(JsonpathError{.error = std::move(error)});
}

JsonpathFault JsonpathEvaluator::Suppressible(std::string_view state, std::string message) {
  return Suppressible({.state = state, .message = std::move(message)});
}

JsonpathFault JsonpathEvaluator::Fatal(SqlError error) {
  return std::make_unique<JsonpathError>(
      JsonpathError{.error = std::move(error), .suppressible = false});
}

JsonpathFault JsonpathEvaluator::Structural(std::string_view state,
                                            std::string_view message) const {
  return ignores_structure_ ? nullptr : Suppressible(state, std::string(message));
}

JsonpathFault JsonpathEvaluator::CheckLimits(const Items& items) const {
  if (steps_ <= steps_max_ && items.size() <= kJsonbValuesMax &&
      computed_bytes_ <= context_.result_bytes_max)
    return nullptr;
  return Fatal({.state = state::kTooLarge, .message = "jsonpath is too complex for this document"});
}

JsonpathItem JsonpathEvaluator::Keep(Computed computed) {
  steps_ += computed.json.size();
  computed_bytes_ += sizeof(Computed) + computed.json.size();
  const Computed& kept = *computed_.emplace_back(std::make_unique<Computed>(std::move(computed)));
  return {.json = kept.json, .date_time = kept.date_time.type != 0 ? &kept.date_time : nullptr};
}

const JsonpathEvaluator::Members& JsonpathEvaluator::MembersOf(std::string_view container,
                                                               Members& scratch) {
  const bool remembered =
      container.size() >= kRememberedContainerBytes &&
      (IsPartOfJson(container, document_) || IsPartOfJson(container, variables_.value_or("")));
  scratch.clear();
  Members& members = remembered ? members_[container.data()] : scratch;
  if (!members.empty()) return members;
  steps_ += container.size();
  for (JsonWalk walk(container); walk.Next();) members.push_back({walk.key(), walk.value()});
  return members;
}

/// Equal keys are written alike in jsonb, and an object has each once.
std::optional<std::string_view> JsonpathEvaluator::FindMember(std::string_view object,
                                                              std::string_view key) {
  if (object.size() < kRememberedContainerBytes) {
    steps_ += object.size();
    for (JsonWalk walk(object); walk.Next();) {
      if (walk.key() == key) return walk.value();
    }
    return std::nullopt;
  }
  Members scratch;
  const Members& members = MembersOf(object, scratch);
  steps_ += members.size();
  const auto found = std::ranges::find(members, key, &Member::key);
  return found == members.end() ? std::nullopt : std::optional(found->value);
}

void JsonpathEvaluator::AppendMembers(std::string_view container, Items& out) {
  Members scratch;
  const Members& members = MembersOf(container, scratch);
  steps_ += members.size();
  for (const Member& member : members) out.push_back({member.value});
}

JsonpathFault JsonpathEvaluator::Evaluate(JsonpathNode node, Items& out) {
  using enum JsonpathKind;
  steps_ += kStepsPerJsonpathItem;
  switch (node.kind()) {
    case kLiteral:
      out.push_back({node.text()});
      return nullptr;
    case kRoot:
      out.push_back({document_});
      return nullptr;
    case kCurrent:
      out.push_back(current_);
      return nullptr;
    case kLast:
      out.push_back(Keep({fmt::format_int(last_).str()}));
      return nullptr;
    case kVariable:
      return Variable(node.text(), out);
    case kPath:
      return Path(node, out);
    case kPlus:
    case kMinus:
      return Sign(node, out);
    default:
      break;
  }
  if (!IsPredicate(node.kind())) return Arithmetic(node, out);
  Truth truth = Truth::kUnknown;
  if (Fault fault = Test(node, truth)) return fault;
  out.push_back({truth == Truth::kTrue ? "true" : truth == Truth::kFalse ? "false" : "null"});
  return nullptr;
}

JsonpathFault JsonpathEvaluator::EvaluateUnwrapped(JsonpathNode node, Items& out) {
  if (Fault fault = Evaluate(node, out)) return fault;
  const auto is_array = [](Item item) { return item.kind() == '['; };
  if (!lax_ || std::ranges::none_of(out, is_array)) return nullptr;
  for (const Item item : std::exchange(out, {})) {
    if (is_array(item)) {
      AppendMembers(item.json, out);
    } else {
      out.push_back(item);
    }
    if (Fault fault = CheckLimits(out)) return fault;
  }
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Variable(std::string_view name, Items& out) {
  const std::optional<std::string_view> value = variables_ ? FindMember(*variables_, name) : "null";
  if (!value)
    return Fatal({.state = state::kNoObject,
                  .message = fmt::format("could not find jsonpath variable {}", name)});
  out.push_back({*value});
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Path(JsonpathNode path, Items& out) {
  Items items;
  Fault earlier = Evaluate(path.first(), items);
  Fault fault = Steps(path.first().next(), std::move(items), out);
  return fault != nullptr ? std::move(fault) : std::move(earlier);
}

JsonpathFault JsonpathEvaluator::Steps(JsonpathNode step, Items items, Items& out) {
  Items next;
  Fault first;
  const bool ignored_before = ignores_structure_;
  for (; step && !items.empty(); step = step.next()) {
    const bool descends = step.kind() == JsonpathKind::kDescendants;
    const bool takes_rest = descends && suppresses_ && step.next();
    ignores_structure_ = ignores_structure_ || descends;
    for (const Item item : items) {
      // These stay in memory while a nested path is evaluated.
      const std::size_t held = kBytesPerHeldItem * (items.size() + next.size());
      computed_bytes_ += held;
      Fault fault = takes_rest ? DescendQuietly(step, item, out) : Access(step, item, lax_, next);
      computed_bytes_ -= held;
      if (fault == nullptr) continue;
      // These items all come before the fault of an earlier step.
      first = std::move(fault);
      break;
    }
    items.swap(next);
    next.clear();
  }
  ignores_structure_ = ignored_before;
  out.insert(out.end(), items.begin(), items.end());
  return first;
}

/// Where errors are suppressed, PostgreSQL forgets one that the accessors after .** have on the
/// container itself, and goes on with its contents.
JsonpathFault JsonpathEvaluator::DescendQuietly(JsonpathNode step, Item item, Items& out) {
  if (descents_ >= kJsonpathDepthMax)
    return Fatal({.state = state::kTooDeep, .message = "stack depth limit exceeded"});
  Items items;
  if (Fault fault = Access(step, item, lax_, items)) return fault;
  ++descents_;
  Fault fault;
  if (!items.empty() && items[0].json.data() == item.json.data() &&
      (item.kind() == '[' || item.kind() == '{')) {
    items.erase(items.begin());
    computed_bytes_ += kBytesPerHeldItem * items.size();
    fault = Steps(step.next(), {item}, out);
    computed_bytes_ -= kBytesPerHeldItem * items.size();
  }
  if (fault == nullptr || fault->suppressible) fault = Steps(step.next(), std::move(items), out);
  --descents_;
  return fault != nullptr ? std::move(fault) : CheckLimits(out);
}

JsonpathFault JsonpathEvaluator::Access(JsonpathNode step, Item item, bool unwraps, Items& out) {
  using enum JsonpathKind;
  steps_ += kStepsPerJsonpathItem;
  if (Fault fault = CheckLimits(out)) return fault;
  if (unwraps && item.kind() == '[' && UnwrapsArrays(step.kind())) {
    Members scratch;
    for (const Member& element : MembersOf(item.json, scratch)) {
      if (Fault fault = Access(step, {element.value}, false, out)) return fault;
    }
    return nullptr;
  }
  switch (step.kind()) {
    case kKey:
      return Key(step.text(), item, out);
    case kMembers:
      if (item.kind() != '{')
        return Structural("2203C",
                          "jsonpath wildcard member accessor can only be applied to an object");
      AppendMembers(item.json, out);
      return nullptr;
    case kElements:
      if (item.kind() == '[') {
        AppendMembers(item.json, out);
        return nullptr;
      }
      if (lax_) out.push_back(item);
      return Structural(kJsonArrayNotFound,
                        "jsonpath wildcard array accessor can only be applied to an array");
    case kSubscripts:
      return Subscripts(step, item, out);
    case kDescendants:
      return Descendants(step.text(), item, out);
    case kFilter:
      return Filter(step.first(), item, out);
    default:
      return Method(step, item, out);
  }
}

JsonpathFault JsonpathEvaluator::Key(std::string_view key, Item item, Items& out) {
  if (item.kind() != '{')
    return Structural(kJsonMemberNotFound,
                      "jsonpath member accessor can only be applied to an object");
  if (const std::optional<std::string_view> value = FindMember(item.json, key)) {
    out.push_back({*value});
  } else if (!ignores_structure_) {
    return Suppressible(kJsonMemberNotFound,
                        fmt::format("JSON object does not contain key {}", key));
  }
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Subscripts(JsonpathNode step, Item item, Items& out) {
  const bool is_array = item.kind() == '[';
  if (!is_array && !lax_)
    return Structural(kJsonArrayNotFound,
                      "jsonpath array accessor can only be applied to an array");
  Members scratch(1);  // lax mode takes any other item for an array of one
  const Members& elements = is_array ? MembersOf(item.json, scratch) : scratch;
  const std::int64_t last = std::ssize(elements) - 1;
  for (JsonpathNode range = step.first(); range; range = range.next()) {
    std::int64_t from = 0;
    const std::int64_t outer = std::exchange(last_, last);
    Fault fault = Subscript(range.first(), from);
    std::int64_t to = from;
    if (fault == nullptr && range.first().next()) fault = Subscript(range.first().next(), to);
    last_ = outer;
    if (fault == nullptr && (from < 0 || from > to || to > last))
      fault = Structural(kBadJsonpathSubscript, "jsonpath array subscript is out of bounds");
    if (fault == nullptr) fault = CheckLimits(out);
    if (fault != nullptr) return fault;
    for (std::int64_t i = std::max<std::int64_t>(from, 0); i <= std::min(to, last); ++i, ++steps_)
      out.push_back(is_array ? Item{elements[i].value} : item);
  }
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Subscript(JsonpathNode node, std::int64_t& out) {
  Items items;
  if (Fault fault = Evaluate(node, items)) return fault;
  if (items.size() != 1 || items[0].kind() != '-')
    return Suppressible(kBadJsonpathSubscript,
                        "jsonpath array subscript is not a single numeric value");
  std::int32_t whole = 0;  // the digits before the point
  const std::string_view digits = items[0].json;
  steps_ += digits.size();
  if (std::from_chars(digits.data(), digits.data() + digits.size(), whole).ec != std::errc{})
    return Suppressible(kBadJsonpathSubscript, "jsonpath array subscript is out of integer range");
  out = whole;
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Descendants(std::string_view levels, Item item, Items& out) {
  WireReader in(levels);
  const std::uint64_t first = in.BigEndian(4), last = in.BigEndian(4);
  const bool wants_leaves = first == kJsonpathLastLevel && last == kJsonpathLastLevel;
  if (first == 0) out.push_back(item);
  std::vector<JsonWalk> open;
  if (last > 0) open.emplace_back(item.json);
  while (!open.empty()) {
    if (!open.back().Next()) {
      open.pop_back();
      continue;
    }
    const Item next{open.back().value()};
    const bool is_container = next.kind() == '[' || next.kind() == '{';
    if (open.size() >= first || (wants_leaves && !is_container)) out.push_back(next);
    if (is_container && open.size() < last) open.emplace_back(next.json);
    steps_ += kStepsPerJsonpathItem + next.json.size();
    if (Fault fault = CheckLimits(out)) return fault;
  }
  return nullptr;
}

JsonpathFault JsonpathEvaluator::Filter(JsonpathNode predicate, Item item, Items& out) {
  const Item outer = std::exchange(current_, item);
  const std::size_t count = computed_.size(), bytes = computed_bytes_;
  Truth truth = Truth::kUnknown;
  Fault fault = Test(predicate, truth);
  current_ = outer;
  computed_.resize(count);
  computed_bytes_ = bytes;
  if (fault == nullptr && truth == Truth::kTrue) out.push_back(item);
  return fault;
}

}  // namespace coterie::sql
