#include "sql/types/search/pattern_trigrams.h"

#include <unicode/uniset.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/utf8.h"
#include "sql/types/letter_case.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/trigrams.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql::fts {

namespace {

/// Longer patterns are not analyzed, or only in part.
constexpr std::size_t kAnalyzedBytesMax = 2048;
constexpr std::size_t kAlternativesMax = 32;

/// A character as trigrams see it: in lower case, a blank if it is in no word, or empty if unknown.
using Symbol = std::string;
using Symbols = std::set<Symbol>;

Symbol SymbolOf(std::string_view character) {
  const Character first = CharacterAt(character, 0, LetterSet::kUnicode15);
  return first.is_alphanumeric() ? UnicodeLower(character) : " ";
}

/// The pairs of characters that may come directly before the current point of a match.
class Tails {
 public:
  /// Moves past one of `next`, and returns the trigrams of which that completes at least one.
  KeyQuery Advance(const Symbols& next) {
    std::set<std::string> keys;
    Pairs after;
    bool always = true;
    for (const auto& [a, b] : pairs_) {
      for (const Symbol& c : next) {
        after.emplace(b, c);
        const Symbol& first = b == " " ? b : a;
        const bool completes = !first.empty() && !b.empty() && !c.empty() && (b != " " || c != " ");
        if (completes) keys.insert(BytesOfTrigram(TrigramOf(Symbol(first).append(b).append(c))));
        always = always && completes;
      }
    }
    Assign(std::move(after));
    if (!always || keys.size() > kAlternativesMax) return KeyQuery::All();
    return KeyQuery::AnyKey({keys.begin(), keys.end()});
  }
  /// The match may also have come another way.
  void Add(const Tails& other) {
    Pairs both = pairs_;
    both.insert(other.pairs_.begin(), other.pairs_.end());
    Assign(std::move(both));
  }
  /// Keeps only what is known of the last character.
  void ForgetSecondLast() {
    Pairs last;
    for (const auto& pair : pairs_) last.emplace("", pair.second);
    pairs_ = std::move(last);
  }

 private:
  using Pairs = std::set<std::pair<Symbol, Symbol>>;

  void Assign(Pairs pairs) {
    pairs_ = std::move(pairs);
    if (pairs_.size() > kAlternativesMax) ForgetSecondLast();
    if (pairs_.size() > kAlternativesMax) *this = Tails();
  }

  Pairs pairs_ = {{Symbol(), Symbol()}};
};

/// Reads a regular expression [PG15 §9.7.3] and collects what each of its parts requires.
class RegexTrigrams {
 public:
  RegexTrigrams(std::string_view pattern, bool folds) : in_(pattern), folds_(folds) {
    if (!pattern.starts_with("(?i)")) return;
    in_.TakeBytes(4);
    folds_ = true;
  }

  KeyQuery Read() {
    KeyQuery out = ReadAlternatives(0);
    return understood_ && in_.done() ? std::move(out) : KeyQuery::All();
  }

 private:
  static constexpr int kGroupDepthMax = 12;
  static constexpr UChar32 kRangeMax = 10;

  KeyQuery GiveUp() {
    understood_ = false;
    return KeyQuery::All();
  }

  KeyQuery ReadAlternatives(int depth) {
    if (depth > kGroupDepthMax) return GiveUp();
    const Tails before = tails_;
    std::optional<Tails> after;
    std::vector<KeyQuery> branches;
    do {
      tails_ = before;
      std::vector<KeyQuery> pieces;
      while (understood_ && !in_.done() && !in_.IsAtOneOf("|)")) pieces.push_back(ReadPiece(depth));
      branches.push_back(KeyQuery::And(std::move(pieces)));
      if (after) tails_.Add(*after);
      after = tails_;
    } while (understood_ && in_.Take('|'));
    return KeyQuery::Or(std::move(branches));
  }

  /// An atom and its quantifier. Of a repeated atom only the first occurrence counts.
  KeyQuery ReadPiece(int depth) {
    const Tails before = tails_;
    const bool is_group = in_.Peek() == '(';
    KeyQuery atom = ReadAtom(depth);
    if (!in_.IsAtOneOf("?*+{")) return atom;
    const char sign = in_.TakeBytes(1)[0];
    bool is_optional = sign != '+';
    if (sign == '{') {
      const std::string_view least = in_.TakeDigits();
      if (in_.Take(',')) in_.TakeDigits();
      if (least.empty() || !in_.Take('}')) return GiveUp();
      is_optional = least.find_first_not_of('0') == std::string_view::npos;
    }
    in_.Take('?');
    if (sign != '?' && is_group) tails_ = Tails();
    if (sign != '?') tails_.ForgetSecondLast();
    if (!is_optional) return atom;
    tails_.Add(before);
    return KeyQuery::All();
  }

  KeyQuery ReadAtom(int depth) {
    if (in_.IsAtOneOf("?*+{")) return GiveUp();
    if (in_.Take('(')) {
      if (in_.Take('?') && !in_.Take(':')) return GiveUp();
      KeyQuery group = ReadAlternatives(depth + 1);
      return in_.Take(')') ? std::move(group) : GiveUp();
    }
    if (in_.Take('[')) return ReadBracket();
    if (in_.Take('.')) return tails_.Advance({Symbol()});
    if (in_.Take('^') || in_.Take('$')) return tails_.Advance({" "});
    if (in_.Take('\\')) {
      if (in_.IsAtOneOf("mMyYAZdDwWSsntr")) {
        const char letter = in_.TakeBytes(1)[0];
        if (std::string_view("mMyY").contains(letter)) return KeyQuery::All();
        return tails_.Advance({std::string_view("dDwWS").contains(letter) ? "" : " "});
      }
      if (!ascii::IsPunctuation(in_.Peek()) && in_.Peek() != ' ') return GiveUp();
    }
    const UChar32 character = TakeCharacter();
    return tails_.Advance(SymbolsOf(icu::UnicodeSet(character, character)));
  }

  KeyQuery ReadBracket() {
    bool is_known = !in_.Take('^');
    icu::UnicodeSet members;
    do {
      if (in_.done() || in_.IsAtOneOf("[\\")) {
        const std::string_view rest = in_.rest();
        const std::size_t close = rest.find(":]", 2);
        if (rest.starts_with("[:") && close != rest.npos) {
          in_.TakeBytes(close + 2);
        } else if (rest.size() >= 2 && rest[0] == '\\' && rest[1] != 'c') {
          in_.TakeBytes(2);
        } else {
          return GiveUp();
        }
        is_known = false;
        continue;
      }
      const UChar32 low = TakeCharacter();
      const bool is_range = in_.Peek() == '-' && in_.Peek(1) != ']' && in_.Take('-');
      if (in_.done() || (is_range && in_.IsAtOneOf("[\\"))) return GiveUp();
      const UChar32 high = is_range ? TakeCharacter() : low;
      is_known = is_known && low <= high && high - low < kRangeMax;
      members.add(low, high);
    } while (!in_.Take(']'));
    return tails_.Advance(is_known ? SymbolsOf(members) : Symbols{Symbol()});
  }

  UChar32 TakeCharacter() {
    return static_cast<UChar32>(CodePointOf(in_.TakeBytes(FirstCharacterOf(in_.rest()).size())));
  }

  /// Folding matches more than the other case: ſ for s, and ς for σ.
  Symbols SymbolsOf(icu::UnicodeSet characters) const {
    if (folds_ && characters.contains(0x131) != 0) characters.add('I');  // the upper case of ı
    if (folds_) characters.closeOver(USET_CASE_INSENSITIVE).removeAllStrings();
    if (std::cmp_greater(characters.size(), kAlternativesMax)) return {Symbol()};
    Symbols out;
    for (std::int32_t i = 0; i < characters.size(); ++i) {
      std::string character;
      utf8::Append(static_cast<std::uint32_t>(characters.charAt(i)), character);
      out.insert(SymbolOf(character));
    }
    return out;
  }

  TextCursor in_;
  bool folds_;
  Tails tails_;
  bool understood_ = true;
};

}  // namespace

KeyQuery TrigramsOfLike(std::string_view pattern) {
  Tails tails;
  std::vector<KeyQuery> all = {tails.Advance({" "})};
  TextCursor in(pattern);
  while (!in.done() && all.size() < kAnalyzedBytesMax) {
    const bool is_wildcard = in.IsAtOneOf("%_");
    if (in.Take('\\') && in.done()) return KeyQuery::All();
    const std::string_view character = in.TakeBytes(FirstCharacterOf(in.rest()).size());
    all.push_back(tails.Advance({is_wildcard ? Symbol() : SymbolOf(character)}));
  }
  if (in.done()) all.push_back(tails.Advance({" "}));
  return KeyQuery::And(std::move(all));
}

KeyQuery TrigramsOfRegex(std::string_view pattern, bool folds) {
  return pattern.size() > kAnalyzedBytesMax ? KeyQuery::All()
                                            : RegexTrigrams(pattern, folds).Read();
}

}  // namespace coterie::sql::fts
