#include "sql/types/number_format.h"

#include <algorithm>
#include <cmath>

#include "sql/types/numeric.h"
#include "sql/types/text_cursor.h"
#include "sql/types/texts.h"
#include "sql/types/time_template.h"

namespace coterie::sql {
namespace {

using Kind = NumberTemplate::Kind;

bool Has(const NumberTemplate& in, Kind kind) {
  return std::ranges::count(in.items, kind, &NumberTemplate::Item::kind) > 0;
}

/// A number's digits where the template has places for them.
struct Digits {
  std::string whole;
  std::string decimals;
  bool negative = false;
  bool overflows = false;  ///< every place has a #, and the point is written even without places
};

Digits DigitsOf(const Numeric& number, const NumberTemplate& to) {
  const std::string text = NumericToText(Rounded(number, to.decimals));
  Digits digits{.negative = text.starts_with('-')};
  const std::string_view size = std::string_view(text).substr(digits.negative ? 1 : 0);
  const std::size_t point = std::min(size.find('.'), size.size());
  digits.whole = size.substr(0, point);
  if (point < size.size()) digits.decimals = size.substr(point + 1);
  digits.decimals.resize(static_cast<std::size_t>(to.decimals), '0');
  const auto places = static_cast<std::size_t>(to.whole + to.multiplier);
  if (digits.whole.size() > places) {
    digits.overflows = true;
    digits.whole.assign(places, '#');
    digits.decimals.assign(digits.decimals.size(), '#');
  }
  return digits;
}

/// Puts digits, signs and texts in their places.
class Writer {
 public:
  Writer(const NumberTemplate& to, Digits digits)
      : to_(to),
        digits_(std::move(digits)),
        blanks_(to.whole + to.multiplier - static_cast<int>(digits_.whole.size())) {
    // MI and SG stand for the sign, S is written at one end of the number.
    own_sign_ = Has(to, Kind::kMinus) || Has(to, Kind::kEither);
    explicit_ = Has(to, Kind::kSign);
    const auto is_digit = [](const NumberTemplate::Item& item) {
      return item.kind == Kind::kDigit || item.kind == Kind::kZero;
    };
    const auto sign = std::ranges::find(to.items, Kind::kSign, &NumberTemplate::Item::kind);
    trailing_ = explicit_ && std::any_of(to.items.begin(), sign, is_digit);
    // Without a 0 before the point, 0.5 is .5.
    no_zero_ = digits_.whole == "0" && to.decimals > 0 && to.zero_from < 0;
    kept_ = static_cast<int>(digits_.decimals.size());
    if (to.fill) {
      const auto significant = static_cast<int>(digits_.decimals.find_last_not_of('0') + 1);
      kept_ = std::min(kept_, std::max(significant, to.zero_until));
    }
  }

  std::string Run() {
    for (const auto& item : to_.items) Put(item);
    if (to_.brackets) {
      if (digits_.negative) {
        out_ += '>';
      } else if (!to_.fill) {
        out_ += ' ';
      }
    }
    return std::move(out_);
  }

 private:
  void Put(const NumberTemplate::Item& item) {
    switch (item.kind) {
      case Kind::kDigit:
      case Kind::kZero:
        after_point_ ? Decimal() : Whole();
        return;
      case Kind::kPoint:
        Sign();
        if (!digits_.decimals.empty() || digits_.overflows) out_ += '.';
        after_point_ = true;
        return;
      case Kind::kGroup:
        if (begun_) {
          out_ += ',';
        } else {
          Blank();
        }
        return;
      case Kind::kLiteral:
        out_ += item.text;
        return;
      case Kind::kCurrency:
        out_ += ' ';
        return;
      case Kind::kSign:
        if (trailing_) out_ += digits_.negative ? '-' : '+';
        return;
      case Kind::kMinus:
        if (digits_.negative) {
          out_ += '-';
        } else {
          Blank();
        }
        return;
      case Kind::kPlus:
        if (!digits_.negative) {
          out_ += '+';
        } else {
          Blank();
        }
        return;
      case Kind::kEither:
        out_ += digits_.negative ? '-' : '+';
        return;
      case Kind::kOrdinal: {
        const bool plain = !digits_.negative && !to_.point && !digits_.whole.starts_with('#');
        if (plain) out_ += OrdinalSuffix(digits_.whole, item.text == "TH");
        return;
      }
    }
  }

  void Blank() {
    if (!to_.fill) out_ += ' ';
  }

  /// Right before the first digit.
  void Sign() {
    if (begun_) return;
    begun_ = true;
    if (own_sign_ || trailing_) return;
    if (explicit_) {
      out_ += digits_.negative ? '-' : '+';
    } else if (digits_.negative) {
      out_ += to_.brackets ? '<' : '-';
    } else {
      Blank();
    }
  }

  void Whole() {
    const int place = place_++;
    if (place < blanks_) {
      if (to_.zero_from < 0 || place < to_.zero_from) {
        Blank();
        return;
      }
      Sign();
      out_ += '0';
      return;
    }
    if (no_zero_) {
      if (!to_.fill) {
        out_ += ' ';
      } else if (kept_ == 0) {
        Sign();
        out_ += '0';
      }
      return;
    }
    Sign();
    out_ += digits_.whole[static_cast<std::size_t>(place - blanks_)];
  }

  void Decimal() {
    const int place = decimal_++;
    if (place < kept_) out_ += digits_.decimals[static_cast<std::size_t>(place)];
  }

  const NumberTemplate& to_;
  const Digits digits_;
  const int blanks_;  ///< places before the first digit
  bool own_sign_ = false, explicit_ = false, trailing_ = false, no_zero_ = false;
  int kept_ = 0;  ///< decimals that are written
  std::string out_;
  bool begun_ = false, after_point_ = false;
  int place_ = 0, decimal_ = 0;
};

std::string Roman(const Numeric& number, bool fill) {
  const mpz_class whole = Rounded(number, 0).units;
  const bool known = number.finite() && whole > 0 && whole < 4000;
  const std::string text =
      known ? RomanNumeral(static_cast<int>(whole.get_si())) : std::string(15, '#');
  return fill ? text : std::string(15 - std::min<std::size_t>(text.size(), 15), ' ') + text;
}

std::string Scientific(const Numeric& number, int decimals) {
  const int exponent = ExponentOf(number);
  Numeric mantissa = number;
  mantissa.scale += exponent;
  if (mantissa.scale < 0) {
    mantissa.units *= PowerOfTen(-mantissa.scale);
    mantissa.scale = 0;
  }
  mantissa = Rounded(std::move(mantissa), decimals);
  const std::string sign = number.units < 0 ? "" : " ";
  return fmt::format("{}{}e{}{:02}", sign, NumericToText(mantissa), exponent < 0 ? '-' : '+',
                     std::abs(exponent));
}

/// `negative`: it is, even if nothing of it is left after rounding.
SqlResult<Datum> Formatted(Numeric number, const Datum& text, int digits_max,
                           bool negative = false) {
  auto to = ReadNumberTemplate(text.text());
  if (!to) return std::unexpected(std::move(to.error()));
  if (to->roman) return Datum(Roman(number, to->fill));
  if (to->scientific) {
    if (number.finite()) return Datum(Scientific(number, to->decimals));
    return Datum(fmt::format(" {:#<{}}.{:#<{}}", "", to->whole, "", to->decimals + 4));
  }
  if (!number.finite()) {
    const std::string name = NumericToText(number);
    Digits digits{.whole = name.substr(name.starts_with('-') ? 1 : 0),
                  .negative = name.starts_with('-')};
    const auto places = static_cast<std::size_t>(to->whole + to->multiplier);
    if (digits.whole.size() > places) {
      const int left = digits_max - static_cast<int>(digits.whole.size());
      digits.overflows = true;
      digits.whole.assign(places, '#');
      digits.decimals.assign(static_cast<std::size_t>(std::clamp(left, 0, to->decimals)), '#');
    }
    return Datum(Writer(*to, std::move(digits)).Run());
  }
  number.scale -= to->multiplier;
  if (number.scale < 0) {
    number.units *= PowerOfTen(-number.scale);
    number.scale = 0;
  }
  // A real has no more digits than it is exact in.
  const int whole = std::max(ExponentOf(number), 0) + 1;
  const int decimals = to->decimals;
  to->decimals = std::clamp(digits_max - whole, 0, to->decimals);
  Digits digits = DigitsOf(number, *to);
  to->decimals = decimals;
  digits.negative |= negative;
  return Datum(Writer(*to, std::move(digits)).Run());
}

/// to_number(): each item of the template consumes about one character of the text.
class NumberReader {
 public:
  NumberReader(std::string_view text, const NumberTemplate& from)
      : in_(text),
        from_(from),
        anchored_sign_(Has(from, Kind::kSign)),
        placed_sign_(Has(from, Kind::kMinus) || Has(from, Kind::kPlus) ||
                     Has(from, Kind::kEither)) {}

  SqlResult<Datum> Run() {
    if (from_.roman || from_.scientific) {
      return Refuse(state::kNotSupported,
                    fmt::format("\"{}\" not supported for input", from_.roman ? "RN" : "EEEE"));
    }
    for (const auto& item : from_.items) {
      if (!in_.done()) Read(item);
    }
    if (digits_.empty()) return BadText("numeric", " ");
    Numeric number(mpz_class(digits_, 10) * (sign_ < 0 ? -1 : 1), decimals_);
    if (number.units != 0 && ExponentOf(number) >= from_.whole + from_.multiplier) {
      return Refuse(state::kOutOfRange, "numeric field overflow");
    }
    if (from_.multiplier == 0) return ToDatum(std::move(number));
    return Then(Power(Numeric(10), Numeric(-from_.multiplier)),
                [&](const Numeric& factor) { return ToDatum(Product(number, factor)); });
  }

 private:
  void Read(const NumberTemplate::Item& item) {
    switch (item.kind) {
      case Kind::kDigit:
      case Kind::kZero:
      case Kind::kPoint:
        return Place(item.kind != Kind::kPoint);
      case Kind::kGroup:
        if (!from_.fill) in_.Take(',');
        return;
      case Kind::kLiteral:
        in_.TakeBytes(PlaceOf(in_.rest(), LengthOf(item.text)));
        return;
      case Kind::kCurrency:
        return SkipOthers(1);
      case Kind::kOrdinal:
        return SkipOthers(from_.point ? 0 : 2);
      case Kind::kMinus:
        return PlacedSign("-");
      case Kind::kPlus:
        return PlacedSign("+");
      case Kind::kEither:
        return PlacedSign("+-");
      case Kind::kSign:  // It is read with the digit next to it.
        return;
    }
  }

  /// Skips characters that cannot be a part of a number.
  void SkipOthers(int count) {
    for (; count > 0 && !in_.IsAtOneOf("0123456789.,+-"); --count) {
      in_.TakeBytes(PlaceOf(in_.rest(), 1));
    }
  }

  void PlacedSign(std::string_view signs) {
    if (in_.IsAtOneOf(signs)) {
      sign_ = in_.TakeSign();
    } else {
      SkipOthers(1);
    }
  }

  /// The place of a digit or of the point, which may hold either, and a sign beside it.
  void Place(bool of_digit) {
    in_.Take(' ');
    if (of_digit && sign_ == 0 && digits_.empty()) {
      sign_ = from_.brackets && in_.Take('<') ? -1 : in_.TakeSign();
    }
    const bool digit = ascii::IsDigit(in_.Peek());
    const bool point = in_.Peek() == '.' && from_.point && !after_point_;
    const std::string_view taken = in_.TakeBytes(1);
    if (digit && after_point_ && decimals_ == from_.decimals) return;
    if (digit) digits_ += taken;
    if (digit && after_point_) ++decimals_;
    after_point_ |= point;
    if (sign_ != 0 || digits_.empty()) return;
    if (anchored_sign_ && (digit || point)) {
      sign_ = in_.TakeSign();
    } else if (placed_sign_ && !anchored_sign_) {
      sign_ = TextCursor(taken).TakeSign();
    }
  }

  TextCursor in_;
  const NumberTemplate& from_;
  const bool anchored_sign_, placed_sign_;  ///< the template has S; it has MI, PL or SG
  std::string digits_;
  int decimals_ = 0, sign_ = 0;
  bool after_point_ = false;
};

constexpr int kAllDigits = INT32_MAX / 2;

}  // namespace

namespace functions {

COT_SQL(IntegerToCharacters, "int4_to_char int8_to_char") {
  return Formatted(Numeric(a[0].integer()), a[1], kAllDigits);
}
COT_SQL(NumericToCharacters, "numeric_to_char") {
  return Formatted(Unpack(a[0].text()), a[1], kAllDigits);
}
COT_SQL(RealToCharacters, "float4_to_char float8_to_char") {
  const bool single = types[0] == type_oid::kFloat4;
  return Formatted(NumericFromReal(a[0].real(), single), a[1], single ? 6 : 15,
                   std::signbit(a[0].real()));
}
COT_SQL(CharactersToNumeric, "numeric_to_number") {
  if (a[1].text().empty()) return Datum();
  return Then(ReadNumberTemplate(a[1].text()),
              [&](const NumberTemplate& to) { return NumberReader(a[0].text(), to).Run(); });
}

}  // namespace functions
}  // namespace coterie::sql
