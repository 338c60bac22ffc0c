# Completion of decree for bash. `decree --complete` knows the words.
# Strangers may choose the names of keys: never pass its output to eval or compgen -W.

# Splits the line before the cursor into the caller's `words`, without quotes and without running
# anything. Leaves an open quote in `quote`, and a last backslash in `escape`. COMP_WORDS would keep
# the quotes, and split at = and : too.
_decree_split() {
    local i c word='' begun=''
    for ((i = 0; i < COMP_POINT; i++)); do
        c=${COMP_LINE:i:1}
        if [[ $escape ]]; then
            word+=$c escape=''
        elif [[ $c == \\ && $quote != \' ]]; then
            escape=$c
        elif [[ $c == "$quote" ]]; then
            quote=''
        elif [[ ! $quote && $c == [\'\"] ]]; then
            quote=$c begun=yes
        elif [[ ! $quote && $c == [[:space:]] ]]; then
            [[ $word$begun ]] && words+=("$word")
            word='' begun=''
        else
            word+=$c
        fi
    done
    words+=("$word")
}

_decree() {
    local words=() quote='' escape='' lines line rest
    COMPREPLY=()
    _decree_split
    lines=$("${words[0]/#\~/$HOME}" --complete "${words[@]:1}" 2>/dev/null </dev/null)
    (($? == 1)) && compopt -o default
    while IFS=$'\t' read -r line _ && [[ $line ]]; do
        rest=${line#"${words[-1]}"}
        if [[ $quote ]]; then
            [[ $rest == *[\'\"\\\$\`!]* ]] && continue
        elif [[ $rest ]]; then
            printf -v rest %q "$rest"
        fi
        [[ $line == */ ]] && compopt -o nospace
        COMPREPLY+=("${2%"$escape"}$rest")
    done <<<"$lines"
}

complete -F _decree decree
