#include "sql/types/user_types.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sql/types/arrays.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {
namespace {

/// A domain's OID has twice the position of its base type here, plus one if the base is an array of
/// that. Stored data depends on the positions, so new types go at the end.
constexpr auto kDomainBases = [] {
  using namespace type_oid;
  return std::to_array<Oid>(
      {kRecord, kFirstEnum, kBool, kBytea, kChar, kName, kInt8, kInt2, kInt2vector, kInt4, kRegproc,
       kText, kOid, kXid, kCid, kOidvector, kJson, kNodeTree, kFloat4, kFloat8, kAclitem, kBpchar,
       kVarchar, kDate, kTime, kTimestamp, kTimestamptz, kInterval, kTimetz, kNumeric, kRefcursor,
       kRegprocedure, kRegoper, kRegoperator, kRegclass, kRegtype, kUuid, kJsonb, kRegnamespace,
       kRegrole, kXid8,
       // Users' ranges and multiranges, and the built-in ones.
       kFirstRange, MultirangeOf(kFirstRange), 3904, 3906, 3908, 3910, 3912, 3926, 4451, 4532, 4533,
       4534, 4535, 4536, kInet, kCidr, kMacaddr, kMacaddr8, kBit, kVarbit, kMoney, kPgLsn, kTid,
       kJsonpath, kTsvector, kTsquery, kRegconfig, kRegdictionary, kRegcollation, kCitext, kHstore,
       kLtree, kLquery, kLtxtquery,
       // pg_snapshot and txid_snapshot
       5038, 2970, kVector, kHalfvec, kSparsevec});
}();
constexpr unsigned kDomainCodeShift = 21;
constexpr std::uint32_t kDomainSerials = 1U << (kDomainCodeShift - 1);
static_assert(2 * kDomainBases.size() <= (kFirstEnum - kFirstDomain) >> kDomainCodeShift);

std::uint32_t DomainCodeOf(Oid domain) { return (domain - kFirstDomain) >> kDomainCodeShift; }

}  // namespace

Oid RepresentationOfDomain(Oid domain) {
  const std::uint32_t code = DomainCodeOf(domain);
  if (code / 2 >= kDomainBases.size()) return type_oid::kText;  // a peer may send any OID
  const Oid base = kDomainBases[code / 2];
  if (code % 2 == 0) return base;
  const Oid array = ArrayTypeOf(base);
  return array != 0 ? array : type_oid::kTextArray;
}

Oid GenericTypeOf(Oid type) {
  if (!IsOfCatalog(type)) return type;
  if (IsDomain(type)) return RepresentationOfDomain(type);
  if (IsEnum(type)) return kFirstEnum;
  if (IsUserRangeOrMultirange(type)) return kFirstRange + (type % 4);
  if (IsRowType(type)) return type_oid::kRecord;
  const Oid element = PartnerOf(type);
  const Oid array = IsCatalogArray(element) ? 0 : ArrayTypeOf(GenericTypeOf(element));
  return array != 0 ? array : type;
}

Oid PlainType(Oid type) {
  if (!IsDomain(type)) return type;
  const std::uint32_t code = DomainCodeOf(type);
  if (code % 2 == 1 || code / 2 == 0) return type;
  const Oid base = RepresentationOfDomain(type);
  return IsOfCatalog(base) ? type : base;
}

bool IsComposite(Oid type) {
  return IsRowType(type) || RepresentationOf(type) == type_oid::kRecord;
}

Oid DomainOid(Oid base, std::uint32_t serial) {
  if (base == type_oid::kRecord || base == type_oid::kRecordArray) return 0;
  const Oid generic = GenericTypeOf(base);
  const auto* found = std::ranges::find(kDomainBases, generic);
  const bool array = found == kDomainBases.end();
  if (array) found = std::ranges::find(kDomainBases, ElementOf(generic));
  if (found == kDomainBases.end()) return 0;
  const auto code = static_cast<Oid>((2 * (found - kDomainBases.begin())) + (array ? 1 : 0));
  return kFirstDomain + (code << kDomainCodeShift) + (2 * (serial % kDomainSerials));
}

RowShape::RowShape(std::vector<Field> fields, Oid row_type)
    : row_type_(row_type), fields_(std::move(fields)) {
  std::vector<std::string> names;
  names.reserve(fields_.size());
  for (const Field& field : fields_) names.push_back(field.name);
  names_ = std::make_shared<const std::vector<std::string>>(std::move(names));
}

int RowShape::Find(std::string_view name) const {
  const auto found = std::ranges::find(fields_, name, &Field::name);
  return found == fields_.end() ? -1 : static_cast<int>(found - fields_.begin());
}

Datum RowShape::Record(Row values) const {
  Array record{.row_type = row_type_, .elements = std::move(values), .names = names_};
  record.fields.reserve(fields_.size());
  for (const Field& field : fields_) record.fields.push_back(field.type);
  return Datum(std::move(record));
}

}  // namespace coterie::sql
