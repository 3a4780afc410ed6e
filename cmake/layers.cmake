# A layer is a group of libraries that are compiled together: in common batches, with one precompiled header, at one optimization level.
#
# Each entry is NAME=GOAL=FOLDERS, and a library belongs to the first entry that matches its folder below src/. The goal is `speed` where
# requests spend their time, and `size` (COTERIE_SIZE_FLAGS) elsewhere, which compiles faster.
set(COTERIE_LAYERS
    "tools=size=client|health|server|check|sim|backup|import|verify|cli"
    "protocols=speed=cql|door/(common|etcd|redis|postgres|kafka|cql)"
    "http=size=door"
    "sql_types=speed=sql/types"
    "sql_schema=size=sql/(define|system|explain|print|views|follow|external|effects|replication)"
    "sql=speed=sql"
    "services=size=node/(control|settings)|mesh|service/(backup|commit|feeds|files|mesh|relay|saga|views)"
    "nodes=speed=node|service"
    "models=speed=model"
    "core=speed=[^/]+")
# These are compiled by themselves: the binary must not get test code, a simulation must not get RocksDB's threads and the real clocks,
# and a generated source belongs to the folder that has its rule.
set(COTERIE_UNLAYERED_LIBRARIES "_(testing|storage_rocksdb|runtime_real|kafka_protocol|kafka_asking)$")

# coterie_add_to_layer(LIBRARY): for a library of the current folder.
function(coterie_add_to_layer library)
  cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY ${CMAKE_SOURCE_DIR}/src OUTPUT_VARIABLE folder)
  foreach(entry ${COTERIE_LAYERS})
    string(REPLACE "=" ";" fields ${entry})
    list(POP_FRONT fields name goal folders)
    if(folder MATCHES "^(${folders})(/|$)")
      set_property(GLOBAL APPEND PROPERTY COTERIE_LAYER_${name} ${library})
      return()
    endif()
  endforeach()
endfunction()

# coterie_move_to_layer(LIBRARY LAYER): the layer compiles the library's sources, and the library stays as a name for its dependencies.
function(coterie_move_to_layer library layer)
  coterie_sources_of(${library} sources)
  get_property(dependencies TARGET ${library} PROPERTY LINK_LIBRARIES)
  get_property(includes TARGET ${library} PROPERTY INCLUDE_DIRECTORIES)
  list(REMOVE_ITEM includes ${CMAKE_SOURCE_DIR}/src)
  target_sources(${layer} PRIVATE ${sources})
  target_include_directories(${layer} SYSTEM PRIVATE ${includes})
  target_link_libraries(${layer} PRIVATE ${library} ${dependencies})
  # CMake accepts no target without a file, and compiles nothing for this one.
  set_target_properties(${library} PROPERTIES SOURCES ${CMAKE_CURRENT_FUNCTION_LIST_FILE} LINKER_LANGUAGE CXX)
  set_property(TARGET ${library} APPEND PROPERTY INTERFACE_LINK_LIBRARIES $<LINK_ONLY:${layer}>)
endfunction()

# coterie_make_layers(): after all libraries are declared.
function(coterie_make_layers)
  get_property(linked TARGET coterie PROPERTY LINK_LIBRARIES)
  foreach(entry ${COTERIE_LAYERS})
    string(REPLACE "=" ";" fields ${entry})
    list(POP_FRONT fields name goal)
    if(name IN_LIST COTERIE_UNOPTIMIZED_LAYERS)
      set(goal unoptimized)
    endif()
    set(layer coterie_layer_${name})
    add_library(${layer} STATIC EXCLUDE_FROM_ALL)
    get_property(libraries GLOBAL PROPERTY COTERIE_LAYER_${name})
    foreach(library ${libraries})
      coterie_move_to_layer(${library} ${layer})
    endforeach()
    coterie_batch(${layer} ${goal})
    coterie_sanitized_library(${layer})
    # The linker keeps the first copy of an inline function, which should be a fast one.
    if(goal STREQUAL speed)
      list(PREPEND linked ${layer})
    endif()
  endforeach()
  set_property(TARGET coterie PROPERTY LINK_LIBRARIES ${linked})
endfunction()
