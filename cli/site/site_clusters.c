/* A directory may serve several clusters, and has their values in clusters/NAME.yaml. A loaded
 * site keeps only the file of a single cluster. So staging never stores the values of production,
 * and a stored version has the same values after its cluster is renamed. */
#include <errno.h>

#include "diagnostic.h"
#include "encrypted.h"
#include "lfs_pointer.h"
#include "saved_text.h"
#include "site.h"

/* The caller's. */
static char *join_names(const struct str_list *names)
{
    struct strbuf text = {0};

    for (size_t i = 0; i < names->n; i++) {
        strbuf_printf(&text, "%s%s", i > 0 ? ", " : "", names->items[i]);
    }
    return strbuf_take_cstr(&text);
}

static bool is_listed(const struct str_list *names, const char *name)
{
    return names_find(names->items, names->n, name) >= 0;
}

/* The caller's; NULL for another kind of file. */
static char *cluster_of(const struct tree_entry *file)
{
    const char *path = (const char *)file->key.data;

    if (!site_is_cluster_file(path) && !site_is_cluster_signers(path)) {
        return NULL;
    }
    path += strlen(SITE_CLUSTERS_DIRECTORY "/");
    return xstrndup(path, (size_t)(strrchr(path, '.') - path));
}

/* Only a new site is checked so. A stored version may have such files, and must still roll back. */
static int check_files(const struct site *s, const struct str_list *listed, struct err *reterr)
{
    for (size_t i = 0; i < s->files.n; i++) {
        const struct tree_entry *file = &s->files.entries[i];
        const char *path = (const char *)file->key.data;
        _cleanup_free_ char *name = cluster_of(file);

        if (lfs_pointer_refuse(file->value, path, reterr) < 0) {
            return -EINVAL;
        }
        if (site_is_template(path) && saved_text_check_template(file->value, path, reterr) < 0) {
            return -EINVAL;
        }
        if (site_is_values_file(path) && encrypted_refuse(file->value, path, reterr) < 0) {
            return -EINVAL;
        }
        /* A misspelt file would leave its cluster with the values of values.yaml. */
        if (name != NULL && !is_listed(listed, name)) {
            return err_at(reterr, -EINVAL, AT_FILE(path),
                SITE_CONF_FILE " lists no cluster %s; rename the file, or add the name to "
                               "'clusters'",
                name);
        }
    }
    return 0;
}

static int parse_for(
    struct site *s, const struct str_list *listed, const char *cluster, struct err *reterr)
{
    _cleanup_free_ char *names = join_names(listed);

    if (cluster == NULL && listed->n > 1) {
        return err_at(reterr, -EINVAL, AT_FILE(SITE_CONF_FILE),
            "this site is for several clusters (%s); choose with --to NAME", names);
    }
    for (size_t i = 0; i < s->files.n && cluster != NULL; i++) {
        _cleanup_free_ char *name = cluster_of(&s->files.entries[i]);

        s->files.entries[i].is_deleted = name != NULL && strcmp(name, cluster) != 0;
    }
    if (site_signers_parse(s, reterr) < 0 || site_infer_keys(s, BYTES_LITERAL(""), reterr) < 0) {
        return -EINVAL;
    }
    if (site_is_signed(s) && s->clusters.n == 0) {
        return err_set(reterr, -EINVAL,
            SITE_SIGNERS_FILE
            ": a signature names its cluster. Add a line to " SITE_CONF_FILE ", such as "
            "clusters = production, and let root run: decree site cluster production");
    }
    return 0;
}

int site_load(struct site *s, const char *directory, const char *cluster, struct err *reterr)
{
    _cleanup_str_list_ struct str_list listed = site_conf_clusters(directory);
    int r = site_read_directory(s, directory, reterr);

    if (r != 0) {
        return r;
    }
    r = check_files(s, &listed, reterr);
    if (r != 0) {
        return r;
    }
    r = parse_for(s, &listed, cluster, reterr);
    if (r != 0) {
        return r;
    }
    return cluster != NULL ? site_check_cluster(s, cluster, reterr) : 0;
}

int site_load_older(struct site *s, const char *directory, const char *cluster, struct err *reterr)
{
    _cleanup_str_list_ struct str_list listed = site_conf_clusters(directory);
    const int r = site_read_directory(s, directory, reterr);

    if (r != 0) {
        return r;
    }
    return parse_for(s, &listed, cluster, reterr);
}

int site_check_cluster(const struct site *s, const char *cluster, struct err *reterr)
{
    _cleanup_free_ char *names = join_names(&s->clusters);

    if (cluster[0] == '\0' && s->clusters.n > 0) {
        return err_at(reterr, -EINVAL, AT_FILE(SITE_CONF_FILE),
            "this site is only for %s, and this cluster has no name. Choose "
            "another login with --to, or let root run: decree site cluster NAME",
            names);
    }
    if (cluster[0] == '\0' || is_listed(&s->clusters, cluster)) {
        return 0;
    }
    if (s->clusters.n == 0) {
        return err_set(reterr, -EINVAL,
            "the cluster %s takes only sites that list it. If this site is meant for it, add a "
            "line to " SITE_CONF_FILE ": clusters = %s",
            cluster, cluster);
    }
    return err_at(reterr, -EINVAL, AT_FILE(SITE_CONF_FILE),
        "this site is only for %s, and not for the cluster %s. Choose another "
        "cluster with --to, or add this name to 'clusters'",
        names, cluster);
}
