# shellcheck shell=bash
# Finds the counts, the skips and the first failure in the log of a stage or a part. .ci/run includes this file.
#
# Only their output leaves a chroot or a virtual machine, so the runners report there. tests/harness/skips.py prints the lines that this file
# reads. The browser's tests print TAP instead.

# A serial console ends its lines with a carriage return, and a test may print any bytes.
text_of() { LC_ALL=C tr -cd '\n -~' <"$1"; }

# Prints a line for each test that was skipped, and for each case that was left out.
skips_in() { text_of "$1" | sed -n 's/^left out: $/&it gives no reason/; s/^skip  //p; s/^left out: //p; s/^ *ok [0-9]* - \(.*\) # SKIP/\1:/p'; }

# Prints the numbers of passed tests, of failed tests and of skips.
counts_in() {
    text_of "$1" | awk -v skips="$(skips_in "$1" | wc -l)" '
        /^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { passed += $1; failed += $3 }
        /^# pass [0-9]+$/ { passed += $3 }
        /^# fail [0-9]+$/ { failed += $3 }
        END { print passed + 0, failed + 0, skips + 0 }'
}

# Prints a short cause for the results, because the next run overwrites the log.
first_failure_in() {
    text_of "$1" | awk '
        !cause && /^(FAIL|VIOLATION|not ok|REFUSED)/ { sub(/, log: .*/, ""); $1 = $1; cause = substr($0, 1, 200) }
        END { print cause ? cause : "its command failed" }'
}

# names_skip LIST SKIP PLACE...: whether a line of the list names the skip for one of the places. tests/expected-skips.txt describes the lines.
# shellcheck disable=SC2053 # the list has patterns
names_skip() {
    local line places pattern place
    while read -r line; do
        [[ $line = [!#]*" # "?* ]] || continue
        read -r places pattern <<<"${line%% # *}"
        for place in "${@:3}"; do
            [[ $place != @(${places//,/|}) || $2 != $pattern ]] || return 0
        done
    done <<<"$1"
    return 1
}

# unnamed_skips LIST PLACE...: reads skips, and prints those that the list does not name.
unnamed_skips() {
    local skip
    while read -r skip; do names_skip "$1" "$skip" "${@:2}" || echo "$skip"; done
}
