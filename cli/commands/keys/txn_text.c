/* Each empty line ends a block, as for etcdctl. A line with a comment counts for nothing. etcdctl
 * drops all that follows a stray empty line; here such a text is refused, since half a change would
 * be written. */
#include "txn_text.h"

#include <errno.h>

#include "saved_text.h"
#include "txn_parse.h"

enum { COMPARES, SUCCESS, FAILURE };

struct reader {
    json_t *blocks[TXN_BLOCKS];
    int block;
    size_t n_items;
};

static int take_compare(struct reader *r, const char *line, json_t **ret, struct err *reterr)
{
    if (txn_parse_compare(line, ret, reterr) == 0) {
        return 0;
    }
    return txn_parse_request(line, ret, NULL) < 0
        ? -EINVAL
        : err_set(reterr, -EINVAL, "an empty line is missing before this request: %s",
              r->n_items > 0 ? "it ends the compares" : "a txn without compares begins with it");
}

static int take_request(struct reader *r, const char *line, json_t **ret, struct err *reterr)
{
    if (txn_parse_compare(line, ret, NULL) == 0) {
        r->block = COMPARES;
        return r->n_items == 0
            ? 0
            : err_set(reterr, -EINVAL,
                  "all compares stand in the first block; move this compare there");
    }
    if (txn_parse_request(line, ret, reterr) < 0) {
        return -EINVAL;
    }
    if (r->block > FAILURE || (r->block == FAILURE && json_array_size(r->blocks[COMPARES]) == 0)) {
        return err_set(reterr, -EINVAL,
            "this request could never run: %s. Nothing is written; remove an empty line above it",
            r->block > FAILURE
                ? "three empty lines have ended the txn"
                : "the third block is for a failed compare, and there is no compare");
    }
    return 0;
}

static int take_line(struct reader *r, const char *line, struct err *reterr)
{
    json_auto_t *item = NULL;
    int rc;

    line += strspn(line, " \t\r");
    if (line[0] == '\0' || line[0] == '#' || line[0] == ';') {
        r->block += line[0] == '\0';
        return 0;
    }
    if (r->n_items == TXN_LINES_MAX) {
        return err_set(reterr, -EINVAL, "more than %d compares and requests; see decree import",
            TXN_LINES_MAX);
    }
    rc = (r->block == COMPARES ? take_compare : take_request)(r, line, &item, reterr);
    if (rc == 0) {
        json_array_append(r->blocks[r->block], item);
        r->n_items++;
    }
    return rc;
}

int txn_text_read(json_t *request, struct bytes saved, struct err *reterr)
{
    static const char *const fields[TXN_BLOCKS] = {"compare", "success", "failure"};
    _cleanup_strbuf_ struct strbuf text = {0};
    struct reader r = {0};
    int number = 1;

    if (saved.len > TXN_TEXT_BYTES_MAX) {
        return err_set(reterr, -EINVAL, "standard input is longer than %d MiB; see decree import",
            TXN_TEXT_BYTES_MAX >> 20);
    }
    if (saved_text_read_utf8(saved, "standard input", &text, reterr) < 0) {
        return -EINVAL;
    }
    for (size_t i = 0; i < TXN_BLOCKS; i++) {
        r.blocks[i] = json_array();
        json_object_set_new(request, fields[i], r.blocks[i]);
    }
    for (char *rest = (char *)text.data; rest != NULL; number++) {
        if (take_line(&r, strsep(&rest, "\n"), reterr) < 0) {
            err_prefix(reterr, "standard input, line %d", number);
            return -EINVAL;
        }
    }
    return r.n_items > 0
        ? 0
        : err_set(reterr, -EINVAL, "nothing to do: standard input is empty; see decree help txn");
}
