#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/types/error.h"
#include "sql/types/search/lexeme_text.h"

// A tsvector is held and stored as the number of its lexemes, a directory with one word for each,
// and then each lexeme followed by its positions. So a search is binary and decodes nothing.
// Numbers are little-endian. A directory word has the lexeme's offset above 11 bits of length.

namespace coterie::sql::fts {

static_assert(std::endian::native == std::endian::little);

inline constexpr int kPositionMax = 16'383;
inline constexpr std::size_t kPositionsPerLexemeMax = 256;

/// A word's number in its document, from 1, with its weight.
struct Position {
  std::uint16_t bits = 0;

  /// Greater numbers become kPositionMax.
  static Position Of(std::int64_t number, unsigned weight = 0) {
    const auto limited = static_cast<unsigned>(std::min<std::int64_t>(number, kPositionMax));
    return {static_cast<std::uint16_t>((weight << 14U) | limited)};
  }
  int number() const { return bits & kPositionMax; }
  unsigned weight() const { return bits >> 14U; }
};

/// A lexeme and its ascending positions, as a view of a value.
struct Lexeme {
  std::string_view text;
  std::string_view position_bytes;

  std::size_t count() const { return position_bytes.size() / sizeof(Position); }
  Position position(std::size_t i) const {
    Position out;
    std::memcpy(&out.bits, position_bytes.data() + (i * sizeof(Position)), sizeof(Position));
    return out;
  }
  std::vector<Position> positions() const;
};

/// A view of a value. Its lexemes are distinct, and sorted by their bytes.
class Tsvector {
 public:
  /// Requires: IsValid(value).
  explicit Tsvector(std::string_view value)
      : value_(value), size_(WordAt(0)), body_(value.substr((size_ + 1) * kWordBytes)) {}
  /// Whether all offsets are within the bytes.
  static bool IsValid(std::string_view value);

  std::size_t size() const { return size_; }
  std::string_view text(std::size_t i) const {
    const std::uint32_t word = WordAt(i + 1);
    return {body_.data() + (word >> kLengthBits), word & ((1U << kLengthBits) - 1)};
  }
  Lexeme operator[](std::size_t i) const {
    const std::string_view lexeme = text(i);
    return {lexeme, {lexeme.data() + lexeme.size(), body_.data() + EndOf(i)}};
  }
  /// The first and the end of the lexemes that equal `wanted`, or begin with it if `prefix`.
  std::pair<std::size_t, std::size_t> Find(std::string_view wanted, bool prefix) const;
  /// The bytes that PostgreSQL takes for the lexemes and positions, which decide the type's order.
  std::size_t ContentBytes() const;

 private:
  friend class TsvectorWriter;
  static constexpr std::size_t kWordBytes = 4;
  static constexpr unsigned kLengthBits = 11;

  std::uint32_t WordAt(std::size_t i) const {
    std::uint32_t word = 0;
    std::memcpy(&word, value_.data() + (i * kWordBytes), kWordBytes);
    return word;
  }
  std::size_t EndOf(std::size_t i) const {
    return i + 1 < size_ ? WordAt(i + 2) >> kLengthBits : body_.size();
  }

  std::string_view value_;
  std::size_t size_;
  std::string_view body_;
};

/// Writes a value from lexemes that are distinct and in order.
class TsvectorWriter {
 public:
  void Add(const Lexeme& lexeme);
  void Add(std::string_view lexeme, std::span<const Position> positions);
  /// Error: 54000, a lexeme or the whole is too long.
  SqlResult<std::string> Finish() const;

 private:
  std::vector<std::uint32_t> directory_;
  std::string body_;
  std::size_t content_bytes_ = 0;
  std::size_t longest_ = 0;
};

/// Builds a value from occurrences in any order, in memory that does not grow with their number. Of
/// equal positions it keeps the greatest weight.
class TsvectorBuilder {
 public:
  /// Each lexeme keeps its first `positions_max` positions.
  explicit TsvectorBuilder(std::size_t positions_max = kPositionsPerLexemeMax)
      : positions_max_(positions_max) {}

  /// Errors of all three: 54000. A position of number 0 stands for none.
  SqlStatus Add(std::string_view lexeme, Position position = {});
  /// Another position of the lexeme that was added last.
  SqlStatus AddPosition(Position position);
  SqlResult<std::string> Finish();

 private:
  struct Occurrence {
    std::uint64_t head;  // the first bytes as a number, which decides most comparisons
    std::uint32_t offset;
    std::uint16_t length;
    Position position;
  };

  std::string_view TextOf(const Occurrence& one) const {
    return {texts_.data() + one.offset, one.length};
  }
  Occurrence Keep(std::string_view lexeme);
  SqlStatus MergeIfFull();

  const std::size_t positions_max_;
  std::string texts_;
  std::vector<Occurrence> occurrences_;
  Occurrence last_{};
};

}  // namespace coterie::sql::fts
