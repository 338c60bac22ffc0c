#include "version_lookup.h"

#include <errno.h>

#include "commands.h"
#include "shape.h"

int versions_find(const struct versions *v, const char *word, size_t back,
    const struct version_record **ret, struct err *reterr)
{
    int64_t number = v->n > 0 ? v->all[0].number - (int64_t)back : 0;

    if (word != NULL && number_parse(word, 10, &number) < 0) {
        return err_set(
            reterr, -EINVAL, "\"%s\" is not a version number; see decree site log", word);
    }
    *ret = versions_get(v, number);
    if (*ret != NULL) {
        return 0;
    }
    if (v->n == 0) {
        return err_set(reterr, CMD_SAID_NO, "the store has no site; decree apply DIR writes it");
    }
    if (word == NULL && number == 0) {
        return err_set(reterr, CMD_SAID_NO,
            "the site has no version before version 1. To undo that version: decree rollback 0");
    }
    return err_set(reterr, CMD_SAID_NO,
        "the store has no version %" PRId64 "; decree site log shows the last %d", number,
        VERSIONS_KEPT);
}

void version_read_secrets(const struct version_record *record, struct shaped *ret)
{
    char *const all[] = {(char[]){"/"}};

    for (size_t i = 0; i < record->n_secrets; i++) {
        const struct version_secret *secret = &record->secrets[i];

        if (bytes_starts_with(secret->key, BYTES_LITERAL("/"))) {
            tree_add(&ret->values,
                (struct tree_entry){.key = secret->key,
                    .value = bytes_str(secret->digest),
                    .revision = version_secret_revision(record, secret),
                    .is_skipped = secret->has_left});
        }
    }
    (void)shapes_unpack(&ret->shapes, record->secret_shapes, all, ARRAY_SIZE(all));
    (void)tree_sort(&ret->values);
    (void)tree_sort(&ret->shapes);
}

bool version_secrets_equal(const struct tree_entry *a, const struct tree_entry *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    return a->revision == b->revision || (a->value.len > 0 && bytes_eq(a->value, b->value));
}
