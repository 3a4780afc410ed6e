#include "sql/catalog/objects.h"

#include <cstddef>

namespace coterie::sql {

namespace {

struct ObjectKindFacts {
  std::string_view word;
  Oid system_table;
};
/// In the order of ObjectKind.
constexpr ObjectKindFacts kObjectKinds[] = {
    {"type", 1247},
    {"collation", 3456},
    {"text search dictionary", 3600},
    {"text search configuration", 3602},
    {"text search template", 3764},
    {"operator class", 2616},
    {"statistics object", 3381},
    {"publication", 6104},
    {"publication relation", 6106},
    {"publication namespace", 6237},
};

}  // namespace

ObjectKind KindOf(const catalog::Object& object) {
  switch (object.what_case()) {
    case catalog::Object::kCollation:
      return ObjectKind::kCollation;
    case catalog::Object::kDictionary:
      return ObjectKind::kDictionary;
    case catalog::Object::kConfiguration:
      return ObjectKind::kConfiguration;
    case catalog::Object::kStatistics:
      return ObjectKind::kStatistics;
    case catalog::Object::kPublication:
      return ObjectKind::kPublication;
    case catalog::Object::kPublicationMember:
      return object.publication_member().table() != 0 ? ObjectKind::kPublishedTable
                                                      : ObjectKind::kPublishedSchema;
    case catalog::Object::kBuiltInKind:
      return static_cast<ObjectKind>(object.built_in_kind());
    default:
      return ObjectKind::kType;
  }
}

std::string_view WordOfObjectKind(ObjectKind kind) {
  return kObjectKinds[static_cast<std::size_t>(kind)].word;
}

Oid SystemTableOf(ObjectKind kind) {
  return kObjectKinds[static_cast<std::size_t>(kind)].system_table;
}

}  // namespace coterie::sql
