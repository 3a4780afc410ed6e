#include "sql/types/accumulators.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/value_size.h"

// Aggregates that keep all that they are given.

namespace coterie::sql {
namespace {

/// Texts with a delimiter before each but the first. A NULL text is left out, a NULL delimiter is
/// none.
class Joined final : public Accumulator {
 public:
  explicit Joined(const CallContext& context) : context_(context) {}

  SqlStatus Add(Arguments arguments) override {
    if (arguments[0].is_null()) return {};
    const std::string_view delimiter =
        arguments[1].is_null() ? std::string_view() : arguments[1].text();
    if (!text_) {
      text_.emplace();
      first_delimiter_ = delimiter;
    } else {
      *text_ += delimiter;
    }
    *text_ += arguments[0].text();
    return CheckSize(text_->size(), context_);
  }
  SqlStatus Join(const Accumulator& later) override {
    const auto& other = static_cast<const Joined&>(later);
    if (!other.text_) return {};
    if (!text_) {
      text_.emplace();
      first_delimiter_ = other.first_delimiter_;
    } else {
      *text_ += other.first_delimiter_;
    }
    *text_ += *other.text_;
    return CheckSize(text_->size(), context_);
  }
  SqlResult<Datum> Finish() const override { return text_ ? Datum(*text_) : Datum(); }
  std::size_t bytes() const override { return 64 + (text_ ? text_->capacity() : 0); }

 private:
  const CallContext& context_;
  std::optional<std::string> text_;
  std::string first_delimiter_;
};

/// An array of the values, NULLs too; arrays become one of one dimension more.
class Gathered final : public Accumulator {
 public:
  Gathered(Oid type, const CallContext& context)
      : context_(context), of_arrays_(false), element_(type) {
    if (CategoryOf(type) == 'A') {
      of_arrays_ = true;
      element_ = ElementOf(type);
    }
  }

  SqlStatus Add(Arguments arguments) override { return Put(arguments[0]); }
  SqlStatus Join(const Accumulator& later) override {
    for (const Datum& value : static_cast<const Gathered&>(later).values_) {
      if (auto put = Put(value); !put) return put;
    }
    return {};
  }
  SqlResult<Datum> Finish() const override {
    if (values_.empty()) return Datum();
    if (!of_arrays_) return ArrayOf(element_, values_);
    Array all{.element = element_, .dimensions = values_[0].array().dimensions};
    all.dimensions.insert(all.dimensions.begin(), {static_cast<std::int32_t>(values_.size()), 1});
    for (const Datum& value : values_) {
      const auto& elements = value.array().elements;
      all.elements.insert(all.elements.end(), elements.begin(), elements.end());
    }
    return Datum(std::move(all));
  }
  std::size_t bytes() const override { return 64 + bytes_; }

 private:
  SqlStatus Put(const Datum& value) {
    if (of_arrays_) {
      if (auto checked = CheckShape(value); !checked) return checked;
    }
    bytes_ += ExpandedBytes(value);
    values_.push_back(value);
    return CheckArrayBytes(bytes_, context_);
  }
  SqlStatus CheckShape(const Datum& value) const {
    if (value.is_null()) {
      return Refuse(state::kNullNotAllowed, "cannot accumulate null arrays");
    }
    const auto& dimensions = value.array().dimensions;
    if (dimensions.empty()) return Refuse(state::kSubscript, "cannot accumulate empty arrays");
    if (dimensions.size() == kDimensionsMax) {
      return Refuse(state::kTooLarge,
                    fmt::format("number of array dimensions ({}) exceeds the maximum allowed ({})",
                                dimensions.size() + 1, kDimensionsMax));
    }
    if (values_.empty()) return {};
    const auto alike = [](const Array::Dimension& a, const Array::Dimension& b) {
      return a.length == b.length && a.lower == b.lower;
    };
    if (std::ranges::equal(dimensions, values_[0].array().dimensions, alike)) return {};
    return Refuse(state::kSubscript, "cannot accumulate arrays of different dimensionality");
  }

  const CallContext& context_;
  bool of_arrays_;
  Oid element_;
  std::vector<Datum> values_;
  std::size_t bytes_ = 0;
};

}  // namespace

SqlResult<Datum> StackArrays(Oid element, std::vector<Datum> arrays) {
  if (arrays.empty()) return ArrayOf(element, {});
  const CallContext context;
  Gathered all(ArrayTypeOf(element), context);
  for (Datum& array : arrays) {
    const Datum taken = std::move(array);
    if (auto added = all.Add({&taken, 1}); !added) return std::unexpected(std::move(added.error()));
  }
  return all.Finish();
}

namespace functions {

COT_SQL_AGGREGATE(BeginJoined, "string_agg(text,text) string_agg(bytea,bytea)") {
  return std::make_unique<Joined>(context);
}
COT_SQL_AGGREGATE(BeginGathered, "array_agg(anynonarray) array_agg(anyarray)") {
  return std::make_unique<Gathered>(types[0], context);
}

}  // namespace functions
}  // namespace coterie::sql
