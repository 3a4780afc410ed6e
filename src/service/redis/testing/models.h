#pragma once

// Runs a test on the shared layout, on the Redis model, and through a conversion.

#include <gtest/gtest.h>

#include <string>

#include "service/redis/testing/fixture.h"

namespace coterie::redis {

template <class Base = OrderedTest>
class OnEveryModel : public Base, public testing::WithParamInterface<KeyModel> {
 protected:
  void SetUp() override {
    if (GetParam() != KeyModel::kShared) this->UseModel(GetParam());
    Base::SetUp();
  }
};

inline auto EveryModel() {
  return testing::Values(KeyModel::kShared, KeyModel::kRedis, KeyModel::kConverting,
                         KeyModel::kPacked);
}

inline std::string ModelName(const testing::TestParamInfo<KeyModel>& info) {
  if (info.param == KeyModel::kShared) return "Shared";
  if (info.param == KeyModel::kPacked) return "Packed";
  return info.param == KeyModel::kRedis ? "Redis" : "Converting";
}

}  // namespace coterie::redis
