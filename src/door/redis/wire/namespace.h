#pragma once

// The front end uses the names of model/redis/ and service/redis/ without qualification.
namespace coterie::redis {}
namespace coterie::door::redis {
using namespace coterie::redis;
}
