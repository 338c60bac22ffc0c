/* Parses the transaction language of the command line. Each line must be refused with a text, or
 * become a single object for the gateway's JSON. */
#include "fuzz.h"

#include <errno.h>
#include <string.h>

#include "alloc.h"
#include "txn_parse.h"
#include "txn_text.h"

static void check(int rc, json_t *object, const struct err *e)
{
    char *text;

    if (rc < 0) {
        decree_assert(rc == -EINVAL && e->text != NULL && object == NULL);
        return;
    }
    decree_assert(json_is_object(object) && json_object_size(object) > 0);
    text = json_dumps(object, JSON_COMPACT);
    decree_assert(text != NULL);
    free(text);
    json_decref(object);
}

static void try_line(const char *line)
{
    _cleanup_err_ struct err compare_error = {0}, request_error = {0}, split_error = {0};
    json_t *compare = NULL, *request = NULL;
    char **words = NULL;
    int n = 0, rc;

    rc = txn_parse_compare(line, &compare, &compare_error);
    check(rc, compare, &compare_error);
    rc = txn_parse_request(line, &request, &request_error);
    check(rc, request, &request_error);
    if (txn_split(line, &words, &n, &split_error) == 0) {
        for (int i = 0; i <= n; i++) {
            decree_assert((words[i] == NULL) == (i == n));
        }
        txn_words_free(words);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *line = xstrndup((const char *)data, size);

    if (strstr(line, "--file") == NULL) { /* it would read the files of this host */
        json_auto_t *txn = json_object();

        try_line(line);
        (void)txn_text_read(txn, bytes_str(line), NULL);
    }
    return 0;
}
