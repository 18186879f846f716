# shellcheck shell=bash
# Which of this machine's packages the C library and the compiler's runtime come from.
cannot() { echo "packaging/licences: $1" >&2; exit 1; }

package_of() { # ARCH FILE: the package with the FILE that the linker for ARCH takes
  local compiler=${1/ppc64le/powerpc64le}-linux-gnu-gcc owner
  command -v "$compiler" >/dev/null || cannot "$compiler is missing, so the libraries for $1 are unknown; pack on the machine that has built"
  owner=$(dpkg-query -S "$(realpath "$("$compiler" -print-file-name="$2")")") ||
    cannot "no package of Debian or Ubuntu has the $2 of $compiler, so its licence and its source are unknown"
  echo "${owner%%: *}"
}

source_of() { # PACKAGE NAME: prints SOURCE=VERSION. A package for cross-compiling names the source in Built-Using.
  dpkg-query -W -f '${Built-Using}, ${source:Package} (= ${source:Version})' "$1" |
    sed 's/, /\n/g; s/ (= /=/g; s/)//g' | grep -m 1 -E "^$2(-[0-9]+)?=" || cannot "$1 is not built from $2"
}
