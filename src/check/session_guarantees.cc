#include "check/session_guarantees.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "check/register_history.h"

namespace coterie::check {
namespace {

constexpr std::size_t kNone = RegisterHistory::kNone;

/// A set of writes.
class Writes {
 public:
  explicit Writes(std::size_t all) : bits_((all + 63) / 64) {}
  bool Has(std::size_t write) const { return (bits_[write / 64] >> write % 64 & 1) != 0; }
  void Add(std::size_t write) { bits_[write / 64] |= std::uint64_t{1} << write % 64; }
  /// Whether it had not all of them.
  bool Join(const Writes& other) {
    std::uint64_t more = 0;
    for (std::size_t i = 0; i < bits_.size(); ++i) {
      more |= other.bits_[i] & ~bits_[i];
      bits_[i] |= other.bits_[i];
    }
    return more != 0;
  }

 private:
  std::vector<std::uint64_t> bits_;
};

/// What each read must see at least, and which writes must come before which.
class Judge {
 public:
  Judge(const History& history, const RegisterHistory& registers, std::uint8_t guarantees)
      : history_(history),
        registers_(registers),
        guarantees_(guarantees),
        brings_(registers.writes.size(), Writes(registers.writes.size())),
        before_(registers.writes.size()),
        seen_too_early_(registers.writes.size()) {
    for (std::size_t write = 0; write < brings_.size(); ++write) brings_[write].Add(write);
    for (const auto& session : registers.sessions) {
      seen_.emplace_back(session.size(), Writes(registers.writes.size()));
    }
  }

  Verdict Run() {
    while (Spread()) {
    }
    for (std::size_t session = 0; session < registers_.sessions.size(); ++session) {
      std::string why = OrderBy(session);
      if (!why.empty()) return Verdict::Violation(std::move(why));
    }
    std::string circle = FindCircle();
    if (!circle.empty()) return Verdict::Violation(std::move(circle));
    return {.checked = registers_.operations};
  }

 private:
  bool Asks(Guarantees guarantee) const { return (guarantees_ & guarantee) != 0; }

  /// One round over all sessions: what they see, and what seeing one of their writes brings along.
  bool Spread() {
    bool more = false;
    for (std::size_t session = 0; session < registers_.sessions.size(); ++session) {
      Writes read(registers_.writes.size()), written(registers_.writes.size());
      const auto& accesses = registers_.sessions[session];
      for (std::size_t place = 0; place <= accesses.size(); ++place) {
        more |= BringUnsure(session, place, written, read);
        if (place == accesses.size()) break;
        const RegisterHistory::Access& access = accesses[place];
        if (!access.reads) {
          more |= Bring(access.write, written, read);
          written.Join(brings_[access.write]);
          continue;
        }
        Writes& seen = seen_[session][place];
        if (access.write != kNone) more |= seen.Join(brings_[access.write]);
        if (Asks(kReadYourWrites)) more |= seen.Join(written);
        if (Asks(kMonotonicReads)) more |= seen.Join(read);
        read.Join(seen);
      }
    }
    return more;
  }

  /// Whoever sees the write sees these as well.
  bool Bring(std::size_t write, const Writes& written, const Writes& read) {
    bool more = false;
    if (Asks(kMonotonicWrites)) more |= brings_[write].Join(written);
    if (!Asks(kWritesFollowReads)) return more;
    if (read.Has(write)) seen_too_early_[write] = true;
    return brings_[write].Join(read) || more;
  }

  /// Writes of unknown outcome that began there and happened: they are in no session's order.
  bool BringUnsure(std::size_t session, std::size_t place, const Writes& written,
                   const Writes& read) {
    bool more = false;
    for (std::size_t write = 0; write < registers_.writes.size(); ++write) {
      const RegisterHistory::Write& w = registers_.writes[write];
      if (!w.sure && w.session == session && w.place == place) more |= Bring(write, written, read);
    }
    return more;
  }

  /// The order that the reads of a session, and its own writes, ask for. "": no read is impossible
  /// by itself.
  std::string OrderBy(std::size_t session) {
    const auto& accesses = registers_.sessions[session];
    for (std::size_t place = 0; place < accesses.size(); ++place) {
      const RegisterHistory::Access& access = accesses[place];
      if (!access.reads) continue;
      for (std::size_t write = 0; write < registers_.writes.size(); ++write) {
        const bool same_key = registers_.writes[write].key == access.key;
        if (!same_key || write == access.write || !seen_[session][place].Has(write)) continue;
        if (access.write == kNone) {
          return fmt::format("{}\n  shows nothing, and must show\n  {}", TextOf(access.operation),
                             TextOf(registers_.writes[write].operation));
        }
        before_[access.write].emplace_back(write, access.operation);
      }
    }
    return "";
  }

  /// What a write brings along came before it, as far as a guarantee says so; its own operation is
  /// the reason.
  void OrderByBringing() {
    for (std::size_t write = 0; write < before_.size(); ++write) {
      for (std::size_t other = 0; other < before_.size(); ++other) {
        if (other == write ? seen_too_early_[write] : brings_[write].Has(other)) {
          before_[write].emplace_back(other, registers_.writes[write].operation);
        }
      }
    }
  }

  /// Going back to the session's previous write of the key is enough, since the order is
  /// transitive.
  void OrderWithinSessions() {
    for (std::size_t write = 0; write < before_.size(); ++write) {
      const RegisterHistory::Write& w = registers_.writes[write];
      for (std::size_t place = w.place; place-- > 0;) {
        const RegisterHistory::Access& access = registers_.sessions[w.session][place];
        if (access.key != w.key || access.write == kNone) continue;
        before_[write].emplace_back(access.write, access.operation);
        if (!access.reads) break;
      }
    }
  }

  /// A circle of writes each of which must come before the next; "": there is none.
  std::string FindCircle() {
    OrderByBringing();
    if (Asks(kOrderedWrites)) OrderWithinSessions();
    enum class Mark : std::uint8_t { kNew, kOpen, kDone };
    std::vector<Mark> marks(before_.size());
    std::vector<std::pair<std::size_t, std::size_t>> path;  // a write, and how many were looked at
    for (std::size_t first = 0; first < before_.size(); ++first) {
      if (marks[first] != Mark::kNew) continue;
      path.emplace_back(first, 0);
      marks[first] = Mark::kOpen;
      while (!path.empty()) {
        const std::size_t write = path.back().first;
        if (path.back().second == before_[write].size()) {
          marks[write] = Mark::kDone;
          path.pop_back();
          continue;
        }
        const std::size_t next = before_[write][path.back().second++].first;
        if (marks[next] == Mark::kOpen) return CircleText(path, next);
        if (marks[next] == Mark::kDone) continue;
        marks[next] = Mark::kOpen;
        path.emplace_back(next, 0);
      }
    }
    return "";
  }

  std::string CircleText(const std::vector<std::pair<std::size_t, std::size_t>>& path,
                         std::size_t end) const {
    std::string text = "no order of the writes explains all answers:";
    bool inside = false;
    for (const auto& [write, looked_at] : path) {
      inside = inside || write == end;
      if (!inside) continue;
      const auto& [other, reason] = before_[write][looked_at - 1];
      text += fmt::format("\n  {}\n    comes after {}\n    because of {}",
                          TextOf(registers_.writes[write].operation),
                          TextOf(registers_.writes[other].operation), TextOf(reason));
    }
    return text;
  }

  std::string TextOf(std::size_t operation) const {
    return Describe(history_.operations[operation]);
  }

  const History& history_;
  const RegisterHistory& registers_;
  const std::uint8_t guarantees_;
  std::vector<Writes> brings_;             // of each write: what whoever sees it sees, itself too
  std::vector<std::vector<Writes>> seen_;  // of each read, by session and place
  /// Of each write: those that come before it, and the operation that says so.
  std::vector<std::vector<std::pair<std::size_t, std::size_t>>> before_;
  std::vector<bool> seen_too_early_;  // of each write: by its own session, before it began
};

}  // namespace

Verdict CheckGuarantees(const History& history, std::uint8_t guarantees) {
  Verdict verdict;
  const auto registers = RegistersOf(history, &verdict);
  if (!registers) return verdict;
  return Judge(history, *registers, guarantees).Run();
}

}  // namespace coterie::check
