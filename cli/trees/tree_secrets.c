/* A secret key is left out of a tree. It never gets a mask as its value, which a later import could
 * write back. */
#include "tree_secrets.h"

#include "secret_marks.h"

void tree_secrets_deinit(struct tree_secrets *s)
{
    strbuf_deinit(&s->marks);
}

int tree_secrets_read(
    struct tree_secrets *ret, struct rpc *rpc, const struct args *args, struct err *reterr)
{
    ret->hides = !args_has(args, FLAG_WITH_SECRETS);
    return ret->hides ? secret_marks_read(rpc, &ret->marks, reterr) : 0;
}

bool tree_secrets_hide(const struct tree_secrets *s, struct selection where, struct bytes rest)
{
    _cleanup_strbuf_ struct strbuf key = {0};

    return s->hides && secret_is_hidden(strbuf_bytes(&s->marks), selection_join(where, rest, &key));
}

static void tell(const char *deed, size_t n)
{
    if (n != 0) {
        (void)fprintf(stderr, "decree: %s %zu secret key%s; --with-secrets includes secrets\n",
            deed, n, n == 1 ? "" : "s");
    }
}

void tree_secrets_drop(const struct tree_secrets *s, struct selection where, struct tree *t)
{
    size_t n = 0;

    for (size_t i = 0; i < t->n; i++) {
        if (!tree_secrets_hide(s, where, t->entries[i].key)) {
            t->entries[n++] = t->entries[i];
        }
    }
    tell("left out", t->n - n);
    t->n = n;
}

void tree_secrets_spare(const struct tree_secrets *s, struct selection where,
    const struct tree *now, struct tree *wanted)
{
    _cleanup_tree_ struct tree missing = {0};

    for (size_t i = 0; i < now->n; i++) {
        struct bytes key = now->entries[i].key;

        if (tree_secrets_hide(s, where, key) && tree_find(wanted, key) == NULL) {
            tree_add(&missing, (struct tree_entry){.key = key, .is_skipped = true});
        }
    }
    for (size_t i = 0; i < missing.n; i++) {
        tree_add(wanted, missing.entries[i]);
    }
    (void)tree_sort(wanted);
    tell("does not prune", missing.n);
}
