#include "check/dependencies.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <unordered_map>
#include <utility>

namespace coterie::check {
namespace {

constexpr std::uint32_t kNoIndex = UINT32_MAX;
constexpr std::size_t kCyclesPerClass = 2;
// The search for a component's shortest cycle ends after so many starts, or so many visits.
constexpr std::size_t kCycleStartsMax = 64;
constexpr std::size_t kCycleVisitsMax = 1'000'000;

/// The cycles that one search looks for.
struct CycleClass {
  std::string_view name;
  Level forbidden_from;
  Dependency weakest;  // of the edges that it follows, apart from kTime
  bool adjacent_misses = true;
};

constexpr std::array kCycleClasses = {
    CycleClass{"G0", Level::kReadCommitted, Dependency::kWrite},
    CycleClass{"G1c", Level::kReadCommitted, Dependency::kRead},
    CycleClass{"G-nonadjacent", Level::kSnapshot, Dependency::kMiss, false},
    CycleClass{"G2", Level::kSerializable, Dependency::kMiss},
};

using CycleSteps = std::vector<Dependencies::Step>;

/// A walk without adjacent rw edges can enter a transaction twice: by an rw edge, and by another.
/// The loop that ends with the other edge has no adjacent rw edges either.
CycleSteps WithoutRepeatedTransactions(CycleSteps steps) {
  for (bool repeated = true; std::exchange(repeated, false);) {
    std::unordered_map<std::uint32_t, std::ptrdiff_t> entered;
    for (std::ptrdiff_t i = 0; i < std::ssize(steps) && !repeated; ++i) {
      const auto second = steps.begin() + i;
      const auto [earlier, added] = entered.emplace(second->to.call, i);
      if (added) continue;
      const auto first = steps.begin() + earlier->second;
      if (second->why == Dependency::kMiss) {
        steps.erase(first + 1, second + 1);
      } else {
        steps = CycleSteps(first + 1, second + 1);
      }
      repeated = true;
    }
  }
  return steps;
}

Dependencies::Cycle NamedCycle(const CycleClass& wanted, bool with_time, CycleSteps steps) {
  const auto misses = std::ranges::count(steps, Dependency::kMiss, &Dependencies::Step::why);
  std::string kind(!wanted.adjacent_misses && misses == 1 ? "G-single" : wanted.name);
  if (with_time) kind += "-realtime";
  return {std::move(kind), with_time ? Level::kSerializable : wanted.forbidden_from,
          std::move(steps)};
}

}  // namespace

std::string_view NameOf(Dependency dependency) {
  constexpr std::array<std::string_view, 4> kNames = {"ww", "wr", "rw", "rt"};
  return kNames[static_cast<std::size_t>(dependency)];
}

/// Finds the cycles of one class. A state is twice a node's number, plus 1 if an rw edge led there
/// and the class allows no second one next.
class Dependencies::Search {
 public:
  using Component = std::vector<std::uint32_t>;

  /// It visits only the nodes in `scope`.
  Search(const Dependencies& graph, const std::vector<bool>& scope, const CycleClass& wanted,
         bool with_time)
      : graph_(graph), scope_(scope), wanted_(wanted), with_time_(with_time) {}

  /// The strongly connected components with more than one state [Tarjan 1972]. Chains of
  /// dependencies are too long for recursion.
  std::vector<Component> FindComponents() {
    struct Frame {
      std::uint32_t state, edge, low;
    };
    std::vector<std::uint32_t> index(2 * scope_.size(), kNoIndex);
    component_.assign(index.size(), kNoIndex);
    std::vector<std::uint32_t> stack;
    std::vector<Frame> frames;
    std::vector<Component> found;
    const auto enter = [&](std::uint32_t state) {
      index[state] = static_cast<std::uint32_t>(stack.size());
      stack.push_back(state);
      frames.push_back({state, graph_.first_edge_[state / 2], index[state]});
    };
    for (std::uint32_t root = 0; root < index.size(); root += 2) {
      if (scope_[root / 2] && index[root] == kNoIndex) enter(root);
      while (!frames.empty()) {
        if (Frame& frame = frames.back(); frame.edge != kNoIndex) {
          const Edge& edge = graph_.edges_[frame.edge];
          frame.edge = edge.next;
          const std::uint32_t to = Follow(frame.state, edge);
          if (to == kNoIndex || component_[to] != kNoIndex) continue;
          frame.low = std::min(frame.low, index[to]);
          if (index[to] == kNoIndex) enter(to);
          continue;
        }
        const Frame done = frames.back();
        frames.pop_back();
        if (!frames.empty()) frames.back().low = std::min(frames.back().low, done.low);
        if (done.low != index[done.state]) continue;
        if (stack.size() > done.low + 1) found.emplace_back(stack.begin() + done.low, stack.end());
        for (; stack.size() > done.low; stack.pop_back()) component_[stack.back()] = done.state;
      }
    }
    return found;
  }

  CycleSteps ShortCycle(Component members) const {
    std::ranges::sort(members);
    CycleSteps shortest;
    std::size_t visits = 0;
    for (const std::uint32_t start : members | std::views::take(kCycleStartsMax)) {
      if (IsJunction(start) || shortest.size() == 2 || visits > kCycleVisitsMax) break;
      CycleSteps cycle = ShortestCycleThrough(start, &visits);
      if (shortest.empty() || cycle.size() < shortest.size()) shortest = std::move(cycle);
    }
    return WithoutRepeatedTransactions(std::move(shortest));
  }

 private:
  bool IsJunction(std::uint32_t state) const { return state / 2 >= graph_.transactions_; }

  /// kNoIndex: this search does not take the edge.
  std::uint32_t Follow(std::uint32_t state, const Edge& edge) const {
    if (!scope_[edge.to.call]) return kNoIndex;
    const std::uint32_t to = 2 * edge.to.call;
    if (IsJunction(state)) return to + (state % 2);
    if (edge.why == Dependency::kTime) return with_time_ ? to : kNoIndex;
    if (edge.why > wanted_.weakest) return kNoIndex;
    if (edge.why != Dependency::kMiss || wanted_.adjacent_misses) return to;
    return state % 2 == 0 ? to + 1 : kNoIndex;
  }

  /// Breadth first. Junctions add nothing to the length, so they go to the front of the queue.
  CycleSteps ShortestCycleThrough(std::uint32_t start, std::size_t* visits) const {
    std::unordered_map<std::uint32_t, std::pair<std::uint32_t, const Edge*>> arrival;
    for (std::deque<std::uint32_t> open{start}; !arrival.contains(start);) {
      const std::uint32_t state = open.front();
      open.pop_front();
      for (std::uint32_t i = graph_.first_edge_[state / 2]; i != kNoIndex; ++*visits) {
        const Edge& edge = graph_.edges_[i];
        i = edge.next;
        const std::uint32_t to = Follow(state, edge);
        if (to == kNoIndex || component_[to] != component_[start]) continue;
        if (!arrival.try_emplace(to, state, &edge).second) continue;
        open.insert(IsJunction(to) ? open.begin() : open.end(), to);
      }
    }
    CycleSteps steps;
    for (std::uint32_t state = start; steps.empty() || state != start;) {
      const auto [previous, edge] = arrival.at(state);
      if (!IsJunction(state)) steps.push_back({.to = edge->to});
      steps.back().from = {previous / 2, edge->from_action};
      steps.back().why = edge->why;
      state = previous;
    }
    std::ranges::reverse(steps);
    return steps;
  }

  const Dependencies& graph_;
  const std::vector<bool>& scope_;
  const CycleClass& wanted_;
  const bool with_time_;
  std::vector<std::uint32_t> component_;
};

Dependencies::Dependencies(std::size_t transactions)
    : transactions_(transactions), first_edge_(transactions, kNoIndex) {}

void Dependencies::Add(ActionRef before, ActionRef after, Dependency why) {
  if (before.call == after.call) return;
  const auto number = static_cast<std::uint32_t>(edges_.size());
  edges_.push_back({after, before.action, std::exchange(first_edge_[before.call], number), why});
  has_time_ = has_time_ || why == Dependency::kTime;
}

ActionRef Dependencies::AddJunction() {
  first_edge_.push_back(kNoIndex);
  return {.call = static_cast<std::uint32_t>(first_edge_.size() - 1)};
}

std::optional<std::vector<Dependencies::Cycle>> Dependencies::FindCycles(
    const Expired& expired) const {
  const std::vector<bool> all(first_edge_.size(), true);
  std::vector<bool> cyclic(all.size());
  for (const auto& members : Search(*this, all, kCycleClasses.back(), true).FindComponents()) {
    for (const std::uint32_t state : members) cyclic[state / 2] = true;
  }
  std::vector<Cycle> cycles;
  if (std::ranges::find(cyclic, true) == cyclic.end()) return cycles;
  // Each class includes the earlier ones, so a component that touches theirs is nothing new.
  std::vector<bool> explained(all.size());
  const auto is_explained = [&](std::uint32_t state) -> bool { return explained[state / 2]; };
  for (const bool with_time : {false, true}) {
    if (with_time && !has_time_) break;
    for (const CycleClass& wanted : kCycleClasses) {
      if (expired()) return std::nullopt;
      Search search(*this, cyclic, wanted, with_time);
      std::vector<Search::Component> components = search.FindComponents();
      std::erase_if(components, [&](const auto& members) {
        return std::ranges::any_of(members, is_explained);
      });
      std::ranges::sort(components, {}, [](const auto& members) { return members.size(); });
      for (const auto& members : components | std::views::take(kCyclesPerClass))
        cycles.push_back(NamedCycle(wanted, with_time, search.ShortCycle(members)));
      for (const std::uint32_t state : components | std::views::join) explained[state / 2] = true;
    }
  }
  return cycles;
}

}  // namespace coterie::check
