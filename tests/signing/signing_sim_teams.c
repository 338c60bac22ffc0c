/* Makes versions with the command's code, and signs them as ssh-keygen does. */
#include "fixed_keys.h"
#include "signing_sim.h"
#include "site_lists.h"
#include "splitmix.h"
#include "sshsig.h"

const char *const cluster_names[CLUSTERS] = {"production", "staging"};
const char *const group_names[GROUPS] = {"web", "edge"};
const char *const host_names[NAMES] = {"h0", "h1"};

unsigned world_pick(struct world *w, size_t n)
{
    return (unsigned)(splitmix_next(&w->random) % n);
}

/* ---- keys ---- */

static unsigned pick_key(struct world *w, unsigned keys)
{
    for (;;) {
        const unsigned key = world_pick(w, KEYS);

        if ((keys >> key & 1) != 0) {
            return key;
        }
    }
}

/* ---- versions ---- */

static void add_file(struct site *s, const char *path, const char *text)
{
    tree_add(&s->files, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(text)});
}

/* Perhaps gives the layer a value. Returns the value that counts from there on. */
static unsigned add_layer(struct world *w, struct site *s, const char *path, unsigned below)
{
    const unsigned value = 1 + world_pick(w, 1000);
    _cleanup_free_ char *text = xasprintf("web: {a: %u}\n", value);
    const bool has_value = below == 0 || world_pick(w, 2) == 0;

    add_file(s, path, has_value ? text : "");
    return has_value ? value : below;
}

static const struct version *make_version(struct world *w)
{
    struct version *v = &w->versions[w->n_versions++];
    _cleanup_free_ char *password = xasprintf("pw%zu", w->n_versions);
    const struct tree_entry secret = {
        .key = BYTES_LITERAL("/web/pw"), .value = bytes_str(password)};
    _cleanup_sealed_ struct sealed sealed = {0};
    _cleanup_site_ struct site s = {0};
    unsigned value = add_layer(w, &s, "values.yaml", 0);

    value = add_layer(w, &s, "edge/values.yaml", value);
    value = add_layer(w, &s, "web/values.yaml", value);
    for (size_t i = 0; i < NAMES; i++) {
        _cleanup_free_ char *path = xasprintf("hosts/%s.yaml", host_names[i]);
        _cleanup_free_ char *file =
            xasprintf("%u %s false|", add_layer(w, &s, path, value), password);

        v->files[i] = text_keep(&w->memory, file);
    }
    add_file(&s, "site.conf", "unsigned = /web/certs/\n");
    add_file(&s, "web/conf.d/app.conf",
        "[service]\nlive = /web/up\n[file a]\nsrc = a\ndest = /app\nkeys = /web\n");
    add_file(&s, "web/templates/a",
        "{{getv \"/web/a\"}} {{getv \"/web/pw\" \"none\"}} {{exists \"/web/debug\"}}|{{range gets "
        "\"/web/up/*\"}}{{.Key}}{{.Value}}{{end}}");
    if (site_parse(&s, NULL) != 0 || s.faults.n > 0) {
        decree_fatal("the site is wrong: %s", diagnostics_text(&s.faults));
    }
    sealed_add(&sealed, &secret);
    site_add_lists(&s, &sealed, BYTES_LITERAL(""), &v->keys);
    tree_add(&v->keys, secret);
    tree_add_all(&v->keys, &s.values);
    for (size_t i = 0; i < GROUPS; i++) {
        v->bundles[i] = arena_copy(
            &w->memory, strbuf_bytes(&site_find_group(&s, group_names[i])->bundle.whole));
    }
    return v;
}

/* ---- deeds ---- */

struct signing {
    unsigned key, signers, from; /* a key, and two sets */
    enum statement_purpose purpose;
};

static void sign(struct world *w, struct deed deed, struct signing how)
{
    struct statement s = {cluster_names[deed.cluster], ++w->now_ms, how.purpose, .site = "x"};
    struct team *team = &w->teams[deed.cluster];
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < GROUPS; i++) {
        pairs_add(&w->memory, &s.bundles, group_names[i],
            statement_digest(&w->memory, deed.version->bundles[i]));
    }
    for (unsigned key = 0; key < KEYS && how.purpose != STATEMENT_FOR_OFF; key++) {
        if ((how.signers >> key & 1) != 0) {
            pairs_add(&w->memory, &s.signers, test_key_fingerprint(key), "name");
        } else if ((how.from >> key & 1) != 0) {
            texts_add(&w->memory, &s.from, test_key_fingerprint(key));
        }
    }
    statement_format(&s, &text);
    test_key_sign(how.key, &text);
    deed.statement = statement_read(&w->memory, strbuf_bytes(&text));
    deed.removed = team->removed;
    decree_assert(deed.statement.serial == w->now_ms && w->n_deeds < ARRAY_SIZE(w->deeds));
    w->deeds[w->n_deeds++] = deed;
    team->current = deed.is_written ? &w->deeds[w->n_deeds - 1] : team->current;
}

static void change_signers(struct world *w, struct team *team, unsigned own_key)
{
    const unsigned leaving = 1U << pick_key(w, team->signers);

    if (leaving != 1U << own_key) {
        team->signers &= ~leaving;
        team->removed |= leaving;
    } else if (team->n_used < STRANGER) {
        team->signers |= 1U << team->n_used++;
    }
}

enum act {
    APPLY,
    FAILED_APPLY,
    DECLINED_PLAN,
    REVERT,
    NEW_SIGNERS,
    OFF_AND_ON,
    FORGERY,
    LAUNDERING
};

static void act(struct world *w, unsigned cluster, enum act what)
{
    struct team *team = &w->teams[cluster];
    const unsigned stolen = pick_key(w, team->removed | 1U << STRANGER);
    struct deed deed = {.version = make_version(w), .cluster = cluster};
    struct signing how = {pick_key(w, team->signers), team->signers, 0, STATEMENT_FOR_APPLY};

    deed.is_entry = what == NEW_SIGNERS || what == OFF_AND_ON;
    deed.is_written = deed.is_entry || what == APPLY || what == REVERT;
    deed.stolen = what >= FORGERY ? 1U << stolen : 0;
    if (what == DECLINED_PLAN) { /* of a pull request that adds a key */
        how = (struct signing){how.key, how.signers | 1U << STRANGER, 0, STATEMENT_FOR_PLAN};
    } else if (what == REVERT || what == LAUNDERING) {
        how.signers = 0;
        how.from = 1U << pick_key(w, team->signers) | deed.stolen;
    } else if (what == NEW_SIGNERS) {
        change_signers(w, team, how.key);
        how.signers = team->signers;
    } else if (what == OFF_AND_ON) {
        sign(w, deed, (struct signing){how.key, .purpose = STATEMENT_FOR_OFF});
    } else if (what == FORGERY) {
        how = (struct signing){
            stolen, how.signers | deed.stolen, 0, (enum statement_purpose)world_pick(w, 3)};
    }
    sign(w, deed, how);
}

void world_step(struct world *w)
{
    static const enum act usual[] = {APPLY, FAILED_APPLY, DECLINED_PLAN, REVERT, NEW_SIGNERS,
        NEW_SIGNERS, FORGERY, FORGERY, LAUNDERING};
    const unsigned cluster = world_pick(w, CLUSTERS);

    act(w, cluster, world_pick(w, 50) == 0 ? OFF_AND_ON : usual[world_pick(w, ARRAY_SIZE(usual))]);
}

void world_init(struct world *w, uint64_t seed)
{
    *w = (struct world){.random = seed, .now_ms = 1000};
    for (unsigned i = 0; i < CLUSTERS; i++) {
        w->teams[i] = (struct team){.signers = 3, .n_used = 2};
        act(w, i, NEW_SIGNERS);
    }
}

void world_deinit(struct world *w)
{
    for (size_t i = 0; i < w->n_versions; i++) {
        tree_deinit(&w->versions[i].keys);
    }
    arena_deinit(&w->memory);
}
