#include "sql/types/search/tsvector.h"

#include <fmt/format.h>

#include <ranges>

#include "base/status.h"
#include "sql/types/states.h"

namespace coterie::sql::fts {

namespace {

/// PostgreSQL aligns a lexeme's positions, and puts their count before them.
std::size_t ContentBytesWith(std::size_t before, const Lexeme& lexeme) {
  const std::size_t bytes = before + lexeme.text.size();
  return lexeme.count() == 0 ? bytes : bytes + (bytes % 2) + 2 + lexeme.position_bytes.size();
}

std::unexpected<SqlError> LexemeTooLong(std::size_t bytes) {
  return Refuse(state::kTooLarge,
                fmt::format("word is too long ({} bytes, max {} bytes)", bytes, kLexemeBytesMax));
}

}  // namespace

std::vector<Position> Lexeme::positions() const {
  std::vector<Position> out(count());
  for (std::size_t i = 0; i < out.size(); ++i) out[i] = position(i);
  return out;
}

bool Tsvector::IsValid(std::string_view value) {
  std::uint32_t size = 0;
  if (value.size() < kWordBytes) return false;
  std::memcpy(&size, value.data(), kWordBytes);
  if (size >= value.size() / kWordBytes) return false;
  const Tsvector vector(value);
  if (vector.body_.size() > kContentBytesMax) return false;
  for (std::size_t i = 0; i < size; ++i) {
    const std::uint32_t word = vector.WordAt(i + 1);
    const std::size_t text_end = (word >> kLengthBits) + (word & ((1U << kLengthBits) - 1));
    const std::size_t end = vector.EndOf(i);
    if (text_end > end || end - text_end > kPositionsPerLexemeMax * sizeof(Position)) return false;
  }
  return true;
}

std::pair<std::size_t, std::size_t> Tsvector::Find(std::string_view wanted, bool prefix) const {
  const auto first_without = [this](std::size_t low, auto holds) {
    for (std::size_t high = size_; low < high;) {
      const std::size_t middle = low + ((high - low) / 2);
      if (holds(text(middle))) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low;
  };
  const std::size_t first = first_without(0, [&](std::string_view one) { return one < wanted; });
  if (!prefix) return {first, first < size_ && text(first) == wanted ? first + 1 : first};
  return {first,
          first_without(first, [&](std::string_view one) { return one.starts_with(wanted); })};
}

std::size_t Tsvector::ContentBytes() const {
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < size_; ++i) bytes = ContentBytesWith(bytes, (*this)[i]);
  return bytes;
}

void TsvectorWriter::Add(const Lexeme& lexeme) {
  content_bytes_ = ContentBytesWith(content_bytes_, lexeme);
  longest_ = std::max(longest_, lexeme.text.size());
  if (content_bytes_ > kContentBytesMax) return;
  directory_.push_back(
      static_cast<std::uint32_t>((body_.size() << Tsvector::kLengthBits) | lexeme.text.size()));
  body_.append(lexeme.text).append(lexeme.position_bytes);
}

void TsvectorWriter::Add(std::string_view lexeme, std::span<const Position> positions) {
  Add({lexeme, {reinterpret_cast<const char*>(positions.data()), positions.size_bytes()}});
}

SqlResult<std::string> TsvectorWriter::Finish() const {
  if (longest_ > kLexemeBytesMax) return LexemeTooLong(longest_);
  if (content_bytes_ > kContentBytesMax) {
    return Refuse(state::kTooLarge,
                  fmt::format("string is too long for tsvector ({} bytes, max {} bytes)",
                              content_bytes_, kContentBytesMax));
  }
  const auto size = static_cast<std::uint32_t>(directory_.size());
  std::string out;
  out.reserve(((size + 1) * Tsvector::kWordBytes) + body_.size());
  out.append(reinterpret_cast<const char*>(&size), sizeof(size));
  if (size > 0)
    out.append(reinterpret_cast<const char*>(directory_.data()), size * Tsvector::kWordBytes);
  out += body_;
  return out;
}

TsvectorBuilder::Occurrence TsvectorBuilder::Keep(std::string_view lexeme) {
  std::uint64_t head = 0;
  lexeme.copy(reinterpret_cast<char*>(&head), sizeof(head));
  const Occurrence out{.head = std::byteswap(head),
                       .offset = static_cast<std::uint32_t>(texts_.size()),
                       .length = static_cast<std::uint16_t>(lexeme.size()),
                       .position = {}};
  texts_ += lexeme;
  return out;
}

SqlStatus TsvectorBuilder::Add(std::string_view lexeme, Position position) {
  if (lexeme.size() > kLexemeBytesMax) return LexemeTooLong(lexeme.size());
  last_ = Keep(lexeme);
  return AddPosition(position);
}

SqlStatus TsvectorBuilder::AddPosition(Position position) {
  last_.position = position;
  occurrences_.push_back(last_);
  return MergeIfFull();
}

// The largest value has half of either bound, so merging takes amortized constant time.
SqlStatus TsvectorBuilder::MergeIfFull() {
  if (occurrences_.size() <= kContentBytesMax && texts_.size() <= 2 * kContentBytesMax) return {};
  const std::string last(TextOf(last_));
  COT_ASSIGN(const std::string merged, Finish());
  texts_.clear();
  occurrences_.clear();
  const Tsvector vector(merged);
  for (std::size_t i = 0; i < vector.size(); ++i) {
    const Lexeme lexeme = vector[i];
    Occurrence one = Keep(lexeme.text);
    if (lexeme.count() == 0) occurrences_.push_back(one);
    for (std::size_t j = 0; j < lexeme.count(); ++j) {
      one.position = lexeme.position(j);
      occurrences_.push_back(one);
    }
  }
  last_ = Keep(last);
  return {};
}

SqlResult<std::string> TsvectorBuilder::Finish() {
  const auto compare = [this](const Occurrence& a, const Occurrence& b) {
    if (a.head != b.head) return a.head < b.head ? -1 : 1;
    return a.offset == b.offset && a.length == b.length ? 0 : TextOf(a).compare(TextOf(b));
  };
  std::ranges::sort(occurrences_, [&](const Occurrence& a, const Occurrence& b) {
    if (const int order = compare(a, b); order != 0) return order < 0;
    return std::pair(a.position.number(), b.position.weight()) <
           std::pair(b.position.number(), a.position.weight());
  });
  TsvectorWriter writer;
  std::vector<Position> positions;
  for (std::size_t i = 0; i < occurrences_.size(); ++i) {
    const Occurrence& one = occurrences_[i];
    const int before = positions.empty() ? 0 : positions.back().number();
    if (one.position.number() > before && positions.size() < positions_max_)
      positions.push_back(one.position);
    if (i + 1 < occurrences_.size() && compare(one, occurrences_[i + 1]) == 0) continue;
    writer.Add(TextOf(one), positions);
    positions.clear();
  }
  return writer.Finish();
}

}  // namespace coterie::sql::fts
