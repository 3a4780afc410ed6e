#include "sql/types/extensions/passwords.h"

#include <crypt.h>
#include <openssl/rand.h>

#include <algorithm>
#include <memory>

#include "base/status.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kSaltDigits =
    "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
constexpr int kBcryptCostMin = 4, kBcryptCostOfFormat = 31;

std::unexpected<SqlError> InvalidSalt() { return Refuse(state::kBadParameter, "invalid salt"); }
std::unexpected<SqlError> NoPasswordHash() { return Refuse("39000", "crypt(3) returned NULL"); }

SqlResult<std::string> RunCrypt(std::string_view password, std::string_view setting) {
  if (password.size() >= CRYPT_MAX_PASSPHRASE_SIZE) {
    return Refuse(state::kTooLarge,
                  fmt::format("a password for this algorithm has at most {} bytes",
                              CRYPT_MAX_PASSPHRASE_SIZE - 1));
  }
  const auto scratch = std::make_unique<crypt_data>();
  const char* const hash = crypt_rn(std::string(password).c_str(), std::string(setting).c_str(),
                                    scratch.get(), sizeof(crypt_data));
  if (hash == nullptr) return InvalidSalt();
  return std::string(hash);
}

/// "$2a$06$" and 22 digits.
SqlResult<std::string> HashByBcrypt(std::string_view password, std::string_view salt) {
  constexpr std::size_t kSettingBytes = 29, kPasswordBytes = 72;
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  if (salt.size() < kSettingBytes || !is_digit(salt[4]) || !is_digit(salt[5])) return InvalidSalt();
  const int cost = ((salt[4] - '0') * 10) + (salt[5] - '0');
  if (cost < kBcryptCostMin || cost > kBcryptCostOfFormat) return InvalidSalt();
  if (cost > kBcryptCostMax) {
    return Refuse(state::kTooLarge, fmt::format("bcrypt cost {} exceeds the maximum allowed ({})",
                                                cost, kBcryptCostMax));
  }
  return RunCrypt(password.substr(0, kPasswordBytes), salt.substr(0, kSettingBytes));
}

/// PostgreSQL takes any salt that it does not know for one of DES, and reads a character that is no
/// digit as zero. So `crypt(password, hash) = hash` is false for such a hash, and not an error.
SqlResult<std::string> HashByDes(std::string_view password, std::string_view salt) {
  const bool extended = salt.starts_with('_');
  const std::size_t setting_bytes = extended ? 9 : 2;
  const std::string_view written = salt.substr(0, setting_bytes);
  if (written.size() < setting_bytes || !IsText(written)) return InvalidSalt();
  std::string setting(written);
  std::replace_if(
      setting.begin() + int{extended}, setting.end(),
      [](char c) { return !kSaltDigits.contains(c); }, '.');
  if (setting.starts_with("_....")) return NoPasswordHash();  // no rounds
  constexpr std::size_t kPasswordBytes = 8;
  COT_ASSIGN(std::string hash,
             RunCrypt(extended ? password : password.substr(0, kPasswordBytes), setting));
  return hash.replace(0, setting_bytes, written);
}

SqlResult<std::string> RandomSaltDigits(std::size_t count) {
  COT_ASSIGN(std::string digits, SecretRandomBytes(count));
  for (char& c : digits) c = kSaltDigits[static_cast<unsigned char>(c) % kSaltDigits.size()];
  return digits;
}

std::unexpected<SqlError> IncorrectRounds() {
  return Refuse(state::kBadParameter, "gen_salt: Incorrect number of rounds");
}

SqlResult<std::string> NewBcryptSalt(std::int64_t cost) {
  if (cost < kBcryptCostMin || cost > kBcryptCostOfFormat) return IncorrectRounds();
  COT_ASSIGN(std::string digits, RandomSaltDigits(22));
  // The salt has 128 bits, so the last digit has only two.
  digits.back() = std::string_view(".Oeu")[kSaltDigits.find(digits.back()) % 4];
  return fmt::format("$2a${:02}${}", cost, digits);
}

SqlResult<std::string> NewExtendedDesSalt(std::int64_t rounds) {
  if (rounds < 1 || rounds > 0xff'ffff || rounds % 2 == 0) return IncorrectRounds();
  std::string out = "_";
  for (auto rest = static_cast<std::size_t>(rounds); out.size() < 5; rest /= kSaltDigits.size())
    out += kSaltDigits[rest % kSaltDigits.size()];
  COT_ASSIGN(const std::string digits, RandomSaltDigits(4));
  return out + digits;
}

}  // namespace

SqlResult<std::string> HashPassword(std::string_view password, std::string_view salt) {
  if (salt.starts_with("$2a$") || salt.starts_with("$2x$")) return HashByBcrypt(password, salt);
  if (salt.starts_with("$2$")) return NoPasswordHash();
  constexpr std::size_t kMd5SettingBytes = 11;
  if (salt.starts_with("$1$")) return RunCrypt(password, salt.substr(0, kMd5SettingBytes));
  return HashByDes(password, salt);
}

SqlResult<std::string> NewSalt(std::string_view algorithm, std::int64_t rounds) {
  constexpr std::int64_t kBcryptCost = 6, kExtendedDesRounds = 725, kDesRounds = 25,
                         kMd5Rounds = 1000;
  const std::string name = ToLower(algorithm);
  if (name == "bf") return NewBcryptSalt(rounds == 0 ? kBcryptCost : rounds);
  if (name == "xdes") return NewExtendedDesSalt(rounds == 0 ? kExtendedDesRounds : rounds);
  if (name != "des" && name != "md5")
    return Refuse(state::kBadParameter, "gen_salt: Unknown salt algorithm");
  if (rounds != 0 && rounds != (name == "des" ? kDesRounds : kMd5Rounds)) return IncorrectRounds();
  COT_ASSIGN(const std::string digits, RandomSaltDigits(name == "des" ? 2 : 8));
  return name == "des" ? digits : "$1$" + digits;
}

SqlResult<std::string> SecretRandomBytes(std::size_t count) {
  std::string bytes(count, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count)) != 1)
    return Refuse("XX000", "could not generate a random number");
  return bytes;
}

}  // namespace coterie::sql
