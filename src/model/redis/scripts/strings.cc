// string.find, match, gmatch, gsub and rep [Lua §5.4], with their work charged to the script.
#include <algorithm>
#include <cstring>
#include <optional>
#include <string>

#include "model/redis/scripts/machine.h"
#include "model/redis/scripts/pattern.h"

namespace coterie::redis::scripts {
namespace {

constexpr std::uint64_t kBytesOfStep = 16;

/// In Lua 5.1 a pattern ends at its first zero byte.
std::string_view PatternSource(lua_State* lua, int index) { return luaL_checkstring(lua, index); }

/// The offset that the optional position argument means; negative positions count from the end.
std::size_t StartOffset(lua_State* lua, std::string_view subject) {
  const lua_Integer position = luaL_optinteger(lua, 3, 1), size = std::ssize(subject);
  const lua_Integer offset = position < 0 ? size + position : position - 1;
  return static_cast<std::size_t>(std::clamp<lua_Integer>(offset, 0, size));
}

/// Where the search for the next match begins. An empty match must not be found again.
std::size_t OffsetAfter(Pattern::Span match) { return std::max(match.end, match.begin + 1); }

int PushMatch(const Pattern& pattern) {
  return pattern.PushCaptures(std::max(pattern.captures(), 1));
}

int PushNoMatch(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

int PushPositions(lua_State* lua, Pattern::Span match) {
  lua_pushinteger(lua, static_cast<lua_Integer>(match.begin + 1));
  lua_pushinteger(lua, static_cast<lua_Integer>(match.end));
  return 2;
}

int Find(lua_State* lua) {
  const std::string_view subject = TextAt(lua, 1), needle = TextAt(lua, 2);
  const std::string_view source = PatternSource(lua, 2);
  const std::size_t from = StartOffset(lua, subject);
  if (lua_toboolean(lua, 4) == 0 && source.find_first_of("$%(*+-.?[^") != source.npos) {
    Pattern pattern(lua, subject, source, Pattern::Caret::kAnchor);
    const auto match = pattern.Search(from);
    if (!match) return PushNoMatch(lua);
    PushPositions(lua, *match);
    return 2 + pattern.PushCaptures(pattern.captures());
  }
  Take(lua, (subject.size() - from) / kBytesOfStep);
  // Not string_view::find: its time may be the product of both sizes.
  const auto* const found = static_cast<const char*>(
      ::memmem(subject.data() + from, subject.size() - from, needle.data(), needle.size()));
  if (found == nullptr) return PushNoMatch(lua);
  const auto begin = static_cast<std::size_t>(found - subject.data());
  return PushPositions(lua, {begin, begin + needle.size()});
}

int MatchOnce(lua_State* lua) {
  const std::string_view subject = TextAt(lua, 1);
  Pattern pattern(lua, subject, PatternSource(lua, 2), Pattern::Caret::kAnchor);
  return pattern.Search(StartOffset(lua, subject)) ? PushMatch(pattern) : PushNoMatch(lua);
}

/// The iterator of gmatch. Upvalues: the subject, the pattern, the offset to search from.
int MatchNext(lua_State* lua) {
  Pattern pattern(lua, TextAt(lua, lua_upvalueindex(1)), PatternSource(lua, lua_upvalueindex(2)),
                  Pattern::Caret::kLiteral);
  const auto match =
      pattern.Search(static_cast<std::size_t>(lua_tointeger(lua, lua_upvalueindex(3))));
  if (!match) return 0;
  lua_pushinteger(lua, static_cast<lua_Integer>(OffsetAfter(*match)));
  lua_replace(lua, lua_upvalueindex(3));
  return PushMatch(pattern);
}

int MatchAll(lua_State* lua) {
  for (const int argument : {1, 2}) PushText(lua, TextAt(lua, argument));
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, MatchNext, 3);
  return 1;
}

/// The result of gsub: the subject, with the spans that are replaced left out. Its memory is Lua's,
/// so it counts against the script's limit.
class Rewriter {
 public:
  static constexpr int kReplacement = 3;  ///< gsub's argument

  Rewriter(lua_State* lua, std::string_view subject) : lua_(lua), subject_(subject) {
    luaL_buffinit(lua, &buffer_);
  }

  void Replace(const Pattern& pattern, Pattern::Span match) {
    Take(lua_, 1);
    CopyUpTo(match.begin);
    if (lua_isstring(lua_, kReplacement) != 0) {
      Expand(pattern, subject_.substr(match.begin, match.end - match.begin));
    } else if (!AppendLookedUp(pattern)) {
      return;
    }
    copied_ = match.end;
  }

  void PushResult() {
    CopyUpTo(subject_.size());
    luaL_pushresult(&buffer_);
  }

 private:
  void Append(std::string_view text) {
    Tick(lua_, text.size() / kBytesOfStep);
    luaL_addlstring(&buffer_, text.data(), text.size());
  }
  void CopyUpTo(std::size_t end) {
    Append(subject_.substr(copied_, end - copied_));
    copied_ = end;
  }

  void Expand(const Pattern& pattern, std::string_view matched) {
    std::string_view rest = TextAt(lua_, kReplacement);
    for (std::size_t escape = 0; (escape = rest.find('%')) != rest.npos;) {
      Tick(lua_, 1);
      Append(rest.substr(0, escape));
      // Lua 5.1 takes a final '%' for the escape of a zero byte.
      const char name = escape + 1 < rest.size() ? rest[escape + 1] : '\0';
      rest.remove_prefix(std::min(escape + 2, rest.size()));
      if (name >= '1' && name <= '9') {
        pattern.PushCapture(name - '1');
        luaL_addvalue(&buffer_);
      } else {
        Append(name == '0' ? matched : std::string_view(&name, 1));
      }
    }
    Append(rest);
  }

  /// Asks the table or function. False: it answered nil or false, and the match stays.
  bool AppendLookedUp(const Pattern& pattern) {
    if (lua_istable(lua_, kReplacement)) {
      pattern.PushCapture(0);
      lua_gettable(lua_, kReplacement);
    } else {
      lua_pushvalue(lua_, kReplacement);
      lua_call(lua_, PushMatch(pattern), 1);
    }
    if (lua_isstring(lua_, -1) != 0) {
      luaL_addvalue(&buffer_);
      return true;
    }
    if (lua_toboolean(lua_, -1) != 0) {
      luaL_error(lua_, "invalid replacement value (a %s)", luaL_typename(lua_, -1));
    }
    lua_pop(lua_, 1);
    return false;
  }

  lua_State* const lua_;
  const std::string_view subject_;
  std::size_t copied_ = 0;  // the subject before it has been copied or replaced
  luaL_Buffer buffer_;
};

int Substitute(lua_State* lua) {
  constexpr int kReplacement = Rewriter::kReplacement;
  const std::string_view subject = TextAt(lua, 1);
  Pattern pattern(lua, subject, PatternSource(lua, 2), Pattern::Caret::kAnchor);
  lua_Integer limit = luaL_optinteger(lua, 4, std::ssize(subject) + 1);
  if (pattern.anchored()) limit = std::min<lua_Integer>(limit, 1);
  if (lua_isstring(lua, kReplacement) == 0 && !lua_istable(lua, kReplacement) &&
      !lua_isfunction(lua, kReplacement)) {
    luaL_argerror(lua, kReplacement, "string/function/table expected");
  }
  Rewriter rewriter(lua, subject);
  lua_Integer replaced = 0;
  for (std::size_t from = 0; replaced < limit; ++replaced) {
    const auto match = pattern.Search(from);
    if (!match) break;
    rewriter.Replace(pattern, *match);
    from = OffsetAfter(*match);
  }
  rewriter.PushResult();
  lua_pushinteger(lua, replaced);
  return 2;
}

int Repeat(lua_State* lua) {
  const std::string_view text = TextAt(lua, 1);
  const lua_Integer count = luaL_checkinteger(lua, 2);
  std::string out;
  if (count > 0 && !text.empty()) {
    const auto times = static_cast<std::size_t>(count);
    if (times > kMemoryMax / text.size()) return Raise(lua, "not enough memory");
    const std::size_t size = times * text.size();
    Take(lua, size / kBytesOfStep);
    out.reserve(size);
    for (out += text; out.size() < size;) out.append(out, 0, size - out.size());
  }
  PushText(lua, out);
  return 1;
}

}  // namespace

void ReplaceStringFunctions(lua_State* lua) {
  constexpr luaL_Reg kFunctions[] = {{"find", Find},       {"match", MatchOnce},
                                     {"gmatch", MatchAll}, {"gfind", MatchAll},
                                     {"gsub", Substitute}, {"rep", Repeat}};
  for (const luaL_Reg& one : kFunctions) {
    lua_pushcfunction(lua, one.func);
    lua_setfield(lua, -2, one.name);
  }
}

}  // namespace coterie::redis::scripts
