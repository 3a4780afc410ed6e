#include <algorithm>

#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {
namespace {

using type_oid::kUnknown;

/// A row that a call may mean, with its types as many as there are arguments.
struct Candidate {
  const Function* function = nullptr;
  const Aggregate* aggregate = nullptr;
  std::vector<Oid> types{};
  Oid result = 0;
  bool gathers = false;      ///< the last arguments go into one array
  bool variadic = false;     ///< in whichever way
  std::size_t position = 0;  ///< see BestCandidates
};
using Candidates = std::vector<Candidate>;

/// Keeps those with the highest count; if that is 0, all.
template <class Count>
void KeepBest(Candidates& candidates, Count count) {
  int best = 0;
  for (const Candidate& candidate : candidates) best = std::max(best, count(candidate));
  if (best > 0) std::erase_if(candidates, [&](const Candidate& c) { return count(c) < best; });
}

/// What a literal without a type may be by what all candidates want there; '\0': they disagree.
struct Slot {
  char category = '\0';
  bool preferred = false;
};
Slot SlotOf(const Candidates& candidates, std::size_t i) {
  Slot slot;
  bool conflict = false;
  for (const Candidate& candidate : candidates) {
    const char category = CategoryOf(candidate.types[i]);
    const bool preferred = IsPreferred(candidate.types[i]);
    if (slot.category == '\0') {
      slot = {category, preferred};
    } else if (category == slot.category) {
      slot.preferred |= preferred;
    } else if (category == 'S') {
      slot = {category, preferred};
    } else {
      conflict = true;
    }
  }
  if (conflict && slot.category != 'S') slot.category = '\0';
  return slot;
}

void KeepByCategory(Candidates& candidates, std::span<const Oid> given) {
  std::vector<Slot> slots(given.size());
  for (std::size_t i = 0; i < given.size(); ++i) {
    if (given[i] != kUnknown) continue;
    slots[i] = SlotOf(candidates, i);
    if (slots[i].category == '\0') return;
  }
  const auto fits = [&](const Candidate& candidate) {
    for (std::size_t i = 0; i < given.size(); ++i) {
      if (given[i] != kUnknown) continue;
      if (CategoryOf(candidate.types[i]) != slots[i].category) return false;
      if (slots[i].preferred && !IsPreferred(candidate.types[i])) return false;
    }
    return true;
  };
  if (std::ranges::any_of(candidates, fits)) std::erase_if(candidates, std::not_fn(fits));
}

/// If all that have a type have the same, the others are taken for it, too.
void KeepByKnownType(Candidates& candidates, std::span<const Oid> given, const ObjectNames* names) {
  Oid known = kUnknown;
  for (const Oid type : given) {
    if (type == kUnknown) continue;
    if (known != kUnknown && known != type) return;
    known = type;
  }
  if (known == kUnknown) return;
  const std::vector<Oid> assumed(given.size(), known);
  const auto fits = [&](const Candidate& c) { return MayBeGiven(assumed, c.types, names); };
  if (std::ranges::count_if(candidates, fits) == 1) {
    std::erase_if(candidates, std::not_fn(fits));
  }
}

/// [PG15 §10.3], from the second step on: one is left, or it is not clear which is meant.
void KeepBestMatches(Candidates& candidates, std::span<const Oid> given, const ObjectNames* names) {
  std::erase_if(candidates, [&](const Candidate& c) { return !MayBeGiven(given, c.types, names); });
  if (candidates.size() <= 1) return;
  std::vector<Oid> bases;
  if (std::ranges::any_of(given, IsDomain)) {
    for (const Oid type : given) bases.push_back(BaseType(type, names));
    given = bases;
  }
  KeepBest(candidates, [&](const Candidate& candidate) {
    int exact = 0;
    for (std::size_t i = 0; i < given.size(); ++i) {
      exact += given[i] != kUnknown && given[i] == candidate.types[i] ? 1 : 0;
    }
    return exact;
  });
  if (candidates.size() == 1) return;
  KeepBest(candidates, [&](const Candidate& candidate) {
    int good = 0;
    for (std::size_t i = 0; i < given.size(); ++i) {
      const Oid type = candidate.types[i];
      if (given[i] == kUnknown) continue;
      good += given[i] == type || (IsPreferred(type) && CategoryOf(type) == CategoryOf(given[i]));
    }
    return good;
  });
  if (candidates.size() == 1 || std::ranges::count(given, kUnknown) == 0) return;
  KeepByCategory(candidates, given);
  if (candidates.size() > 1) KeepByKnownType(candidates, given, names);
}

/// The same, but a user's cast makes no call ambiguous that has one meaning without it. The queries
/// of foreign keys rely on that.
void Select(Candidates& candidates, std::span<const Oid> given, const ObjectNames* names) {
  KeepBestMatches(candidates, given, names);
  const auto needs_users_cast = [&](const Candidate& candidate) {
    return !std::ranges::equal(given, candidate.types, [names](Oid from, Oid to) {
      return IsPolymorphic(to) || CanCast(from, to, CastContext::kImplicit, names);
    });
  };
  if (candidates.size() > 1 && !std::ranges::all_of(candidates, needs_users_cast))
    std::erase_if(candidates, needs_users_cast);
}

SqlResult<FunctionCall> Complete(Candidate candidate, std::span<const Oid> given,
                                 const ObjectNames* names) {
  FunctionCall call{.function = candidate.function, .aggregate = candidate.aggregate};
  const auto result = SettleTypes(given, candidate.types, candidate.result, names);
  if (!result) return std::unexpected(result.error());
  call.arguments = std::move(candidate.types);
  call.result = *result;
  call.gather_last = candidate.gathers;
  return call;
}

/// Overloads of format version 11 make some calls ambiguous that had one meaning before, such as
/// trunc('1.5'). Those keep it. `tied`: what Select has left of `all`.
std::optional<FunctionCall> ResolveAsVersion10(Candidates all, const Candidates& tied,
                                               std::span<const Oid> given,
                                               const ObjectNames* names) {
  const auto is_new = [](const Candidate& c) {
    return (c.function != nullptr ? c.function->since : c.aggregate->since) > kSinceBase;
  };
  if (std::ranges::none_of(tied, is_new)) return std::nullopt;
  std::erase_if(all, is_new);
  Select(all, given, names);
  if (all.size() != 1) return std::nullopt;
  SqlResult<FunctionCall> call = Complete(std::move(all[0]), given, names);
  return call ? std::optional(std::move(*call)) : std::nullopt;
}

std::optional<Candidate> CandidateOf(const Function& function, std::size_t count, bool gathered) {
  const std::span<const Oid> declared = function.arguments;
  Candidate candidate{.function = &function,
                      .types = {declared.begin(), declared.end()},
                      .result = function.result};
  if (function.variadic && !gathered) {
    if (count < declared.size()) return std::nullopt;
    const bool any = declared.back() == type_oid::kAny;
    candidate.types.resize(count, declared.back());
    if (!any) {
      const Oid element = ElementOf(declared.back());
      std::fill(candidate.types.begin() + std::ssize(declared) - 1, candidate.types.end(), element);
    }
    candidate.gathers = !any;
    candidate.variadic = true;
    return candidate;
  }
  if (count > declared.size() || count + function.defaults < declared.size()) return std::nullopt;
  candidate.types.resize(count);
  return candidate;
}

Candidates CandidatesOf(std::string_view name, std::size_t count, bool gathered) {
  Candidates candidates;
  for (const Function& function : FunctionsNamed(name)) {
    if (auto candidate = CandidateOf(function, count, gathered)) {
      candidates.push_back(std::move(*candidate));
    }
  }
  for (const Aggregate& aggregate : AggregatesNamed(name)) {
    const std::span<const Oid> types = aggregate.arguments;
    if (types.size() != count) continue;
    candidates.push_back({.aggregate = &aggregate,
                          .types = {types.begin(), types.end()},
                          .result = aggregate.result});
  }
  // Of two that take the same, the one that gathers nothing is meant.
  Candidates kept;
  for (const Candidate& candidate : candidates) {
    const auto is_better = [&](const Candidate& other) {
      return !other.variadic && other.types == candidate.types;
    };
    if (!candidate.variadic || std::ranges::none_of(candidates, is_better)) {
      kept.push_back(candidate);
    }
  }
  return kept;
}

std::string Shown(std::string_view name, std::span<const Oid> arguments) {
  std::string text = std::string(name) + "(";
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    if (i > 0) text += ", ";
    text += FormatType(arguments[i], -1);
  }
  return text + ")";
}

std::unexpected<SqlError> Explain(bool ambiguous, std::string_view what, std::string shown) {
  auto error =
      Refuse(ambiguous ? state::kAmbiguous : state::kNoFunction,
             fmt::format("{} {}: {}", what, ambiguous ? "is not unique" : "does not exist", shown));
  error.error().hint =
      ambiguous ? fmt::format(
                      "Could not choose a best candidate {}. You might need to add explicit type "
                      "casts.",
                      what)
                : fmt::format(
                      "No {} matches the given name and argument types. You might need to add "
                      "explicit type casts.",
                      what);
  return error;
}

/// A type's name before one argument asks for a cast, where that takes no function of its own.
bool IsCast(std::string_view name, std::span<const Oid> arguments) {
  if (arguments.size() != 1 || IsComposite(arguments[0])) return false;
  const Type* const type = FindType(name);
  if (type == nullptr || type->category == 'P') return false;
  if (arguments[0] == kUnknown) return true;
  const Pathway way = FindPathway(arguments[0], type->oid, CastContext::kExplicit);
  return way.kind == Pathway::Kind::kSame || way.kind == Pathway::Kind::kText;
}

}  // namespace

std::vector<std::size_t> BestCandidates(std::span<const std::vector<Oid>> candidates,
                                        std::span<const Oid> given, const ObjectNames* names) {
  Candidates all;
  for (const std::vector<Oid>& types : candidates)
    all.push_back({.types = types, .position = all.size()});
  Select(all, given, names);
  std::vector<std::size_t> out;
  out.reserve(all.size());
  for (const Candidate& candidate : all) out.push_back(candidate.position);
  return out;
}

SqlResult<FunctionCall> ResolveFunction(std::string_view name, std::span<const Oid> arguments,
                                        bool gathered, const ObjectNames* names) {
  Candidates candidates = CandidatesOf(name, arguments.size(), gathered);
  const auto exact = std::ranges::find_if(
      candidates, [&](const Candidate& c) { return std::ranges::equal(c.types, arguments); });
  if (exact != candidates.end()) return Complete(std::move(*exact), arguments, names);
  if (IsCast(name, arguments)) {
    const Oid type = FindType(name)->oid;
    return FunctionCall{
        .cast = true, .arguments = {arguments.begin(), arguments.end()}, .result = type};
  }
  // PostgreSQL takes this literal for a bit string, but stored definitions mean a bytea.
  if (name == "get_bit" && !arguments.empty() && arguments[0] == kUnknown) {
    if (auto call = ResolveAsVersion10(candidates, candidates, arguments, names))
      return std::move(*call);
  }
  Select(candidates, arguments, names);
  if (candidates.size() == 1) return Complete(std::move(candidates[0]), arguments, names);
  if (auto call = ResolveAsVersion10(CandidatesOf(name, arguments.size(), gathered), candidates,
                                     arguments, names))
    return std::move(*call);
  auto error = Explain(!candidates.empty(), "function", Shown(name, arguments));
  error.error().message = fmt::format("function {} {}", Shown(name, arguments),
                                      candidates.empty() ? "does not exist" : "is not unique");
  return error;
}

SqlResult<FunctionCall> ResolveOperator(std::string_view name, Oid left, Oid right,
                                        const ObjectNames* names) {
  const bool prefix = left == 0;
  std::vector<Oid> given = prefix ? std::vector{right} : std::vector{left, right};
  const auto candidate_of = [prefix](const Operator& row) -> Candidate {
    return {.function = FindFunction(row.function),
            .types = prefix ? std::vector{row.right} : std::vector{row.left, row.right},
            .result = row.result};
  };
  // First as if a literal were of the other's type.
  const Oid assumed_left = BaseType(!prefix && left == kUnknown ? right : left, names);
  const Oid assumed_right = BaseType(!prefix && right == kUnknown ? left : right, names);
  const std::span<const Operator> named = OperatorsNamed(name);
  for (const Operator& row : named) {
    if (row.left == assumed_left && row.right == assumed_right)
      return Complete(candidate_of(row), given, names);
  }
  const auto all = [&] {
    Candidates out;
    for (const Operator& row : named) {
      if ((row.left == 0) == prefix) out.push_back(candidate_of(row));
    }
    return out;
  };
  Candidates candidates = all();
  Select(candidates, given, names);
  if (candidates.size() == 1) return Complete(std::move(candidates[0]), given, names);
  if (auto call = ResolveAsVersion10(all(), candidates, given, names)) return std::move(*call);
  const std::string shown =
      prefix ? fmt::format("{} {}", name, FormatType(right, -1))
             : fmt::format("{} {} {}", FormatType(left, -1), name, FormatType(right, -1));
  return Explain(!candidates.empty(), "operator", shown);
}

}  // namespace coterie::sql
