# Bundles the web console, and compiles it into a library for the admin API.
find_program(NPM npm REQUIRED)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(out ${CMAKE_CURRENT_BINARY_DIR})

# The packages are beside the sources, where editors and tsc look for them.
add_custom_command(
  OUTPUT ${here}/node_modules/.package-lock.json
  COMMAND ${NPM} ci --include=dev --loglevel=error --no-audit --no-fund --ignore-scripts
  DEPENDS package-lock.json WORKING_DIRECTORY ${here} VERBATIM)

file(GLOB_RECURSE sources CONFIGURE_DEPENDS src/*)
add_custom_command(
  OUTPUT ${out}/assets.cc
  COMMAND node_modules/.bin/esbuild src/app.tsx src/style.css --bundle --minify --target=es2022 --log-level=warning --outdir=${out}
  COMMAND ${COTERIE_PYTHON} embed.py ${out}/assets.cc src/index.html src/icon.svg ${out}/app.js ${out}/style.css
  DEPENDS ${sources} embed.py tsconfig.json ${here}/node_modules/.package-lock.json WORKING_DIRECTORY ${here} VERBATIM)

add_library(coterie_console STATIC EXCLUDE_FROM_ALL ${out}/assets.cc)
target_include_directories(coterie_console PRIVATE ${CMAKE_SOURCE_DIR}/src)
