#include "door/postgres/statements.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::door::postgres {
namespace {

char ToLower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; }

}  // namespace

sql::SqlStatus Statements::Room(std::size_t count, std::size_t count_max,
                                std::string_view what) const {
  if (count < count_max && bytes_ < limits_.kept_bytes_max) return {};
  sql::SqlError error{.state = "53400", .message = fmt::format("too many {} are open", what)};
  error.detail = fmt::format("A connection keeps {} of them, and {} bytes of texts and parameters.",
                             count_max, limits_.kept_bytes_max);
  error.hint = "Close those that are not needed.";
  return std::unexpected(std::move(error));
}

sql::SqlStatus Statements::Add(std::string_view name,
                               std::shared_ptr<const sql::Prepared> statement) {
  if (name.empty()) Drop(name);
  if (statements_.contains(name)) {
    return sql::Refuse("42P05", fmt::format("prepared statement \"{}\" already exists", name));
  }
  if (auto room = Room(statements_.size(), limits_.statements_max, "prepared statements"); !room) {
    return room;
  }
  bytes_ += statement->text.size();
  statements_.emplace(name, std::move(statement));
  return {};
}

sql::SqlResult<std::shared_ptr<const sql::Prepared>> Statements::Find(std::string_view name) const {
  const auto found = statements_.find(name);
  if (found != statements_.end()) return found->second;
  if (name.empty()) return sql::Refuse("26000", "unnamed prepared statement does not exist");
  return sql::Refuse("26000", fmt::format("prepared statement \"{}\" does not exist", name));
}

void Statements::Drop(std::string_view name) {
  const auto found = statements_.find(name);
  if (found == statements_.end()) return;
  bytes_ -= found->second->text.size();
  statements_.erase(found);
}

bool Statements::Deallocate(std::string_view text) {
  constexpr std::string_view kVerb = "deallocate";
  constexpr std::string_view kNoise = "prepare";
  const auto take_word = [&text] {
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    const bool quoted = text.starts_with('"');
    const std::size_t end = quoted ? text.find('"', 1) : text.find_first_of(" \t\r\n;");
    std::string word(text.substr(quoted ? 1 : 0, quoted && end != text.npos ? end - 1 : end));
    text.remove_prefix(std::min(end, text.size()));
    if (!quoted) std::ranges::transform(word, word.begin(), [](char c) { return ToLower(c); });
    return word;
  };
  // Nearly all statements are something else: they cost no more than this.
  if (text.size() < kVerb.size() || ToLower(text.front()) != kVerb.front()) return false;
  if (take_word() != kVerb) return false;
  std::string name = take_word();
  if (name == kNoise) name = take_word();
  if (name.empty() || !statements_.contains(name)) return false;
  Drop(name);
  return true;
}

sql::Session::NamedStatements Statements::List() const {
  return {statements_.upper_bound(""), statements_.end()};
}

void Statements::DropAll() {
  while (!statements_.empty()) Drop(std::string(statements_.begin()->first));
}

sql::SqlStatus Statements::MayOpen(std::string_view portal) {
  if (!portal.empty() && FindPortal(portal) != nullptr) {
    return sql::Refuse("42P03", fmt::format("cursor \"{}\" already exists", portal));
  }
  return Room(portals_.size(), limits_.portals_max, "portals");
}

const OpenPortal& Statements::Open(std::string_view name, OpenPortal portal) {
  Close(name);
  bytes_ += portal.bytes;
  return portals_.emplace(name, std::move(portal)).first->second;
}

OpenPortal* Statements::FindPortal(std::string_view name) {
  const auto found = portals_.find(name);
  if (found == portals_.end()) return nullptr;
  if (!found->second.portal->is_gone()) return &found->second;
  Close(name);
  return nullptr;
}

void Statements::Close(std::string_view portal) {
  const auto found = portals_.find(portal);
  if (found == portals_.end()) return;
  bytes_ -= found->second.bytes;
  portals_.erase(found);
}

void Statements::CloseAll() { CloseAllBut(nullptr); }

void Statements::CloseAllBut(const OpenPortal* kept) {
  std::erase_if(portals_, [&](const auto& one) {
    if (&one.second == kept) return false;
    bytes_ -= one.second.bytes;
    return true;
  });
}

}  // namespace coterie::door::postgres
