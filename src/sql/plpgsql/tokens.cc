#include "sql/plpgsql/tokens.h"

#include <pg_query.h>

#include <algorithm>
#include <memory_resource>
#include <span>
#include <utility>

#include "sql/parse/library.h"

namespace coterie::sql::plpgsql {

namespace {

constexpr std::string_view kReservedWords[] = {
    "all",  "begin", "by",      "case", "declare", "else", "end",   "execute",
    "for",  "from",  "foreach", "if",   "in",      "into", "loop",  "not",
    "null", "or",    "strict",  "then", "to",      "when", "using", "while"};

/// Without quotes or in lower case, and cut as PostgreSQL cuts identifiers.
std::string IdentifierOf(std::string_view written) {
  constexpr std::size_t kNameBytesMax = 63;
  std::string name;
  if (written.starts_with('"')) {
    for (std::size_t i = 1; i + 1 < written.size(); i += written[i] == '"' ? 2 : 1)
      name += written[i];
  } else {
    for (const char c : written) name += c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  }
  std::size_t size = std::min(name.size(), kNameBytesMax);
  while (size > 0 && size < name.size() && (static_cast<unsigned char>(name[size]) & 0xC0U) == 0x80)
    --size;
  name.resize(size);
  return name;
}

Token::Kind KindOfToken(const PgQuery__ScanToken& token, std::string_view written) {
  switch (token.token) {
    case PG_QUERY__TOKEN__IDENT:
      return written.starts_with('"') ? Token::Kind::kQuotedWord : Token::Kind::kWord;
    case PG_QUERY__TOKEN__PARAM:
      return Token::Kind::kQuotedWord;
    case PG_QUERY__TOKEN__SCONST:
    case PG_QUERY__TOKEN__USCONST:
    case PG_QUERY__TOKEN__BCONST:
    case PG_QUERY__TOKEN__XCONST:
      return Token::Kind::kString;
    case PG_QUERY__TOKEN__ICONST:
    case PG_QUERY__TOKEN__FCONST:
      return Token::Kind::kNumber;
    default:
      return token.keyword_kind == PG_QUERY__KEYWORD_KIND__NO_KEYWORD ? Token::Kind::kSymbol
                                                                      : Token::Kind::kWord;
  }
}

std::vector<Token> TokensOf(std::span<PgQuery__ScanToken* const> scanned, std::string_view source) {
  std::vector<Token> out;
  int line = 1;
  std::size_t counted = 0;
  for (std::size_t i = 0; i < scanned.size(); ++i) {
    const PgQuery__ScanToken& one = *scanned[i];
    if (one.token == PG_QUERY__TOKEN__SQL_COMMENT || one.token == PG_QUERY__TOKEN__C_COMMENT)
      continue;
    // The library's own ends are wrong for tokens that it scans in several parts.
    const auto begin = static_cast<std::size_t>(one.start);
    const std::size_t next =
        i + 1 < scanned.size() ? static_cast<std::size_t>(scanned[i + 1]->start) : source.size();
    std::string_view written = source.substr(begin, next - begin);
    written = written.substr(0, written.find_last_not_of(" \t\n\r\f") + 1);
    line += static_cast<int>(std::ranges::count(source.substr(counted, begin - counted), '\n'));
    counted = begin;
    Token token{.kind = KindOfToken(one, written),
                .line = line,
                .begin = begin,
                .end = begin + written.size()};
    if (token.kind == Token::Kind::kWord || token.kind == Token::Kind::kQuotedWord) {
      token.text = IdentifierOf(written);
    } else if (token.kind != Token::Kind::kString) {
      token.text = written;
    }
    out.push_back(std::move(token));
  }
  out.push_back({.line = line, .begin = source.size(), .end = source.size()});
  return out;
}

}  // namespace

bool Token::is_name() const {
  return kind == Kind::kQuotedWord ||
         (kind == Kind::kWord && std::ranges::count(kReservedWords, text) == 0);
}

SqlResult<std::vector<Token>> Tokenize(const std::string& source) {
  if (source.contains('\0'))
    return Refuse("22021", "invalid byte sequence for encoding \"UTF8\": 0x00");
  const PgQueryScanResult result = pg_query_scan(source.c_str());
  SqlResult<std::vector<Token>> out;
  if (result.error != nullptr) {
    out = std::unexpected(GrammarError(*result.error));
  } else {
    std::pmr::monotonic_buffer_resource memory;
    ProtobufCAllocator allocator{
        [](void* from, std::size_t bytes) {
          return static_cast<std::pmr::monotonic_buffer_resource*>(from)->allocate(bytes, 8);
        },
        [](void*, void*) {}, &memory};
    const PgQuery__ScanResult* const scanned = pg_query__scan_result__unpack(
        &allocator, result.pbuf.len, reinterpret_cast<const std::uint8_t*>(result.pbuf.data));
    out = TokensOf({scanned->tokens, scanned->n_tokens}, source);
  }
  pg_query_free_scan_result(result);
  return out;
}

}  // namespace coterie::sql::plpgsql
