/* The syntax tree of a template. Nodes live in the template's arena and never change after the
 * parse, so that one template can be rendered any number of times. */
#ifndef DECREE_TEMPLATES_NODE_H
#define DECREE_TEMPLATES_NODE_H

#include "arena.h"
#include "buf.h"
#include "gonum.h"
#include "hmap.h"
#include "template.h"

struct function;

enum node_kind {
    NODE_TEXT,
    NODE_ACTION,
    NODE_IF,
    NODE_RANGE,
    NODE_WITH,
    NODE_TEMPLATE,
    NODE_BREAK,
    NODE_CONTINUE,
    NODE_PIPE,
    NODE_COMMAND,
    NODE_FIELD,      /* .A.B */
    NODE_VARIABLE,   /* $x.A.B; the first name keeps its $ */
    NODE_CHAIN,      /* (pipeline).A.B or function.A.B */
    NODE_IDENTIFIER, /* a function */
    NODE_DOT,
    NODE_NIL,
    NODE_BOOL,
    NODE_NUMBER,
    NODE_STRING,
};

struct node_list {
    struct node *first, *last; /* linked by next */
    size_t n;
};

struct node_branch {
    struct node *pipe;
    struct node_list list;
    struct node_list else_list;
    bool else_chained; /* else_list is the single node of an `else if` or `else with` */
};

struct node {
    enum node_kind kind;
    uint32_t line;
    size_t pos;        /* byte offset in the source */
    struct node *next; /* sibling in its list */
    union {
        struct bytes text;         /* TEXT */
        struct node *pipe;         /* ACTION */
        struct node_branch branch; /* IF, RANGE, WITH */
        struct {
            struct bytes name;
            struct node *pipe; /* NULL: dot is nil */
        } call;                /* TEMPLATE */
        struct {
            struct node_list decl; /* variables */
            struct node_list commands;
            bool is_assign;    /* = rather than := */
        } pipeline;            /* PIPE */
        struct node_list args; /* COMMAND; the first is the operand or function */
        struct {
            struct node *base;   /* CHAIN */
            struct bytes *names; /* VARIABLE: the first is the variable itself */
            size_t n_names;
        } path; /* FIELD, VARIABLE, CHAIN */
        struct {
            struct bytes name;
            const struct function *function;
            struct node *next_call; /* see struct template */
        } ident;                    /* IDENTIFIER */
        bool truth;                 /* BOOL */
        struct num_literal number;  /* NUMBER */
        struct bytes string;        /* STRING */
    } u;
};

/* The body of a {{define}}, of a {{block}}, or of the file itself. */
struct definition {
    struct hmap_node by_name;
    struct definition *next; /* in the order of the source, for the lint */
    struct bytes name;
    struct node_list body;
};

struct include {
    struct bytes name;
    struct template *template; /* owned */
};

struct template
{
    struct arena arena; /* holds the whole template except this struct */
    unsigned refs;
    const char *name;        /* arena */
    struct bytes source;     /* arena */
    struct hmap definitions; /* struct definition by name */
    struct definition *first;
    struct definition *root;       /* where a render starts */
    struct template_syntax syntax; /* with both delimiters, in the arena */
    struct node *calls;            /* all identifiers, the last first */
    struct include *includes;      /* owned */
    size_t n_includes;
    const struct template *
        *reached; /* owned list: each template that it includes at any depth, once */
    size_t n_reached;
};

/* Returns NULL when there is no such definition. */
struct definition *template_lookup(const struct template *t, struct bytes name);
/* Likewise. */
const struct template *template_included(const struct template *t, struct bytes name);

#endif
