name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # Debian 12 has the compiler of the recorded instruction counts, and a Chromium that is not a snap.
      image: python:3.14-bookworm
      # Tests need an init process that reaps orphans. Chromium and DDS need more shared memory than the default.
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/run
