# shellcheck shell=bash disable=SC2154 # .ci/run and steps.sh set the variables
# Reads and writes release-check.txt, which has the latest result of each part of the release check. .ci/run includes this file.

RESULTS=.ci/release-check.txt
PART_SECONDS=1200
declare -A long_part_seconds
ROW='%-26s %-7s %7s  %-10s  %-9s  %s\n'

is_part() { [[ " ${parts[*]} " = *" $1 "* ]]; }
allowed_seconds() { echo "${long_part_seconds[$1]:-$PART_SECONDS}"; }

# Prints the parts of the gate for --release, and all others for --search.
parts_of() {
    local name in_gate
    in_gate=" $(for name in "${gate[@]}"; do names_for "$name"; done | tr '\n' ' ')"
    for name in "${parts[@]}"; do
        if [[ $in_gate = *" $name "* ]]; then [ "$1" = --release ]; else [ "$1" = --search ]; fi || continue
        echo "$name"
    done
}

# Prints the part's result, seconds, date, commit and source. A line that is absent or malformed counts as no result.
result_of() {
    tr -d '\r' 2>/dev/null <"$RESULTS" | awk -v name="$1" '
        $1 == name && NF == 6 && $3 ~ /^(0|[1-9][0-9]*)$/ { row = $2 " " $3 " " $4 " " $5 " " $6 }
        END { print row ? row : "- - - - -" }'
}

# save_result PART RESULT SECONDS SOURCE
# shellcheck disable=SC2046,SC2059 # a result has five columns
save_result() {
    local name text
    text=$(
        echo "# .ci/run writes this file. A part is finished when it has passed on the present source, which is a hash of the files that it depends on."
        printf "$ROW" "# part" result seconds date commit source
        for name in "${parts[@]}"; do
            if [ "$name" = "$1" ]; then
                printf "$ROW" "$1" "$2" "$3" "$(date -u +%F)" "$(git rev-parse --short=8 HEAD)" "$4"
            else
                printf "$ROW" "$name" $(result_of "$name")
            fi
        done
    ) && echo "$text" >"$RESULTS"
}

# A part that has failed may have ended early, so its time says nothing.
expected_seconds() {
    local result seconds
    read -r result seconds _ < <(result_of "$1")
    if [ "$result" = passed ]; then echo "$seconds"; else allowed_seconds "$1"; fi
}

# Prints each part's rank, date, name and state. The ranks order the work, and 4 means that the part is finished.
# A part that has failed on this very source comes last, because it would otherwise use up every short run.
states_of() {
    local name result date commit source now own shared
    local -A sources
    shared=$(shared_source)
    for name; do
        read -r result _ date commit source < <(result_of "$name")
        own=$(own_tests "$name")
        now=${sources[$own]:=$(source_from "$shared" "$own")}
        case $result-$source in
        "passed-$now") echo "4 $date $name passed" ;;
        "FAILED-$now") echo "3 $date $name FAILED on this source" ;;
        passed-*) echo "2 $date $name passed on other source, on $date at $commit" ;;
        FAILED-*) echo "0 $date $name FAILED on other source, on $date at $commit" ;;
        *) echo "1 $date $name has never run" ;;
        esac
    done
}

unfinished_parts() { states_of "${scope_parts[@]}" | sort -s -k1,2 | awk '$1 != 4 { print $3 }'; }

print_progress() {
    local left name seconds=0
    mapfile -t left < <(unfinished_parts)
    for name in "${left[@]}"; do seconds=$((seconds + $(expected_seconds "$name"))); done
    echo "$((${#scope_parts[@]} - ${#left[@]})) of ${#scope_parts[@]} parts have passed on this source."
    [ ${#left[@]} = 0 ] || echo "The rest takes up to about $(((seconds + 59) / 60)) minutes. To go on, run .ci/run $scope --minutes 60."
}

# Fails if one of these parts is not finished.
print_status() {
    local rank name state status=0
    while read -r rank _ name state; do
        is_part "$name" || refuse "$name is no part, and only the parts of the release check have a status."
        (($(expected_seconds "$name") <= $(allowed_seconds "$name"))) ||
            state+="; it took over $(($(allowed_seconds "$name") / 60)) minutes, so split it in .ci/steps.sh"
        printf '%-26s %s\n' "$name" "$state"
        [ "$rank" = 4 ] || status=1
    done < <(states_of "$@")
    print_progress
    return $status
}
