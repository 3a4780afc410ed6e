#include "client/resp_connection.h"

#include <fmt/format.h>

#include <charconv>
#include <cstdint>
#include <utility>

namespace coterie::cli {

void AppendRespCommand(std::string& out, const std::vector<std::string_view>& words) {
  out += fmt::format("*{}\r\n", words.size());
  for (const std::string_view word : words) {
    out += fmt::format("${}\r\n", word.size());
    out.append(word).append("\r\n");
  }
}

std::size_t ReplyEnd(std::string_view bytes, std::size_t at) {
  for (std::uint64_t missing = 1; missing > 0; --missing) {
    const std::size_t end = at < bytes.size() ? bytes.find("\r\n", at) : std::string_view::npos;
    if (end == std::string_view::npos) return std::string_view::npos;
    const std::string_view line = bytes.substr(at, end - at);
    at = end + 2;
    if (!line.starts_with('$') && !line.starts_with('*')) continue;
    std::uint32_t size = 0;  // stays 0 for "-1"
    std::from_chars(line.data() + 1, line.data() + line.size(), size);
    if (line.front() == '*') {
      missing += size;
    } else if (line != "$-1") {
      at += std::size_t{size} + 2;
    }
  }
  return at <= bytes.size() ? at : std::string_view::npos;
}

runtime::Task<Status> RespConnection::Receive() {
  std::vector<char> buffer(read_bytes_max);
  COT_CO_ASSIGN(const std::size_t count, co_await stream->Read(buffer));
  if (count == 0)
    co_return Fail(ErrorCode::kConnectionClosed,
                   fmt::format("The {} closed the connection.", peer));
  input.append(buffer.data(), count);
  co_return Ok();
}

runtime::Task<Result<std::vector<std::string>>> RespConnection::Exchange(std::string commands,
                                                                         std::size_t count) {
  COT_CO_TRY(co_await stream->Write(std::move(commands)));
  std::vector<std::string> replies;
  std::size_t at = 0;
  while (replies.size() < count) {
    const std::size_t end = ReplyEnd(input, at);
    if (end == std::string_view::npos) {
      COT_CO_TRY(co_await Receive());
      continue;
    }
    replies.push_back(input.substr(at, end - at));
    at = end;
  }
  input.erase(0, at);
  co_return replies;
}

}  // namespace coterie::cli
