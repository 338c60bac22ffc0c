/* Splits the source of a template into tokens: the text outside of actions, and the words inside.
 * Trimming ("{{- ", " -}}") and comments end here. A lexer is a plain value: its copy reads ahead
 * without a change to the original. Tokens point into the source. */
#ifndef DECREE_TEMPLATES_LEXER_H
#define DECREE_TEMPLATES_LEXER_H

#include "buf.h"

enum token_kind {
    TOKEN_EOF,
    TOKEN_ERROR, /* the end as well */
    TOKEN_TEXT,
    TOKEN_LEFT_DELIM,
    TOKEN_RIGHT_DELIM,
    TOKEN_LEFT_PAREN,
    TOKEN_RIGHT_PAREN,
    TOKEN_PIPE,
    TOKEN_COMMA,
    TOKEN_ASSIGN,     /* = */
    TOKEN_DECLARE,    /* := */
    TOKEN_VARIABLE,   /* $ or $x */
    TOKEN_FIELD,      /* .x */
    TOKEN_IDENTIFIER, /* a function */
    TOKEN_NUMBER,     /* the parser refuses words such as 1a */
    TOKEN_CHAR,       /* 'a' */
    TOKEN_STRING,     /* in double quotes or backquotes */
    TOKEN_DOT,
    TOKEN_NIL,
    TOKEN_BOOL,
    TOKEN_BLOCK,
    TOKEN_BREAK,
    TOKEN_CONTINUE,
    TOKEN_DEFINE,
    TOKEN_ELSE,
    TOKEN_END,
    TOKEN_IF,
    TOKEN_RANGE,
    TOKEN_TEMPLATE,
    TOKEN_WITH,
};

struct token {
    enum token_kind kind;
    bool spaced;   /* white space stands before it */
    uint32_t line; /* of its beginning, from 1 */
    size_t pos;    /* byte offset in the source */
    struct bytes text;
    const char *error; /* TOKEN_ERROR: what is wrong with text */
};

struct lexer {
    struct bytes input;       /* borrowed */
    struct bytes left, right; /* the delimiters; borrowed */
    size_t pos;
    uint32_t line;
    bool trims_blocks;
    bool in_action;
    bool drops_break; /* the line break after the last action */
    size_t action_pos; /* the {{ of the last action */
    uint32_t action_line;
};

/* Must not be called again after TOKEN_ERROR. */
struct token lexer_next(struct lexer *l);

#endif
