decree_library(api_login
    SOURCES audit.c browser.c guesses.c login.c login_basic.c password.c token.c token_uses.c
    LIBS decree_api_core decree_journal
    PRIVATE_LIBS PkgConfig::CRYPT PkgConfig::CRYPTO)
