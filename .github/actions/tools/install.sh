#!/bin/sh
# Installs Python, CMake and Maven in the project's versions, with their commands in FOLDER/bin: install.sh FOLDER
#
# It needs micromamba and Java.
set -eu
folder=${1:?usage: install.sh FOLDER}
python=$(cat "$(dirname "$0")/../../../.python-version")
maven=3.10.3
conda=$folder/conda

# Only these commands get into the PATH. The environment's others, such as openssl, would hide Debian's.
add_command() {
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$1" >"$folder/bin/${1##*/}"
    chmod +x "$folder/bin/${1##*/}"
}

mkdir -p "$folder/bin"
micromamba create -q -y -p "$conda" -c conda-forge "python=$python" cmake=4.4
for name in python3 cmake cpack ctest; do add_command "$conda/bin/$name"; done

# conda-forge's Maven is older, and only fetches this one.
micromamba create -q -y -p "$folder/older-maven" -c conda-forge --no-deps maven
(cd "$folder" && older-maven/bin/mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.11.0:unpack \
    -Dartifact=org.apache.maven:apache-maven:$maven:tar.gz:bin -DoutputDirectory=.)
add_command "$folder/apache-maven-$maven/bin/mvn"
