# The codecs are generated from messages.txt, for the versions in apis.inc.
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(made ${CMAKE_BINARY_DIR}/made/door/kafka/protocol)
add_custom_command(
  OUTPUT ${made}/messages.h ${made}/serving.cc ${made}/asking.cc ${made}/samples.inc
  COMMAND ${COTERIE_PYTHON} -B ${here}/generate.py ${made}
  DEPENDS ${here}/generate.py ${here}/table.py ${here}/apis.inc ${here}/messages.txt VERBATIM)

coterie_library(coterie_door_kafka_protocol SOURCES errors.cc reader.cc writer.cc ${made}/serving.cc ${made}/messages.h DEPS coterie_base)
target_include_directories(coterie_door_kafka_protocol PUBLIC ${CMAKE_BINARY_DIR}/made)
add_custom_target(coterie_kafka_codecs DEPENDS ${made}/messages.h)
add_dependencies(coterie_generated_headers coterie_kafka_codecs)
# The client's side of the same.
coterie_library(coterie_door_kafka_asking SOURCES ${made}/asking.cc DEPS coterie_door_kafka_protocol)
coterie_test(door_kafka_protocol_test SOURCES codec_test.cc DEPS coterie_door_kafka_asking)
