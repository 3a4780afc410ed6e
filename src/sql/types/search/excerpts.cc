#include "sql/types/search/excerpts.h"

#include <algorithm>
#include <tuple>

namespace coterie::sql::fts {

namespace {

bool CountsAsWord(TokenType type) {
  return type != TokenType::kBlank && type != TokenType::kTag && !MarkedDocument::HasParts(type);
}

}  // namespace

bool MarkedDocument::HasParts(TokenType type) {
  using enum TokenType;
  return type == kUrl || type == kNumCompound || type == kAsciiCompound || type == kCompound;
}

void MarkedDocument::Read(std::string_view text, const SearchConfiguration& configuration) {
  constexpr std::size_t kStepsOfItem = 40;  // which also bounds the memory
  items_.clear();
  hits_.clear();
  hits_of_node_.assign(query().size(), {});
  budget().Spend(query().size());
  std::int32_t position = 0;
  Tokenizer tokens(text);
  for (auto token = tokens.Next(); token && budget().Spend(kStepsOfItem); token = tokens.Next()) {
    if (token->text.size() > kLexemeBytesMax) continue;
    const auto lexeme = lexizer_.Lexize(configuration, *token);
    if (lexeme) position = std::min(position + 1, kPositionMax);
    items_.push_back({.token = *token, .position = position});
    if (!lexeme || lexeme->empty() || !budget().Spend(query().size())) continue;
    for (std::size_t i = query().size(); i-- > 0;) {
      const QueryNode node = query()[i];
      if (node.kind != NodeKind::kLexeme) continue;
      const std::string_view wanted = query().TextOf(node);
      if (node.filter.is_prefix() ? !lexeme->starts_with(wanted) : *lexeme != wanted) continue;
      if (std::exchange(items_.back().is_hit, true)) {
        items_.push_back({*token, position, true, true});
        budget().Spend(kStepsOfItem);
      }
      hits_.push_back(size() - 1);
      hits_of_node_[i].push_back(size() - 1);
    }
  }
  words_before_.assign(1, 0);
  hits_before_.assign(1, 0);
  for (const Item& item : items_) {
    words_before_.push_back(words_before_.back() + (CountsAsWord(item.token.type) ? 1 : 0));
    hits_before_.push_back(hits_before_.back() + (item.is_hit && !item.is_repetition ? 1 : 0));
  }
}

bool MarkedDocument::Occurs(std::size_t i) {
  const auto hit = std::ranges::lower_bound(hits_of_node_[i], tested_.first);
  return hit != hits_of_node_[i].end() && *hit <= tested_.last;
}

bool MarkedDocument::Locate(std::size_t i, std::vector<std::int64_t>& positions) {
  const std::vector<std::int64_t>& hits = hits_of_node_[i];
  auto hit = std::ranges::lower_bound(hits, tested_.first);
  for (; hit != hits.end() && *hit <= tested_.last && budget().Spend(1); ++hit) {
    const std::int64_t position = items_[*hit].position;
    if (positions.empty() || positions.back() < position) positions.push_back(position);
  }
  return true;
}

std::int64_t MarkedDocument::WordsIn(Excerpt part) const {
  return words_before_[part.last + 1] - words_before_[part.first];
}

std::int64_t MarkedDocument::HitsIn(Excerpt part) const {
  return hits_before_[part.last + 1] - hits_before_[part.first];
}

bool MarkedDocument::IsPoorEnd(std::int64_t i) const {
  using enum TokenType;
  constexpr TokenType kPoor[] = {kScientific,      kVersion,  kDecimal, kSignedInteger,
                                 kUnsignedInteger, kProtocol, kEntity};
  const Token& token = items_[i].token;
  return !IsShownHit(i) &&
         (!CountsAsWord(token.type) || std::ranges::count(kPoor, token.type) > 0 ||
          std::ssize(token.text) <= options_.short_word_bytes);
}

Excerpt MarkedDocument::FirstWords(Excerpt part, std::int64_t words) const {
  const auto begin = words_before_.begin() + part.first;
  const auto reached = std::lower_bound(begin, words_before_.end(), *begin + words);
  return {part.first, std::min<std::int64_t>(part.last, reached - words_before_.begin() - 1)};
}

std::vector<Excerpt> MarkedDocument::Covers() {
  const std::int64_t per_fragment = std::max<std::int64_t>(options_.words_max * 10, 100);
  const std::int64_t items_max =
      std::min(per_fragment, size()) * std::max<std::int64_t>(options_.fragments_max, 1);
  std::vector<Excerpt> covers;
  for (auto first = hits_.begin(); first != hits_.end() && !budget().exhausted(); ++first) {
    for (auto last = first; last != hits_.end() && *last - *first < items_max; ++last) {
      tested_ = {*first, *last};
      if (!Matches()) continue;
      covers.push_back(tested_);
      break;
    }
  }
  return covers;
}

/// A long cover is cut, and a short one grows to the right and, if that is not enough, to the left.
/// Either way it tries to end at a real word.
Excerpt MarkedDocument::FitToLength(Excerpt cover) {
  const std::int64_t words_min = options_.words_min, words_max = options_.words_max;
  Excerpt out = FirstWords(cover, words_max);
  if (WordsIn(out) >= words_max) {
    // Trimming begins at the token behind the cut, if the cover has one.
    std::int64_t words = words_max;
    for (std::int64_t i = std::min(out.last + 1, cover.last);
         words > words_min && IsPoorEnd(i) && budget().Spend(1); out.last = --i) {
      words -= WordsIn({i, i});
    }
    return out;
  }
  const auto is_complete = [&](std::int64_t end) {
    const std::int64_t words = WordsIn(out);
    return words >= words_max || (words >= words_min && !IsPoorEnd(end)) || !budget().Spend(2);
  };
  while (!is_complete(out.last) && out.last + 1 < size()) ++out.last;
  if (WordsIn(out) >= words_min) return out;
  while (out.first > 0) {
    --out.first;
    if (is_complete(out.first)) break;
  }
  return out;
}

Excerpt MarkedDocument::BestExcerpt() {
  Excerpt best = FirstWords({0, size() - 1}, options_.words_min);
  std::optional<std::tuple<bool, std::int64_t, bool>> best_merit;
  for (const Excerpt cover : Covers()) {
    const Excerpt fitted = FitToLength(cover);
    const std::tuple merit(fitted.last >= cover.last, HitsIn(fitted), !IsPoorEnd(fitted.last));
    if (best_merit && merit <= *best_merit) continue;
    best = fitted;
    best_merit = merit;
  }
  return best;
}

void MarkedDocument::AddPieces(Excerpt cover, std::vector<Piece>& pieces) {
  constexpr std::size_t kStepsOfPiece = 32;
  for (std::int64_t first = cover.first; first <= cover.last && budget().Spend(kStepsOfPiece);) {
    const std::int64_t from = first;
    while (first < cover.last && !IsShownHit(first)) ++first;
    const Excerpt counted = FirstWords({first, cover.last}, options_.words_max);
    Piece piece{{first, cover.last}, HitsIn(counted), WordsIn(counted)};
    // As in PostgreSQL, a piece is cut behind one more token, which is not counted.
    if (std::int64_t& last = piece.excerpt.last; counted.last + 1 < cover.last) {
      for (last = counted.last + 1; last > first && !IsShownHit(last); --last)
        piece.words -= WordsIn({last, last});
    }
    budget().Spend(static_cast<std::size_t>(counted.last + 1 - from));
    pieces.push_back(piece);
    first = piece.excerpt.last + 1;
  }
}

/// It gives half of the spare words to the left and the rest to the right, but takes nothing that
/// is shown already.
Excerpt MarkedDocument::Widened(const Piece& chosen) {
  const Excerpt piece = chosen.excerpt;
  const std::int64_t spare = options_.words_max - chosen.words;
  if (spare <= 0) return piece;
  Excerpt out = piece;
  while (out.first > 0 && !items_[out.first - 1].is_shown &&
         WordsIn({out.first, piece.first - 1}) < spare / 2) {
    --out.first;
  }
  const std::int64_t leftmost = out.first;
  while (out.first < piece.first && IsPoorEnd(out.first)) ++out.first;
  while (out.last + 1 < size() && !items_[out.last + 1].is_shown &&
         WordsIn(out) < WordsIn(piece) + spare) {
    ++out.last;
  }
  budget().Spend(static_cast<std::size_t>(out.last - leftmost));
  while (out.last > piece.last && IsPoorEnd(out.last)) --out.last;
  return out;
}

void MarkedDocument::Show(Excerpt part) {
  for (std::int64_t i = part.first; i <= part.last; ++i)
    items_[i].is_shown = !items_[i].is_repetition;
}

bool MarkedDocument::ShowBestFragments() {
  std::vector<Piece> pieces;
  for (const Excerpt cover : Covers()) AddPieces(cover, pieces);
  // The most hits come first, then the fewest words, then the earliest piece.
  std::vector<std::tuple<std::int64_t, std::int64_t, std::size_t>> ranking;
  ranking.reserve(pieces.size());
  for (const Piece& piece : pieces) ranking.emplace_back(-piece.hits, piece.words, ranking.size());
  std::ranges::sort(ranking);
  std::vector<Excerpt> taken;
  for (const auto& ranked : ranking) {
    if (std::ssize(taken) >= options_.fragments_max || !budget().Spend(1 + taken.size())) break;
    const Piece& piece = pieces[std::get<2>(ranked)];
    const auto overlaps = [&](Excerpt one) {
      return one.first <= piece.excerpt.last && piece.excerpt.first <= one.last;
    };
    if (std::ranges::none_of(taken, overlaps)) Show(taken.emplace_back(Widened(piece)));
  }
  return !taken.empty();
}

void MarkedDocument::Choose() {
  const Excerpt all{0, size() - 1};
  if (options_.fragments_max == 0) {
    Show(options_.highlights_all ? all : BestExcerpt());
  } else if (!ShowBestFragments()) {
    Show(FirstWords(all, options_.words_min));
  }
}

}  // namespace coterie::sql::fts
