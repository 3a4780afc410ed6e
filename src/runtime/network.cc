#include "runtime/network.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <charconv>

namespace coterie::runtime {

namespace {
/// Keeps the references for as long as a real socket would.
Task<Status> HoldDuring(Task<Status> write, BufferChain held) {
  const Status written = co_await std::move(write);
  held.Clear();
  co_return written;
}
}  // namespace

Task<Status> Stream::WriteChain(BufferChain data) {
  if (data.referenced_bytes() == 0) return Write(std::move(data).ToString());
  Task<Status> write = Write(data.ToString());
  return HoldDuring(std::move(write), std::move(data));
}

std::string ToText(const Address& address) {
  const bool v6 = address.host.find(':') != std::string::npos;
  return v6 ? fmt::format("[{}]:{}", address.host, address.port)
            : fmt::format("{}:{}", address.host, address.port);
}

Result<Address> ParseAddress(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  const auto bad = [&] {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' is not host:port", text));
  };
  if (colon == std::string_view::npos || colon == 0) return bad();
  std::string_view host = text.substr(0, colon);
  const std::string_view digits = text.substr(colon + 1);
  if (host.front() == '[') {
    if (host.back() != ']' || host.size() < 3) return bad();
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return bad();
  }
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  if (error != std::errc{} || end != digits.data() + digits.size()) return bad();
  return Address{std::string(host), port};
}

bool IsLoopback(const std::string& host) {
  in_addr v4;
  if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return ntohl(v4.s_addr) >> 24 == 127;
  in6_addr v6;
  return inet_pton(AF_INET6, host.c_str(), &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

}  // namespace coterie::runtime
