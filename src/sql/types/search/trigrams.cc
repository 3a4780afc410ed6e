#include "sql/types/search/trigrams.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "base/status.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/step_budget.h"
#include "sql/types/text_search.h"

namespace coterie::sql::fts {

namespace {

/// Calls `visit(trigram, begins_word, ends_word)` for each trigram in order, until it gives false.
template <class Visit>
void ForEachTrigram(std::string_view text, LetterSet letters, Visit visit) {
  std::string word;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t begin = at;
    Character next = CharacterAt(text, at, letters);
    for (; next.is_alphanumeric(); next = CharacterAt(text, at, letters)) at += next.size;
    if (at > begin) {
      AssignLowerCase(text.substr(begin, at - begin), word);
      word.insert(0, 2, ' ').push_back(' ');
      const std::string_view padded = word;
      for (std::size_t first = 0, second = 1, third = 2; third < padded.size();) {
        const std::size_t end = third + FirstCharacterOf(padded.substr(third)).size();
        if (!visit(TrigramOf(padded.substr(first, end - first)), first == 0, end == padded.size()))
          return;
        first = std::exchange(second, std::exchange(third, end));
      }
    }
    at += next.size;
  }
}

void SortDistinctTrigrams(std::vector<Trigram>& trigrams) {
  std::ranges::sort(trigrams);
  trigrams.erase(std::ranges::unique(trigrams).begin(), trigrams.end());
}

/// A window that slides over a text's trigrams. Whenever its end reaches a candidate, its start
/// moves to where the similarity is greatest, and never back; PostgreSQL's results depend on that.
class SimilarityWindow {
 public:
  SimilarityWindow(std::vector<Trigram> wanted, bool strict)
      : wanted_(std::move(wanted)), strict_(strict) {}

  SqlResult<float> BestIn(std::string_view text) {
    constexpr std::size_t kStepsOfTrigram = 24;  // which also bounds the memory
    all_ = DistinctTrigrams(text);
    latest_.assign(all_.size(), kNever);
    float best = 0;
    ForEachTrigram(text, LetterSet::kPostgres,
                   [&](Trigram trigram, bool begins_word, bool ends_word) {
                     const bool is_wanted = std::ranges::binary_search(wanted_, trigram);
                     if (!strict_ && !is_wanted && items_.empty()) return true;
                     Extend(trigram, is_wanted, begins_word);
                     if (strict_ ? ends_word : is_wanted) best = std::max(best, MoveStart());
                     return budget_.Spend(kStepsOfTrigram);
                   });
    COT_TRY(budget_.Check());
    return best;
  }

 private:
  static constexpr std::uint32_t kNever = ~0U;
  struct Item {
    bool is_wanted;
    bool may_start;
    bool is_latest;  // of its trigram so far
  };

  void Extend(Trigram trigram, bool is_wanted, bool begins_word) {
    std::uint32_t& latest = latest_[std::ranges::lower_bound(all_, trigram) - all_.begin()];
    if (latest != kNever && latest >= start_) {
      items_[latest].is_latest = false;
    } else {
      ++distinct_;
      common_ += is_wanted ? 1 : 0;
    }
    latest = static_cast<std::uint32_t>(items_.size());
    items_.push_back({is_wanted, !strict_ || begins_word, true});
  }

  float MoveStart() {
    float best = SimilarityOfCounts(common_, wanted_.size(), distinct_);
    std::size_t common = common_, distinct = distinct_;
    // No later start can be better once too few wanted trigrams are left.
    const auto may_improve = [&] {
      return SimilarityOfCounts(common, wanted_.size(), common) > best;
    };
    for (std::size_t i = start_; i < items_.size() && may_improve() && budget_.Spend(1); ++i) {
      const Item item = items_[i];
      const float similarity = SimilarityOfCounts(common, wanted_.size(), distinct);
      if (item.may_start && similarity > best) {
        best = similarity;
        start_ = i;
        common_ = common;
        distinct_ = distinct;
      }
      distinct -= item.is_latest ? 1 : 0;
      common -= item.is_latest && item.is_wanted ? 1 : 0;
    }
    return best;
  }

  const std::vector<Trigram> wanted_;
  const bool strict_;
  StepBudget budget_;
  std::vector<Trigram> all_;
  std::vector<std::uint32_t> latest_;  // the item at which each of `all_` was seen last
  std::vector<Item> items_;
  std::size_t start_ = 0;
  std::size_t distinct_ = 0;  // trigrams in the window
  std::size_t common_ = 0;    // those of them that are wanted
};

}  // namespace

Trigram TrigramOf(std::string_view characters) {
  if (characters.size() > 3) return std::byteswap(LegacyCrc32(characters)) >> 8U;
  Trigram out = 0;
  for (const char c : characters) out = (out << 8U) | static_cast<std::uint8_t>(c);
  return out;
}

std::string BytesOfTrigram(Trigram trigram) {
  return {static_cast<char>(trigram >> 16U), static_cast<char>(trigram >> 8U),
          static_cast<char>(trigram)};
}

std::vector<Trigram> DistinctTrigrams(std::string_view text, LetterSet letters) {
  std::size_t limit = 1U << 16U;
  std::vector<Trigram> out;
  out.reserve(std::min(text.size() + 1, limit));
  ForEachTrigram(text, letters, [&](Trigram trigram, bool, bool) {
    if (out.size() == limit) {
      SortDistinctTrigrams(out);
      limit = std::max(limit, 2 * out.size());
    }
    out.push_back(trigram);
    return true;
  });
  SortDistinctTrigrams(out);
  return out;
}

float Similarity(std::string_view a, std::string_view b) {
  const std::vector<Trigram> one = DistinctTrigrams(a), other = DistinctTrigrams(b);
  if (one.empty() || other.empty()) return 0;
  std::size_t common = 0;
  for (auto i = one.begin(), j = other.begin(); i != one.end() && j != other.end();) {
    const Trigram left = *i, right = *j;
    common += left == right ? 1 : 0;
    i += left <= right ? 1 : 0;
    j += right <= left ? 1 : 0;
  }
  return SimilarityOfCounts(common, one.size(), other.size());
}

SqlResult<float> WordSimilarity(std::string_view wanted, std::string_view text, bool strict) {
  std::vector<Trigram> trigrams = DistinctTrigrams(wanted);
  if (trigrams.empty()) return 0.0F;
  return SimilarityWindow(std::move(trigrams), strict).BestIn(text);
}

}  // namespace coterie::sql::fts
