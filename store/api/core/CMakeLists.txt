decree_library(api_core
    SOURCES api_call.c
    LIBS decree_api_codec decree_http)
