name: Install the tests' tools
description: >-
  Debian 12 has no micromamba, which installs Kubernetes, Helm, S3 servers and other compilers. Its Python, Go, Java, Maven, CMake
  and Node.js are older than the project's. Without these tools, the tests that need them skip themselves or fail.

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with: {init-shell: none, generate-run-shell: false}
    - uses: actions/setup-go@v7
      with: {go-version-file: tests/clients/go/go.mod, cache: false}
    - uses: actions/setup-node@v7
      with: {node-version: 26, package-manager-cache: false}
    - uses: actions/setup-java@v6
      with: {distribution: temurin, java-version: 25}
    # The builds of actions/setup-python are for Ubuntu, and need a newer glibc than Debian 12's.
    - shell: sh
      run: .github/actions/tools/install.sh /opt/penstock-tools && echo /opt/penstock-tools/bin >>"$GITHUB_PATH"
