// The type money [PG15 §8.2].
#include "sql/types/money.h"

#include <algorithm>
#include <cmath>

#include "sql/types/accumulators.h"
#include "sql/types/numeric.h"
#include "sql/types/text_cursor.h"

namespace coterie::sql {
namespace {

std::unexpected<SqlError> MoneyOutOfRange() {
  return Refuse(state::kOutOfRange, "money out of range");
}

bool FitsMoney(__int128 cents) { return cents >= INT64_MIN && cents <= INT64_MAX; }

SqlResult<Datum> CheckedMoney(__int128 cents) {
  if (!FitsMoney(cents)) return MoneyOutOfRange();
  return Integer(static_cast<std::int64_t>(cents));
}

SqlResult<Datum> RoundedMoney(double cents) {
  cents = std::rint(cents);
  if (std::isnan(cents) || cents < -0x1p63 || cents >= 0x1p63) return MoneyOutOfRange();
  return Integer(static_cast<std::int64_t>(cents));
}

std::uint64_t MagnitudeOfCents(std::int64_t cents) {
  return static_cast<std::uint64_t>(cents < 0 ? -__int128{cents} : cents);
}

void SkipCurrencySign(TextCursor& in) {
  in.TakeSpaces();
  in.Take('$');
  in.TakeSpaces();
}

/// Digits with any commas between them, rounded to cents. The result saturates above 2^64.
__int128 TakeCents(TextCursor& in) {
  __int128 cents = 0;
  const auto add = [&](char digit) {
    cents = std::min((cents * 10) + (digit - '0'), __int128{UINT64_MAX});
  };
  for (const char c : in.TakeWhile([](char c) { return ascii::IsDigit(c) || c == ','; })) {
    if (c != ',') add(c);
  }
  const bool has_point = in.Take('.');
  const auto skip_commas = [&] { in.TakeWhile([](char c) { return c == ','; }); };
  for (int i = 0; i < 2; ++i) {
    skip_commas();
    add(has_point && ascii::IsDigit(in.Peek()) ? in.TakeBytes(1)[0] : '0');
  }
  skip_commas();
  const std::string_view rest = in.TakeDigits();
  return cents + (!rest.empty() && rest[0] >= '5' ? 1 : 0);
}

/// Requires: `number` is below 1000.
std::string NumberInWords(std::uint64_t number) {
  constexpr std::string_view kSmall[] = {"zero",    "one",     "two",       "three",    "four",
                                         "five",    "six",     "seven",     "eight",    "nine",
                                         "ten",     "eleven",  "twelve",    "thirteen", "fourteen",
                                         "fifteen", "sixteen", "seventeen", "eighteen", "nineteen"};
  constexpr std::string_view kTens[] = {"twenty", "thirty",  "forty",  "fifty",
                                        "sixty",  "seventy", "eighty", "ninety"};
  if (number < 20) return std::string(kSmall[number]);
  const bool hundreds = number >= 100;
  const std::uint64_t rest = number % (hundreds ? 100 : 10);
  std::string head = hundreds ? fmt::format("{} hundred", kSmall[number / 100])
                              : std::string(kTens[(number / 10) - 2]);
  if (rest == 0) return head;
  return head + (hundreds && rest < 20 ? " and " : " ") + NumberInWords(rest);
}

struct MoneySum {
  std::optional<std::int64_t> cents;

  SqlStatus Put(std::int64_t more) {
    const __int128 sum = __int128{cents.value_or(0)} + more;
    if (!FitsMoney(sum)) return MoneyOutOfRange();
    cents = static_cast<std::int64_t>(sum);
    return {};
  }
  SqlStatus Add(Arguments a) { return Put(a[0].integer()); }
  SqlStatus Join(const MoneySum& later) { return later.cents ? Put(*later.cents) : SqlStatus(); }
  SqlResult<Datum> Finish() const { return cents ? Integer(*cents) : Datum(); }
};

}  // namespace

SqlResult<std::int64_t> MoneyFromText(std::string_view text) {
  TextCursor in(text);
  SkipCurrencySign(in);
  const bool opens_negative = in.Take('(') || in.TakeSign() < 0;
  SkipCurrencySign(in);
  const __int128 magnitude = TakeCents(in);
  const std::string_view suffix = in.TakeWhile(
      [](char c) { return ascii::IsSpace(c) || std::string_view(")+-$").contains(c); });
  const __int128 cents = opens_negative || suffix.contains('-') ? -magnitude : magnitude;
  if (!FitsMoney(cents))
    return Refuse(state::kOutOfRange,
                  fmt::format("value \"{}\" is out of range for type money", text));
  if (!in.done()) return BadText("money", text);
  return static_cast<std::int64_t>(cents);
}

std::string MoneyToText(std::int64_t cents) {
  const std::uint64_t magnitude = MagnitudeOfCents(cents);
  std::string whole = fmt::format_int(magnitude / 100).str();
  for (std::size_t end = whole.size(); end > 3; end -= 3) whole.insert(end - 3, 1, ',');
  return fmt::format("{}${}.{:02}", cents < 0 ? "-" : "", whole, magnitude % 100);
}

namespace functions {

COT_SQL(AddMoney, "cash_pl") { return CheckedMoney(__int128{a[0].integer()} + a[1].integer()); }
COT_SQL(SubtractMoney, "cash_mi") {
  return CheckedMoney(__int128{a[0].integer()} - a[1].integer());
}
COT_SQL(MultiplyMoneyByInteger,
        "cash_mul_int2 cash_mul_int4 cash_mul_int8 int2_mul_cash int4_mul_cash int8_mul_cash") {
  return CheckedMoney(__int128{a[0].integer()} * a[1].integer());
}
COT_SQL(MultiplyMoneyByReal, "cash_mul_flt4 cash_mul_flt8") {
  return RoundedMoney(static_cast<double>(a[0].integer()) * a[1].real());
}
COT_SQL(MultiplyRealByMoney, "flt4_mul_cash flt8_mul_cash") {
  return RoundedMoney(a[0].real() * static_cast<double>(a[1].integer()));
}
COT_SQL(DivideMoneyByInteger, "cash_div_int2 cash_div_int4 cash_div_int8") {
  if (a[1].integer() == 0) return DivisionByZero();
  return CheckedMoney(__int128{a[0].integer()} / a[1].integer());
}
COT_SQL(DivideMoneyByReal, "cash_div_flt4 cash_div_flt8") {
  if (a[1].real() == 0) return DivisionByZero();
  return RoundedMoney(static_cast<double>(a[0].integer()) / a[1].real());
}
COT_SQL(DivideMoneyByMoney, "cash_div_cash") {
  if (a[1].integer() == 0) return DivisionByZero();
  return Datum(static_cast<double>(a[0].integer()) / static_cast<double>(a[1].integer()));
}

COT_SQL(IntegerToMoney, "int4_cash int8_cash") {
  const __int128 cents = __int128{a[0].integer()} * 100;
  if (!FitsMoney(cents)) return OutOfRange<std::int64_t>();
  return Integer(static_cast<std::int64_t>(cents));
}
COT_SQL(NumericToMoney, "numeric_cash") {
  return NumericToInteger<std::int64_t>(Product(Unpack(a[0].text()), Numeric(100)));
}
COT_SQL(MoneyToNumeric, "cash_numeric") {
  return ToDatum(Numeric(Numeric(a[0].integer()).units, 2));
}

COT_SQL(MoneyInWords, "cash_words") {
  constexpr std::string_view kScales[] = {" quadrillion ", " trillion ", " billion ",
                                          " million ",     " thousand ", ""};
  const std::uint64_t magnitude = MagnitudeOfCents(a[0].integer());
  const std::uint64_t dollars = magnitude / 100, cents = magnitude % 100;
  std::string out = a[0].integer() < 0 ? "minus " : "";
  std::uint64_t unit = 1'000'000'000'000'000;
  for (const std::string_view scale : kScales) {
    if (const std::uint64_t count = dollars / unit % 1000)
      out.append(NumberInWords(count)).append(scale);
    unit /= 1000;
  }
  if (dollars == 0) out += "zero";
  out = fmt::format("{} dollar{} and {} cent{}", out, dollars == 1 ? "" : "s", NumberInWords(cents),
                    cents == 1 ? "" : "s");
  out[0] = static_cast<char>(out[0] - 'a' + 'A');
  return Datum(std::move(out));
}

COT_SQL_AGGREGATE(BeginMoneySum, "sum(money)") { return std::make_unique<Accumulated<MoneySum>>(); }

}  // namespace functions
}  // namespace coterie::sql
