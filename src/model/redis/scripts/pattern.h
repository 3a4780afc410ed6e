#pragma once

// Internal to this module.

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <lua.hpp>
#include <optional>
#include <string_view>
#include <vector>

namespace coterie::redis::scripts {

/// A Lua 5.1 pattern [Lua §5.4.1], compiled to a flat list of items and matched against one subject
/// with an explicit, bounded backtrack stack. All work is charged to the running script.
///
/// An item is compiled when a match first reaches it, because Lua reports a malformed item only
/// then: `string.find("x", "y[")` returns nil. Errors are raised as Lua errors.
class Pattern {
 public:
  /// A part of the subject, as offsets.
  struct Span {
    std::size_t begin = 0, end = 0;
  };
  /// What a leading '^' means: string.gmatch takes it for an ordinary character.
  enum class Caret : std::uint8_t { kAnchor, kLiteral };

  /// `subject` and `source` must outlive the pattern.
  Pattern(lua_State* lua, std::string_view subject, std::string_view source, Caret caret);

  /// The leftmost match that begins at `from` or, unless the pattern is anchored, after it.
  std::optional<Span> Search(std::size_t from);
  bool anchored() const { return anchored_; }

  /// The captures that the pattern has. Valid after a match.
  int captures() const { return groups_; }
  /// Pushes a capture of the last match, counted from 0. The whole match stands in for the first
  /// capture of a pattern that has none.
  void PushCapture(int index) const;
  /// Pushes the first `count` captures and returns `count`.
  int PushCaptures(int count) const;

 private:
  using ByteSet = std::bitset<256>;
  static constexpr int kGroupsMax = 32;
  static constexpr std::size_t kChoicesMax = 200;

  enum class Op : std::uint8_t {
    kGreedy,      ///< `least` to `most` bytes of `set`, as many as possible
    kLazy,        ///< bytes of `set`, as few as possible
    kGroupBegin,  ///< records the offset in `group`
    kGroupEnd,
    kBackReference,  ///< the text of `group`
    kBalanced,       ///< from `open` to its `close`
    kFrontier,       ///< the next byte is in `set` and the previous one is not
    kSubjectEnd,
  };
  struct Item {
    Op op = Op::kGreedy;
    std::uint8_t group = 0;
    char open = 0, close = 0;
    std::uint32_t least = 1, most = 1;
    ByteSet set{};
  };
  /// A repetition that now ends at `end` and has other lengths to try, as far as `limit`.
  struct Choice {
    std::size_t item, end, limit;
  };

  /// Removes the next item from `source_`.
  Item CompileItem();
  Item CompileParenthesis();
  Item CompileSpecialEscape();
  ByteSet CompileSet();
  bool Consume(std::string_view prefix);

  /// The end of the match that begins exactly at `at`.
  std::optional<std::size_t> MatchAt(std::size_t at);
  /// Moves `at` past the first way in which the item matches there. False: there is none.
  bool Advance(std::size_t index, std::size_t& at);
  /// Takes the next length of the latest repetition that has one. False: none has.
  bool Backtrack(std::size_t& index, std::size_t& at);
  void Remember(Choice choice);
  bool SkipBalanced(const Item& item, std::size_t& at);
  /// Offsets outside the subject read as a zero byte.
  bool InSet(const Item& item, std::size_t at) const;
  void Charge(std::size_t steps);

  lua_State* const lua_;
  const std::string_view subject_;
  std::string_view source_;  // what is not compiled yet
  const bool anchored_;
  std::vector<Item> items_;
  int groups_ = 0;
  std::uint32_t unclosed_ = 0, positional_ = 0;  // one bit for each group

  Span match_;
  std::array<Span, kGroupsMax> spans_;
  std::array<Choice, kChoicesMax> choices_;
  std::size_t depth_ = 0;  // of choices_
  std::size_t uncharged_ = 0;
};

}  // namespace coterie::redis::scripts
