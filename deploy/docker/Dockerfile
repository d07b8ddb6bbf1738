# An image of all three programs, from the Debian package; compose.yaml says how to build and run it.
# The base must be as new as the system that the package was built on, or apt-get says which library is too old.
ARG BASE=debian:bookworm-slim
FROM $BASE
COPY rowlock_*.deb /tmp/
RUN apt-get update \
    && apt-get install -y --no-install-recommends /tmp/rowlock_*.deb \
    && rm -rf /var/lib/apt/lists/* /tmp/rowlock_*.deb \
    && install -d -o rowlock -g rowlock -m 0700 /var/lib/rowlock/certs /var/backups/rowlock
# A node's RocksDB allocates from glibc, which would keep freed memory in an arena for each thread.
ENV MALLOC_ARENA_MAX=1
USER rowlock
WORKDIR /var/lib/rowlock
VOLUME /var/lib/rowlock
CMD ["rowctl", "--help"]
