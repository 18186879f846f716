# shellcheck shell=bash
# What the scripts that make a package share. For a program of another architecture, QUORATE_ARCH names it as `uname -m` does,
# and QUORATE_NATIVE is the same release for this machine, which writes the manual pages and completions.
here=$(cd "$(dirname "$0")/.." && pwd)
out=$(realpath -m "${1:-$here/target}")
version=$(sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' "$here/Cargo.toml")
arch=${QUORATE_ARCH:-$(uname -m)}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"
