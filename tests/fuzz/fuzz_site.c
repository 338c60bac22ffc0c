/* Takes any bytes as a packed site, as a host's saved site, and as the files of a site with NULs
 * between them. Packing and saving must give back what they were given. */
#include "fuzz.h"

#include "encrypted.h"
#include "host_site.h"
#include "offline_site.h"
#include "older_store.h"
#include "site_derived.h"
#include "tree_pack.h"

static void check_round_trip(const struct tree *t)
{
    _cleanup_strbuf_ struct strbuf packed = {0}, again = {0}, saved = {0};
    _cleanup_tree_ struct tree copy = {0};
    _cleanup_(host_site_deinit) struct host_site host = {.n = 1, .groups = {xstrdup("web")}},
                                                 read = {0};

    tree_pack(t, &packed);
    decree_assert(tree_unpack(&copy, strbuf_bytes(&packed)) && copy.n == t->n);
    tree_pack(&copy, &again);
    decree_assert(bytes_eq(strbuf_bytes(&packed), strbuf_bytes(&again)));
    host.bundles[0] = buf_copy(strbuf_bytes(&packed));
    host_site_encode(&host, &saved);
    decree_assert(!host_site_decode(bytes_make(saved.data, saved.len - 1), &read));
    decree_assert(host_site_decode(strbuf_bytes(&saved), &read) && host_site_equal(&host, &read));
}

/* Any bytes must come back from their pieces, and any list must be read or refused. */
static void check_pieces(struct bytes any)
{
    _cleanup_strbuf_ struct strbuf list = {0}, joined = {0};
    _cleanup_pieces_ struct pieces cut = {0}, read = {0}, foreign = {0};

    pieces_cut(&cut, any);
    pieces_encode(&cut, &list);
    decree_assert(pieces_decode(&read, strbuf_bytes(&list)));
    pieces_copy(&read, &cut);
    pieces_join(&read, &joined);
    decree_assert(bytes_eq(strbuf_bytes(&joined), any));
    strbuf_append_bytes(&list, any);
    if (pieces_decode(&foreign, strbuf_bytes(&list))) {
        decree_assert(foreign.n >= cut.n);
    }
}

/* Renders the services with all layers and references, as check does. */
static void check_render(struct site *s)
{
    _cleanup_tree_ struct tree roster = {0};
    _cleanup_(offline_deinit) struct offline o = {.site = *s, .unknown = json_object()};
    const char *groups[] = {"web"};
    _cleanup_(services_config_deinit) struct services_config c = {0};

    *s = (struct site){0};
    site_lint(&o.site);
    tree_add_all(&o.keys, &o.site.values);
    site_derive(&o.site, &roster, &o.keys);
    offline_load(&o, &(struct host_facts){.name = "a", .groups = groups, .n_groups = 1}, NULL, &c);
    for (size_t i = 0; i < c.n; i++) {
        _cleanup_(rendered_deinit) struct rendered r = {0};
        _cleanup_err_ struct err e = {0};
        bool is_guess;

        decree_assert(offline_render(&o, c.services[i], &r, &is_guess, &e) >= 0 || e.text != NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const paths[] = {"site.conf", "values.yaml", "hosts/a.yaml",
        "web/conf.d/a.conf", "web/templates/a", "defaults.d/a.yaml", "clusters/a.yaml"};
    _cleanup_site_ struct site s = {0}, unpacked = {0};
    _cleanup_(host_site_deinit) struct host_site host = {0};
    _cleanup_err_ struct err e = {0};
    struct bytes rest = bytes_make(data, size);

    check_pieces(rest);
    (void)encrypted_refuse(rest, "a", &e);
    (void)host_site_decode(rest, &host);
    (void)older_store_decode(rest, &(struct host_site){.n = 1, .groups = {(char[]){"web"}}});
    (void)tree_unpack(&unpacked.files, rest);
    (void)site_parse(&unpacked, &e);
    err_clear(&e);
    for (size_t i = 0; i < ARRAY_SIZE(paths) && rest.len > 0; i++) {
        tree_add(&s.files,
            (struct tree_entry){.key = bytes_str(paths[i]), .value = bytes_cut(&rest, '\0')});
    }
    decree_assert(site_parse(&s, &e) == 0 || e.text != NULL);
    check_round_trip(&s.files);
    if (e.text == NULL) {
        check_render(&s);
    }
    return 0;
}
