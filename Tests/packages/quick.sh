#!/usr/bin/env bash
# Makes the Debian package, the portable archive, the Helm chart and the server's wheel and npm package,
# and looks at what is in them. `make package-test` installs them.
set -euo pipefail
cd "$(dirname "$0")/../.."
Tests/scripts/setup.sh debian
# Quickly packed, and larger for that.
export DPKG_DEB_COMPRESSOR_LEVEL=0
# The result must not depend on what Debian has published today, so these packages are not for shipping.
export PATH=$PWD/Tests/packages/offline:$PATH PACKAGE_FOLDER=$PWD/.build/packages-quick
cluster/packaging/package.sh debian archive chart server
exec .venv-e2e/bin/python -m pytest -q -c Tests/e2e/pytest.ini Tests/packages/test_{contents,server_contents,sbom}.py
