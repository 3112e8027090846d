#!/usr/bin/env bash
# Installs what the browser tests need: the environment of the end-to-end tests, and Chromium.
set -euo pipefail
cd "$(dirname "$0")/../.."
Tests/scripts/setup.sh browser
Tests/e2e/setup.sh >/dev/null
