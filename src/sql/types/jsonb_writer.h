#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/json.h"

namespace coterie::sql {

/// What PrintJsonb makes of ParseJsonb, with the same errors. It builds no tree, which can take 80
/// times the memory of the text.
SqlResult<std::string> CanonicalJsonb(std::string_view text);

/// Makes jsonb's canonical text of the parts of a document, which come in their written order.
/// Members are put in order only at the end, so that each byte moves once however deep it is.
class JsonbWriter {
 public:
  /// The parts must take fewer bytes, so that their positions fit into 32 bits.
  static constexpr std::size_t kInputBytesMax = 1U << 30U;

  /// A container that is not empty.
  void Open(Json::Kind kind);
  void AddKey(std::string_view key);
  /// A scalar or an empty container.
  void AddValue(const Json& value);
  void AddComma() { text_ += kComma; }
  void Close(Json::Kind kind);
  std::string Finish();

 private:
  static constexpr std::string_view kComma = ", ";

  /// Positions in `text_`.
  struct Span {
    std::uint32_t begin;
    std::uint32_t end;
  };
  struct Member {
    Span span;
    std::uint32_t key_end;
    std::uint32_t key_bytes;  ///< without quotes and escapes
  };
  /// An object whose members are out of order, or repeat a key.
  struct Reordered {
    Span span;     ///< between its braces
    Span members;  ///< in `ordered_`
  };

  std::uint32_t position() const { return static_cast<std::uint32_t>(text_.size()); }
  int CompareKeys(const Member& a, const Member& b) const;
  void OrderMembers(std::size_t first);
  void AppendInOrder(Span span, std::string& out) const;

  std::string text_;
  std::vector<std::size_t> first_members_;  // of the open objects, in `members_`
  std::vector<Member> members_;
  std::vector<Reordered> reordered_;
  std::vector<Span> ordered_;
};

}  // namespace coterie::sql
