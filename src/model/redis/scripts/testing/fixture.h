#pragma once

// For this room's tests: scripts on a host that keeps strings.

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "model/redis/scripts/interpreter.h"

namespace coterie::redis::scripts {

/// GET, SET and what else a script can tell apart: each kind of reply.
class StringHost final : public Host {
 public:
  bool Call(Words words, int protocol, std::string& out) override {
    Reply reply(out, protocol);
    ++calls;
    const std::string key(words.size() > 1 ? words[1] : "");
    if (words[0] == "GET") {
      const auto found = strings.find(key);
      found == strings.end() ? reply.Null() : reply.Bulk(found->second);
    } else if (words[0] == "SET") {
      strings[key] = words[2];
      reply.Ok();
    } else if (words[0] == "RAW") {
      out += key;
    } else if (words[0] == "END") {
      return false;
    } else {
      reply.Error("ERR no such command");
    }
    return true;
  }
  void Log(int level, std::string_view text) override {
    logged.push_back(std::to_string(level) + " " + std::string(text));
  }

  std::map<std::string, std::string> strings;
  std::vector<std::string> logged;
  int calls = 0;
};

class ScriptTest : public testing::Test {
 protected:
  /// The reply as it is sent, "<ended>" if there is none.
  std::string Run(std::string_view text, const std::vector<std::string>& arguments = {},
                  int protocol = 2) {
    std::string out;
    Reply reply(out, protocol);
    const std::string sha1 = interpreter.Keep(text, reply);
    if (sha1.empty()) return out;
    const std::vector<std::string_view> views(arguments.begin(), arguments.end());
    const std::string_view key = "key";
    taken = interpreter.Execute({.sha1 = sha1, .keys = {&key, 1}, .arguments = views}, host, reply);
    return taken.ended ? "<ended>" + out : out;
  }

  Instant now{};
  Interpreter interpreter{[this] { return now; }};
  StringHost host;
  Interpreter::Taken taken;
};

}  // namespace coterie::redis::scripts
