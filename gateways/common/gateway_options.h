/* The options of a gateway. Each row makes a flag (--state-dir), a variable (DECREE_DNS_STATE_DIR),
 * a name in the configuration file (state-dir = …) and a line of --help. A flag wins over the
 * variable, and the variable over the file. */
#ifndef DECREE_GATEWAY_OPTIONS_H
#define DECREE_GATEWAY_OPTIONS_H

#include "buf.h"
#include "err.h"

/* A table of options ends with a row without a name. The help of that row, if any, ends --help. */
struct gateway_option {
    const char *name, *hint, *fallback, *help;
};

struct gateway_setting {
    const struct gateway_option *option;
    char *value;  /* owned */
    char *origin; /* owned; a flag, a variable, or FILE:LINE; NULL: the default */
};

struct gateway_options {
    const char *program, *epilogue;
    struct gateway_setting *settings; /* owned */
    size_t n;
};

enum { GATEWAY_OPTIONS_PRINTED = 1 }; /* --help or --version */

/* Has the defaults of the program's own options and of the options of all gateways. */
void gateway_options_init(
    struct gateway_options *o, const char *program, const struct gateway_option *own);
void gateway_options_deinit(struct gateway_options *o);
/* Returns 0, GATEWAY_OPTIONS_PRINTED, or an error. */
int gateway_options_read(struct gateway_options *o, int argc, char **argv, struct err *reterr);

/* The option must exist. Never NULL. */
const char *gateway_option(const struct gateway_options *o, const char *name);
bool gateway_option_is_set(const struct gateway_options *o, const char *name);
/* The option node, or else the name of this host. NULL if the gateway has no such option. */
const char *gateway_option_node(const struct gateway_options *o);
/* Puts the place of the option before the text in reterr. Returns the error's code. */
int gateway_option_blame(const struct gateway_options *o, const char *name, struct err *reterr);
/* Returns a whole number from min to max, which are not negative; or an error with its place. */
int gateway_option_number(
    const struct gateway_options *o, const char *name, int min, int max, struct err *reterr);
/* Returns 1 for yes, 0 for no, or an error with its place. */
int gateway_option_boolean(const struct gateway_options *o, const char *name, struct err *reterr);

#endif
