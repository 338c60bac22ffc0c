/* Reads version 1 of HashiCorp's configuration language, and its JSON form. Numbers and booleans
 * stay texts, since consul-template also takes them in quotes. */
#ifndef DECREE_DAEMON_HCL_H
#define DECREE_DAEMON_HCL_H

#include "bytes.h"
#include "err.h"

enum {
    HCL_TEXT_MAX = 4 << 20,      /* a file may contain its templates */
    HCL_DEPTH_MAX = 32,          /* blocks and lists within each other; the parser recurses */
    HCL_VALUES_MAX = 200 * 1000, /* 10,000 templates with 20 settings each */
};

enum hcl_type { HCL_STRING, HCL_WORD /* a number, true or false */, HCL_NULL, HCL_LIST, HCL_BLOCK };

struct hcl {
    enum hcl_type type;
    int line;       /* from 1 */
    char *name;     /* owned; within a block, where it may be repeated; else NULL */
    char *text;     /* owned; of a string or a word, else NULL */
    struct hcl *at; /* owned; the values of a list or block, in their order */
    size_t n;
};

/* Returns 0 and the block around everything, or -EINVAL with "FILE:LINE: what is wrong". */
int hcl_parse(const char *file, struct bytes saved, struct hcl *ret, struct err *reterr);
void hcl_deinit(struct hcl *h);

#endif
