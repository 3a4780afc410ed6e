#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/kind/registers.h"

namespace coterie::redis {

/// Registers that agree with nobody: what a paxos keyspace is to its commands.
class LocalRegisters final : public node::Registers {
 public:
  runtime::Task<Result<std::optional<Value>>> Read(std::string key, Instant) override {
    const auto found = values.find(key);
    if (found == values.end()) co_return std::nullopt;
    co_return found->second;
  }
  runtime::Task<Result<std::optional<Value>>> Update(std::string key, Decide decide,
                                                     Instant) override {
    const auto found = values.find(key);
    std::optional<Value> current;
    if (found != values.end()) current = found->second;
    if (twice) decide(current);  // as when another writer was faster
    Change change = decide(current);
    if (!change.write) co_return current;
    ++writes;
    values.erase(key);
    if (change.value) values.emplace(key, *change.value);
    co_return change.value;
  }
  runtime::Task<Result<std::vector<std::string>>> Keys(std::string after, std::size_t max,
                                                       Instant) override {
    std::vector<std::string> out;
    for (const auto& [key, value] : values) {
      if (key > after && out.size() < max) out.push_back(key);
    }
    co_return out;
  }
  std::map<std::string, Value> values;
  bool twice = false;
  int writes = 0;
};

}  // namespace coterie::redis
