# shellcheck shell=bash disable=SC2034,SC2154 # the files of .ci share their variables
# Keeps the results of the release check, and writes their summary. .ci/run includes this file.
#
# The results of one version are one file outside the tree, so they outlast `make clean` and a new clone. Lines are only appended to it:
#
#   start ID PART COMMIT TREE                            before the part begins, so a run without an end has failed
#   skip ID TEXT                                         a skipped test or a left-out case
#   end ID SECONDS PASSED FAILED SKIPPED passed
#   end ID SECONDS PASSED FAILED SKIPPED FAILED CAUSE
#   excuse ID REASON
#
# A result belongs to the commit's files, and not to its name, so an amended or reverted commit keeps its failures.

CHECKED_VERSION=$(sed -n 's/^VERSION := //p' Makefile)
RESULTS=${XDG_STATE_HOME:-~/.local/state}/penstock/release-check-$CHECKED_VERSION.txt
SUMMARY=.ci/release-check.txt
SKIPS=tests/expected-skips.txt
PART_SECONDS=1200
declare -A long_part_seconds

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

# Prints a hash of the commit's files without the summary, or nothing if the tree has changes that are not committed.
committed_tree() {
    [ -n "$(git status --porcelain --untracked-files=normal -- . ":!$SUMMARY")" ] || git ls-tree -r HEAD | grep -vF "$SUMMARY" | sha256sum | cut -c1-12
}

# A full disk may have cut off the last line, so each addition begins a new one. Two parts may run side by side.
add_results() { mkdir -p "${RESULTS%/*}" && { flock 9 && printf '\n%s\n' "$1" >&9; } 9>>"$RESULTS" && sync "$RESULTS"; }

# Prints each run, the oldest first: ID PART COMMIT TREE SECONDS PASSED FAILED SKIPPED RESULT [CAUSE]. The result is passed, FAILED or excused.
runs() {
    [ ! -e "$RESULTS" ] || awk '
        function after(count,    text) { text = $0; while (count--) sub(/^[^ ]* ?/, "", text); return text }
        $1 == "start" && NF == 5 { ids[count++] = $2; start[$2] = after(1); end[$2] = "- - - - FAILED it was interrupted, or is still running" }
        $1 == "end" && $3 ~ /^[0-9]+$/ && ($7 == "passed" || $7 == "FAILED") { end[$2] = after(2); delete excuse[$2] }
        $1 == "excuse" && NF > 2 { excuse[$2] = after(2) }
        END {
            for (i = 0; i < count; i++) {
                id = ids[i]
                if (id in excuse && sub(/ FAILED /, " excused ", end[id])) end[id] = end[id] "; the excuse: " excuse[id]
                print start[id], end[id]
            }
        }' "$RESULTS"
}

# runs_of PART [TREE]
runs_of() { runs | awk -v part="$1" -v tree="${2-}" '$2 == part && (tree == "" || $4 "" == tree)'; }

# Prints the id and the cause of each failure of the part on this commit that has no excuse.
open_failures() { runs_of "$1" "$tree" | cut -d' ' -f1,9- | sed -n 's/^\([^ ]*\) FAILED /    \1: /p'; }

excuse() {
    runs | cut -d' ' -f1,9 | grep -xF "$1 FAILED" >/dev/null || refuse "There is no failure \"$1\" without an excuse. .ci/run --release --status shows the ids."
    [[ $2 = *[![:space:]]* ]] || refuse "Give the reason too, as in .ci/run --excuse $1 'The machine was restarted.'"
    add_results "excuse $1 ${2//$'\n'/ }"
}

# Prints the time of the part's latest pass, here or in the committed summary.
expected_seconds() {
    { allowed_seconds "$1" && awk -v part="$1" '$1 == part && $2 == "passed" { print $3 }' "$SUMMARY" &&
        runs_of "$1" | awk '$9 == "passed" { print $5 }'; } | tail -n 1
}

# Prints the part's state on this commit: FAILED, passed or "to run". After an excused failure, the part must pass again.
state_of() {
    runs_of "$1" "$tree" | awk '$9 == "FAILED" { failed = 1 } { latest = $9 } END { print failed ? "FAILED" : latest == "passed" ? latest : "to run" }'
}

# Prints the parts of the gate or the search that are in this state. Those that have not run for the longest time come first.
parts_in_state() {
    local name
    for name in "${scope_parts[@]}"; do
        [ "$(state_of "$name")" != "$1" ] || echo "$(runs_of "$name" | tail -n 1 | sed 's/^[^@]*@//; s/ .*//')/$name"
    done | LC_ALL=C sort -s -t/ -k1,1 | cut -d/ -f2
}

print_progress() {
    local name seconds=0
    for name in $(parts_in_state "to run"); do seconds=$((seconds + $(expected_seconds "$name"))); done
    echo "$(parts_in_state passed | wc -l) of ${#scope_parts[@]} parts have passed on this commit."
    [ $seconds = 0 ] || echo "The rest takes up to about $(((seconds + 59) / 60)) minutes. To go on, run .ci/run $scope --minutes 60."
}

# Fails unless all these parts have passed.
print_status() {
    local name state note status=0
    for name; do
        is_part "$name" || refuse "$name is no part, and only the parts of the release check have a status."
        state=$(state_of "$name") note=''
        (($(expected_seconds "$name") <= $(allowed_seconds "$name"))) ||
            note="; it took over $(($(allowed_seconds "$name") / 60)) minutes, so split it in .ci/steps.sh"
        printf '%-26s %s\n' "$name" "$state$note"
        open_failures "$name"
        [ "$state" = passed ] || status=1
    done
    print_progress
    return $status
}

# print_rows [TREE]: reads parts, and prints the latest run of each with its skips. A failure on the same files outweighs a later pass.
print_rows() {
    local name id commit files seconds counts result
    while read -r name; do
        read -r id _ commit files seconds counts <<<"$(runs_of "$name" "${1-}" | tail -n 1 | cut -d' ' -f1-8)"
        result=$([ -n "$id" ] && tree=$files state_of "$name" | sed 's/to run/excused/')
        # shellcheck disable=SC2086 # the counts are three words
        printf '%-26s %-7s %7s  %-9s %7s %7s %7s\n' "$name" "${result:-not-run}" "${seconds:--}" "${commit:--}" ${counts:-- - -}
        [ -z "$id" ] || awk -v id="$id" '$1 == "skip" && $2 == id { $1 = $2 = ""; print "    skipped:" substr($0, 2) }' "$RESULTS"
    done
}

# This machine may lack the results from which the committed summary was written, so that summary's failures of this version stay.
print_failures() {
    local heading="# Each failure of $CHECKED_VERSION, with its commit."
    printf '\n%s\n' "$heading"
    { git show "HEAD:$SUMMARY" | sed -n "/^$heading\$/,\$p" | sed 1d && runs | awk '$9 != "passed"' | cut -d' ' -f1,3,9-; } |
        awk '!($1 in lines) { ids[count++] = $1 } { lines[$1] = $0 } END { for (i = 0; i < count; i++) print lines[ids[i]] }'
}

# Fails unless the gate has passed, but writes the summary in any case.
write_summary() {
    {
        echo "# .ci/run --summary writes this file. The columns are the part, its result, seconds and commit, and the passed, failed and skipped tests."
        printf '\n# The gate. %s\n' "$(print_progress | sed -n 1p)"
        parts_of --release | print_rows "$tree"
        printf '\n# The search, with the latest run of each part.\n'
        parts_of --search | print_rows
        print_failures
    } >"$SUMMARY" || return
    echo "Wrote $SUMMARY." && print_progress
    [ "$(parts_in_state passed | wc -l)" = ${#scope_parts[@]} ]
}
