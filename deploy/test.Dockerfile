# Runs your tests on Linux, where files are simulated, with the servers that simredis,
# simpostgres and simmysql need. From the root of your module:
#   docker build -t fencepost-test - < test.Dockerfile
#   docker run --rm -v "${PWD}:/src" -v fencepost-go:/go fencepost-test
# Debian 12 has MariaDB 10.11. The MariaDB 11.8 of Debian 13 refuses some lost updates that MySQL
# allows, so their bugs would pass.
FROM golang:1.27-bookworm
RUN apt-get update \
    && apt-get install -y --no-install-recommends mariadb-server-core postgresql redis-server \
    && rm -rf /var/lib/apt/lists/*
# The volume keeps modules and builds, so that only the first run takes minutes.
ENV XDG_CACHE_HOME=/go/cache
# Git refuses a mounted folder that belongs to another user.
ENV GOFLAGS=-buildvcs=false
WORKDIR /src
CMD ["go", "test", "./..."]
