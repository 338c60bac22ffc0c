/* The whole difference of two sites, as a signer must read it: files, values, types and secrets.
 * site_diff_whole prints it. */
#ifndef DECREE_CLI_SITE_DIFFERENCE_H
#define DECREE_CLI_SITE_DIFFERENCE_H

#include "key_change.h"
#include "site_lists.h"

enum { DIFF_SHORT_VALUE_BYTES = 60 };

struct difference {
    enum difference_kind {
        DIFFERENCE_FILE,
        DIFFERENCE_LINK,
        DIFFERENCE_VALUE,
        DIFFERENCE_LONG_VALUE, /* is shown line by line */
        DIFFERENCE_TYPE,
        DIFFERENCE_TEMPLATE, /* the type is !template */
        DIFFERENCE_SECRET,   /* from --secrets */
    } kind;
    struct key_change k;
    bool is_masked; /* the key is marked as secret */
    bool is_hidden; /* not all of its new text can be shown */
};

/* Owned. It points into both sites. */
struct site_difference {
    struct difference *all;
    size_t n;
    size_t n_new_secrets;
    struct sealed earlier, later;
};

/* before NULL: an empty site. */
struct site_difference site_difference_find(
    const struct site *before, const struct site *after, struct bytes marks);
void site_difference_deinit(struct site_difference *d);

#endif
