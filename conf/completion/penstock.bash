# Completion for bash: penstock, penstockd.
#
# The candidates come from the programs' --help, so they cannot go out of date.

# Prints the flags that start an indented line in the help of "$@".
_penstock_options()
{
    "$@" --help 2>/dev/null | sed -nE 's/^  +(-[A-Za-z0-9-]+(, -[A-Za-z-]+)*).*/\1/p' | tr -d ','
}

# Prints the "topics", "groups", "users" or "schemas" of the broker that -b and -F on the command line select.
_penstock_names()
{
    local at=() line=${COMP_LINE:-${COMP_WORDS[*]}}

    [[ $line =~ \ (-b\ *|--bootstrap-server[=\ ]\ *)([^\ ]+) ]] && at=(-b "${BASH_REMATCH[2]}")
    [[ $line =~ \ (-F\ *|--(command-)?config[=\ ]\ *)([^\ =]+)(\ |$) ]] && at+=(-F "${BASH_REMATCH[3]}")
    [[ $line =~ \ --profile[=\ ]\ *([^\ ]+)\  ]] && at+=(--profile "${BASH_REMATCH[1]}")
    [[ $1 == schemas && $line =~ \ (-r\ *|--registry[=\ ]\ *)([^\ ]+) ]] && at+=(-r "${BASH_REMATCH[2]}")
    timeout 2 "$program" "$1" list -q "${at[@]}" 2>/dev/null
}

# Prints the words of the line that begins with $1 in the help of "acls".
_penstock_acl_words()
{
    "$program" acls --help 2>/dev/null | sed -nE "s/^$1 +([^(;]*).*/\1/p" | tr -d ','
}

# Sets `names` or `words` for the next argument of "acls allow USER OPERATION RESOURCE NAME".
_penstock_acls()
{
    case $COMP_CWORD in
        3) names=users ;;
        4) words=$(_penstock_acl_words OPERATION) ;;
        5) words=$(_penstock_acl_words RESOURCE) ;;
        *) case ${COMP_WORDS[5]} in topic | group) names=${COMP_WORDS[5]}s ;; esac ;;
    esac
}

_penstock()
{
    local program=${COMP_WORDS[0]} command=${COMP_WORDS[1]} word=${COMP_WORDS[COMP_CWORD]}
    local before=${COMP_WORDS[COMP_CWORD - 1]} words names=

    case "$command ${COMP_WORDS[2]}" in
        "produce "*) [ "$COMP_CWORD" -gt 2 ] || [[ $word == */* ]] || names=topics ;;
        "topics create" | "configs "* | "cluster "* | "perf "* | "dump "* | "recover "* | "certs "* | "restore "* | "bucket "* | \
            "acls "* | "quotas "* | "profiles "* | "transactions "* | "undelete "* | "users add" | "users create") ;;
        "groups "*) names=groups ;;
        "users "*) names=users ;;
        "schemas import" | "schemas next-id") ;;
        "schemas check" | "schemas register") [ "$COMP_CWORD" -gt 3 ] || names=schemas ;;
        "schemas "*) names=schemas ;;
        *) names=topics ;;
    esac
    COMPREPLY=()
    if [ "$COMP_CWORD" -eq 1 ]; then
        names=
        words="$("$program" help all 2>/dev/null | sed -n '/^Commands:/,/^$/s/^  \([a-z][a-z-]*\) .*/\1/p') --help --version"
    elif [ "$before" = -t ] || [ "$before" = --topic ]; then
        names=topics
    elif [ "$before" = -G ] || [ "$before" = --group ]; then
        names=groups
    elif [[ $word == -* ]]; then
        names=
        words="$(_penstock_options "$program" "$command") $(_penstock_options "$program" help all)"
    elif [[ $before == -* && $before != *=* ]]; then
        names= # the flag's value
    elif [ "$COMP_CWORD" -eq 2 ]; then # a verb, as in "topics list", if the command has verbs
        words=$("$program" "$command" --help 2>/dev/null | sed -nE "s/^(usage:|      ) penstock $command ([a-z][a-z-]*).*/\2/p")
        [ -z "$words" ] || names=
    elif [ "$command" = acls ]; then
        _penstock_acls
    elif [ "$command" = quotas ]; then
        words=$("$program" quotas --help 2>/dev/null | sed -nE 's/^  ([a-z]+_[a-z_]+) .*/\1/p')
    fi
    if [ -n "$names" ]; then
        # Other users choose these names, and the shell would run a $(...) in one.
        words=$(_penstock_names "$names" | grep -E '^[[:alnum:]._/:@=+,%-]+$')
        compopt +o default 2>/dev/null # do not fall back to file names
    fi
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}

_penstockd()
{
    local program=${COMP_WORDS[0]} word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}

    COMPREPLY=()
    if [ "$before" = --set ]; then
        compopt -o nospace 2>/dev/null
        mapfile -t COMPREPLY < <(compgen -W "$("$program" --sample-config | sed -n 's/^#\([a-z][^=]*=\).*/\1/p')" -- "$word")
    elif [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_penstock_options "$program")" -- "$word")
    fi
}

complete -o default -F _penstock penstock
complete -o default -F _penstockd penstockd
