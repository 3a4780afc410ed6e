// The extension `vector`: the functions, operators, aggregates and casts of pgvector 0.8.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <functional>
#include <numbers>
#include <set>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/builder.h"
#include "sql/types/inverted/operator_classes.h"
#include "sql/types/reals.h"
#include "sql/types/type_methods.h"
#include "sql/types/vectors/vector_values.h"

namespace coterie::sql {
namespace pgvector {
namespace {

using namespace type_oid;

SqlResult<Datum> Made(Oid type, std::span<const float> elements) {
  COT_ASSIGN(std::string value, VectorOfElements(type, elements));
  return Datum(std::move(value));
}

/// The elements of two sparse vectors wherever either has one.
void AlignSparse(std::string_view a, std::string_view b, std::vector<float>& x,
                 std::vector<float>& y) {
  const std::vector<SparseElement> first = SparseElementsOf(a);
  const std::vector<SparseElement> second = SparseElementsOf(b);
  auto left = first.begin();
  auto right = second.begin();
  while (left != first.end() || right != second.end()) {
    const std::int32_t index = std::min(left != first.end() ? left->index : INT32_MAX,
                                        right != second.end() ? right->index : INT32_MAX);
    x.push_back(left != first.end() && left->index == index ? (left++)->value : 0);
    y.push_back(right != second.end() && right->index == index ? (right++)->value : 0);
  }
}

template <Oid kType, double (*kMeasure)(Floats, Floats)>
COT_EXTENSION_FUNCTION(Measured) {
  const std::string& first = a[0].text();
  const std::string& second = a[1].text();
  COT_TRY(CheckSameDimensions(kType, first, second));
  std::vector<float> x;
  std::vector<float> y;
  if constexpr (kType == kSparsevec) {
    AlignSparse(first, second, x, y);
    return Datum(kMeasure(std::span<const float>(x), std::span<const float>(y)));
  }
  return Datum(kMeasure(FloatsOf(kType, first, x), FloatsOf(kType, second, y)));
}

template <VectorMetric kMetric>
double ByMetric(Floats a, Floats b) {
  return VectorDistance(kMetric, a, b);
}
double Product(Floats a, Floats b) { return InnerProduct(a, b); }
double Squared(Floats a, Floats b) { return SquaredDistance(a, b); }
double Spherical(Floats a, Floats b) {
  return std::acos(std::clamp(Product(a, b), -1.0, 1.0)) / std::numbers::pi;
}

double NormOf(Oid type, std::string_view value) {
  double sum = 0;
  if (type == kSparsevec) {
    for (const SparseElement& one : SparseElementsOf(value)) sum += double{one.value} * one.value;
  } else {
    for (const double element : ElementsOf(type, value)) sum += element * element;
  }
  return std::sqrt(sum);
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Norm) {
  return Datum(NormOf(kType, a[0].text()));
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Dimensions) {
  return Integer(static_cast<std::int64_t>(DimensionsOf(kType, a[0].text())));
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Normalize) {
  const double norm = NormOf(kType, a[0].text());
  if constexpr (kType == kSparsevec) {
    std::vector<SparseElement> elements = SparseElementsOf(a[0].text());
    for (SparseElement& one : elements) one.value = static_cast<float>(one.value / norm);
    std::erase_if(elements, [](const SparseElement& one) { return one.value == 0; });
    const auto dimensions = static_cast<std::int64_t>(DimensionsOf(kType, a[0].text()));
    COT_ASSIGN(std::string value, SparseVectorOf(dimensions, elements));
    return Datum(std::move(value));
  }
  std::vector<float> elements = ElementsOf(kType, a[0].text());
  for (float& one : elements) one = norm > 0 ? static_cast<float>(one / norm) : 0;
  return Made(kType, elements);
}

template <Oid kType>
COT_EXTENSION_FUNCTION(BinaryQuantize) {
  const std::vector<float> elements = ElementsOf(kType, a[0].text());
  std::string bits;
  for (const float one : elements) bits += one > 0 ? '1' : '0';
  return FromText(kVarbit, -1, bits, context.style);
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Subvector) {
  const std::vector<float> all = ElementsOf(kType, a[0].text());
  const std::int64_t begin = std::max<std::int64_t>(a[1].integer(), 1) - 1;
  const std::int64_t end = std::min(a[1].integer() + a[2].integer() - 1, std::ssize(all));
  COT_TRY(CheckDimensions(kType, end - begin));
  return Made(kType, std::span(all.begin() + begin, all.begin() + end));
}

template <Oid kType, class Operation>
COT_EXTENSION_FUNCTION(Elementwise) {
  COT_TRY(CheckSameDimensions(kType, a[0].text(), a[1].text()));
  std::vector<float> x = ElementsOf(kType, a[0].text());
  const std::vector<float> y = ElementsOf(kType, a[1].text());
  for (std::size_t i = 0; i < x.size(); ++i) {
    const float result = Operation()(x[i], y[i]);
    const unsigned half = HalfOfFloat(result) & 0x7fffU;
    if (kType == kHalfvec ? half == 0x7c00 : std::isinf(result))
      return Refuse("22003", "value out of range: overflow");
    const bool vanishes = (kType == kHalfvec ? half == 0 : result == 0) && x[i] != 0 && y[i] != 0;
    if (std::is_same_v<Operation, std::multiplies<>> && vanishes)
      return Refuse("22003", "value out of range: underflow");
    x[i] = result;
  }
  return Made(kType, x);
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Concatenate) {
  std::string both = a[0].text() + a[1].text();
  COT_TRY(CheckDimensions(kType, static_cast<std::int64_t>(DimensionsOf(kType, both))));
  return Datum(std::move(both));
}

COT_EXTENSION_FUNCTION(CompareVectors) {
  const int order = Compare(types[0], a[0], a[1]);
  return Integer(static_cast<int>(order > 0) - static_cast<int>(order < 0));
}

/// The state of avg is an array of the number of rows and each element's sum.
SqlResult<std::vector<double>> SumsOf(const Datum& state) {
  const Array& array = state.array();
  if (array.dimensions.size() != 1 || std::ranges::any_of(array.elements, &Datum::is_null))
    return Refuse("XX000", "expected the state array of avg");
  std::vector<double> out;
  out.reserve(array.elements.size());
  for (const Datum& one : array.elements) out.push_back(one.real());
  return out;
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Accumulate) {
  COT_ASSIGN(std::vector<double> sums, SumsOf(a[0]));
  const std::vector<float> elements = ElementsOf(kType, a[1].text());
  if (sums.size() == 1) sums.resize(elements.size() + 1);
  if (sums.size() != elements.size() + 1) {
    return Refuse("22000",
                  fmt::format("expected {} dimensions, not {}", sums.size() - 1, elements.size()));
  }
  std::vector<Datum> out{Datum(sums[0] + 1)};
  for (std::size_t i = 0; i < elements.size(); ++i) out.emplace_back(sums[i + 1] + elements[i]);
  return ArrayOf(kFloat8, std::move(out));
}

template <Oid kType>
COT_EXTENSION_FUNCTION(Average) {
  COT_ASSIGN(const std::vector<double> sums, SumsOf(a[0]));
  if (sums[0] == 0) return Datum();
  std::vector<float> means;
  for (const double sum : std::span(sums).subspan(1))
    means.push_back(static_cast<float>(sum / sums[0]));
  return Made(kType, means);
}

template <Oid kFrom, Oid kTo>
COT_EXTENSION_FUNCTION(Convert) {
  COT_TRY(CheckDimensions(kTo, static_cast<std::int64_t>(DimensionsOf(kFrom, a[0].text()))));
  return Made(kTo, ElementsOf(kFrom, a[0].text()));
}

template <Oid kType>
COT_EXTENSION_FUNCTION(OfArray) {
  const Array& array = a[0].array();
  if (array.dimensions.size() > 1) return Refuse("22000", "array must be 1-D");
  if (std::ranges::any_of(array.elements, &Datum::is_null))
    return Refuse("22004", "array must not contain nulls");
  std::vector<float> elements;
  for (const Datum& one : array.elements) {
    if (one.is_text()) {
      COT_ASSIGN(const double real, RealFromText(ToText(kNumeric, one, {}), /*single=*/true));
      elements.push_back(static_cast<float>(real));
    } else {
      elements.push_back(one.is_real() ? static_cast<float>(one.real())
                                       : static_cast<float>(one.integer()));
    }
  }
  return Made(kType, elements);
}

template <Oid kType>
COT_EXTENSION_FUNCTION(ToReals) {
  std::vector<Datum> out;
  for (const double one : ElementsOf(kType, a[0].text())) out.emplace_back(one);
  return ArrayOf(kFloat4, std::move(out));
}

template <bool kJaccard>
COT_EXTENSION_FUNCTION(BitDistance) {
  const std::string first = ToBinary(kVarbit, a[0]);
  const std::string second = ToBinary(kVarbit, a[1]);
  WireReader x(first);
  WireReader y(second);
  if (const std::int32_t m = x.Int4(), n = y.Int4(); m != n)
    return Refuse("22000", fmt::format("different bit lengths {} and {}", m, n));
  double different = 0;
  double common = 0;
  while (!x.rest().empty()) {
    const std::size_t bytes = std::min(x.rest().size(), sizeof(std::uint64_t));
    const std::uint64_t left = x.BigEndian(bytes);
    const std::uint64_t right = y.BigEndian(bytes);
    different += std::popcount(left ^ right);
    common += std::popcount(left & right);
  }
  if (!kJaccard) return Datum(different);
  return Datum(common == 0 ? 1.0 : 1 - (common / (common + different)));
}

/// Adds the members of one type, most of whose names begin with the type's.
template <Oid kType>
class TypeMembers {
 public:
  explicit TypeMembers(ExtensionBuilder& builder) : builder_(builder) {}

  void AddAll() {
    builder_.AddType(
        {.oid = kType, .name = NameOfVectorType(kType), .category = 'U', .storage = 'e'},
        Name("_", ""), Name("", "[]"));
    builder_.AddIoFunctions<kType>({.input = Name("", "_in"),
                                    .output = Name("", "_out"),
                                    .receive = Name("", "_recv"),
                                    .send = Name("", "_send")});
    AddDistances();
    AddComparisons();
    for (const Oid array : {kInt4Array, kFloat4Array, kFloat8Array, kNumericArray}) {
      const Oid function =
          builder_.AddFunction(Name("array_to_", ""), {array}, kType, OfArray<kType>).oid;
      builder_.AddCast(array, kType, 'a', function);
    }
    if constexpr (kType != kSparsevec) AddDenseFunctions();
  }

  template <Oid kTo>
  void AddConversion(char context) {
    const std::string_view name = Name("", fmt::format("_to_{}", NameOfVectorType(kTo)));
    builder_.AddCast(kType, kTo, context,
                     builder_.AddFunction(name, {kType}, kTo, Convert<kType, kTo>).oid);
  }

 private:
  static constexpr Oid kFloat4Array = 1021, kNumericArray = 1231;

  /// A definition refers to its names for good.
  static std::string_view Name(std::string_view before, std::string_view after) {
    static std::set<std::string> names;
    return *names.insert(fmt::format("{}{}{}", before, NameOfVectorType(kType), after)).first;
  }

  Oid AddBinary(std::initializer_list<std::string_view> signs, std::string_view name, Oid result,
                ExtensionBuilder::Call call) {
    return builder_.AddOperators(signs, name, {kType, kType}, result, call).oid;
  }

  void AddDistances() {
    using enum VectorMetric;
    AddBinary({"<->"}, "l2_distance", kFloat8, Measured<kType, ByMetric<kL2>>);
    AddBinary({"<#>"}, Name("", "_negative_inner_product"), kFloat8,
              Measured<kType, ByMetric<kNegativeInnerProduct>>);
    AddBinary({"<=>"}, "cosine_distance", kFloat8, Measured<kType, ByMetric<kCosine>>);
    AddBinary({"<+>"}, "l1_distance", kFloat8, Measured<kType, ByMetric<kL1>>);
    AddBinary({}, "inner_product", kFloat8, Measured<kType, Product>);
    AddBinary({}, Name("", "_l2_squared_distance"), kFloat8, Measured<kType, Squared>);
    builder_.AddFunction(kType == kVector ? "vector_norm" : "l2_norm", {kType}, kFloat8,
                         Norm<kType>);
    builder_.AddFunction("l2_normalize", {kType}, kType, Normalize<kType>);
  }

  void AddComparisons() {
    AddBinary({"<"}, Name("", "_lt"), kBool, CompareByTypeOrder<std::less<>>);
    AddBinary({"<="}, Name("", "_le"), kBool, CompareByTypeOrder<std::less_equal<>>);
    AddBinary({"="}, Name("", "_eq"), kBool, CompareByTypeOrder<std::equal_to<>>);
    AddBinary({"<>"}, Name("", "_ne"), kBool, CompareByTypeOrder<std::not_equal_to<>>);
    AddBinary({">="}, Name("", "_ge"), kBool, CompareByTypeOrder<std::greater_equal<>>);
    AddBinary({">"}, Name("", "_gt"), kBool, CompareByTypeOrder<std::greater<>>);
    AddBinary({}, Name("", "_cmp"), kInt4, CompareVectors);
  }

  void AddDenseFunctions() {
    AddBinary({}, Name("", "_spherical_distance"), kFloat8, Measured<kType, Spherical>);
    builder_.AddFunction("vector_dims", {kType}, kInt4, Dimensions<kType>);
    builder_.AddFunction("binary_quantize", {kType}, kBit, BinaryQuantize<kType>);
    builder_.AddFunction("subvector", {kType, kInt4, kInt4}, kType, Subvector<kType>);
    const Oid add = AddBinary({"+"}, Name("", "_add"), kType, Elementwise<kType, std::plus<>>);
    AddBinary({"-"}, Name("", "_sub"), kType, Elementwise<kType, std::minus<>>);
    AddBinary({"*"}, Name("", "_mul"), kType, Elementwise<kType, std::multiplies<>>);
    AddBinary({"||"}, Name("", "_concat"), kType, Concatenate<kType>);
    builder_.AddAggregate("sum", add);
    const Oid step =
        builder_
            .AddFunction(Name("", "_accum"), {kFloat8Array, kType}, kFloat8Array, Accumulate<kType>)
            .oid;
    const Oid finish =
        builder_.AddFunction(Name("", "_avg"), {kFloat8Array}, kType, Average<kType>).oid;
    builder_.AddAggregate("avg", step, finish, "{0}");
    const Oid to_reals =
        builder_.AddFunction(Name("", "_to_float4"), {kType}, kFloat4Array, ToReals<kType>).oid;
    builder_.AddCast(kType, kFloat4Array, kType == kVector ? 'i' : 'a', to_reals);
  }

  ExtensionBuilder& builder_;
};

ExtensionDefinition Define() {
  ExtensionBuilder builder(kVectorOids,
                           {.name = "vector",
                            .version = "0.8.1",
                            .comment = "vector data type and ivfflat and hnsw access methods",
                            .older_versions = {"0.7.0", "0.7.4", "0.8.0"},
                            .objects = OperatorClassesOfExtension(kVectorOids)});
  TypeMembers<kVector> vectors(builder);
  TypeMembers<kHalfvec> halves(builder);
  TypeMembers<kSparsevec> sparse(builder);
  vectors.AddAll();
  halves.AddAll();
  sparse.AddAll();
  vectors.AddConversion<kHalfvec>('i');
  vectors.AddConversion<kSparsevec>('i');
  halves.AddConversion<kVector>('a');
  halves.AddConversion<kSparsevec>('i');
  sparse.AddConversion<kVector>('a');
  sparse.AddConversion<kHalfvec>('a');
  builder.AddOperators({"<~>"}, "hamming_distance", {kBit, kBit}, kFloat8, BitDistance<false>);
  builder.AddOperators({"<%>"}, "jaccard_distance", {kBit, kBit}, kFloat8, BitDistance<true>);
  return std::move(builder).Finish();
}

}  // namespace
}  // namespace pgvector

ExtensionDefinition VectorExtension() {
  static const ExtensionDefinition definition = pgvector::Define();
  return definition;
}

}  // namespace coterie::sql
