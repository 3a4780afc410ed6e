#include "model/redis/scripts/script_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <utility>

#include "model/redis/reply/text.h"

namespace coterie::redis::scripts {
namespace {

/// Up to the next `end`, which is taken as well.
std::string_view TakeUntil(std::string_view& in, char end) {
  const std::size_t size = std::min(in.find(end), in.size());
  const std::string_view part = in.substr(0, size);
  in.remove_prefix(std::min(size + 1, in.size()));
  return part;
}

/// "no-writes,allow-oom"; the first that is not known.
std::string_view ReadFlags(std::string_view flags, Interpreter::Declared* declared) {
  while (!flags.empty()) {
    const std::string_view flag = TakeUntil(flags, ',');
    if (FlagOf(flag) == 0) return flag;
    if (FlagOf(flag) == kNoWrites) declared->writes = false;
    if (FlagOf(flag) == kAllowOom) declared->allows_oom = true;
  }
  return "";
}

/// The next word of a line; "": there is none.
std::string_view TakeWord(std::string_view& line) {
  constexpr std::string_view kSpaces = " \t\r\v\f";
  line.remove_prefix(std::min(line.find_first_not_of(kSpaces), line.size()));
  const std::size_t size = std::min(line.find_first_of(kSpaces), line.size());
  const std::string_view word = line.substr(0, size);
  line.remove_prefix(size);
  return word;
}

}  // namespace

FirstLine ReadFirstLine(std::string_view text) {
  constexpr std::string_view kFlags = "flags=";
  FirstLine line;
  if (!text.starts_with("#!")) return line;
  line.size = text.find('\n');
  if (line.size == text.npos) {
    line.error = "Invalid script shebang";
    return line;
  }
  line.declared.any = true;
  std::string_view rest = text.substr(0, line.size);
  const std::string_view engine = TakeUntil(rest, ' ');
  if (engine != "#!lua") {
    line.error = std::string("Unexpected engine in script shebang: ").append(engine);
    return line;
  }
  while (!rest.empty()) {
    const std::string_view option = TakeUntil(rest, ' ');
    if (option.empty()) continue;
    if (!option.starts_with(kFlags)) {
      line.error = std::string("Unknown lua shebang option: ").append(option);
      return line;
    }
    const std::string_view unknown = ReadFlags(option.substr(kFlags.size()), &line.declared);
    if (unknown.empty()) continue;
    line.error = std::string("Unexpected flag in script shebang: ").append(unknown);
    return line;
  }
  return line;
}

bool IsFunctionName(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
  });
}

LibraryHead ReadLibraryHead(std::string_view text) {
  constexpr std::string_view kName = "name=";
  LibraryHead head;
  const auto fails = [&](std::string error) {
    head.error = std::move(error);
    return head;
  };
  if (!text.starts_with("#!")) return fails("Missing library metadata");
  head.size = text.find('\n');
  if (head.size == text.npos) return fails("Invalid library metadata");
  std::string_view line = text.substr(0, head.size);
  const std::string_view engine = TakeWord(line).substr(2);
  bool named = false;
  for (std::string_view word = TakeWord(line); !word.empty(); word = TakeWord(line)) {
    if (!IsWord(word.substr(0, kName.size()), kName))
      return fails(std::string("Invalid metadata value given: ").append(word));
    if (named) return fails("Invalid metadata value, name argument was given multiple times");
    named = true;
    head.name = word.substr(kName.size());
  }
  if (!named) return fails("Library name was not given");
  if (!IsFunctionName(head.name)) return fails(std::string(kBadName));
  if (!IsWord(engine, "lua")) return fails(fmt::format("Engine '{}' not found", engine));
  return head;
}

std::uint32_t FlagOf(std::string_view name) {
  const auto found = std::ranges::find(kFlagNames, name);
  return found == std::end(kFlagNames) ? 0 : 1u << (found - std::begin(kFlagNames));
}

// FIPS 180-4, section 6.1.
std::string Sha1Hex(std::string_view bytes) {
  std::string padded(bytes);
  padded += '\x80';
  while (padded.size() % 64 != 56) padded += '\0';
  for (int shift = 56; shift >= 0; shift -= 8)
    padded += static_cast<char>(std::uint64_t{bytes.size()} * 8 >> shift);
  std::array<std::uint32_t, 5> hash = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
  for (std::size_t block = 0; block < padded.size(); block += 64) {
    std::array<std::uint32_t, 80> w{};
    for (std::size_t i = 0; i < 64; ++i)
      w[i / 4] = w[i / 4] << 8 | static_cast<std::uint8_t>(padded[block + i]);
    for (std::size_t i = 16; i < w.size(); ++i)
      w[i] = std::rotl(w[i - 3] ^ w[i - 8] ^ w[i - 14] ^ w[i - 16], 1);
    std::uint32_t a = hash[0], b = hash[1], c = hash[2], d = hash[3], e = hash[4];
    const auto rounds = [&](std::size_t from, std::uint32_t added, auto mix) {
      for (std::size_t i = from; i < from + 20; ++i) {
        const std::uint32_t next = std::rotl(a, 5) + mix(b, c, d) + e + added + w[i];
        e = d;
        d = c;
        c = std::rotl(b, 30);
        b = a;
        a = next;
      }
    };
    const auto parity = [](auto x, auto y, auto z) { return x ^ y ^ z; };
    rounds(0, 0x5a827999, [](auto x, auto y, auto z) { return (x & y) | (~x & z); });
    rounds(20, 0x6ed9eba1, parity);
    rounds(40, 0x8f1bbcdc, [](auto x, auto y, auto z) { return (x & y) | (x & z) | (y & z); });
    rounds(60, 0xca62c1d6, parity);
    const std::array<std::uint32_t, 5> added = {a, b, c, d, e};
    for (std::size_t i = 0; i < hash.size(); ++i) hash[i] += added[i];
  }
  std::string hex;
  for (const std::uint32_t word : hash) {
    for (int shift = 28; shift >= 0; shift -= 4) hex += "0123456789abcdef"[word >> shift & 15];
  }
  return hex;
}

}  // namespace coterie::redis::scripts
