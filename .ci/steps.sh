# shellcheck shell=bash disable=SC2034,SC2154,SC2317 # .ci/run reads the variables, and calls the functions by name
# The stages of CI, and the parts of the release check. .ci/run includes this file.
#
# A part takes at most 20 minutes on two CPUs, unless long_part_seconds gives it more. Its name is that of its step, alone or with a hyphen and a suffix.

# A checkout in another folder can then use the same cached objects.
export CCACHE_NOHASHDIR=1

packages() { for group; do conf/deps.sh ${group:+"--$group"} || return; done; }
compile() { make -j"$(nproc)" CC=gcc CCACHE="$(command -v ccache)" WERROR=1 "$@"; }
check() { compile PROGRESS= "$@"; }
run() { "$@"; }
# A part fails if it counts no test. This function counts a command that prints no counts of its own.
as_one_test() { if "$@"; then echo "1 passed, 0 failed, 0 skipped"; else echo "0 passed, 1 failed, 0 skipped" && false; fi; }

only_print_commands() {
    packages() { :; }
    compile() { :; }
    check() { MAKEFLAGS='' make --dry-run PROGRESS= "$@" | { grep '^tests/' || true; }; }
    run() { echo "${@@Q}"; }
    as_one_test() { "$@"; }
}

# Most tests run on build/assertions. With PGO=yes, those of build/release run the daemon that the packages contain.
asserting=ASSERTIONS=yes
# mold links the test programs in less than half of ld's time.
mold=LDFLAGS=-fuse-ld=mold
# The slow scripts wait for most of their time.
jobs=$((3 * $(nproc)))

before_commit() {
    lint_style && make -j"$(nproc)" CC=gcc WERROR=1 CONFIG=asan $mold SINCE="$1" test &&
        make --silent -j"$(nproc)" CC=gcc WERROR=1 CONFIG=asan $mold conf/penstock.properties.check
}

# ---- CI ----

stage linters lint_style
stage readme readme_commands
stage slow slow_tests
stage nodes three_nodes
stage sanitized units_under_asan
stage analysis lint_code

lint_style() { packages develop && compile lint-style; }
lint_code() { packages develop && compile $asserting lint-code site; }
readme_commands() { packages develop && packages '' && check $asserting demo && packages '' && check $asserting -k check; }

slow_tests() {
    packages develop && PENSTOCK_HISTORIES=300 check $asserting check-slow SPEED=ci JOBS=$jobs &&
        run tests/run --build build/assertions --command "tests/histories/operations/run --ci --jobs $jobs"
}

# A test of tests/run has no network, so Java's clients and the controller's jars are downloaded before it starts a cluster.
download_java() { packages cluster && run python3 -m tests.clients.install java && compile $asserting controller; }

three_nodes() {
    download_java && compile $asserting test-programs &&
        run tests/run --build build/assertions --command "tests/cluster/run --ci --combined --faults kill"
}

# The simulations that open a log thousands of times would take minutes here, and the step asan has them.
units_under_asan() {
    local build=build/asan-unoptimized tests programs
    mapfile -t tests < <(tests/run --build $build --list | grep -E '^tests/(unit|fuzz|sim/node)/')
    programs=("${tests[@]/#/$build/}")
    packages develop && compile CONFIG=asan BUILD=$build CFLAGS=-O0 $mold "${programs[@]%.c}" &&
        run tests/run --build $build --jobs $(($(nproc) + 1)) --exact "${tests[@]}"
}

# ---- the release check: the gate ----

# These steps and parts must pass on the released code, in six hours on two CPUs. All other parts are the search.
gate=(ci gcc asan tsan core debian13 oldest musl kernel chart cluster combined accidents life operations tiered-faults matrix-java histories-model
    seeds browser clients deploy-{docker,systemd} release scenarios-{upgrade,releases,release_cluster,mirror} scenarios-{1..12})

# ---- the release check: linters, compilers and sanitizers ----

part ci all_stages
shortcut style lint_style
shortcut lint lint_code
# The hosted CI runs these two steps as an ordinary user on arm64, where the release check would refuse their skips.
for name in gcc cluster; do shortcut "unrecorded-$name" all_parts_of $name; done
part clang as_one_test with_clang
shards gcc 2 with_packaged_daemon share_of_tests
part gcc-releases with_packaged_daemon beside_earlier_releases
shards asan 4 under_asan share_of_tests
shortcut asan-releases under_asan beside_earlier_releases
part tsan under_tsan
part core without_services
part debian13 platform debian-13
part oldest as_one_test platform toolchain oldest
part musl as_one_test platform toolchain musl
for name in oldest musl newest; do part "toolchains-$name" platform toolchain $name check SPEED=short; done
shards arm64 4 emulated
part kernel-oldest under_oldest_kernel
part kernel-tls as_one_test with_kernel_tls

# Unlike gcc's warnings, clang's do not depend on optimization.
with_clang() { packages develop && compile CC=clang CONFIG=debug BUILD=build/clang CFLAGS="-O0 -g0" $mold unit-bins; }

with_packaged_daemon() { packages develop && compile PGO=yes unit-bins package-programs && "$@" --build build/release --jobs $jobs; }

# 1,024 open files is the limit of a login shell.
under_asan() {
    packages develop && compile CONFIG=asan $mold unit-bins && ulimit -n 1024 && "$@" --build build/asan --jobs $(($(nproc) + 1))
}

# test_all_ways_out starts clusters.
share_of_tests() { download_java && PENSTOCK_EARLIER_RELEASES=no run tests/run --shard "$@"; }

beside_earlier_releases() {
    local tests
    mapfile -t tests < <(python3 -m tests.harness.releases --list-tests)
    compile earlier-releases && run tests/run "$@" --exact "${tests[@]}"
}

under_tsan() { packages develop && compile CONFIG=tsan $mold build/tsan/penstock{,d} && check $mold check-threads; }
without_services() { packages develop && check $asserting check-core; }
platform() { packages develop && run "tests/platforms/$1" "${@:2}"; }
emulated() { packages release && platform arm64 --shard "$1"; }

under_oldest_kernel() { packages develop kernels && compile $asserting unit-bins && run tests/platforms/kernel 5.10 tests; }

# Debian 11's kernel was built without TLS, so Debian 12's is the oldest one that has it.
with_kernel_tls() { packages develop cluster kernels && compile $asserting build/assertions/penstockd && run tests/platforms/kernel 6.1 tls; }

# ---- the release check: clusters and histories ----

cluster_scenarios="test_manual test_combined test_divergence test_two_teams test_control_thread test_links_in_cluster test_http_workers"
accident_scenarios="test_elections test_repair test_full_cluster test_stalled_disk test_shutdown test_coordinators test_healthy_txns test_lost_ends"
long_scenarios="test_upgrade test_releases test_release_cluster test_migrating test_mirror_kafka test_mirror test_promote_steps test_kafka3_and_back"

part chart scenarios test_chart
part cluster-chaos cluster_run --ci
part cluster-scenarios scenarios "$cluster_scenarios"
part combined cluster_run --ci --combined --faults kill,kill_controller,freeze_node,empty_node,random_links
part accidents-single cluster_run --accidents --single --ci
part accidents-cluster cluster_run --accidents --ci
part accidents-scenarios scenarios "$accident_scenarios"
part life cluster_run --life --ci
part operations operations --ci
for name in $long_scenarios; do part "scenarios-${name#test_}" scenarios "$name"; done
shards scenarios 12 other_scenarios
part chaos-combined cluster_run --ci --combined
shards chaos-accidents 2 named_accidents
part tiered-clients client_suites tiered
part tiered-faults tiered_faults
part tiered-model model --tiered --seed 1 --histories 30
part tiered-chaos cluster_run --ci --tiered
part matrix-java operations --java --jobs 1
shards matrix 8 operations --singles --pairs --jobs 4 --shard
part histories-model model --seed 1 --histories 100
part histories-kafka kafka_histories --histories 200 --shrink 1
part histories-streams kafka_histories --streams --histories 150
part seeds search_seeds --seed 1
shards search 3 new_seeds

cluster_run() { packages develop cluster && as_one_test check check-cluster CLUSTER_ARGS="$*"; }
scenarios() { packages develop cluster browser && check check-scenarios SCENARIOS="--exact $*"; }
other_scenarios() { scenarios --shard "$1" --except test_chart "$cluster_scenarios $accident_scenarios $long_scenarios"; }
on_assertions() { packages develop cluster && compile $asserting test-programs && run "$@"; }
operations() { on_assertions tests/histories/operations/run "$@"; }
model() { on_assertions tests/histories/model/run "$@"; }
kafka_histories() { as_one_test on_assertions tests/histories/kafka/run "$@"; }

named_accidents() {
    cluster_run --accidents --seed 1 --faults "$(tests/cluster/run --accidents --list | sed -n "${1/\//\~}s/ .*//p" | paste -sd,)"
}

tiered_faults() {
    PENSTOCK_KILL_STRIDE=1 on_assertions tests/run --build build/assertions tier/test_upload_faults &&
        PENSTOCK_SEED=2 PENSTOCK_ROUNDS=18 run tests/run --build build/assertions tier/test_power_loss
}

new_seeds() { search_seeds; }

# shellcheck disable=SC2120 # the part `seeds` passes arguments
search_seeds() {
    packages develop cluster && compile $asserting test-programs build/assertions/tests/sim/broker/test_histories &&
        run tests/histories/search --seconds 600 --jobs $((($(nproc) + 1) / 2)) "$@"
}

# ---- the release check: other projects' programs, and the packages ----

part browser in_browser
shards clients 2 client_suites --no-kafka --shard
shards kafka 4 client_suites answers same-tools own-tools apache-kafka cleaners gaps-kafka mirror-kafka queues-kafka streams-kafka streams-tool turns \
    ruby-kafka --shard
part schemas client_suites registry-clients generated-python schema-pairs protoc
part streams-cluster client_suites streams-cluster
part clients-undelete client_suites undelete-cluster
shards streams 10 streams_tests
shards librdkafka 3 librdkafka_tests
for name in tests/deploy/test_*.py; do name=$(basename "$name" .py) && part "deploy-${name#test_}" deployed "$name"; done
part endurance-hour on_packaged_daemon tests/bench/endurance.py
part endurance-benchmark on_packaged_daemon tests/bench/production.py --quick
declare -A long_part_seconds=([ci]=2400 [chaos-combined]=3600 [endurance-hour]=4500)
part release-files as_one_test release_files
part release-install as_one_test release_installed
part release-systems as_one_test release_on_other_systems
part release-daemon release_daemon

on_packaged_daemon() { packages develop cluster && compile PGO=yes all && as_one_test run "$@"; }
in_browser() { packages develop browser && CI=1 check PGO=yes check-browser; }

client_suites() { packages develop cluster && compile PGO=yes all unit-bins && run tests/clients/run --build build/release "$@"; }
streams_tests() { SHARD=$1 client_suites streams-tests; }
librdkafka_tests() { packages develop cluster && SHARD=$1 check PGO=yes check-librdkafka; }
deployed() { packages deploy && check PGO=yes check-deploy SCENARIOS="--exact $1"; }
make_release() { packages develop release deploy && compile PGO=yes release; }
release_files() { make_release && run tests/platforms/release && run tests/platforms/wheel "git+file://$PWD#subdirectory=conf/packages/python"; }
release_installed() { make_release && run tests/platforms/install-release; }
release_on_other_systems() { make_release && run tests/platforms/other-systems; }

# A release has its own profile, and so its own machine code.
release_daemon() {
    local native
    native=$(dpkg --print-architecture)
    make_release && run conf/packages/cross-make.sh "$native" -j"$(nproc)" WERROR=1 PGO=yes test-programs &&
        run tests/run --build "build/$native" --only integration --speed short protocol/ storage/ groups/
}
