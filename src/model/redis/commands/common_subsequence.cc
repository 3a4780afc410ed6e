// LCS.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

struct Request {
  bool length = false, indices = false, with_lengths = false;
  std::int64_t least = 0;  ///< matches that are shorter are not told
};

std::optional<Request> Parse(const Call& call) {
  Request request;
  for (std::size_t i = 3; i < call.size(); ++i) {
    if (IsWord(call[i], "idx")) {
      request.indices = true;
    } else if (IsWord(call[i], "len")) {
      request.length = true;
    } else if (IsWord(call[i], "withmatchlen")) {
      request.with_lengths = true;
    } else if (IsWord(call[i], "minmatchlen") && i + 1 < call.size()) {
      const auto least = ParseInteger(call[++i]);
      if (!least) return call.NotInteger(), std::nullopt;
      request.least = *least;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  if (!request.length || !request.indices) return request;
  call.reply.Error("ERR If you want both the length and indexes, please just use IDX.");
  return std::nullopt;
}

/// How long the longest common subsequences of all beginnings of two strings are.
class Lengths {
 public:
  /// So many take some 20 ms. The shorter string has 4096 bytes at most then.
  static constexpr std::size_t kCellsMax = std::size_t{16} << 20;

  Lengths(std::string_view a, std::string_view b)
      : row_(b.size() + 1), cells_((a.size() + 1) * row_) {
    for (std::size_t i = 1; i <= a.size(); ++i) {
      for (std::size_t j = 1; j <= b.size(); ++j) {
        const std::uint16_t longer = std::max(At(i - 1, j), At(i, j - 1));
        cells_[i * row_ + j] =
            a[i - 1] == b[j - 1] ? static_cast<std::uint16_t>(At(i - 1, j - 1) + 1) : longer;
      }
    }
  }
  std::uint16_t At(std::size_t i, std::size_t j) const { return cells_[i * row_ + j]; }

 private:
  const std::size_t row_;
  std::vector<std::uint16_t> cells_;
};

/// Bytes that follow each other in both strings.
struct Match {
  std::size_t a = 0, b = 0, size = 0;
};

/// The matches of one longest subsequence, the last first, as Redis chooses it.
std::vector<Match> MatchesOf(std::string_view a, std::string_view b, const Lengths& lengths) {
  std::vector<Match> out;
  bool open = false;
  for (std::size_t i = a.size(), j = b.size(); i > 0 && j > 0;) {
    if (a[i - 1] != b[j - 1]) {
      (lengths.At(i - 1, j) > lengths.At(i, j - 1) ? i : j) -= 1;
      open = false;
      continue;
    }
    --i, --j;
    if (open) {
      out.back() = {i, j, out.back().size + 1};
    } else {
      out.push_back({i, j, 1});
    }
    open = true;
  }
  return out;
}

void ReplyMatches(const Call& call, const Request& request, std::vector<Match> matches,
                  std::size_t length) {
  std::erase_if(matches, [&](const Match& match) {
    return static_cast<std::int64_t>(match.size) < request.least;
  });
  call.reply.Map(2);
  call.reply.Bulk("matches");
  call.reply.Array(matches.size());
  for (const Match& match : matches) {
    call.reply.Array(request.with_lengths ? 3 : 2);
    for (const std::size_t first : {match.a, match.b}) {
      call.reply.Array(2);
      call.reply.Integer(static_cast<std::int64_t>(first));
      call.reply.Integer(static_cast<std::int64_t>(first + match.size - 1));
    }
    if (request.with_lengths) call.reply.Integer(static_cast<std::int64_t>(match.size));
  }
  call.reply.Bulk("len");
  call.reply.Integer(static_cast<std::int64_t>(length));
}

void Lcs(const Call& call) {
  for (const std::size_t i : {1, 2}) {
    const auto& object = call.view.Find(call[i]);
    if (object.type == ObjectType::kNone || object.type == ObjectType::kString) continue;
    return call.reply.Error("ERR The specified keys must contain string values");
  }
  const std::string_view a = call.view.BytesOf(call[1]), b = call.view.BytesOf(call[2]);
  const auto request = Parse(call);
  if (!request) return;
  if ((a.size() + 1) * (b.size() + 1) > Lengths::kCellsMax) {
    return call.reply.Error(Error{ErrorCode::kTooLarge, Outcome::kNotApplied,
                                  "LCS of strings whose lengths multiplied are over 16 million"});
  }
  const Lengths lengths(a, b);
  const std::size_t length = lengths.At(a.size(), b.size());
  call.objects().kv().AddWork(a.size() * b.size() / 1024);
  if (request->length) return call.reply.Integer(static_cast<std::int64_t>(length));
  const auto matches = MatchesOf(a, b, lengths);
  if (request->indices) return ReplyMatches(call, *request, matches, length);
  std::string common;
  for (auto match = matches.rbegin(); match != matches.rend(); ++match) {
    common.append(a, match->a, match->size);
  }
  call.reply.Bulk(common);
}

}  // namespace

Handler SubsequenceHandler(CommandId id) { return id == CommandId::kLcs ? Lcs : nullptr; }

}  // namespace coterie::redis::ordered
