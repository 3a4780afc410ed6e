coterie_library(coterie_door_kafka_groups SOURCES consumers.cc consumers_stored.cc group.cc requests.cc share_out.cc stored.cc
  DEPS coterie_door_kafka_protocol)
coterie_test(door_kafka_groups_test SOURCES consumers_test.cc group_test.cc random_test.cc DEPS coterie_door_kafka_groups fmt::fmt)
coterie_fuzz(door_kafka_groups_fuzz SOURCES rows_fuzz.cc DEPS coterie_door_kafka_groups)
