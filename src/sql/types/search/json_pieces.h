#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "sql/types/error.h"
#include "sql/types/text_cursor.h"

namespace coterie::sql::fts {

/// The pieces of a JSON text. kOther is punctuation, white space and null.
enum class JsonPiece : std::uint8_t { kOther, kKey, kString, kNumber, kBoolean };

/// Calls `visit(piece, text)` for each piece in order, until it fails. Strings have their quotes.
/// Requires: `json` is valid.
template <class Visit>
SqlStatus ForEachJsonPiece(std::string_view json, Visit visit) {
  for (TextCursor in(json); !in.done();) {
    const std::string_view rest = in.rest();
    const char first = in.TakeBytes(1)[0];
    JsonPiece piece = JsonPiece::kOther;
    if (first == '"') {
      while (!in.done() && !in.Take('"')) in.TakeBytes(in.Peek() == '\\' ? 2 : 1);
      TextCursor after = in;
      after.TakeSpaces();
      piece = after.Peek() == ':' ? JsonPiece::kKey : JsonPiece::kString;
    } else if (ascii::IsLetter(first)) {
      in.TakeLetters();
      if (first != 'n') piece = JsonPiece::kBoolean;
    } else if (first == '-' || ascii::IsDigit(first)) {
      in.TakeWhile([](char c) { return std::string_view("0123456789+-.eE").contains(c); });
      piece = JsonPiece::kNumber;
    }
    COT_TRY(visit(piece, rest.substr(0, rest.size() - in.rest().size())));
  }
  return {};
}

}  // namespace coterie::sql::fts
