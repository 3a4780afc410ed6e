#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "sql/types/calls.h"

namespace coterie::sql {

/// About how many bytes a value takes once it is written out, so that shared parts count each time.
inline std::size_t ExpandedBytes(const Datum& value) {
  std::size_t bytes = sizeof(Datum) + (value.is_text() ? value.text().size() : 0);
  if (!value.is_array()) return bytes;
  for (const Datum& element : value.array().elements) bytes += ExpandedBytes(element);
  return bytes;
}

/// Error: 54000. An array or a set may take a few times what a text may, since each element has the
/// overhead of a Datum.
inline SqlStatus CheckArrayBytes(std::size_t expanded_bytes, const CallContext& context) {
  return CheckSize(expanded_bytes / 4, context);
}

/// `text` as a function's result. Error: 54000.
inline SqlResult<Datum> CheckedResult(std::string text, const CallContext& context) {
  if (auto checked = CheckSize(text.size(), context); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  return Datum(std::move(text));
}

/// Collects the elements of an array or the rows of a set within CheckArrayBytes.
class BoundedElements {
 public:
  explicit BoundedElements(const CallContext& context) : context_(context) {}

  /// False: they are too many, and Finish will say so.
  bool Add(Datum element) {
    bytes_ += ExpandedBytes(element);
    elements_.push_back(std::move(element));
    return CheckArrayBytes(bytes_, context_).has_value();
  }
  /// Error: 54000.
  SqlResult<Datum> Finish(Oid element_type);

 private:
  const CallContext& context_;
  std::vector<Datum> elements_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
