# Runs the parts of the release check side by side: the gate for a tag, the search each week, and either on request.
name: Release check

on:
  schedule:
    - cron: "47 2 * * 6"
  workflow_dispatch:
    inputs:
      search:
        description: Run the search instead of the gate
        type: boolean
        default: false
  workflow_call:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v7
      # A list that is empty or cut short would let a release pass without its checks, so both fail this step.
      - id: list
        env:
          SCOPE: ${{ (github.event_name == 'schedule' || inputs.search) && '--search' || '--release' }}
        run: |
          names=$(.ci/run "$SCOPE" --list)
          test -n "$names"
          parts=$(jq -cnR '[inputs]' <<<"$names")
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  part:
    needs: list
    name: ${{ matrix.part }}
    runs-on: ubuntu-latest
    # ci.yml explains the image and its options.
    container:
      image: debian:12
      options: --privileged --init --volume /tmp
    # The longest part takes an hour, and each job installs and builds first.
    timeout-minutes: 100
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    env:
      PART: ${{ matrix.part }}
    steps:
      # The tests of the installation and the packages need systemd's tools, and a part fails if it leaves out their cases.
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git systemd
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # some tests build earlier releases
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/tools
      - run: .ci/run "$PART"
      - name: Show the part's result
        if: ${{ !cancelled() }}
        run: sed 's/^/    /' ~/.local/state/penstock/release-check-*.txt | tee -a "$GITHUB_STEP_SUMMARY"
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.part }}
          path: |
            build/ci
            build/*/*-logs
