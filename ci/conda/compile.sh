# SPDX-License-Identifier: Apache-2.0
# ci/conda/compile.sh -- the build script of recipe.yaml, which rattler-build runs in its environments.
# shellcheck shell=bash
set -e

# conda's -O2 would come after Meson's own level, and win.
export CFLAGS=${CFLAGS// -O2/} CXXFLAGS=${CXXFLAGS// -O2/} CPPFLAGS=${CPPFLAGS// -O2/}
# Guard only functions with character arrays. conda's "strong" level also guards each function that passes
# a local by reference, which costs an object of a multi-get 190 instructions.
export CXXFLAGS=${CXXFLAGS/-fstack-protector-strong/-fstack-protector}
export PKG_CONFIG=pkgconf PKG_CONFIG_LIBDIR=$PREFIX/lib/pkgconfig:$PREFIX/share/pkgconfig
if [ -n "$OBJ_CCACHE_DIR" ]; then
  export CCACHE_DIR=$OBJ_CCACHE_DIR CCACHE_COMPILERCHECK=content CC="ccache $CC" CXX="ccache $CXX"
fi

read -ra setup_args <<< "$OBJ_SETUP_ARGS"
meson setup build --prefix "$PREFIX" --libdir lib -Dportable=true -Dpython=enabled \
  -Dtests=false -Dbenchmarks=false "${setup_args[@]}"
ninja -C build -j "$CPU_COUNT" -k 0
meson install -C build --no-rebuild
