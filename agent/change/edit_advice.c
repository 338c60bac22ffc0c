/* The edit may be the fix of a package, so the advice to keep it comes first. */
#include "edit_advice.h"

#include "shell_word.h"

#define REPAIR "decree apply --repair restores it"

const struct change_file *edit_advice_find(const struct change *c)
{
    for (size_t i = 0; i < c->n; i++) {
        if (c->files[i].is_edited) {
            return &c->files[i];
        }
    }
    return NULL;
}

static bool is_of_tree(const struct change_file *f)
{
    return f->section[strlen(f->section) - 1] == '/';
}

/* The command would follow a link that it gets as its path. */
static bool can_be_fetched(const struct change_file *f)
{
    return (f->is_plain || f->is_secret) && (f->now.is_file || is_of_tree(f));
}

char *edit_advice(const struct change *c)
{
    const struct change_file *f = edit_advice_find(c);
    _cleanup_free_ char *place = NULL, *word = NULL;
    bool is_usual_group;

    if (f == NULL || c->s->host == NULL || !can_be_fetched(f)) {
        return xstrdup("copy the edit into the site, or " REPAIR);
    }
    /* The directory of a tree also covers its further edits. */
    place = xasprintf("%s:%s", c->s->host->name, is_of_tree(f) ? f->section : f->dest);
    word = shell_word(place);
    is_usual_group = strcmp(c->s->group, "web") == 0;
    return xasprintf("decree adopt %s%s%s fetches the edit, or " REPAIR, word,
        is_usual_group ? "" : " --group ", is_usual_group ? "" : c->s->group);
}
