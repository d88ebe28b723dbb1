# Runs your tests on Linux, where files are simulated, with the servers that simredis,
# simpostgres and simmysql need. From the root of your module:
#   docker build -t fencepost-test - < test.Dockerfile
#   docker run --rm -v "${PWD}:/src" -v fencepost-go:/go fencepost-test
FROM golang:1.26
RUN apt-get update \
    && apt-get install -y --no-install-recommends mariadb-server-core postgresql redis-server \
    && rm -rf /var/lib/apt/lists/*
# The volume keeps modules and builds, so that only the first run takes minutes.
ENV XDG_CACHE_HOME=/go/cache
# Git refuses a mounted folder that belongs to another user.
ENV GOFLAGS=-buildvcs=false
WORKDIR /src
CMD ["go", "test", "./..."]
