# Installs the units with the paths of the programs. The prefix is known only now: `cmake --install`
# may name another prefix than the build.
get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
string(REGEX REPLACE "/$" "" prefix "${prefix}")
string(REPLACE "%" "%%" unquoted "${prefix}")
string(REPLACE " " "\\x20" escaped "${unquoted}")

file(GLOB units "${CMAKE_CURRENT_LIST_DIR}/${unit_pattern}")
file(INSTALL ${units} DESTINATION "${prefix}/lib/systemd/system")
foreach(unit IN LISTS units)
    file(READ "${unit}" text)
    string(REPLACE "=/usr/" "=${escaped}/" text "${text}")
    string(REPLACE "=-+/usr/" "=-+${escaped}/" text "${text}")
    # In a list of paths, only quotes protect a blank.
    string(REGEX REPLACE "-/usr/((s?bin|lib)/[a-z-]+)" "\"-${unquoted}/\\1\"" text "${text}")
    cmake_path(GET unit FILENAME name)
    file(WRITE "$ENV{DESTDIR}${prefix}/lib/systemd/system/${name}" "${text}")
endforeach()
