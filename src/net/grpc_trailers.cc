#include "net/grpc_trailers.h"

#include <algorithm>

#include "base/utf8.h"

namespace coterie::net {

namespace {
constexpr char kMark = '\x1e';
constexpr char kSeparator = '\x1f';
// What is told may name what a client has sent, however long that is; of headers there is a bound.
constexpr std::size_t kMessageBytesMax = 4096;
constexpr std::size_t kValueBytesMax = 2048;
}  // namespace

std::string WithTrailers(const Headers& trailers, std::string_view message) {
  std::string told(1, kMark);
  for (const auto& [name, value] : trailers) {
    std::string plain = value.substr(0, kValueBytesMax);
    std::ranges::replace_if(plain, [](char c) { return c < ' ' || c > '~'; }, '?');
    told += name + kSeparator + plain + kSeparator;
  }
  return (told + kMark).append(message);
}

ToldStatus SplitTrailers(std::string_view message) {
  ToldStatus told{.trailers = {}, .message = utf8::Prefix(message, kMessageBytesMax)};
  if (!message.starts_with(kMark)) return told;
  const std::size_t end = message.find(kMark, 1);
  if (end == std::string_view::npos) return told;
  told.message = utf8::Prefix(message.substr(end + 1), kMessageBytesMax);
  std::string_view rest = message.substr(1, end - 1);
  const auto next = [&rest] {
    const std::size_t size = std::min(rest.find(kSeparator), rest.size());
    const std::string word(rest.substr(0, size));
    rest.remove_prefix(std::min(size + 1, rest.size()));
    return word;
  };
  while (!rest.empty()) {
    std::string name = next();
    std::string value = next();
    told.trailers.emplace_back(std::move(name), std::move(value));
  }
  return told;
}

}  // namespace coterie::net
