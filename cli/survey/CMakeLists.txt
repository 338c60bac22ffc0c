# Reads a server for an adoption; in the library of the command line. Each file in recipes/ is built in.
file(GLOB recipes CONFIGURE_DEPENDS recipes/*.conf)
foreach(path ${recipes})
    get_filename_component(name ${path} NAME_WE)
    string(APPEND rows "{\"${name}\", (const char *)(const unsigned char[]){\n#embed \"${path}\" suffix(,)\n0}},\n")
endforeach()
file(CONFIGURE OUTPUT recipe_texts.c CONTENT "const char *const recipe_texts[][2] = {\n${rows}{0}};\n")

target_sources(decree_cli PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/recipe_texts.c
    adopted_program.c cron_survey.c crontab.c crontab_rules.c line_trial.c new_host.c originals.c own_names.c
    packages.c recipe.c server_survey.c survey_record.c survey_remote.c unit_search.c)

decree_unit_test(recipe LIBS decree_cli)
decree_unit_test(crontab LIBS decree_cli)
