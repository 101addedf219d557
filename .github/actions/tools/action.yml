name: Install the tests' tools
description: >-
  Debian 12 has no micromamba, which installs Kubernetes, Helm, S3 servers and other compilers. Its Go and Node.js are too old for
  several clients. Without these three tools, the tests that need them skip themselves.

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with: {init-shell: none, generate-run-shell: false}
    - uses: actions/setup-go@v7
      with: {go-version-file: tests/clients/go/go.mod, cache: false}
    - uses: actions/setup-node@v7
      with: {node-version: 24, package-manager-cache: false}
