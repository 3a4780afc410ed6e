#include "import/redis_changes.h"

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <utility>

#include "base/user_text.h"

namespace coterie::cli {
namespace {

bool IsAnyOf(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, word) != names.end();
}

/// The keys that a command writes, in the forms in which Redis sends commands to replicas.
std::vector<std::string> WrittenKeys(std::string_view name, const std::vector<std::string>& words) {
  if (words.size() < 2 || IsAnyOf(name, {"function", "script", "flushdb"})) return {};
  if (words.size() == 2) return {words[1]};
  if (IsAnyOf(name, {"rename", "renamenx", "smove", "lmove", "rpoplpush"}))
    return {words[1], words[2]};
  if (IsAnyOf(name, {"copy", "bitop", "xgroup"})) return {words[2]};
  std::vector<std::string> keys;
  if (IsAnyOf(name, {"mset", "msetnx"})) {
    for (std::size_t i = 1; i < words.size(); i += 2) keys.push_back(words[i]);
  } else if (name == "msetex") {
    std::size_t count = 0;
    std::from_chars(words[1].data(), words[1].data() + words[1].size(), count);
    for (std::size_t i = 2; i < words.size() && keys.size() < count; i += 2)
      keys.push_back(words[i]);
  } else if (IsAnyOf(name, {"sort", "georadius", "georadiusbymember"})) {
    for (std::size_t i = 2; i + 1 < words.size(); ++i) {
      if (IsAnyOf(user_text::Lowercase(words[i]), {"store", "storedist"}))
        keys.push_back(words[i + 1]);
    }
  } else {
    keys.push_back(words[1]);
  }
  return keys;
}

/// The deadline that `amount` sets as the argument of a command or of an option of SET; 0 if `form`
/// is neither. Redis 6 replicates relative times, later versions only absolute ones.
std::uint64_t DeadlineOf(std::string_view form, std::string_view amount, std::uint64_t now_ms) {
  std::uint64_t number = 0;
  std::from_chars(amount.data(), amount.data() + amount.size(), number);
  if (IsAnyOf(form, {"pexpireat", "hpexpireat", "pxat"})) return std::max<std::uint64_t>(number, 1);
  if (IsAnyOf(form, {"expireat", "exat"})) return std::max<std::uint64_t>(number * 1000, 1);
  if (IsAnyOf(form, {"pexpire", "psetex", "px"})) return now_ms + number;
  if (IsAnyOf(form, {"expire", "setex", "ex"})) return now_ms + number * 1000;
  return 0;
}

/// Whether the target refused a command or an option that Redis 8 or Valkey added. Its effect is
/// copied from the server instead.
bool IsNewerThanTarget(std::string_view name, const RedisChange& change) {
  return change.error.starts_with("-ERR ") &&
         IsAnyOf(name, {"bitop", "hgetdel", "hgetex", "hsetex", "msetex", "set", "xackdel", "xadd",
                        "xcfgset", "xdelex", "xidmprecord", "xnack", "xtrim"});
}

}  // namespace

Status ChangeSelection::Add(std::span<const std::string_view> words) {
  const std::string name = user_text::Lowercase(words.empty() ? "" : words.front());
  // Messages reach the subscribers of the server that they were sent to.
  if (IsAnyOf(name, {"", "ping", "replconf", "publish", "spublish"})) return Ok();
  if (name == "select" && words.size() == 2) {
    selected_ = words[1] == wanted_;
  } else if (name == "multi" || name == "exec") {
    inside_ = name == "multi";
  } else if (name == "flushall") {
    Push({"FLUSHDB"});
  } else if (name == "swapdb" && words.size() == 3) {
    if ((words[1] == wanted_) == (words[2] == wanted_)) return Ok();
    return Fail(ErrorCode::kUnimplemented,
                "The Redis server swapped the imported database (SWAPDB): restart the import.");
  } else if (name == "move" && words.size() == 3) {
    if (selected_ || words[2] == wanted_)
      Push({"DEL", std::string(words[1])}, /*recopy=*/!selected_);
  } else if (name == "copy" && words.size() >= 3) {
    AddCopy(words);
  } else if (selected_ || name == "function") {  // functions belong to no database
    // SORT reads keys that it does not name. The others set deadlines that StaleKeys does not
    // parse.
    const bool recopy = IsAnyOf(name, {"sort", "restore", "hgetex", "hsetex", "msetex"});
    Push({words.begin(), words.end()}, recopy);
  }
  return Ok();
}

void ChangeSelection::AddCopy(std::span<const std::string_view> words) {
  bool arrives = selected_;
  for (std::size_t i = 3; i + 1 < words.size(); ++i) {
    if (user_text::Lowercase(words[i]) == "db") arrives = words[i + 1] == wanted_;
  }
  if (!arrives) return;
  if (selected_) {
    Push({"COPY", std::string(words[1]), std::string(words[2]), "REPLACE"});
  } else {
    Push({"DEL", std::string(words[2])}, /*recopy=*/true);
  }
}

void ChangeSelection::Push(std::vector<std::string> words, bool recopy) {
  constexpr std::size_t kFramingBytes = 8;  // of a word in RESP, roughly
  for (const std::string& word : words) bytes_ += word.size() + kFramingBytes;
  changes_.push_back({.words = std::move(words), .recopy = recopy});
}

std::vector<RedisChange> ChangeSelection::Take() {
  bytes_ = 0;
  return std::exchange(changes_, {});
}

void StaleKeys::Deadlines::AddField(std::uint64_t at_ms) {
  if (at_ms == 0) return;
  first_field_ms = first_field_ms == 0 ? at_ms : std::min(first_field_ms, at_ms);
  last_field_ms = std::max(last_field_ms, at_ms);
}

void StaleKeys::Track(const RdbRecord& record) {
  Deadlines deadlines{.key_ms = record.expires_at_ms};
  for (const std::uint64_t at_ms : record.value.deadlines) deadlines.AddField(at_ms);
  if (deadlines.key_ms != 0 || deadlines.first_field_ms != 0) deadlines_[record.key] = deadlines;
}

bool StaleKeys::MayBeWrong(const std::string& key, std::uint64_t time_ms) const {
  if (stale_.contains(key) || copying_.contains(key)) return true;
  const auto found = deadlines_.find(key);
  if (found == deadlines_.end()) return false;
  const auto passed = [time_ms](std::uint64_t at_ms) { return at_ms != 0 && at_ms <= time_ms; };
  return passed(found->second.key_ms) || passed(found->second.first_field_ms);
}

bool StaleKeys::Observe(const RedisChange& change, std::uint64_t now_ms, std::uint64_t skew_ms) {
  const std::string name = user_text::Lowercase(change.words.front());
  const auto arguments = std::span(change.words).subspan(1);
  // Any argument may be a key; a value that merely equals one costs a needless copy.
  const auto may_be_wrong = [&](const std::string& word) {
    return MayBeWrong(word, now_ms + skew_ms);
  };
  const bool deletes = name == "del" || name == "unlink";
  const bool suspect = change.recopy || IsNewerThanTarget(name, change) ||
                       (!deletes && std::ranges::any_of(arguments, may_be_wrong));
  UpdateDeadlines(name, change.words, now_ms);
  if (!suspect) return false;
  const std::vector<std::string> written = WrittenKeys(name, change.words);
  for (const std::string& key : written) {
    if (copying_.contains(key)) continue;
    stale_.insert(key);
    for (const std::string& word : arguments) {
      if (copying_.contains(word)) copy_again_.insert(word);
    }
  }
  return !written.empty();
}

void StaleKeys::UpdateDeadlines(const std::string& name, const std::vector<std::string>& words,
                                std::uint64_t now_ms) {
  if (name == "flushdb") deadlines_.clear();
  if (words.size() < 2) return;
  const std::string& key = words[1];
  if (name == "del" || name == "unlink") {
    for (const std::string& each : std::span(words).subspan(1)) deadlines_.erase(each);
  } else if (name == "persist") {
    if (const auto found = deadlines_.find(key); found != deadlines_.end())
      found->second.key_ms = 0;
  } else if (words.size() < 3) {
    return;
  } else if (name == "set") {
    std::uint64_t at_ms = 0;
    for (std::size_t i = 3; i < words.size(); ++i) {
      const std::string option = user_text::Lowercase(words[i]);
      if (option == "keepttl") return;
      if (at_ms == 0 && i + 1 < words.size()) at_ms = DeadlineOf(option, words[i + 1], now_ms);
    }
    deadlines_.erase(key);
    if (at_ms != 0) deadlines_[key].key_ms = at_ms;
  } else if (IsAnyOf(name, {"rename", "renamenx", "copy"})) {
    const auto found = deadlines_.find(key);
    if (found != deadlines_.end()) deadlines_[words[2]] = found->second;
  } else if (const std::uint64_t at_ms = DeadlineOf(name, words[2], now_ms); at_ms != 0) {
    if (name == "hpexpireat") {
      deadlines_[key].AddField(at_ms);
    } else {
      deadlines_[key].key_ms = at_ms;
    }
  }
}

void StaleKeys::ForgetBefore(std::uint64_t time_ms) {
  std::erase_if(deadlines_, [time_ms](const auto& entry) {
    return std::max(entry.second.key_ms, entry.second.last_field_ms) < time_ms;
  });
}

std::vector<std::string> StaleKeys::BeginCopy(std::size_t keys_max) {
  while (!stale_.empty() && copying_.size() < keys_max)
    copying_.insert(stale_.extract(stale_.begin()));
  return {copying_.begin(), copying_.end()};
}

void StaleKeys::EndCopy(const std::vector<RdbRecord>& records) {
  for (const std::string& key : copying_) deadlines_.erase(key);
  for (const RdbRecord& record : records) Track(record);
  copying_.clear();
  stale_.merge(std::exchange(copy_again_, {}));
}

}  // namespace coterie::cli
