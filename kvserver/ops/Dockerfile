# docker build -f kvserver/ops/Dockerfile -t kvserver .     in the root of the repository
# With --build-arg BUILD_FLAGS=--no-profile the build is quicker, but makes a slower server.
FROM debian:12-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
      cmake curl g++ libboost-program-options1.81-dev libboost1.81-dev libjemalloc-dev \
      librocksdb-dev libssl-dev make ninja-build
# The host's build trees and data stay out: CMake would refuse a tree that was made at another path.
COPY CMakeLists.txt /source/
COPY libraft /source/libraft
COPY kvserver /source/kvserver
WORKDIR /source
ARG BUILD_FLAGS=
RUN kvserver/ops/build-server $BUILD_FLAGS && ninja -C build/server kvctl

FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
      ca-certificates curl libboost-program-options1.81.0 libjemalloc2 librocksdb7.8 libssl3 && \
    rm -rf /var/lib/apt/lists/* && \
    groupadd --system --gid 999 kvserver && useradd --system --uid 999 --gid 999 kvserver && \
    install -d -o kvserver -m 700 /data
COPY --from=build /source/build/server/kvserver/kvserver /source/build/server/kvserver/kvctl \
     /usr/local/bin/
# Kubernetes can tell only from a number that the user is not root.
USER 999:999
VOLUME /data
EXPOSE 6000 7000
ENV KVSERVER_HTTP=0.0.0.0:6000 KVSERVER_RAFT=0.0.0.0:7000 KVSERVER_DATA=/data
HEALTHCHECK --interval=5s --timeout=2s --start-period=60s \
    CMD curl -fs http://localhost:6000/livez || curl -fsk https://localhost:6000/livez
ENTRYPOINT ["kvserver"]
