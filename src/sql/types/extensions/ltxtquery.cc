// ltxtquery: a Boolean condition on the labels of a path. Nothing here recurses.
#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/types/extensions/ltree.h"

namespace coterie::sql {

namespace {

/// Of words and operators together, and of open parentheses.
constexpr std::size_t kConditionTermsMax = 30'000;

int PrecedenceInCondition(char operation) {
  return static_cast<int>(std::string_view("(|&!").find(operation));
}

/// The shunting-yard algorithm.
class LabelConditionParser {
 public:
  explicit LabelConditionParser(std::string_view text) : rest_(text) {}

  SqlResult<LabelCondition> Parse() && {
    for (;;) {
      COT_TRY(ReadOperand());
      for (Skip(" "); Take(')'); Skip(" ")) {
        Reduce('|');
        if (pending_.empty()) return Refuse(state::kSyntax, "syntax error");
        pending_.pop_back();
        --open_;
      }
      if (rest_.empty()) break;
      const char operation = rest_.front();
      if (!Take('&') && !Take('|')) return Refuse(state::kSyntax, "syntax error");
      Reduce(operation);
      pending_ += operation;
    }
    Reduce('|');
    if (!pending_.empty()) return Refuse(state::kSyntax, "syntax error");
    return std::move(out_);
  }

 private:
  void Skip(std::string_view blanks) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(blanks), rest_.size()));
  }
  bool Take(char c) {
    const bool found = rest_.starts_with(c);
    if (found) rest_.remove_prefix(1);
    return found;
  }

  /// Emits the pending operators that bind at least as tightly.
  void Reduce(char operation) {
    while (!pending_.empty() &&
           PrecedenceInCondition(pending_.back()) >= PrecedenceInCondition(operation)) {
      out_.postfix.push_back({.operation = pending_.back()});
      pending_.pop_back();
    }
  }

  /// A word, with the negations and parentheses before it.
  SqlStatus ReadOperand() {
    for (;;) {
      if (out_.postfix.size() + pending_.size() - open_ >= kConditionTermsMax ||
          open_ > kConditionTermsMax) {
        return Refuse(state::kTooDeep, "stack depth limit exceeded");
      }
      Skip(" \t\n\r\f\v");
      if (Take('(')) {
        pending_ += '(';
        ++open_;
      } else if (Take('!')) {
        pending_ += '!';
      } else {
        break;
      }
    }
    const std::size_t bytes = LabelBytes(rest_);
    if (bytes == 0) return Refuse(state::kSyntax, "operand syntax error");
    if (bytes > kLabelLengthMax) return Refuse(state::kBadParameter, "operand is too long");
    LabelPattern word{.text = std::string(rest_.substr(0, bytes))};
    rest_.remove_prefix(bytes + word.ReadModifiers(rest_.substr(bytes)));
    if (LabelBytes(rest_) > 0) return Refuse(state::kSyntax, "modifiers syntax error");
    out_.postfix.push_back({.word = std::move(word)});
    return {};
  }

  std::string_view rest_;
  std::string pending_;  // operators and open parentheses
  std::size_t open_ = 0;
  LabelCondition out_;
};

/// For each term, the first of those that it consists of.
std::vector<std::size_t> FirstTermsOf(const std::vector<LabelCondition::Term>& postfix) {
  std::vector<std::size_t> first(postfix.size());
  for (std::size_t at = 0; at < postfix.size(); ++at) {
    const char operation = postfix[at].operation;
    first[at] = operation == '\0' ? at : first[at - 1];
    if (operation == '&' || operation == '|') first[at] = first[first[at] - 1];
  }
  return first;
}

}  // namespace

SqlResult<LabelCondition> LabelCondition::Parse(std::string_view text) {
  return LabelConditionParser(text).Parse();
}

// An OR has parentheses unless it is the whole, and so has an operator below a NOT.
std::string LabelCondition::Text() const {
  struct Piece {
    std::string_view text;  // empty: it is `term`
    std::size_t term = 0;
  };
  const std::vector<std::size_t> first = FirstTermsOf(postfix);
  std::vector<Piece> to_write = {{.text = {}, .term = postfix.size() - 1}};  // the next one last
  const auto add_operand = [&](std::size_t term, bool encloses) {
    if (encloses) to_write.push_back({.text = " )"});
    to_write.push_back({.text = {}, .term = term});
    if (encloses) to_write.push_back({.text = "( "});
  };
  std::string out;
  while (!to_write.empty()) {
    const auto [text, at] = to_write.back();
    to_write.pop_back();
    const char operation = postfix[at].operation;
    if (!text.empty()) {
      out += text;
    } else if (operation == '\0') {
      postfix[at].word.AppendTo(out);
    } else if (operation == '!') {
      out += '!';
      add_operand(at - 1, postfix[at - 1].operation != '\0');
    } else {
      const std::size_t left = first[at - 1] - 1;
      add_operand(at - 1, postfix[at - 1].operation == '|');
      to_write.push_back({.text = operation == '&' ? " & " : " | "});
      add_operand(left, postfix[left].operation == '|');
    }
  }
  return out;
}

SqlResult<bool> LabelCondition::Matches(MatchedPath& path) const {
  std::vector<bool> results;
  for (const Term& term : postfix) {
    if (term.operation == '\0') {
      bool found = false;
      for (std::size_t label = 0; label < path.size() && !found; ++label) {
        found = path.Matches(label, term.word);
        COT_TRY(path.budget().Check());
      }
      results.push_back(found);
    } else if (term.operation == '!') {
      results.back().flip();
    } else {
      const bool right = results.back();
      results.pop_back();
      results.back() = term.operation == '&' ? results.back() && right : results.back() || right;
    }
  }
  path.budget().Spend(postfix.size());
  COT_TRY(path.budget().Check());
  return bool{results.back()};
}

}  // namespace coterie::sql
