#pragma once

#include <map>
#include <string>
#include <string_view>

namespace coterie::redis::ordered {

/// Which parts of an order of names are known. An end is "" where there is nothing behind.
class Known {
 public:
  void Add(std::string begin, std::string end);
  /// All from `at` on up to before the answer is known; null: what is at `at` is not.
  const std::string* From(std::string_view at) const;
  /// All from the answer on up to before `end` is known; null: the last one there is not.
  const std::string* Before(std::string_view end) const;

 private:
  std::map<std::string, std::string, std::less<>> parts_;  // ends by begins; none meet
};

}  // namespace coterie::redis::ordered
