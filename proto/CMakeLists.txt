# Wire and disk messages. Imports name files from this folder ("etcd/kv.proto").
function(coterie_proto name)
  add_library(${name} STATIC ${ARGN})
  target_link_libraries(${name} PUBLIC protobuf::libprotobuf)
  protobuf_generate(TARGET ${name} IMPORT_DIRS ${CMAKE_CURRENT_SOURCE_DIR}
                    PROTOC_OUT_DIR ${CMAKE_CURRENT_BINARY_DIR})
  target_include_directories(${name} SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
  target_compile_options(${name} PRIVATE -w)
  coterie_use_precompiled(${name} common)
  add_dependencies(coterie_generated_headers ${name})
endfunction()

coterie_proto(coterie_proto_etcd etcd/kv.proto etcd/rpc.proto etcd/auth.proto etcd/lock.proto
              etcd/election.proto)
coterie_proto(coterie_proto_kurrent kurrent/cluster.proto kurrent/persistent.proto kurrent/shared.proto
              kurrent/status.proto kurrent/streams.proto)
coterie_proto(coterie_proto_files files/files.proto)
coterie_proto(coterie_proto_mesh mesh/mesh.proto xds/config.proto xds/discovery.proto)
file(GLOB COTERIE_PROTOS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS coterie/*.proto)
if(COTERIE_PROTOS)
  coterie_proto(coterie_proto_coterie ${COTERIE_PROTOS})
  target_link_libraries(coterie_proto_coterie PUBLIC coterie_proto_etcd)
endif()
