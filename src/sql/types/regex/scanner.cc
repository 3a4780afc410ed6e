#include "sql/types/regex/scanner.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/types/text_search.h"

namespace coterie::sql {

namespace {

template <auto kFree>
struct Pcre2Deleter {
  void operator()(auto* object) const { kFree(object); }
};

bool HasCharacterAt(const icu::UnicodeSet& set, std::string_view text, std::size_t at) {
  return at < text.size() &&
         set.contains(static_cast<UChar32>(CodePointOf(FirstCharacterOf(text.substr(at))))) != 0;
}

}  // namespace

/// A callout precedes each leaf of the tree. It counts the work, for which the DFA matcher has no
/// limit of its own, and tests sets and constraints, which must not depend on PCRE2's Unicode.
class RegexProgram {
 public:
  explicit RegexProgram(const RegexPart& part) : backward_(part.backward) {
    if (part.unanchored) pattern_ += ".*";
    WriteRepeated(part.nodes, part.min, part.max);
    WriteCallout(nullptr);
    const std::unique_ptr<pcre2_compile_context, Pcre2Deleter<pcre2_compile_context_free>> context(
        pcre2_compile_context_create(nullptr));
    pcre2_set_parens_nest_limit(context.get(), 4 * (kRegexDepthMax + 2));
    constexpr std::uint32_t kOptions =
        PCRE2_UTF | PCRE2_ANCHORED | PCRE2_DOTALL | PCRE2_NO_AUTO_POSSESS | PCRE2_NO_START_OPTIMIZE;
    int error = 0;
    PCRE2_SIZE offset = 0;
    code_.reset(pcre2_compile(reinterpret_cast<PCRE2_SPTR>(pattern_.data()), pattern_.size(),
                              kOptions, &error, &offset, context.get()));
    if (code_ != nullptr) pcre2_pattern_info(code_.get(), PCRE2_INFO_SIZE, &bytes_);
  }

  /// Null: it is too large.
  const pcre2_code* code() const { return code_.get(); }
  std::size_t bytes() const { return bytes_; }
  /// The most brackets around a leaf.
  std::size_t depth() const { return depth_; }
  /// Null: the callout is at the end of the pattern.
  const RegexNode* LeafAt(std::size_t position) const {
    return leaves_[position / kCallout.size()];
  }

 private:
  using enum RegexNode::Kind;
  using Branch = std::span<const RegexNode>;

  static constexpr std::string_view kCallout = "(?C)";
  static constexpr int kSharedCharactersMax = 2;

  void WriteCallout(const RegexNode* leaf) {
    pattern_ += kCallout;
    leaves_.resize(pattern_.size() / kCallout.size());
    leaves_.push_back(leaf);
    depth_ = std::max(depth_, open_);
  }

  void WriteRepeated(std::span<const RegexNode> nodes, int min, int max) {
    const bool repeats = min != 1 || max != 1;
    if (repeats) Open();
    for (std::size_t i = 0; i < nodes.size(); ++i)
      Write(nodes[backward_ ? nodes.size() - 1 - i : i]);
    if (!repeats) return;
    Close();
    pattern_ += max == RegexNode::kUnbounded ? fmt::format("{{{},}}", min)
                                             : fmt::format("{{{},{}}}", min, max);
  }

  void Open() {
    pattern_ += "(?:";
    ++open_;
  }
  void Close() {
    pattern_ += ')';
    --open_;
  }

  /// Branches share their first `shared` characters, so that a list of words has few active states.
  void WriteAlternatives(const std::vector<Branch>& branches, int shared) {
    if (branches.size() == 1) return WriteRepeated(branches.front(), 1, 1);
    std::vector<std::pair<const RegexNode*, std::vector<Branch>>> groups;
    std::map<std::pair<int, const icu::UnicodeSet*>, std::size_t> places;
    for (const Branch branch : branches) {
      const RegexNode* const first = branch.empty() || !backward_ ? branch.data() : &branch.back();
      if (shared == 0 || branch.empty() || (first->kind != kCharacter && first->kind != kSet)) {
        groups.emplace_back(nullptr, std::vector<Branch>(1, branch));
        continue;
      }
      const auto [place, is_new] =
          places.try_emplace({first->number, first->set.get()}, groups.size());
      if (is_new) groups.emplace_back().first = first;
      groups[place->second].second.push_back(branch.subspan(backward_ ? 0 : 1, branch.size() - 1));
    }
    static const RegexNode empty;
    Open();
    for (const auto& [first, rests] : groups) {
      if (first != nullptr || rests.front().empty()) Write(first != nullptr ? *first : empty);
      WriteAlternatives(rests, shared - 1);
      pattern_ += '|';
    }
    pattern_.pop_back();
    Close();
  }

  void Write(const RegexNode& node) {
    if (node.children.empty() || node.is_constraint()) {
      WriteCallout(&node);
      if (node.kind == kSet) pattern_ += '.';
      // No text has a surrogate, which PCRE2 refuses, or U+0000.
      if (node.kind == kCharacter)
        pattern_ += fmt::format("\\x{{{:x}}}", U_IS_SURROGATE(node.number) ? 0 : node.number);
    } else if (node.kind == kAlternatives) {
      std::vector<Branch> branches;
      branches.reserve(node.children.size());
      for (const RegexNode& child : node.children) branches.emplace_back(child.children);
      WriteAlternatives(branches, kSharedCharactersMax);
    } else if (node.kind == kRepeat) {
      WriteRepeated(node.children, node.min, node.max);
    } else {
      WriteRepeated(node.children, 1, 1);
    }
  }

  const bool backward_;
  std::string pattern_;
  std::vector<const RegexNode*> leaves_;
  std::unique_ptr<pcre2_code, Pcre2Deleter<pcre2_code_free>> code_;
  std::size_t bytes_ = 0;
  std::size_t open_ = 0;
  std::size_t depth_ = 0;
};

/// The state of one call of the matcher.
struct RegexScanner::Pass {
  static constexpr int kContinue = 0, kFail = 1, kStop = PCRE2_ERROR_NOMATCH;
  static constexpr std::size_t kStepsOfCallout = 8;

  RegexScanner& scanner;
  const RegexProgram& program;
  const std::function<bool(std::size_t)>& visit;
  std::string_view subject;
  bool backward;
  std::size_t position = 0;
  std::size_t states = 0;  ///< that are active at `position`

  static int OnCallout(pcre2_callout_block* block, void* pass) {
    return static_cast<Pass*>(pass)->Test(block->pattern_position, block->current_position);
  }

  int Test(std::size_t pattern_position, std::size_t now) {
    if (std::exchange(position, now) != now) states = 0;
    // The matcher compares each state with all that are active, and each bracket is a state.
    const std::size_t added = 1 + (program.depth() / 2);
    states += added;
    scanner.steps_ += kStepsOfCallout + (added * states);
    if (scanner.steps_ > kPatternStepsMax) return kStop;
    const std::size_t at = backward ? subject.size() - now : now;
    const RegexNode* const leaf = program.LeafAt(pattern_position);
    if (leaf == nullptr) return visit(at) ? kFail : kStop;
    if (leaf->is_constraint()) return scanner.Holds(*leaf, at) != leaf->negated ? kContinue : kFail;
    return leaf->set == nullptr || HasCharacterAt(*leaf->set, subject, now) ? kContinue : kFail;
  }
};

bool RegexScanner::Holds(const RegexNode& constraint, std::size_t at) const {
  using enum RegexNode::Kind;
  const RegexNode::Kind kind = constraint.kind;
  if (kind == kLookahead || kind == kLookbehind) return lookaround_.at(&constraint)[at];
  if (kind == kTextBegin || kind == kLineBegin)
    return at == 0 || (kind == kLineBegin && text_[at - 1] == '\n');
  if (kind == kTextEnd || kind == kLineEnd)
    return at == text_.size() || (kind == kLineEnd && text_[at] == '\n');
  std::size_t previous = at == 0 ? 0 : at - 1;
  while (previous > 0 && (text_[previous] & 0xc0) == 0x80) --previous;
  const bool after_word = at > 0 && HasCharacterAt(*constraint.set, text_, previous);
  if (after_word == HasCharacterAt(*constraint.set, text_, at)) return false;
  return kind == kWordBoundary || after_word == (kind == kWordEnd);
}

std::string_view RegexScanner::Reversed() {
  if (reversed_.size() == text_.size()) return reversed_;
  reversed_.resize(text_.size());
  for (std::string_view rest = text_; !rest.empty();) {
    const std::string_view character = FirstCharacterOf(rest);
    rest.remove_prefix(character.size());
    character.copy(&reversed_[rest.size()], character.size());
  }
  return reversed_;
}

SqlResult<std::shared_ptr<const RegexProgram>> RegexScanner::ProgramOf(const RegexPart& part) {
  constexpr std::size_t kCompiledBytesMax = 128U << 10U, kStepsOfCompiledByte = 16;
  const RegexPrograms::Key key(part.nodes.data(), part.nodes.size(), part.min, part.max,
                               part.backward, part.unanchored);
  if (const auto found = programs_.compiled.find(key); found != programs_.compiled.end())
    return found->second;
  auto program = std::make_shared<const RegexProgram>(part);
  if (program->code() == nullptr) return RegexTooComplex();
  if (programs_.bytes > kCompiledBytesMax) {
    programs_.compiled.clear();
    programs_.bytes = 0;
  }
  programs_.bytes += program->bytes();
  steps_ += kStepsOfCompiledByte * program->bytes();
  programs_.compiled.emplace(key, program);
  return program;
}

SqlStatus RegexScanner::Scan(const RegexPart& part, std::size_t from, std::size_t to,
                             const std::function<bool(std::size_t)>& visit) {
  // The workspace holds two lists of states. A state takes three numbers, and a byte of code or
  // more.
  constexpr std::size_t kWorkspaceOfByte = 6, kStepsOfScan = 100;
  COT_ASSIGN(const auto program, ProgramOf(part));
  workspace_.resize(std::max(workspace_.size(), kWorkspaceOfByte * program->bytes()));
  steps_ += kStepsOfScan;
  Pass pass{.scanner = *this,
            .program = *program,
            .visit = visit,
            .subject = part.backward ? Reversed() : text_,
            .backward = part.backward};
  const std::unique_ptr<pcre2_match_data, Pcre2Deleter<pcre2_match_data_free>> data(
      pcre2_match_data_create(1, nullptr));
  const std::unique_ptr<pcre2_match_context, Pcre2Deleter<pcre2_match_context_free>> context(
      pcre2_match_context_create(nullptr));
  pcre2_set_callout(context.get(), Pass::OnCallout, &pass);
  const auto offset_of = [&](std::size_t at) { return part.backward ? text_.size() - at : at; };
  const int result =
      pcre2_dfa_match(program->code(), reinterpret_cast<PCRE2_SPTR>(pass.subject.data()),
                      offset_of(to), offset_of(from), PCRE2_NO_UTF_CHECK, data.get(), context.get(),
                      workspace_.data(), workspace_.size());
  if (result == PCRE2_ERROR_NOMATCH && steps_ <= kPatternStepsMax) return {};
  return TooComplexForText(text_);
}

SqlResult<std::vector<bool>> RegexScanner::Reached(const RegexPart& part, std::size_t from,
                                                   std::size_t to) {
  const std::size_t low = std::min(from, to);
  std::vector<bool> reached(std::max(from, to) - low + 1);
  steps_ += reached.size() / 8;
  COT_TRY(Scan(part, from, to, [&](std::size_t at) {
    reached[at - low] = true;
    return true;
  }));
  return reached;
}

// One pass against a lookaround's direction finds all positions at which it holds.
SqlStatus RegexScanner::ResolveLookaround(const RegexNode& node) {
  ++steps_;
  for (const RegexNode& child : node.children) COT_TRY(ResolveLookaround(child));
  if (!node.is_constraint() || node.children.empty()) return {};
  const bool ahead = node.kind == RegexNode::Kind::kLookahead;
  const RegexPart part{.nodes = node.children, .backward = ahead, .unanchored = true};
  COT_ASSIGN(lookaround_[&node], Reached(part, ahead ? text_.size() : 0, ahead ? 0 : text_.size()));
  return {};
}

}  // namespace coterie::sql
