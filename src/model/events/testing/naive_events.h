#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/events.pb.h"

namespace coterie::events::testing {

/// Events as one list that is searched from end to end.
class NaiveEvents {
 public:
  struct One {
    std::string stream;
    std::int64_t revision;
    std::string id;
    std::string type;
    std::string correlation;
    std::uint64_t at_ms;
  };
  struct Stream {
    std::int64_t next = 0;
    std::int64_t first = 0;
    std::int64_t born = 0;
    bool deleted = false;
    bool tombstone = false;
    Limits limits{};
    std::string snapshot{};  // its id
    std::int64_t snapshot_of = -1;
  };
  struct Answer {
    bool refused = false;
    std::vector<std::int64_t> revisions;
    std::uint64_t position = 0;
  };

  bool Fits(const std::string& name, std::int64_t expected) {
    const Stream& stream = streams[name];
    const bool there = stream.next > 0 && !stream.deleted;
    if (stream.tombstone) return false;
    if (expected == -2) return true;
    if (expected == -4) return there;
    return expected == -1 ? !there : stream.next - 1 == expected;
  }

  Answer Append(const events::Append& append, std::uint64_t now_ms) {
    Answer answer;
    int repeated = 0;
    for (const Write& write : append.writes()) {
      const auto at = FindRepeated(write);
      if (at && *at >= 0) {
        ++repeated;
        answer.revisions.push_back(*at + write.events_size() - 1);
        answer.position = PositionOf(write.stream(), answer.revisions.back());
      } else if (at || !Fits(write.stream(), write.expected())) {
        return {.refused = true, .revisions = {}};
      }
    }
    if (repeated == append.writes_size()) return answer;
    if (repeated > 0) return {.refused = true, .revisions = {}};
    for (const Check& check : append.checks()) {
      if (!Fits(check.stream(), check.expected())) return {.refused = true, .revisions = {}};
    }
    newest_ms = std::max(newest_ms, now_ms);
    for (const Write& write : append.writes()) {
      Stream& stream = streams[write.stream()];
      for (const NewEvent& event : write.events()) {
        if (stream.deleted) stream.born = stream.next;
        stream.deleted = false;
        log.push_back({write.stream(), stream.next++, event.id(), event.type(), event.correlation(),
                       newest_ms});
      }
      if (write.has_limits() || write.removal() != Write::NOTHING) {
        Stream& about = streams[write.stream().substr(2)];
        if (write.has_limits()) about.limits = write.limits();
        if (write.removal() != Write::NOTHING) {
          about.deleted = true;
          about.snapshot.clear();
          about.snapshot_of = -1;
        }
        if (write.removal() == Write::TOMBSTONE) about.tombstone = true;
        LetGo(about);
      }
      LetGo(stream);
      answer.revisions.push_back(stream.next - 1);
    }
    answer.position = log.size();
    return answer;
  }

  /// False: it is refused.
  bool KeepSnapshot(const Write& write) {
    Stream& stream = streams[write.stream()];
    const std::int64_t revision = write.expected();
    if (stream.deleted || revision < stream.born || revision >= stream.next) return false;
    if (revision < stream.snapshot_of) return true;
    stream.snapshot = write.events(0).id();
    stream.snapshot_of = revision;
    return true;
  }

  static void LetGo(Stream& stream) {
    const auto limit = [](std::uint64_t n) { return static_cast<std::int64_t>(n); };
    if (stream.deleted) stream.first = stream.next;
    stream.first =
        std::max(stream.first, std::min(limit(stream.limits.truncate_before()), stream.next));
    if (stream.limits.max_count() > 0) {
      stream.first = std::max(stream.first, stream.next - limit(stream.limits.max_count()));
    }
  }

  bool IsThere(std::uint64_t position) {
    const One& one = log[position - 1];
    return one.revision >= streams[one.stream].first;
  }
  /// Whether that is in what is read as `name`: a stream, an index, or everything.
  static bool IsIn(const One& one, std::string_view name) {
    if (name.empty() || one.stream == name) return true;
    if (name.starts_with("$ce-")) {
      const std::size_t dash = one.stream.find('-');
      return dash != std::string::npos && one.stream[0] != '$' &&
             one.stream.substr(0, dash) == name.substr(4);
    }
    if (name.starts_with("$et-")) return one.type[0] != '$' && one.type == name.substr(4);
    return name.starts_with("$bc-") && !one.correlation.empty() &&
           one.correlation == name.substr(4);
  }

  std::uint64_t PositionOf(const std::string& stream, std::int64_t revision) const {
    for (std::size_t i = log.size(); i > 0; --i) {
      if (log[i - 1].stream == stream && log[i - 1].revision == revision) return i;
    }
    return 0;
  }

  std::vector<One> log;
  std::map<std::string, Stream> streams;
  std::uint64_t newest_ms = 0;

 private:
  /// -1: some of it is there.
  std::optional<std::int64_t> FindRepeated(const Write& write) {
    const Stream& stream = streams[write.stream()];
    const std::int64_t expected = write.expected();
    if (expected >= -1 && Fits(write.stream(), expected)) return std::nullopt;
    std::vector<const One*> own;
    for (const One& one : log) {
      if (one.stream == write.stream()) own.push_back(&one);
    }
    std::int64_t at = std::ssize(own) - 1;
    const auto has = [&](std::int64_t revision, int event) {
      return revision < std::ssize(own) &&
             own[static_cast<std::size_t>(revision)]->id == write.events(event).id();
    };
    while (at >= stream.first && !has(at, 0)) --at;
    if (at < stream.first) return std::nullopt;
    const bool then = expected <= -2 || at == expected + 1 || (expected == -1 && at == stream.born);
    if (!then) return std::nullopt;
    for (int i = 1; i < write.events_size(); ++i) {
      if (!has(at + i, i)) return -1;
    }
    return at;
  }
};

}  // namespace coterie::events::testing
