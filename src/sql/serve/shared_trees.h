#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

/// Lets the sessions of one reactor share parse trees, since all connections of a pool prepare the
/// same statements. It keeps no tree alive, so their memory stays with the statements that are
/// charged for it.
class SharedTrees {
 public:
  /// As Parse. The tree must not be changed.
  SqlResult<Parsed> FindOrParse(const std::string& text) {
    // Texts without parameters seldom repeat, and would displace the others.
    if (!text.contains("$1")) return Parse(text);
    slots_.resize(kSlots);
    std::weak_ptr<const Entry>& slot = slots_[std::hash<std::string>()(text) % kSlots];
    std::shared_ptr<const Entry> entry = slot.lock();
    if (entry == nullptr || entry->text != text) {
      COT_ASSIGN(Parsed parsed, Parse(text));
      if (!IsQuery(parsed.statement)) return parsed;
      entry = std::make_shared<const Entry>(text, std::move(parsed));
      slot = entry;
    }
    return Parsed{.tree = {entry, entry->parsed.tree.get()}, .statement = entry->parsed.statement};
  }

 private:
  static constexpr std::size_t kSlots = 2048;

  struct Entry {
    std::string text;
    Parsed parsed;
  };

  static bool IsQuery(const Node* statement) {
    if (statement == nullptr) return false;
    const auto kind = statement->node_case;
    return kind == COT_NODE(SELECT_STMT) || kind == COT_NODE(INSERT_STMT) ||
           kind == COT_NODE(UPDATE_STMT) || kind == COT_NODE(DELETE_STMT) ||
           kind == COT_NODE(MERGE_STMT);
  }

  std::vector<std::weak_ptr<const Entry>> slots_;  // by the hash of the text
};

}  // namespace coterie::sql
