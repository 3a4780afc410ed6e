#include "sql/types/number_format.h"
#include "sql/types/texts.h"
#include "sql/types/time_template.h"

namespace coterie::sql {
namespace {

using Kind = NumberTemplate::Kind;

std::unexpected<SqlError> Bad(std::string message) {
  return Refuse(state::kSyntax, std::move(message));
}

class Reader {
 public:
  explicit Reader(std::string_view text) : rest_(text) {}

  SqlResult<NumberTemplate> Run() {
    while (!rest_.empty()) {
      if (rest_.front() == '"') {
        Quoted();
      } else if (auto next = Next(); !next) {
        return std::unexpected(std::move(next.error()));
      }
    }
    return std::move(out_);
  }

 private:
  bool Taken(std::string_view word) {
    if (!IsWordAt(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  bool IsWordAt(std::string_view word) const {
    return ToUpper(rest_.substr(0, word.size())) == word;
  }
  void Put(Kind kind, std::string text = {}) { out_.items.push_back({kind, std::move(text)}); }

  void Quoted() {
    rest_.remove_prefix(1);
    std::string text;
    while (!rest_.empty() && rest_.front() != '"') {
      if (rest_.front() == '\\' && rest_.size() > 1) rest_.remove_prefix(1);
      text += rest_.front();
      rest_.remove_prefix(1);
    }
    if (!rest_.empty()) rest_.remove_prefix(1);
    Put(Kind::kLiteral, std::move(text));
  }

  SqlStatus Digit(bool zero) {
    if (out_.brackets) return Bad("\"9\" must be ahead of \"PR\"");
    if (multiplied_) {
      ++out_.multiplier;
    } else if (out_.point) {
      ++out_.decimals;
      if (zero) out_.zero_until = out_.decimals;
    } else {
      if (zero && out_.zero_from < 0) out_.zero_from = out_.whole;
      ++out_.whole;
    }
    Put(zero ? Kind::kZero : Kind::kDigit);
    return {};
  }

  SqlStatus Next() {
    if (Taken("9")) return Digit(false);
    if (Taken("0")) return Digit(true);
    if (Taken(".") || Taken("D")) {
      if (out_.point) return Bad("multiple decimal points");
      if (multiplied_) return Bad("cannot use \"V\" and decimal point together");
      out_.point = true;
      Put(Kind::kPoint);
    } else if (Taken(",") || Taken("G")) {
      Put(Kind::kGroup);
    } else if (Taken("FM")) {
      out_.fill = true;
    } else if (Taken("SG")) {
      Put(Kind::kEither);
    } else if (Taken("S")) {
      Put(Kind::kSign);
    } else if (Taken("MI")) {
      Put(Kind::kMinus);
    } else if (Taken("PL")) {
      Put(Kind::kPlus);
    } else if (Taken("PR")) {
      out_.brackets = true;
    } else if (Taken("L")) {
      Put(Kind::kCurrency);
    } else if (Taken("RN")) {
      out_.roman = true;
    } else if (IsWordAt("TH")) {
      Put(Kind::kOrdinal, std::string(rest_.substr(0, 2)));
      rest_.remove_prefix(2);
    } else if (Taken("V")) {
      if (out_.point) return Bad("cannot use \"V\" and decimal point together");
      multiplied_ = true;
    } else if (Taken("B") || Taken("C")) {  // They are known, and do nothing.
    } else if (Taken("EEEE")) {
      out_.scientific = true;
    } else {
      if (rest_.starts_with("\\\"")) rest_.remove_prefix(1);
      const std::size_t size = PlaceOf(rest_, 1);
      Put(Kind::kLiteral, std::string(rest_.substr(0, size)));
      rest_.remove_prefix(size);
    }
    return {};
  }

  std::string_view rest_;
  NumberTemplate out_;
  bool multiplied_ = false;
};

}  // namespace

SqlResult<NumberTemplate> ReadNumberTemplate(std::string_view text) {
  if (auto checked = CheckTemplateSize(text); !checked) return std::unexpected(checked.error());
  return Reader(text).Run();
}

}  // namespace coterie::sql
