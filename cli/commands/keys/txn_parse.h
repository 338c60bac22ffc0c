/* The text form of a transaction, as etcdctl reads it: three blocks of lines, each ended by an
 * empty line or the end of input. mod("/a") > "0"           compares: create, mod, version, value,
 * lease; = != < >
 *
 *     put /a "new value"        requests if all compares hold: put, get, del with their flags
 *
 *     get /a                    requests if not
 * Words may be quoted with " (backslash escapes: \n \t \r \" \\ \xNN) or '. */
#ifndef DECREE_CLI_TXN_PARSE_H
#define DECREE_CLI_TXN_PARSE_H

#include <jansson.h>

#include "err.h"

/* Reads a compare into the gateway's form. The object is the caller's. -EINVAL with a text. */
int txn_parse_compare(const char *line, json_t **ret, struct err *reterr);
/* Reads a request, as {"request_put":…} and so on. The object is the caller's. */
int txn_parse_request(const char *line, json_t **ret, struct err *reterr);
/* Splits a line into words, a NULL-ended list for txn_words_free. Returns 0, or -EINVAL with a
 * text. */
int txn_split(const char *line, char ***ret, int *ret_n, struct err *reterr);
void txn_words_free(char **words);

#endif
