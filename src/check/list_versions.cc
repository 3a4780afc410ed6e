#include "check/list_versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::check {

ListEvidence::ListEvidence(const Trace& calls) : trace(calls), graph(calls.size()) {
  for (std::uint32_t call = 0; call < calls.size(); ++call) {
    for (const Action& action : calls[call].actions) {
      if (action.f == "read" && action.position) snapshots.emplace_back(call, *action.position);
    }
  }
  std::ranges::sort(snapshots);
  snapshots.erase(std::ranges::unique(snapshots).begin(), snapshots.end());
  if (!snapshots.empty()) commit_order.emplace(calls.size() + snapshots.size());
}

void ListEvidence::Add(Anomaly anomaly) {
  constexpr std::ptrdiff_t kPerKindMax = 2;
  if (std::ranges::count(findings.anomalies, anomaly.kind, &Anomaly::kind) < kPerKindMax)
    findings.Add(std::move(anomaly));
}

void ListEvidence::Add(std::string kind, ActionRef from, std::string label, ActionRef to,
                       std::string explanation) {
  Anomaly anomaly{.kind = std::move(kind), .explanation = explanation, .calls = {from.call}};
  if (from.call != to.call) {
    anomaly.calls.push_back(to.call);
    anomaly.edges.push_back({from.call, to.call, std::move(label), std::move(explanation)});
  }
  Add(std::move(anomaly));
}

void ListVersions::Check(std::span<const ActionRef> uses, const ListAppendRules& rules,
                         ListEvidence* evidence) {
  ListVersions versions(evidence->At(uses.front()).key, rules, *evidence);
  while (!uses.empty()) {
    std::size_t count = 1;
    while (count < uses.size() && uses[count].call == uses.front().call) ++count;
    if (!versions.AddTransaction(uses.first(count))) return;
    uses = uses.subspan(count);
  }
  versions.CheckReads();
}

bool ListVersions::AddTransaction(std::span<const ActionRef> uses) {
  const std::size_t first_append = appends_.size();
  const std::size_t first_read = reads_.size();
  for (const ActionRef at : uses) {
    const Action& action = evidence_.At(at);
    if (action.f == "read") {
      AddRead(at, std::span(appends_).subspan(first_append), first_read);
      continue;
    }
    const std::int64_t element = action.value.value_or(kForeignValue);
    if (!by_element_.emplace(element, appends_.size()).second) {
      evidence_.findings.undecided =
          fmt::format("Several calls append {} to {}; elements must be unique.", element, key_);
      return false;
    }
    appends_.push_back({.at = at, .element = element, .first = appends_.size() == first_append});
  }
  if (appends_.size() == first_append) return true;
  appends_.back().last = true;
  for (Read& read : std::span(reads_).subspan(first_read)) read.own = first_append;
  return true;
}

void ListVersions::AddRead(ActionRef at, std::span<const Append> own, std::size_t earlier_reads) {
  const std::span<const std::int64_t> list = evidence_.At(at).values;
  if (list.size() < own.size() ||
      !std::ranges::equal(list.last(own.size()), own, {}, {}, &Append::element)) {
    evidence_.Add("internal", at, "", at,
                  fmt::format("#{} appended {} to {}, but the list that it then read does not end "
                              "with its own elements.",
                              at.call, own.back().element, key_));
    return;
  }
  const std::size_t others = list.size() - own.size();
  if (rules_.repeatable_reads && reads_.size() > earlier_reads &&
      !std::ranges::equal(list.first(others), reads_.back().list.first(reads_.back().others))) {
    evidence_.Add("internal", at, "", at,
                  fmt::format("#{} read {} twice, and saw different elements of other transactions "
                              "(a non-repeatable read).",
                              at.call, key_));
  }
  reads_.push_back({.at = at, .list = list, .others = others});
}

void ListVersions::CheckReads() {
  if (reads_.empty()) {
    CheckFinalRead();
    return;
  }
  const Read& longest =
      *std::ranges::max_element(reads_, {}, [](const Read& read) { return read.list.size(); });
  // What holds for a list also holds for its prefixes.
  std::vector<const Read*> distinct{&longest};
  for (const Read& read : reads_) {
    if (!std::ranges::equal(read.list, longest.list.first(read.list.size())))
      distinct.push_back(&read);
  }
  if (!std::ranges::all_of(distinct, [&](const Read* read) { return CheckElements(*read); }) ||
      !CheckFinalRead() ||
      !std::ranges::all_of(distinct,
                           [&](const Read* read) { return CheckOrderWithinTransactions(*read); }) ||
      !std::ranges::all_of(reads_, [&](const Read& read) { return CheckLastElement(read); }) ||
      rules_.may_lose_writes)
    return;
  if (distinct.size() > 1) {
    ReportDisagreement(*distinct[1], longest);
    return;
  }
  InferOrder(longest);
  CheckLengths(longest);
  const bool strict = rules_.real_time == RealTime::kStrict && rules_.level == Level::kSerializable;
  if (rules_.real_time != RealTime::kIgnored && !strict) CheckRealTime();
  AddDependencies();
}

bool ListVersions::CheckElements(const Read& read) {
  ++scans_;
  for (const std::int64_t element : read.list) {
    if (!by_element_.contains(element)) {
      evidence_.Add("garbage", read.at, "", read.at,
                    fmt::format("#{} read {} in {}, which no transaction appended.", read.at.call,
                                element, key_));
      return false;
    }
    Append& append = AppendOf(element);
    if (std::exchange(append.mark, scans_) == scans_) {
      evidence_.Add("duplicate", append.at, "twice in", read.at,
                    fmt::format("#{} appended {} to {} once, but #{} read it twice.",
                                append.at.call, element, key_, read.at.call));
      return false;
    }
    if (CallOf(append.at).outcome == Call::Outcome::kFailed) {
      evidence_.Add("G1a", append.at, "wr", read.at,
                    fmt::format("#{} read {} in {}, which the aborted #{} appended (an aborted "
                                "read).",
                                read.at.call, element, key_, append.at.call));
      return false;
    }
  }
  return true;
}

bool ListVersions::CheckFinalRead() {
  const bool uncertain = std::ranges::any_of(appends_, [&](const Append& append) {
    return CallOf(append.at).outcome == Call::Outcome::kUnknown;
  });
  // A final read is repeated while a replica catches up, so the longest one counts.
  const Read* final_read = nullptr;
  for (const Read& read : reads_) {
    if (CallOf(read.at).final) {
      if (final_read == nullptr || read.list.size() >= final_read->list.size()) final_read = &read;
    } else if (uncertain) {
      for (const std::int64_t element : read.list) {
        const ActionRef writer = AppendOf(element).at;
        if (!CallOf(writer).ok()) evidence_.witnesses.try_emplace(writer.call, read.at);
      }
    }
  }
  ++scans_;
  if (final_read != nullptr) {
    for (const std::int64_t element : final_read->list) AppendOf(element).mark = scans_;
  }
  bool unverified = false;
  for (const Append& append : appends_) {
    const Call& writer = CallOf(append.at);
    if (append.mark == scans_ || writer.outcome == Call::Outcome::kFailed) continue;
    if (final_read == nullptr ||
        (writer.ok() && writer.return_ns >= CallOf(final_read->at).invoke_ns)) {
      unverified = unverified || writer.ok();
    } else if (!rules_.may_lose_writes && !writer.ok()) {
      evidence_.absent.emplace_back(append.at, final_read->at);
    } else if (!rules_.may_lose_writes) {
      evidence_.Add("lost", append.at, "missing from", final_read->at,
                    fmt::format("#{} appended {} to {} and committed, but the final read #{} lacks "
                                "it.",
                                append.at.call, append.element, key_, final_read->at.call));
      return false;
    }
  }
  evidence_.keys_without_final_read += unverified ? 1 : 0;
  return true;
}

bool ListVersions::CheckOrderWithinTransactions(const Read& read) {
  ++scans_;
  for (const std::int64_t element : read.list) {
    const std::size_t index = by_element_.at(element);
    Append& append = appends_[index];
    append.mark = scans_;
    if (append.first || appends_[index - 1].mark == scans_) continue;
    const std::int64_t earlier = appends_[index - 1].element;
    const bool present = std::ranges::count(read.list, earlier) > 0;
    evidence_.Add(present ? "reordered" : "G1b", append.at, "wr", read.at,
                  fmt::format("#{} appended {} and then {} to {}, but #{} read {}.", append.at.call,
                              earlier, element, key_, read.at.call,
                              present ? "them in the other order" : "only the second"));
    return false;
  }
  return true;
}

bool ListVersions::CheckLastElement(const Read& read) {
  if (read.others == 0) return true;
  const Append& append = AppendOf(read.list[read.others - 1]);
  if (append.at.call == read.at.call) {
    evidence_.Add("internal", read.at, "", read.at,
                  fmt::format("#{} read {} in {} before it appended it.", read.at.call,
                              append.element, key_));
    return false;
  }
  if (append.last) return true;
  evidence_.Add("G1b", append.at, "wr", read.at,
                fmt::format("#{} read {} up to {}, which is not the last element that #{} appended "
                            "to it (an intermediate read).",
                            read.at.call, key_, append.element, append.at.call));
  return false;
}

void ListVersions::ReportDisagreement(const Read& one, const Read& other) {
  const auto [here, there] = std::ranges::mismatch(one.list, other.list);
  const bool swapped =
      std::ranges::count(one.list, *there) > 0 && std::ranges::count(other.list, *here) > 0;
  evidence_.Add(
      swapped ? "reordered" : "incompatible-order", one.at, "contradicts", other.at,
      fmt::format("At position {} of {}, #{} read {} and #{} read {}.",
                  (here - one.list.begin()) + 1, key_, one.at.call, *here, other.at.call, *there));
}

void ListVersions::InferOrder(const Read& longest) {
  const auto extend = [&](std::size_t index) {
    appends_[index].ordered = true;
    order_.push_back(&appends_[index]);
  };
  const auto finish_transaction = [&](std::size_t index) {
    while (!appends_[index].last) extend(++index);
  };
  for (const std::int64_t element : longest.list) extend(by_element_.at(element));
  if (!order_.empty()) finish_transaction(by_element_.at(longest.list.back()));
  // A transaction that read the whole list wrote its next version.
  for (const Read& read : reads_) {
    if (!rules_.repeatable_reads || read.others != order_.size() || !read.own) continue;
    if (appends_[*read.own].ordered) continue;
    extend(*read.own);
    finish_transaction(*read.own);
  }
  for (const Append& append : appends_) {
    if (!append.ordered && CallOf(append.at).outcome != Call::Outcome::kFailed)
      unread_.push_back(&append);
  }
}

void ListVersions::CheckRealTime() {
  const auto acknowledged = [&](const Append* append) {
    return append != nullptr && CallOf(append->at).ok() ? CallOf(append->at).return_ns : kNever;
  };
  // Of the appends from each position on, the one that was acknowledged first.
  std::vector<const Append*> earliest(order_.size() + 1);
  if (!unread_.empty()) earliest.back() = std::ranges::min(unread_, {}, acknowledged);
  for (std::size_t i = order_.size(); i-- > 0;)
    earliest[i] = std::ranges::min(order_[i], earliest[i + 1], {}, acknowledged);
  for (const Read& read : reads_) {
    const Append* const missed = earliest[read.others];
    if (acknowledged(missed) >= CallOf(read.at).invoke_ns) continue;
    evidence_.Add("stale", missed->at, "missing from", read.at,
                  fmt::format("#{0} appended {1} to {2} and committed before #{3} began, but #{3} "
                              "read {2} without it.",
                              missed->at.call, missed->element, key_, read.at.call));
    return;
  }
  for (std::size_t i = 0; i < order_.size(); ++i) {
    const Append* const passed = earliest[i + 1];
    if (acknowledged(passed) >= CallOf(order_[i]->at).invoke_ns) continue;
    evidence_.Add("reordered", passed->at, "rt", order_[i]->at,
                  fmt::format("#{0} appended {1} to {2} and committed before #{3} began, but {4}, "
                              "which #{3} appended, precedes it in the list.",
                              passed->at.call, passed->element, key_, order_[i]->at.call,
                              order_[i]->element));
    return;
  }
}

void ListVersions::CheckLengths(const Read& longest) {
  for (std::int64_t length = 0; const std::int64_t element : longest.list) {
    const ActionRef append = AppendOf(element).at;
    ++length;
    const std::int64_t replied = evidence_.At(append).position.value_or(length);
    if (replied == length || !CallOf(append).ok()) continue;
    evidence_.Add(
        kWrongReply, append, "contradicts", longest.at,
        fmt::format("#{} appended {} to {} and got the length {}, but #{} read it at position {}.",
                    append.call, element, key_, replied, longest.at.call, length));
    return;
  }
}

// A call of unknown outcome whose elements were never read gets no outgoing edge, so it is in no
// cycle, and it does not matter whether it committed.
ActionRef ListVersions::AddWriteOrder(Dependencies& graph) const {
  using enum Dependency;
  for (std::size_t i = 1; i < order_.size(); ++i)
    graph.Add(order_[i - 1]->at, order_[i]->at, kWrite);
  const ActionRef unread = unread_.empty() ? ActionRef{} : graph.AddJunction();
  for (const Append* append : unread_) {
    if (!order_.empty()) graph.Add(order_.back()->at, append->at, kWrite);
    graph.Add(unread, append->at, kMiss);
  }
  return unread;
}

void ListVersions::AddReadOrder(Dependencies& graph, const Read& read, ActionRef unread) const {
  using enum Dependency;
  if (read.others > 0) graph.Add(order_[read.others - 1]->at, read.at, kRead);
  if (read.others < order_.size()) {
    graph.Add(read.at, order_[read.others]->at, kMiss);
  } else if (!unread_.empty() && !read.own) {
    graph.Add(read.at, unread, kMiss);
  }
}

void ListVersions::AddDependencies() {
  ActionRef unread = AddWriteOrder(evidence_.graph);
  for (const Read& read : reads_) AddReadOrder(evidence_.graph, read, unread);
  if (!evidence_.commit_order) return;
  unread = AddWriteOrder(*evidence_.commit_order);
  for (Read read : reads_) {
    const std::optional<std::int64_t> position = evidence_.At(read.at).position;
    if (!position) continue;
    const auto snapshot = std::ranges::lower_bound(evidence_.snapshots,
                                                   ListEvidence::Snapshot(read.at.call, *position));
    read.at.call = static_cast<std::uint32_t>(std::ssize(evidence_.trace) +
                                              (snapshot - evidence_.snapshots.begin()));
    AddReadOrder(*evidence_.commit_order, read, unread);
  }
}

}  // namespace coterie::check
