#include "verify/shrink.h"

#include <algorithm>
#include <map>
#include <utility>

namespace coterie::verify {
namespace {

using check::History;
using check::Operation;
using check::Step;

/// A get, a put, or a compare-and-set that did not take its other branch. Only these depend on
/// nothing but the values that they name.
bool NamesWhatItObserves(const Operation& operation) {
  if (operation.success.size() != 1 || !operation.succeeded) return false;
  const Step& step = operation.success.front();
  const auto equals = [&step](const check::Compare& compare) {
    return compare.key == step.key && compare.target == check::Compare::Target::kValue &&
           compare.relation == check::Compare::Relation::kEqual;
  };
  return step.range_end.empty() && step.kind != Step::Kind::kDelete &&
         std::ranges::all_of(operation.compares, equals) &&
         std::ranges::all_of(operation.failure,
                             [](const Step& other) { return other.kind == Step::Kind::kGet; });
}

/// The history without those operations in [begin, end) that the others do not need.
History Without(const History& history, std::size_t begin, std::size_t end) {
  const std::vector<Operation>& all = history.operations;
  const bool simple = std::ranges::all_of(all, NamesWhatItObserves);
  std::vector<bool> kept(all.size());
  std::vector<std::size_t> pending;
  std::multimap<std::pair<std::string_view, std::string_view>, std::size_t> writers;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (i < begin || i >= end || (!simple && all[i].may_write())) {
      pending.push_back(i);
    } else if (all[i].may_write()) {
      writers.insert({{all[i].success.front().key, all[i].success.front().value}, i});
    }
  }
  const auto keep_writers = [&](const auto& observed, std::int64_t until_ns) {
    auto [writer, last] = writers.equal_range({observed.key, observed.value});
    // Where values repeat, writes that began after the observation are not needed.
    const bool unique = writer != last && std::next(writer) == last;
    for (; writer != last && (unique || all[writer->second].invoke_ns <= until_ns);
         writer = writers.erase(writer))
      pending.push_back(writer->second);
  };
  while (!pending.empty()) {
    const Operation& operation = all[pending.back()];
    kept[pending.back()] = true;
    pending.pop_back();
    if (!simple) continue;
    const std::int64_t until_ns =
        operation.outcome == Operation::Outcome::kUnknown ? check::kNever : operation.return_ns;
    for (const check::Compare& compare : operation.compares) keep_writers(compare, until_ns);
    for (const check::KeyValue& seen : operation.success.front().seen) keep_writers(seen, until_ns);
  }
  History rest;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (kept[i]) rest.operations.push_back(all[i]);
  }
  return rest;
}

}  // namespace

bool Shrink(History& history, const std::function<bool(const History&)>& violates,
            const std::function<bool()>& expired) {
  // A comparison that failed may depend on any write, so with one of them no write could be
  // removed.
  const auto only_compared = [](const Operation& one) {
    return one.outcome == Operation::Outcome::kOk && !one.succeeded && !one.wrote();
  };
  if (std::ranges::any_of(history.operations, only_compared)) {
    History smaller = history;
    std::erase_if(smaller.operations, only_compared);
    if (violates(smaller)) history = std::move(smaller);
  }
  for (std::size_t chunk = history.operations.size(); chunk > 0;) {
    const std::size_t before = history.operations.size();
    // From the end, since readers must go before the writes that they saw.
    for (std::size_t end = before; end > 0; end -= std::min(chunk, end)) {
      if (expired()) return false;
      History smaller = Without(history, end - std::min(chunk, end), end);
      if (smaller.operations.size() < history.operations.size() && violates(smaller))
        history = std::move(smaller);
    }
    if (chunk > 1 || history.operations.size() == before) chunk /= 2;
  }
  return true;
}

}  // namespace coterie::verify
