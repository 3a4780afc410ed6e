#include "cql/similarity.h"

#include <bit>
#include <cmath>
#include <cstring>
#include <utility>

#include "cql/binder.h"
#include "cql/schema/index_options.h"

namespace coterie::cql {
namespace {

enum class Similarity : std::uint8_t { kCosine, kDotProduct, kEuclidean };

Similarity SimilarityNamed(std::string_view name) {
  if (name.ends_with("product")) return Similarity::kDotProduct;
  return name.ends_with("euclidean") ? Similarity::kEuclidean : Similarity::kCosine;
}

double ComponentAt(std::string_view vector, std::size_t offset) {
  std::uint32_t bits = 0;
  std::memcpy(&bits, vector.data() + offset, sizeof bits);
  return std::bit_cast<float>(std::endian::native == std::endian::big ? bits : std::byteswap(bits));
}

/// It is not finite for the cosine of a zero vector, or if a component is not finite.
double ScoreOf(Similarity kind, std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return NAN;
  double product = 0;
  double a_squared = 0;
  double b_squared = 0;
  double distance_squared = 0;
  for (std::size_t at = 0; at + sizeof(float) <= a.size(); at += sizeof(float)) {
    const double x = ComponentAt(a, at);
    const double y = ComponentAt(b, at);
    product += x * y;
    a_squared += x * x;
    b_squared += y * y;
    distance_squared += (x - y) * (x - y);
  }
  if (kind == Similarity::kEuclidean) return 1 / (1 + distance_squared);
  if (kind == Similarity::kCosine) product /= std::sqrt(a_squared * b_squared);
  return (1 + product) / 2;
}

std::unexpected<CqlError> UnusableVector() {
  return Invalid("A vector must have finite components, and not only zeros for the cosine");
}

}  // namespace

bool IsFloatVector(const Type& type) {
  return type.id == TypeId::kVector && type.parts.front().id == TypeId::kFloat;
}

Expression NearestScore(const Index& index, const Column& column, Expression wanted) {
  const Similarity kind = SimilarityNamed(IndexOption(index, "similarity_function"));
  const auto score = [kind, &column](Values& arguments,
                                     const Context& context) -> CqlResult<Value> {
    const Value& query = arguments[0];
    if (!query || query->empty()) return UnusableVector();
    // Without a row, it only checks the query.
    const Value stored = context.row == nullptr ? query : context.row->Get(column);
    const double result = stored ? ScoreOf(kind, *stored, *query) : NAN;
    if (std::isfinite(result)) return EncodeDouble(result);
    if (context.row == nullptr) return UnusableVector();
    return Value();
  };
  return CallOf({TypeId::kDouble}, score, std::move(wanted));
}

CqlResult<Expression> Binder::BindSimilarity(const ast::Term& call, const std::string& name) {
  // A literal or a marker gets the type of the other argument.
  const std::size_t typed = call.terms[0].kind <= ast::Term::Kind::kList ? 1 : 0;
  COT_ASSIGN(Expression first, BindAny(call.terms[typed], nullptr, call.text));
  if (!IsFloatVector(first.type))
    return Invalid("Function system.{} takes vectors of floats", call.text);
  COT_ASSIGN(Expression second, Bind(call.terms[1 - typed], first.type,
                                     fmt::format("arg{}(system.{})", 1 - typed, call.text)));
  const auto score = [kind = SimilarityNamed(name)](Values& arguments) -> CqlResult<Value> {
    const double result = ScoreOf(kind, *arguments[0], *arguments[1]);
    if (std::isnan(result)) return UnusableVector();
    return EncodeFloat(static_cast<float>(result));
  };
  Expression bound = CallOf({TypeId::kFloat}, Strict(score), std::move(first));
  bound.arguments.push_back(std::move(second));
  return bound;
}

}  // namespace coterie::cql
