#!/bin/sh
# Downloads the jars of Apache Kafka's controller and verifies their checksums: fetch.sh DIRECTORY [LIST]
#
# LIST defaults to jars.txt beside this script. Afterwards DIRECTORY holds exactly these jars; a failure leaves it as it was.
# Jars that DIRECTORY or Maven's local repository already holds are not downloaded again. The others come from:
#   1. MAVEN_MIRROR, the URL of a Maven repository, if it is set;
#   2. otherwise the repositories in Maven's settings, if Maven is installed;
#   3. otherwise Maven Central, with curl.
set -eu
umask 022
[ $# -ge 1 ] || { sed -n '2,8s/^# \{0,1\}//p' "$0" >&2; exit 2; }
target=${1%/}
list=${2:-$(dirname "$0")/jars.txt}
central=https://repo.maven.apache.org/maven2

fail() {
    echo "error: $*" >&2
    exit 1
}
has() { command -v "$1" >/dev/null; }
# matches FILE SHA256
matches() { [ -f "$1" ] && [ "$(sha256sum <"$1")" = "$2  -" ]; }

if [ -d "$target" ] && [ -n "$(find "$target/" -mindepth 1 ! -name '*.jar')" ]; then
    fail "$target holds other files than jars, and would be replaced; name an empty or a new directory"
fi
mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM HUP
mkdir "$work/libs"

# Each line of these files has: checksum, group, artifact, version, file name, path in a repository.
awk '!/^#/ && NF {
    split($2, part, ":"); folder = part[1]; gsub(/\./, "/", folder); name = part[2] "-" part[3] ".jar"
    print $1, part[1], part[2], part[3], name, folder "/" part[2] "/" part[3] "/" name
}' "$list" >"$work/all"
: >"$work/missing"
while read -r sum group artifact version name path; do
    if matches "$target/$name" "$sum"; then
        ln "$target/$name" "$work/libs/" 2>/dev/null || cp -p "$target/$name" "$work/libs/"
    elif matches "${HOME-}/.m2/repository/$path" "$sum"; then
        cp "$HOME/.m2/repository/$path" "$work/libs/"
    else
        echo "$sum $group $artifact $version $name $path" >>"$work/missing"
    fi
done <"$work/all"

with_curl() {
    while read -r _ _ _ _ name path; do
        curl --fail --silent --show-error --location --retry 3 --connect-timeout 30 --speed-limit 100 --speed-time 60 \
            --max-filesize 100000000 --output "$work/libs/$name" --url "${1%/}/$path" ||
            fail "$name could not be downloaded; check the network, or set MAVEN_MIRROR to the URL of a Maven repository"
    done <"$work/missing"
}

with_maven() {
    {
        echo '<project><modelVersion>4.0.0</modelVersion><groupId>penstock</groupId><artifactId>jars</artifactId><version>1</version>'
        echo '<build><plugins><plugin><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version>'
        echo '<configuration><outputDirectory>libs</outputDirectory><artifactItems>'
        awk '{ print "<artifactItem><groupId>" $2 "</groupId><artifactId>" $3 "</artifactId><version>" $4 "</version></artifactItem>" }' \
            "$work/missing"
        echo '</artifactItems></configuration></plugin></plugins></build></project>'
    } >"$work/pom.xml"
    set --
    if [ -n "${MAVEN_MIRROR-}" ]; then
        # shellcheck disable=SC2016 # Maven expands the variable
        echo '<settings><mirrors><mirror><id>mirror</id><mirrorOf>*</mirrorOf><url>${env.MAVEN_MIRROR}</url></mirror></mirrors></settings>' \
            >"$work/settings.xml"
        set -- --global-settings "$work/settings.xml" --settings "$work/settings.xml"
    fi
    mvn --batch-mode --quiet "$@" --file "$work/pom.xml" dependency:copy </dev/null >&2 ||
        fail "Maven could not download the jars; check its settings, or set MAVEN_MIRROR to the URL of a Maven repository"
}

if [ -s "$work/missing" ]; then
    echo "downloading $(wc -l <"$work/missing") of $(wc -l <"$work/all") jars"
    if [ -n "${MAVEN_MIRROR-}" ] && has curl; then
        with_curl "$MAVEN_MIRROR"
    elif has mvn; then
        with_maven
    elif has curl; then
        with_curl "$central"
    else
        fail "the download needs curl or Maven; install one of them"
    fi
fi

while read -r sum _ _ _ name _; do
    matches "$work/libs/$name" "$sum" ||
        fail "$name does not have the checksum that $list pins, so no jar was installed; try again, or try another MAVEN_MIRROR"
done <"$work/missing"
chmod 644 "$work"/libs/*
# A running controller may load further classes at any time, so a directory that is already right is left alone.
if [ ! -d "$target" ] || ! diff -rq "$work/libs" "$target" >/dev/null; then
    [ ! -e "$target" ] || mv "$target" "$work/old"
    mv "$work/libs" "$target"
fi
echo "$(wc -l <"$work/all") verified jars are in $target"
