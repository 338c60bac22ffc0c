/* Prints a command for each scope. With live keys, it prints a command for each changed key. */
#include "reverts.h"

#include <inttypes.h>
#include <stdio.h>

#include "commands.h"
#include "hint.h"
#include "scope.h"
#include "shell_word.h"
#include "table.h"
#include "tree_store.h"

static bool is_within(struct texts scopes, const char *key)
{
    return scopes_cover(scopes.items, scopes.n, bytes_str(key));
}

/* Prints the command for each key that `other` lacks, or has with an older value. */
static void print_changed(const char *prefix, const struct tree *t, const struct tree *other,
    struct texts live, int64_t revision)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct tree_entry *e = &t->entries[i], *same = tree_find(other, e->key);
        _cleanup_free_ char *key = xasprintf("%s%s", prefix, e->key.data), *word = shell_word(key);

        if (!is_within(live, key) &&
            (same == NULL || (same->revision < e->revision && !bytes_eq(same->value, e->value)))) {
            hint_printf(stdout, "    decree revert %s --rev %" PRId64 "\n", word, revision);
        }
    }
}

/* Prints the command for a selection that has keys, now or at the revision. The key comes from the
 * report of a host, and the operator pastes it into a shell. */
static bool print_revert(struct cli *cli, struct selection s, struct texts live, int64_t revision)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/-_.:@+=";
    _cleanup_tree_ struct tree now = {0}, then = {0};
    _cleanup_err_ struct err e = {0};

    if (s.key[0] != '/' || s.key[strspn(s.key, plain)] != '\0') {
        return false;
    }
    (void)tree_store_read(&now, cli->rpc, s, 0, &e);
    (void)tree_store_read(&then, cli->rpc, s, revision, &e);
    if (live.n > 0) { /* a revert of the prefix would bring dead backends back */
        print_changed(s.key, &now, &then, live, revision);
        print_changed(s.key, &then, &now, live, revision);
    } else if (now.n + then.n > 0) {
        hint_printf(stdout, "    decree revert %s%s --rev %" PRId64 "\n",
            s.is_prefix ? "--prefix " : "", s.key, revision);
    }
    return true;
}

/* A scope is a key and the keys below it: the prefix /app would revert /apple too. */
void reverts_print(struct cli *cli, const struct service_line *line, int64_t revision)
{
    const struct service_line s = line != NULL ? *line : (struct service_line){0};
    size_t n_named = 0;

    (void)printf("The keys still have the change. To take it back (a host has reported keys and "
                 "revision, so check them):\n");
    for (size_t i = 0; i < s.keys.n; i++) {
        const char *scope = s.keys.items[i];
        _cleanup_free_ char *below = scope_below(scope);

        if (is_within(s.own, scope)) {
            n_named++;
            continue;
        }
        n_named += print_revert(cli, (struct selection){scope, false}, s.live, revision) &&
            print_revert(cli, (struct selection){below, true}, s.live, revision);
    }
    if (n_named == 0 || n_named < s.keys.n) {
        hint_printf(stdout,
            "    run decree revert with --rev %" PRId64
            " for all 'keys' in the file of the service\n",
            revision);
    }
}
