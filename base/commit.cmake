# cmake [-DCOMMIT=NAME] [-DOUTPUT=FILE] -P commit.cmake
# Writes the name and date of the source's commit into FILE as C macros, or prints the name. It leaves an
# unchanged file alone, so that nothing is compiled again.
cmake_minimum_required(VERSION 4.4)

set(archived "$Format:%H$") # git archive fills this in: see .gitattributes
set(archived_date "$Format:%cs$")
cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH top)

if(COMMIT)
    if(NOT COMMIT MATCHES "^[A-Za-z0-9.+-]+$")
        message(FATAL_ERROR "DECREE_COMMIT is \"${COMMIT}\"; use only letters, digits and . + -")
    endif()
elseif(archived MATCHES "^[0-9a-f]+$")
    string(SUBSTRING ${archived} 0 12 COMMIT)
elseif(EXISTS ${top}/.git) # a repository around an unpacked source belongs to another project
    set(git git --no-optional-locks -C ${top})
    execute_process(COMMAND ${git} rev-parse --verify HEAD OUTPUT_VARIABLE head ERROR_QUIET)
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no OUTPUT_VARIABLE changes ERROR_QUIET)
    string(SUBSTRING "${head}" 0 12 COMMIT)
    execute_process(COMMAND ${git} log -1 --no-show-signature --format=%cs OUTPUT_VARIABLE date ERROR_QUIET
        OUTPUT_STRIP_TRAILING_WHITESPACE)
    if(changes)
        string(APPEND COMMIT -modified)
    endif()
endif()
if("${COMMIT}" STREQUAL "")
    set(COMMIT unknown)
endif()

if(archived_date MATCHES "^[0-9-]+$")
    set(date ${archived_date})
elseif(NOT date AND DEFINED ENV{SOURCE_DATE_EPOCH})
    string(TIMESTAMP date %Y-%m-%d UTC) # takes that variable
elseif(NOT date)
    set(date unknown)
endif()

if(OUTPUT)
    file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "#define COMMIT_NAME \"${COMMIT}\"\n#define COMMIT_DATE \"${date}\"\n")
else()
    execute_process(COMMAND ${CMAKE_COMMAND} -E echo ${COMMIT})
endif()
