#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/testing/cluster.h"

namespace coterie::server::testing {

inline std::string PostgresFrame(std::string_view type, std::string_view body) {
  std::string frame(type);
  for (int shift = 24; shift >= 0; shift -= 8)
    frame += static_cast<char>((body.size() + 4) >> shift);
  return frame.append(body);
}

inline std::uint32_t LengthAt(std::string_view bytes, std::size_t at) {
  std::uint32_t length = 0;
  for (const char byte : bytes.substr(at, 4))
    length = (length << 8) | static_cast<unsigned char>(byte);
  return length;
}

inline void AppendPostgresMessage(char type, std::string_view body, std::string* text) {
  for (std::size_t at = 2; type == 'D' && at < body.size();) {
    const std::uint32_t length = LengthAt(body, at);
    const std::size_t bytes = length == UINT32_MAX ? 0 : length;
    text->append(body.substr(at + 4, bytes)).push_back(' ');
    at += 4 + bytes;
  }
  for (; type == 'E' && body.size() > 1; body.remove_prefix(body.find('\0') + 1)) {
    if (body[0] == 'C' || body[0] == 'M' || body[0] == 'D')
      text->append(body.substr(1, body.find('\0') - 1)).push_back(' ');
  }
}

/// The values of the response, each followed by a space; or its SQLSTATE and message.
inline runtime::Task<std::string> ExchangeWithPostgres(runtime::Stream* stream, std::string frame) {
  const Status written = co_await stream->Write(std::move(frame));
  if (!written) co_return "closed";
  std::string text;
  for (std::string input;;) {
    while (input.size() >= 5 && input.size() > LengthAt(input, 1)) {
      if (input[0] == 'Z') co_return text;
      const std::size_t length = LengthAt(input, 1);
      AppendPostgresMessage(input[0], std::string_view(input).substr(5, length - 4), &text);
      input.erase(0, length + 1);
    }
    std::array<char, 4096> buffer{};
    const auto read = co_await stream->Read(buffer);
    if (!read || *read == 0) co_return text + "closed";
    input.append(buffer.data(), *read);
  }
}

/// A session with a node of a Cluster; null: the node does not accept connections.
inline runtime::Task<std::unique_ptr<runtime::Stream>> ConnectToPostgres(World* world, int node) {
  const runtime::Address address{fmt::format("10.0.0.{}", node), 5432};
  auto stream = co_await world->network().Connect(address, 1s);
  if (!stream) co_return nullptr;
  using namespace std::string_view_literals;
  const std::string greeting = co_await ExchangeWithPostgres(
      stream->get(), PostgresFrame("", "\0\3\0\0user\0postgres\0database\0postgres\0\0"sv));
  EXPECT_EQ(greeting, "");
  co_return std::move(*stream);
}

}  // namespace coterie::server::testing
