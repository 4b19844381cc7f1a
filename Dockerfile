# One static binary and nothing else. `docker build -t kassa:0.13.0 .`
ARG BUILD_IMAGE=rust:1.100-slim-trixie
ARG RUN_IMAGE=scratch

# `.ci/release` replaces this stage with a folder that has the same /out, with the binary of its archive.
FROM ${BUILD_IMAGE} AS build
# `--build-arg PGO=true` adds profile-guided optimization: benches/pgo.sh compiles kassa twice, and runs a cluster in between.
ARG PGO=false
RUN case "$PGO" in \
      false) ;; \
      true) apt-get update && apt-get install --yes --no-install-recommends curl jq && \
            { [ -n "${LLVM_PROFDATA:-}" ] || rustup component add llvm-tools; } ;; \
      *) echo "PGO must be true or false, and not '$PGO'" >&2; exit 2 ;; \
    esac
WORKDIR /src
COPY . .
# For `kassa --version`: `--build-arg GIT_COMMIT=$(git rev-parse --short=7 HEAD)`.
ARG GIT_COMMIT
ENV RUSTFLAGS="-C target-feature=+crt-static"
# Volumes take the owner of the folder that they are mounted on.
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target \
    target=$(rustc --print host-tuple) && \
    if [ "$PGO" = true ]; then benches/pgo.sh; else cargo build --profile dist --locked --bin kassa --target "$target"; fi && \
    install -D "target/$target/dist/kassa" /out/root/kassa && \
    mkdir -m 1777 /out/root/tmp && \
    mkdir -p /out/volumes/data /out/volumes/certs

FROM ${RUN_IMAGE}
COPY --from=build /out/root/ /
COPY --from=build --chown=10001:10001 /out/volumes/ /
# `kassa audit URL` and `kassa import` keep temporary files here. As a volume, it is writable under a read-only root file system too.
VOLUME /tmp
USER 10001:10001
EXPOSE 8000 8100 8200
ENTRYPOINT ["/kassa"]
CMD ["serve"]
