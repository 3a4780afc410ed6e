#pragma once

#include <cstddef>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace coterie {

/// An ordered map of strings with finger search: it remembers where the last search ended, so the
/// same key or the next one costs two or three comparisons. Bulk statements visit their keys that
/// way. Searches change the finger, so even a const map belongs to one thread.
template <class Value>
class FingerMap {
  using Map = std::map<std::string, Value, std::less<>>;

 public:
  using value_type = typename Map::value_type;
  using iterator = typename Map::iterator;
  using const_iterator = typename Map::const_iterator;

  FingerMap() = default;
  FingerMap(FingerMap&& other) noexcept : map_(std::move(other.map_)) { other.clear(); }
  FingerMap& operator=(FingerMap&& other) noexcept {
    map_ = std::move(other.map_);
    finger_ = map_.end();
    other.clear();
    return *this;
  }

  bool empty() const { return map_.empty(); }
  std::size_t size() const { return map_.size(); }
  iterator begin() { return map_.begin(); }
  iterator end() { return map_.end(); }
  const_iterator begin() const { return map_.begin(); }
  const_iterator end() const { return map_.end(); }

  iterator lower_bound(std::string_view key) { return Search(key); }
  const_iterator lower_bound(std::string_view key) const { return Search(key); }
  const_iterator upper_bound(std::string_view key) const { return map_.upper_bound(key); }
  iterator find(std::string_view key) { return Find(key); }
  const_iterator find(std::string_view key) const { return Find(key); }
  bool contains(std::string_view key) const { return Find(key) != map_.end(); }

  template <class... Arguments>
  std::pair<iterator, bool> try_emplace(std::string_view key, Arguments&&... arguments) {
    const auto at = Search(key);
    if (at != map_.end() && at->first == key) return {at, false};
    return {emplace_hint(at, std::string(key), Value(std::forward<Arguments>(arguments)...)), true};
  }
  iterator emplace_hint(const_iterator next, std::string key, Value value) {
    return finger_ = map_.emplace_hint(next, std::move(key), std::move(value));
  }
  Value& operator[](std::string_view key) { return try_emplace(key).first->second; }

  iterator erase(const_iterator at) { return finger_ = map_.erase(at); }
  iterator erase(const_iterator first, const_iterator last) {
    return finger_ = map_.erase(first, last);
  }
  void erase(std::string_view key) {
    if (const auto found = Find(key); found != map_.end()) erase(found);
  }
  void clear() {
    map_.clear();
    finger_ = map_.end();
  }

 private:
  iterator Search(std::string_view key) const {
    const int order = finger_ == map_.end() ? -1 : key.compare(finger_->first);
    if (order == 0) return finger_;
    if (order < 0) {
      if (finger_ == map_.begin() || std::prev(finger_)->first < key) return finger_;
    } else {
      ++finger_;
      if (finger_ == map_.end() || key <= finger_->first) return finger_;
    }
    return finger_ = map_.lower_bound(key);
  }
  iterator Find(std::string_view key) const {
    const auto at = Search(key);
    return at != map_.end() && at->first == key ? at : map_.end();
  }

  mutable Map map_;  // so that a const search yields an iterator that the finger can hold
  mutable iterator finger_ = map_.end();
};

}  // namespace coterie
