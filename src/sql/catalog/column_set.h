#pragma once

#include <bit>
#include <cstdint>
#include <span>
#include <vector>

namespace coterie::sql {

/// Names a column of a table or a computed value. No two in a statement have the same, so an
/// expression means the same wherever a rule moves it.
using ColumnId = int;

/// Gives out the ids of one statement, from 0 on.
class ColumnIds {
 public:
  /// The first of `count` consecutive ids.
  ColumnId Take(int count = 1) { return (next_ += count) - count; }
  /// How many were given out.
  int size() const { return next_; }

 private:
  ColumnId next_ = 0;
};

/// A sparse bit set. It allocates nothing for the first 64 ids, which are all that most statements
/// have.
class ColumnSet {
 public:
  ColumnSet() = default;
  explicit ColumnSet(std::span<const ColumnId> columns) {
    for (const ColumnId column : columns) Add(column);
  }

  void Add(ColumnId column);
  void Add(const ColumnSet& other);
  void Remove(const ColumnSet& other);
  ColumnSet Intersection(const ColumnSet& other) const;

  bool empty() const { return low_ == 0 && high_.empty(); }
  bool Contains(ColumnId column) const;
  bool ContainsAll(const ColumnSet& other) const;
  bool Intersects(const ColumnSet& other) const;

  /// In ascending order.
  template <class Visit>
  void ForEach(Visit visit) const {
    const auto visit_word = [&](Word word) {
      for (; word.bits != 0; word.bits &= word.bits - 1)
        visit(word.index * kWordBits + std::countr_zero(word.bits));
    };
    visit_word({.index = 0, .bits = low_});
    for (const Word word : high_) visit_word(word);
  }

 private:
  static constexpr int kWordBits = 64;
  struct Word {
    int index;
    std::uint64_t bits;
  };
  std::uint64_t BitsAt(int index) const;
  void AddWord(Word word);

  std::uint64_t low_ = 0;
  std::vector<Word> high_;  // by ascending index; none is empty
};

}  // namespace coterie::sql
