#pragma once

#include <gtest/gtest.h>

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <regex>
#include <string>
#include <vector>

#include "door/common/testing/server_process.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/range_kind.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/range_commands.h"
#include "service/redis/waiting.h"

namespace coterie::redis {

using door::ServerProcess;
using door::Shell;

/// The program that COTERIE_REDIS8 names, as `make test-peers` does; null: Debian's Redis 7.0 is
/// the oracle.
inline const char* Redis8Program() { return std::getenv("COTERIE_REDIS8"); }
inline bool HasRedis8() { return Redis8Program() != nullptr; }

/// Whether the reply depends on something that Redis has changed since 7.0: the fields of XINFO,
/// the checks of XSETID, or which commands create a consumer.
inline bool ChangedSinceRedis7(const OwnedWords& words) {
  return words[0] == "XINFO" || words[0] == "XSETID" ||
         (words[0] == "XGROUP" && words[1] == "CREATECONSUMER");
}

/// A redis-server of the test's own, on a socket in a directory of its own.
class RedisServer {
 public:
  RedisServer() {
    char made[] = "/tmp/ordered-peer-XXXXXX";
    directory_ = ::mkdtemp(made);
    path_ = directory_ + "/socket";
    process_ = std::make_unique<ServerProcess>(std::vector<std::string>{
        HasRedis8() ? Redis8Program() : "redis-server", "--port", "0", "--unixsocket", path_,
        "--save", "", "--appendonly", "no", "--logfile", "/dev/null", "--dir", directory_});
    for (int i = 0; i < 6000 && !Connect(); ++i) ::usleep(10'000);
  }
  ~RedisServer() {
    for (const int socket : sockets_) ::close(socket);
    process_.reset();
    std::filesystem::remove_all(directory_);
  }
  bool connected() const { return sockets_.size() == 2; }

  /// `connection`: 0 or 1.
  std::string Run(const OwnedWords& words, std::size_t connection = 0) {
    const int socket = sockets_[connection];
    std::string request = "*" + std::to_string(words.size()) + "\r\n";
    for (const auto& word : words) {
      request += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
    }
    if (::write(socket, request.data(), request.size()) < 0) return "";
    return Next(connection);
  }
  /// The next reply or message.
  std::string Next(std::size_t connection) {
    const int socket = sockets_[connection];
    std::string& input = inputs_[connection];
    std::size_t at = 0;
    while (!Whole(input, at = 0)) {
      char buffer[65536];
      const auto n = ::read(socket, buffer, sizeof buffer);
      if (n <= 0) return "";
      input.append(buffer, static_cast<std::size_t>(n));
    }
    Whole(input, at = 0);
    std::string reply = input.substr(0, at);
    input.erase(0, at);
    return reply;
  }

 private:
  bool Connect() {
    while (sockets_.size() < 2 && ConnectOne()) continue;
    return connected();
  }
  bool ConnectOne() {
    const int made = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path_.copy(address.sun_path, sizeof address.sun_path - 1);
    if (::connect(made, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
      ::close(made);
      return false;
    }
    sockets_.push_back(made);
    return true;
  }
  /// Whether `in` holds a whole reply at `at`; moves it behind it.
  static bool Whole(const std::string& in, std::size_t& at) {
    const std::size_t end = in.find("\r\n", at);
    if (end == in.npos) return false;
    const char kind = in[at];
    const long size = kind == '$' || kind == '*' ? std::stol(in.substr(at + 1, end - at - 1)) : 0;
    at = end + 2;
    if (kind == '$' && size >= 0) at += static_cast<std::size_t>(size) + 2;
    for (long i = 0; kind == '*' && i < size; ++i) {
      if (!Whole(in, at)) return false;
    }
    return at <= in.size();
  }

  std::string directory_, path_, inputs_[2];
  std::unique_ptr<ServerProcess> process_;
  std::vector<int> sockets_;
};

/// How many elements belong together in the reply of a command that promises no order; 0: it does.
inline std::size_t GroupOf(const std::string& name) {
  if (name == "HGETALL") return 2;
  for (const char* one : {"KEYS", "HKEYS", "HVALS", "SMEMBERS", "SINTER", "SUNION", "SDIFF"}) {
    if (name == one) return 1;
  }
  return 0;
}

/// Replies in a form that can be compared: unordered elements in order.
class Comparable {
 public:
  static std::string Of(const std::string& reply, const OwnedWords& words,
                        const std::vector<OwnedWords>& queued) {
    std::string_view in = reply;
    if (words[0] != "EXEC" || !reply.starts_with('*') || reply.starts_with("*-1")) {
      return One(in, words[0]);
    }
    in.remove_prefix(in.find("\r\n") + 2);
    std::string out;
    for (const auto& one : queued) out += One(in, one[0]) + "; ";
    return out + std::string(in);
  }

 private:
  /// What the clock says: dates, and how long ago something was.
  static std::string WithoutTimes(std::string text) {
    static const std::regex kDate("\\b1[0-9]{12}\\b"), kIdle("(\"idle\"|\"inactive\") [0-9]+"),
        kPending("(\" )[0-9]+( [0-9]+\\])");
    text = std::regex_replace(text, kDate, "<date>");
    text = std::regex_replace(text, kIdle, "$1 <time>");
    return std::regex_replace(text, kPending, "$1<time>$2");
  }
  /// Into how many pieces Redis has cut a stream, which depends on its past.
  static std::string WithoutTree(const std::string& text) {
    static const std::regex kTree("(\"radix-tree-[a-z]+\") [0-9]+");
    return std::regex_replace(text, kTree, "$1");
  }
  /// Both refuse to compare very long strings, each by its own bound.
  static std::string WithoutBound(const std::string& text) {
    const bool refused =
        text.starts_with("-COT COT-3004") || text.starts_with("-ERR Insufficient memory");
    return refused ? "<too large>" : text;
  }
  /// Redis 7.0 prints a double with more digits than it needs, and 8.8 does so now and then.
  /// Coordinates of 7.0 have only 17 decimals.
  static std::string WithPlainNumbers(const std::string& text, bool coordinates) {
    std::string out;
    std::size_t copied = 0;
    for (std::size_t at = text.find('"'); at != text.npos; at = text.find('"', at + 1)) {
      const std::size_t end = text.find('"', at + 1);
      const std::string word = text.substr(at + 1, end - at - 1);
      const auto number = word.size() >= 16 || !HasRedis8() ? ParseDouble(word) : std::nullopt;
      if (!number) continue;
      out += text.substr(copied, at + 1 - copied);
      out += coordinates ? fmt::format("{:.12f}", *number) : fmt::format("{}", *number);
      copied = end;
    }
    return out + text.substr(copied);
  }
  static std::string One(std::string_view& in, const std::string& name) {
    if (name.starts_with('Z') || name.starts_with("BZ") || name.starts_with("GEO")) {
      return WithPlainNumbers(ReplyText::One(in), name.starts_with("GEO"));
    }
    if (name == "XREADGROUP" && HasRedis8()) return WithoutTimes(ReplyText::One(in));
    if (name == "XPENDING") return WithoutTimes(ReplyText::One(in));
    if (name == "XINFO") return WithoutTree(WithoutTimes(ReplyText::One(in)));
    if (name == "TTL") {
      const std::string text = ReplyText::One(in);
      const bool number = !text.empty() && text[0] >= '0' && text[0] <= '9';
      return number ? std::to_string((std::stol(text) + 50) / 100) : text;
    }
    if (name == "LCS") return WithoutBound(ReplyText::One(in));
    const std::size_t group = GroupOf(name);
    if (group == 0 || !in.starts_with('*')) return ReplyText::One(in);
    std::size_t size = static_cast<std::size_t>(std::stoul(std::string(in.substr(1))));
    in.remove_prefix(in.find("\r\n") + 2);
    std::vector<std::string> elements;
    for (; size >= group; size -= group) {
      std::string element;
      for (std::size_t i = 0; i < group; ++i) element += ReplyText::One(in) + " ";
      elements.push_back(std::move(element));
    }
    std::ranges::sort(elements);
    std::string out;
    for (const auto& element : elements) out += element;
    return out;
  }
};

inline std::string Joined(const OwnedWords& words) {
  std::string out;
  for (const auto& word : words) out += "'" + word + "' ";
  return out;
}

/// How many times as much as a short run draws: `make redis-peer`.
inline int Rounds() {
  const char* const rounds = std::getenv("COTERIE_PEER_ROUNDS");
  return rounds == nullptr ? 1 : std::max(1, std::atoi(rounds));
}

enum class On : std::uint8_t { kRaft, kRanges, kRedisModel, kConverting };

class OrderedPeer : public RangeCommandsTest, public testing::WithParamInterface<On> {
 protected:
  void SetUp() override {
    if (GetParam() == On::kRedisModel) UseModel(KeyModel::kPacked);
    if (GetParam() == On::kConverting) UseModel(KeyModel::kConverting, 60);
    self = ConnectHere();
  }

  /// Sends random commands of the seeds `first` to `last` to both (peer_test.cc).
  void CompareWithRedis(std::uint64_t first, std::uint64_t last);

  std::unique_ptr<Client> ConnectHere() {
    return GetParam() != On::kRanges ? Connect() : ConnectToRanges();
  }
  std::string Ask(Client& client, const OwnedWords& words) {
    return GetParam() != On::kRanges ? Raw(client, words) : AskRanges(client, words);
  }
  /// Refused by name: it waits until somebody changes a key, or, within MULTI, is about all keys.
  /// Also what an oracle of version 7.0 cannot judge.
  bool IsRefused(const OwnedWords& words, bool multi = false) const {
    const Command& row = *FindCommand(words[0]);
    if (!HasRedis8() && ChangedSinceRedis7(words)) return true;
    return GetParam() == On::kRanges &&
           ((row.kinds & (kRanges | kDoor)) == 0 || ordered::AsksToWait(row, words) ||
            (multi && row.id == CommandId::kFlushdb));
  }

  // What the door does with a command before it reaches its executor.
  std::string Ours(const OwnedWords& words) {
    const Command& row = *FindCommand(words[0]);
    const std::vector<std::string_view> views(words.begin(), words.end());
    const std::string error = SubcommandError(row, views);
    if (row.AcceptsWords(words.size()) && error.empty()) return Ask(*self, words);
    self->transaction.OnRefused();
    if (!error.empty()) return "-" + error + "\r\n";
    return "-ERR wrong number of arguments for '" + std::string(row.name) + "' command\r\n";
  }
};

}  // namespace coterie::redis
