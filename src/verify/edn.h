#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>
#include "base/status.h"

namespace coterie::verify {

/// A value in the extensible data notation. Tags are dropped.
struct Edn {
  enum class Kind : std::uint8_t { kAtom, kString, kSequence, kMap };
  Kind kind = Kind::kAtom;
  std::string_view text;     ///< as it was written, with its quotes or brackets
  std::vector<Edn> items{};  ///< of a map: keys and values in turn

  /// The value of a keyword in a map; one with empty text if there is none.
  const Edn& operator[](std::string_view keyword) const;
};

/// Reads values one after another, which may all be enclosed in one vector or list.
class EdnReader {
 public:
  /// `text` outlives it and its values.
  explicit EdnReader(std::string_view text);
  /// nullopt at the end. Error kInvalidArgument.
  Result<std::optional<Edn>> Next();
  /// Where the last value began.
  std::size_t line() const { return line_; }

 private:
  void SkipSpace();
  Result<Edn> Read(int depth);
  Status ReadItems(Edn& collection, char closer, int depth);

  std::string_view rest_;
  const char* counted_;  // the lines before it are in `line_`
  std::size_t line_ = 1;
  std::size_t values_ = 0;  // within the current one
  char closer_ = 0;
};

}  // namespace coterie::verify
