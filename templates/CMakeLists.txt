decree_library(templates
    SOURCES eval.c eval_pipeline.c final_breaks.c format.c function.c function_builtin.c function_compare.c
        function_confd.c function_json.c function_keys.c gonum.c gopath.c gotext.c gotime.c lexer.c
        lint.c method_time.c parse.c parse_pipeline.c parser.c render.c template.c value.c
        catalog_values.c collection.c consul_keys.c consul_lists.c consul_text.c function_catalog.c
        function_encode.c function_host.c function_regex.c function_text.c query.c template_needs.c
        function_yaml.c function_value.c observe.c survey.c
        function_question.c reference.c function_advice.c line_origins.c
    LIBS decree_base
    PRIVATE_LIBS decree_catalog decree_tree PkgConfig::CRYPTO PkgConfig::JANSSON PkgConfig::PCRE2 PkgConfig::YAML m Threads::Threads)

if(NOT DECREE_TESTS)
    return()
endif()

# Renders one template with given keys, for tests.
decree_executable(decree-template
    SOURCES ${CMAKE_SOURCE_DIR}/tests/support/templates/template_tool.c
    LIBS decree_templates PkgConfig::JANSSON)

foreach(test syntax eval builtin printf confd dialects limits env)
    decree_unit_test(template_${test} LIBS decree_templates)
endforeach()

decree_fuzzer(template_parse LIBS decree_templates)
decree_fuzzer(template_render LIBS decree_templates)
decree_fuzzer(template_values LIBS decree_templates)
string(JOIN " " tool ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:decree-template>) # for a shell
decree_unit_test(template_golden LIBS decree_base ARGS ${tool})
if(TARGET test_template_golden)
    add_dependencies(test_template_golden decree-template)
endif()
